package registry

import (
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Schema checks run outside the state machine, which has no JSON Schema engine. The node that proposes a command checks
// its payload, and attaches the result as the command's Proof.
//
// A payload that the state machine has produced is stored as a state.Question instead. Its execution or task waits
// until the leader has checked the payload and proposed the result as command.AnswerSchemaCheck.

// SchemaCheck is a payload and the schema that it has to match.
type SchemaCheck struct {
	Schema  *def.Schema // nil when it is not enforced any more: any answer is right
	What    string      // input or output
	Payload []byte
	// Sum names schema and payload. A proof of another sum proves nothing.
	Sum uint64
	// Exec is the execution that waits, zero for what comes with a command. With Serial
	// it is one of its tasks, whose end waits.
	Exec   types.ExecID
	Serial uint32
}

// Checker returns the problems that a payload has under a schema. An error means that the result is unknown.
type Checker func(x *def.Schema, payload []byte) ([]command.Problem, error)

// NewSchemaCheck returns the check of a payload against a schema, and reports whether the schema is enforced.
func NewSchemaCheck(s *state.State, x *def.Schema, what string, payload state.Data) (SchemaCheck, bool) {
	if x = EnforcedSchema(s, x); x == nil {
		return SchemaCheck{What: what, Payload: payload.Bytes()}, false
	}
	b := binary.BigEndian.AppendUint64(nil, store.HashPayload(x.Data))
	b = binary.BigEndian.AppendUint64(append(b, x.Type...), store.HashPayload(payload.Bytes()))
	return SchemaCheck{Schema: x, What: what, Payload: payload.Bytes(), Sum: store.HashPayload(b) | 1}, true
}

// InputCheck returns the check for the input of a new execution, and reports whether it is needed.
func InputCheck(s *state.State, p *def.Plan, input []byte) (SchemaCheck, bool) {
	if p.InputSchema == nil {
		return SchemaCheck{}, false
	}
	return NewSchemaCheck(s, p.InputSchema, "input", state.WithInputTemplate(p.InputDefaults, state.RawData(input)))
}

// OutputCheck returns the check for the output that completes a task, and reports whether it is needed.
func OutputCheck(s *state.State, t *state.Task, output []byte) (SchemaCheck, bool) {
	x := s.TypeOf(s.NodeOf(s.ExecOf(t), t.Node)).OutputSchema
	if x == nil {
		return SchemaCheck{}, false
	}
	all, over := state.MergedOutput(t, output)
	if over > 0 {
		return SchemaCheck{}, false // it fails for that
	}
	return NewSchemaCheck(s, x, "output", all)
}

// EnforcedSchema resolves and bundles the schema that a definition specifies. It returns nil if the schema is neither
// inline nor registered. Nothing is validated in that case, as in Conductor.
func EnforcedSchema(s *state.State, x *def.Schema) *def.Schema {
	if x == nil || x.Data != nil || x.External != "" {
		return BundleSchema(s, x)
	}
	found, _ := s.Schemas.Get(state.DefinitionKey{Name: x.Name, Version: x.Version})
	return BundleSchema(s, found.Parsed)
}

// Answer runs the check, and returns the command that reports its result to the waiting execution or task.
func (c *SchemaCheck) Answer(checker Checker) (*command.AnswerSchemaCheck, error) {
	if c.Schema == nil {
		return &command.AnswerSchemaCheck{Exec: c.Exec, Serial: c.Serial}, nil
	}
	list, err := checker(c.Schema, c.Payload)
	if err != nil {
		return nil, err
	}
	return &command.AnswerSchemaCheck{Exec: c.Exec, Serial: c.Serial, Proof: c.Proof(list)}, nil
}

// Proof returns the result of the check, given the problems that a Checker has found.
func (c *SchemaCheck) Proof(list []command.Problem) command.Proof {
	if len(list) == 0 {
		return command.Proof{Sum: c.Sum}
	}
	return command.Proof{Sum: c.Sum, Fault: Mismatch(c.What, c.Schema, list)}
}

// Mismatch formats the problems of a payload as one message.
func Mismatch(what string, x *def.Schema, list []command.Problem) string {
	parts := []string{"The ", what, " does not match schema ", x.String()}
	for i, p := range list {
		if i == 0 {
			parts = append(parts, ": ")
		} else {
			parts = append(parts, "; ")
		}
		if p.Path != "" {
			parts = append(parts, p.Path, " ")
		}
		parts = append(parts, p.Message)
	}
	return command.Truncate(command.Join(parts...))
}

// FieldPath appends a JSON path, which may be empty, to the name of a field.
func FieldPath(field, path string) string {
	if path == "" || path[0] == '[' {
		return command.Join(field, path)
	}
	return command.Join(field, ".", path)
}

// RequireProof rejects the current command unless it carries the proof for c.
func RequireProof(s *state.State, c *SchemaCheck) *command.Rejection {
	if s.Scratch.Proof.Sum == c.Sum {
		return nil
	}
	return command.Reject(command.Unproven, "the ", c.What, " has not been validated against schema ", c.Schema.String(), " yet; try again shortly")
}

// CheckReportOutput applies the current command's proof to a report that completes a task. It rejects a missing proof,
// and changes the report to a terminal failure if the output does not match its schema.
func CheckReportOutput(s *state.State, t *state.Task, p *state.Report) *command.Rejection {
	if p.Status != types.TaskStatusCompleted {
		return nil
	}
	c, needed := OutputCheck(s, t, p.Output)
	if !needed {
		return nil
	}
	if rej := RequireProof(s, &c); rej != nil {
		return rej
	}
	if fault := s.Scratch.Proof.Fault; fault != "" {
		p.Status, p.Reason, p.Neutral = types.TaskStatusFailedTerminal, fault, true
	}
	return nil
}

// QueueInputCheck makes an execution that the state machine has started wait until its input is validated. It does
// nothing if no input schema is enforced.
func QueueInputCheck(s *state.State, e *state.Execution) {
	if _, needed := NewSchemaCheck(s, s.PlanOf(e).InputSchema, "input", e.Input); needed {
		wait(s, types.TaskID{Exec: e.ID}, state.Question{Payload: e.Input})
	}
}

// QueueOutputCheck stores a completion from a step, a handler or a webhook until its output is validated. It returns
// false if no check is needed. If a completion is already stored, that one is kept.
func QueueOutputCheck(s *state.State, t *state.Task, p *state.Report, replace bool) (asked bool) {
	if p.Status != types.TaskStatusCompleted {
		return false
	}
	q := state.Question{Payload: state.RawData(p.Output), Output: true, Replace: replace, Reason: p.Reason}
	if _, needed := OutputCheck(s, t.Bare(replace), p.Output); !needed {
		return false
	}
	if !s.Questions.Has(t.ID) {
		wait(s, t.ID, q)
	}
	return true
}

// MayComplete reports whether an execution may complete with an output now. If not, it queues the output's check.
func MayComplete(s *state.State, e *state.Execution, output state.Data) bool {
	if _, needed := NewSchemaCheck(s, s.PlanOf(e).OutputSchema, "output", output); !needed {
		return true
	}
	q, ok := s.Questions.Get(types.TaskID{Exec: e.ID})
	if ok && q.Passed && q.Payload.Sum == output.Sum {
		return true
	}
	wait(s, types.TaskID{Exec: e.ID}, state.Question{Payload: output, Output: true})
	return false
}

// wait queues a schema check for the leader. The execution or task waits for the result.
func wait(s *state.State, id types.TaskID, q state.Question) {
	s.Questions.Put(id, q)
	s.Out.SchemaChecks = true
}

// AwaitsSchemaCheck reports whether an execution is waiting for the validation of its input or output.
func AwaitsSchemaCheck(s *state.State, e *state.Execution) bool {
	if s.Questions.Len() == 0 {
		return false
	}
	q, ok := s.Questions.Get(types.TaskID{Exec: e.ID})
	return ok && !q.Passed
}

// PendingExecutionCheck returns the check for the stored input or output that an execution waits on.
func PendingExecutionCheck(s *state.State, e *state.Execution, q state.Question) SchemaCheck {
	x, what := s.PlanOf(e).InputSchema, "input"
	if q.Output {
		x, what = s.PlanOf(e).OutputSchema, "output"
	}
	c, _ := NewSchemaCheck(s, x, what, q.Payload)
	c.Exec = e.ID
	return c
}

// PendingTaskCheck returns the check for the stored completion that a task waits on.
func PendingTaskCheck(s *state.State, t *state.Task, q state.Question) SchemaCheck {
	c, _ := OutputCheck(s, t.Bare(q.Replace), q.Payload.Given())
	c.Exec, c.Serial = t.ID.Exec, t.ID.Serial
	return c
}

// RepeatSchemaChecks repeats the pending validations, because the schemas have changed.
func RepeatSchemaChecks(s *state.State) {
	s.Out.SchemaChecks = s.Out.SchemaChecks || s.Questions.Len() > 0
}

// RejectStaleCheck returns the rejection for a result that was computed against an earlier schema.
func RejectStaleCheck(c *SchemaCheck) *command.Rejection {
	return command.Reject(command.Conflict, "the schema changed while the ", c.What, " was being validated")
}
