package fsm_test

import (
	"fmt"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// schemed starts, ends and works under schemas that come and go.
const schemed = `{"name":"schemed","version":1,"schemaVersion":2,"inputSchema":{"name":"S","type":"JSON"},
 "outputSchema":{"name":"T","version":2,"type":"JSON"},"maskedFields":["s"],"tasks":[
 {"name":"checked","taskReferenceName":"k","type":"SIMPLE","taskDefinition":{"name":"checked","enforceSchema":true,
  "inputSchema":{"name":"S","type":"JSON"},"outputSchema":{"name":"own","type":"JSON","data":{"type":"object"}}}},
 {"name":"i","taskReferenceName":"i","type":"INLINE","inputParameters":{"expression":"1 + 1"},"taskDefinition":{"name":"i","enforceSchema":true,
  "outputSchema":{"name":"own","type":"JSON","data":{"type":"object"}}}},
 {"name":"w","taskReferenceName":"w","type":"SWITCH","evaluatorType":"value-param","expression":"x","inputParameters":{"x":"${k.output.x}"},
  "decisionCases":{"1":[{"name":"t","taskReferenceName":"t","type":"TERMINATE","inputParameters":{"terminationStatus":"COMPLETED","workflowOutput":{"x":1}}}]}}]}`

// schema puts or deletes a schema, or answers an execution that waits for one.
func (c *chaos) schema() command.Body {
	version := int32(1 + c.r.IntN(2))
	switch c.r.IntN(8) {
	case 0:
		return &command.DeleteSchema{Name: "S", Version: int32(c.r.IntN(2))}
	case 1, 2:
		return &command.PutSchema{NewVersion: c.r.IntN(4) == 0, Source: fmt.Appendf(nil,
			`{"name":%q,"version":%d,"type":"JSON","data":{"minProperties":%d}}`, []string{"S", "T"}[c.r.IntN(2)], version, c.r.IntN(3))}
	}
	a := &command.AnswerSchemaCheck{Exec: c.exec()}
	for check := range view.Snapshot(c.a).SchemaChecks() {
		a.Exec, a.Serial, a.Proof.Sum = check.Exec, check.Serial, check.Sum
		if c.r.IntN(3) == 0 {
			a.Proof.Fault = "the payload does not match"
		}
		if c.r.IntN(2) == 0 {
			break
		}
	}
	return a
}

// prove gives most commands the proof that the machine wants of them.
func (c *chaos) prove(cmd *command.Command) *command.Command {
	if check, needed := view.Snapshot(c.a).SchemaCheckOf(cmd.Body); needed && c.r.IntN(8) > 0 {
		cmd.Proof.Sum = check.Sum
		if _, start := cmd.Body.(*command.StartExecution); !start && c.r.IntN(4) == 0 {
			cmd.Proof.Fault = "the payload does not match"
		}
	}
	return cmd
}
