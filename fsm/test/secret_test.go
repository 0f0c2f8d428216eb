package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// ground is a State that entries are applied to one by one.
type ground struct {
	t     *testing.T
	s     *state.State
	index uint64
}

func (g *ground) apply(bodies ...command.Body) []command.Result {
	g.t.Helper()
	e := &command.Entry{Time: types.Millis(g.index) * 10, Work: command.MaxWork}
	for _, b := range bodies {
		e.Commands = append(e.Commands, &command.Command{Body: b})
	}
	g.index++
	out := apply.Entry(g.s, g.index, e)
	for i, r := range out.Results {
		if r.Rejection != nil {
			g.t.Fatalf("%T: %v", bodies[i], r.Rejection)
		}
	}
	return out.Results
}

// told is the input of a record as its worker gets it.
func (g *ground) told(exec types.ExecID, serial uint32) string {
	g.t.Helper()
	t, ok := g.s.Tasks.Get(types.TaskID{Exec: exec, Serial: serial})
	if !ok {
		g.t.Fatalf("no record %d", serial)
	}
	l, err := view.Snapshot(g.s).Complete(command.Leased{Task: t.ID, Input: t.Input.Bytes()}, func(_, sealed string) (string, error) { return sealed, nil })
	if err != nil || expr.Check(l.Input) != nil {
		g.t.Fatalf("%s: %v", l.Input, err)
	}
	return string(l.Input)
}

// What version 1 has kept tells names from text no more, so it is held against the
// definition: a worker that waits while nodes are upgraded gets what that names.
func TestInputsOfVersion1GetTheSecretsOfTheirDefinition(t *testing.T) {
	g := &ground{t: t, s: apply.BlankState(1)}
	g.apply(&command.PutSecret{Name: "KEY", Value: "hunter2"}, &command.PutSecret{Name: "OTHER", Value: "leaked"},
		&command.PutTaskType{Source: []byte(`{"name":"b","inputTemplate":{"late":"${workflow.secrets.KEY}"}}`)},
		&command.PutDefinition{Source: []byte(`{"name":"w","schemaVersion":2,"tasks":[
 {"name":"v","taskReferenceName":"v","type":"SET_VARIABLE","inputParameters":{"k":"=${workflow.secrets.KEY}"}},
 {"name":"b","taskReferenceName":"t","type":"SIMPLE","inputParameters":{"comment":"${workflow.input.c}","deep":{"a":["${workflow.input.c}"],"b":"Bearer ${workflow.secrets.KEY}"},
  "var":"${workflow.variables.k}","text":"$${workflow.secrets.KEY}","all":"${workflow.input}"}},
 {"name":"b","taskReferenceName":"u","type":"SIMPLE","inputParameters":{"said":"${t.output.x}","var":"${workflow.variables.k}","key":"${workflow.secrets.KEY}"}},
 {"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"k"},"inputParameters":{"var":"${workflow.variables.k}"}}]}`)},
		&command.PutDefinition{Source: []byte(`{"name":"k","schemaVersion":2,"tasks":[{"name":"b","taskReferenceName":"t","inputParameters":{"var":"${workflow.input.var}"}}]}`)})
	typed := `${workflow.secrets.KEY} ${workflow.secrets.OTHER}`
	exec := g.apply(&command.StartExecution{Name: "w", Input: []byte(`{"c":"` + typed + `"}`)})[0].Exec
	want := func(serial uint32, members ...string) {
		t.Helper()
		got := g.told(exec, serial)
		if strings.Contains(got, "leaked") {
			t.Errorf("got %s, which nobody has named", got)
		}
		for _, m := range members {
			if !strings.Contains(got, m) {
				t.Errorf("got %s, want %s in it", got, m)
			}
		}
	}
	waits := []string{`"comment":"` + typed + `"`, `"a":["` + typed + `"]`, `"b":"Bearer hunter2"`, `"var":"=hunter2"`, `"text":"${workflow.secrets.KEY}"`,
		`"all":{"c":"` + typed + `"}`, `"late":"hunter2"`}
	want(2, waits...)
	g.apply(&command.RaiseVersion{To: command.Version2})
	want(2, waits...)
	g.apply(&command.UpdateTask{Exec: exec, Ref: "t", Status: types.TaskStatusCompleted, Output: []byte(`{"x":"` + typed + `"}`)})
	want(3, `"said":"`+typed+`"`, `"var":"=hunter2"`, `"key":"hunter2"`)
	g.apply(&command.UpdateTask{Exec: exec, Ref: "u", Status: types.TaskStatusCompleted})
	child, _ := g.s.Tasks.Get(types.TaskID{Exec: exec, Serial: 4})
	if got := g.told(child.Child, 1); !strings.Contains(got, `"var":"=hunter2"`) {
		t.Errorf("its child got %s", got)
	}
	exec = g.apply(&command.StartExecution{Name: "w", Input: []byte(`{"c":"` + typed + `"}`)})[0].Exec
	want(2, waits...)
}

// A request whose answer was lost may come again in another spelling.
func TestARepeatedRequestIsKnownInAnotherSpelling(t *testing.T) {
	for _, s := range []*state.State{apply.NewState(1), apply.BlankState(1)} {
		index := uint64(0)
		ask := func(input string) command.Result {
			index++
			return apply.Entry(s, index, &command.Entry{Commands: []*command.Command{{RequestID: command.RequestID{1}, Body: &command.StartExecution{Definition: []byte(`{"name":"w","tasks":[]}`), Input: []byte(input)}}}}).Results[0]
		}
		first := ask(`{"a":"\u0141 \u0026","b":1}`)
		if s.Version == command.Version1 {
			index++
			apply.Entry(s, index, &command.Entry{Commands: []*command.Command{{Body: &command.RaiseVersion{To: command.Version2}}}})
		}
		if again := ask(`{"a":"\u0141 \u0026","b":1}`); again.Exec != first.Exec || !again.Repeated {
			t.Errorf("got %+v, want that of %+v", again, first)
		}
		if s.Raised > 0 {
			continue // version 1 kept the bytes of the first
		}
		if again := ask(`{"b": 1, "a": "Ł &"}`); again.Exec != first.Exec || !again.Repeated {
			t.Errorf("got %+v, want that of %+v", again, first)
		}
		if other := ask(`{"a":"Ł &","b":1.0}`); other.Rejection == nil || other.Rejection.Code != command.Duplicate {
			t.Errorf("got %+v, want it refused", other)
		}
	}
}
