package behaviour

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
)

// match holds a payload to a schema as a node does.
func (w *world) match(x *def.Schema, payload []byte) (list []fsm.Problem, err error) {
	w.t.Helper()
	o := builtin.Evaluate(builtin.Job{Language: builtin.JSONSchema, Source: string(x.Data), Input: payload}, w.patience)
	if o.Failure != fsm.JobDone {
		w.t.Fatalf("schema %s: %s", x, o.Message)
	}
	return list, json.Unmarshal(o.Result, &list)
}

// answerClaims checks what executions wait for, as the node that leads does.
func (w *world) answerClaims() (did bool) {
	w.t.Helper()
	var answers []fsm.Body
	for check := range w.at().SchemaChecks() {
		answer, err := check.Answer(w.match)
		if err != nil {
			w.t.Fatal(err)
		}
		answers = append(answers, answer)
	}
	if len(answers) > 0 {
		w.send(answers...)
	}
	return len(answers) > 0
}

// B187: inputSchema, outputSchema and enforceSchema of workflows and task types are kept as given. A start
// whose input does not match is refused; a task fails permanently; a workflow whose output does not match
// fails at its end. With enforceSchema false nothing is checked; that is the default of task types.
func TestB187SchemasAreKeptAndEnforced(t *testing.T) {
	w := begin(t)
	number := m{"name": "n", "type": "JSON", "data": m{"properties": m{"n": m{"type": "integer"}}}}
	source := with(flow("f", simple("t1")), m{"inputSchema": number, "outputSchema": number, "enforceSchema": true})
	w.must(&fsm.PutDefinition{Source: js(source)})
	if kept, _ := w.at().Definition("f", 1); string(kept.Source) != string(js(source)) {
		t.Errorf("read back as %s, want %s", kept.Source, js(source))
	}
	w.refused(&fsm.StartExecution{Name: "f", Input: []byte(`{"n":"x"}`)}, fsm.Malformed, "n is string, allowed is integer")

	r := &run{w, w.must(&fsm.StartExecution{Name: "f", Input: []byte(`{"n":1}`)}).Exec}
	r.complete("t1", m{"n": "x"})
	r.wantStatus(fsm.Failed)
	r.wantReason("The output does not match schema n version 1: n is string")

	w.must(&fsm.PutTaskType{Source: js(m{"name": "t1", "retryCount": 3, "outputSchema": number})})
	loose := &run{w, w.must(&fsm.StartExecution{Name: "f"}).Exec}
	w.must(&fsm.PutTaskType{Source: js(m{"name": "t1", "retryCount": 3, "outputSchema": number, "enforceSchema": true})})
	loose.complete("t1", m{"n": "x"})
	if got := loose.task("t1"); got.Status != fsm.TaskStatusFailedTerminal || !strings.Contains(got.Reason, "n is string") {
		t.Errorf("t1 is %s %q, want it failed for good", got.Status, got.Reason)
	}

	w.must(&fsm.PutDefinition{Overwrite: true, Source: js(with(source, m{"enforceSchema": false}))})
	w.must(&fsm.PutTaskType{Source: js(m{"name": "t1", "outputSchema": number})})
	free := &run{w, w.must(&fsm.StartExecution{Name: "f", Input: []byte(`{"n":"x"}`)}).Exec}
	free.complete("t1", m{"n": "x"})
	free.wantStatus(fsm.Completed)
}
