package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// The fixtures return a task whose execution, or a relative of it, masks the field "card".

func openMaskedWorkflow(w *twin) types.TaskID {
	w.define(workflowWith("w", maskedCard, plainStep("pay"), plainStep("ship")))
	w.start("w", `{"card":"4242"}`)
	return w.mustPoll("pay").Task
}

func openMaskedFunction(w *twin) types.TaskID {
	w.define(functionWith("f", 1, maskedCard))
	f := w.startFunction("f")
	return types.TaskID{Exec: f.id, Serial: f.call(localStep("pay"))[0].ID}
}

func parentOfMaskedChild(w *twin) types.TaskID {
	w.define(workflowWith("w", maskedCard, plainStep("pay")), workflow("parent", stepWith("c", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"w"}`)))
	return types.TaskID{Exec: w.start("parent", `{}`), Serial: 1}
}

func failedMaskedCompensation(w *twin) types.TaskID {
	g := w.startSaga(workflowWith("w", maskedCard, undoable("a"), plainStep("bad")))
	g.succeed("a")
	g.failNext("bad")
	return w.failUndo().Task
}

func thenTerminated(fixture func(*twin) types.TaskID) func(*twin) types.TaskID {
	return func(w *twin) types.TaskID {
		id := fixture(w)
		w.must(&command.TerminateExecution{Exec: id.Exec})
		return id
	}
}

// firstRejection returns the rejection of a command, or that of the first execution of a Bulk.
func firstRejection(r command.Result) command.Result {
	if len(r.Items) > 0 {
		return command.Result{Rejection: r.Items[0].Rejection}
	}
	return r
}

func TestPlaceholderWithoutAStoredValueIsRefused(t *testing.T) {
	type newCommand func(id types.TaskID, data []byte) command.Body
	taskInput := func(id types.TaskID, data []byte) command.Body {
		return &command.RerunExecution{Exec: id.Exec, Task: id, TaskInput: data}
	}
	input := func(op command.BulkVerb) newCommand {
		return func(id types.TaskID, data []byte) command.Body {
			return &command.Bulk{Verb: op, IDs: []types.ExecID{id.Exec}, Ref: "ship", Input: data}
		}
	}
	output := func(op command.BulkVerb) newCommand {
		return func(id types.TaskID, data []byte) command.Body {
			return &command.Bulk{Verb: op, IDs: []types.ExecID{id.Exec}, Ref: "ship", Output: data}
		}
	}
	for name, c := range map[string]struct {
		fixture func(*twin) types.TaskID
		command newCommand
		field   string
	}{
		"rerun":                {thenTerminated(openMaskedWorkflow), input(command.BulkRerun), "workflow_input"},
		"rerun a function":     {thenTerminated(openMaskedFunction), input(command.BulkRerun), "workflow_input"},
		"rerun a task":         {thenTerminated(openMaskedWorkflow), taskInput, "task_input"},
		"rerun a call":         {thenTerminated(openMaskedFunction), taskInput, "task_input"},
		"rerun a child":        {thenTerminated(parentOfMaskedChild), taskInput, "task_input"},
		"rerun a compensation": {failedMaskedCompensation, taskInput, "task_input"},
		"upgrade":              {openMaskedWorkflow, input(command.BulkUpgrade), "input"},
		"upgrade with outputs": {openMaskedWorkflow, output(command.BulkUpgrade), "output"},
		"upgrade a function":   {openMaskedFunction, input(command.BulkUpgrade), "input"},
		"skip with input":      {openMaskedWorkflow, input(command.BulkSkip), "input"},
		"skip with output":     {openMaskedWorkflow, output(command.BulkSkip), "output"},
		"jump":                 {openMaskedWorkflow, input(command.BulkJump), "input"},
		"set variables":        {openMaskedWorkflow, input(command.BulkSetVariables), "variables"},
	} {
		t.Run(name, func(t *testing.T) {
			copied := []byte(`{"ship":{"card": "**\u002a"}}`)
			w := newTwin(t)
			id := c.fixture(w)
			b := c.command(id, copied)
			dry, _ := view.DryRun(view.Snapshot(w.a), nil, b)
			results := []command.Result{dry, w.do(b)}
			if bulk, ok := b.(*command.Bulk); ok {
				b = bulk.CommandFor(id.Exec)
				results = append(results, w.do(b))
			}
			if upgrade, ok := b.(*command.UpgradeExecution); ok {
				_, rej := view.Snapshot(w.a).JudgeUpgrade(upgrade)
				results = append(results, command.Result{Rejection: rej})
			}
			for _, r := range results {
				wantRejected(t, firstRejection(r), command.Malformed, c.field+`: the masked field "card" has the placeholder "***", but no value is stored at that path; `)
			}
			if r := firstRejection(w.do(c.command(id, []byte(`{"ship":{"card":"4242","note":"***"}}`)))); r.Rejection != nil {
				t.Errorf("got %v, want the real value to be accepted", r.Rejection)
			}
			old := newTwin(t)
			old.a.Version, old.b.Version = command.Version17, command.Version17
			if r := firstRejection(old.do(c.command(c.fixture(old), copied))); r.Rejection != nil {
				t.Errorf("got %v, want State version 17 to accept the placeholder", r.Rejection)
			}
		})
	}
}

func TestRerunKeepsAnEncryptedSecret(t *testing.T) {
	f, call := newFunctionRun(t), localStep("pay")
	call.Input = fmt.Appendf(nil, `{"auth":%s,"n":1}`, expr.AppendNamed(nil, "Bearer "+expr.Reference("enc:k:v")))
	receipt := f.advance(command.AdvanceFunction{ReferenceKey: referenceKey, Calls: []command.Call{call}}).Receipts[0]
	f.must(&command.TerminateExecution{Exec: f.id})
	c := &command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: receipt.ID}, TaskInput: []byte(`{"auth":"Basic ***"}`)}
	wantRejected(t, f.do(c), command.Malformed, `task_input: the field "auth" refers to a secret`)
	c.TaskInput = []byte(`{"auth":"Bearer ***","n":2}`)
	f.must(c)
	e, _ := f.a.Find(f.id)
	again, _ := f.a.LatestOf(e, "pay")
	wantWorkerInput(t, again.Input.Bytes(), `{"auth":"Bearer SECRET","n":2}`)
}

// wantWorkerInput compares a stored input after resolving each secret reference to SECRET.
func wantWorkerInput(t *testing.T, stored []byte, want string) {
	t.Helper()
	if got := expr.Fill(stored, func(string) (string, bool) { return "SECRET", true }); string(got) != want {
		t.Errorf("got the input %s, want %s", got, want)
	}
}

const (
	hiddenParameters = `"inputParameters":{"card":"${workflow.input.card}","key":"${workflow.secrets.K}","to":"ann","n":1}`
	copiedParameters = `{"card":"***","key":"${workflow.secrets.K}","to":"ann","n":1}`
	realParameters   = `{"card":"4242","key":"SECRET","to":"ann","n":1}`
)

func TestRerunKeepsHiddenValuesOnlyIfThatIsSafe(t *testing.T) {
	const child = `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"child"},`
	for _, c := range []struct{ kind, from, to, problem string }{
		{"", ":1", ":2", ""},
		{"", "ann", "127.0.0.1", `the change to "to"`},
		{"", ":1", `:"1"`, `the change to "n"`},
		{"", `"to":"ann",`, "", `the change to "to"`},
		{"", "secrets.K", "secrets.OTHER", `"key" refers to a secret`},
		{"", "ann", "${workflow.secrets.K}", `"to" refers to a secret`},
		{`"type":"WAIT",`, ":1", ":2", ""},
		{`"type":"WAIT",`, "ann", "bob", "could send it elsewhere"},
		{child, ":1", ":2", ""},
		{child, `"to"`, `"subWorkflowName"`, "could send it elsewhere"},
	} {
		w := newTwin(t)
		w.define(workflow("child", plainStep("a")), workflowWith("w", maskedCard, stepWith("pay", c.kind+hiddenParameters)))
		id := types.TaskID{Exec: w.start("w", `{"card":"4242"}`), Serial: 1}
		w.must(&command.TerminateExecution{Exec: id.Exec})
		rerun := &command.RerunExecution{Exec: id.Exec, Task: id, TaskInput: []byte(strings.Replace(copiedParameters, c.from, c.to, 1))}
		if c.problem != "" {
			wantRejected(t, w.do(rerun), command.Malformed, c.problem)
			continue
		}
		w.must(rerun)
		task, _ := w.a.FindTask(id)
		wantWorkerInput(t, state.ChildInput(task.Input).Bytes(), strings.Replace(realParameters, c.from, c.to, 1))
	}
}

func TestVariablesKeepHiddenValues(t *testing.T) {
	w := newTwin(t)
	w.define(workflowWith("w", maskedCard, stepWith("set", `"type":"SET_VARIABLE",`+hiddenParameters), plainStep("a"),
		stepWith("b", `"inputParameters":{"all":"${workflow.variables}"}`)))
	id := w.start("w", `{"card":"4242"}`)
	w.must(&command.SetVariables{Exec: id, Variables: []byte(copiedParameters)})
	w.must(&command.SetVariables{Exec: id, Variables: []byte(`{"card":"***"}`)}) // omitted variables are not removed
	wantRejected(t, w.do(&command.JumpTo{Exec: id, Ref: "b", Input: []byte(`{"key":"${workflow.secrets.K}"}`)}), command.Malformed, "omit the whole input")
	w.must(&command.JumpTo{Exec: id, Ref: "b"})
	wantWorkerInput(t, w.mustPoll("b").Input, `{"all":`+realParameters+`}`)
}

func TestNewInputIsValidatedWithItsOwnHiddenValues(t *testing.T) {
	w := newPolicyRig(t)
	w.define(workflowWith("w", maskedCard+`"inputSchema":{"name":"in","type":"JSON","data":{"required":["n"]}},`, plainStep("pay")))
	bulk := &command.Bulk{Verb: command.BulkRerun, Input: []byte(`{"card":"***","n":2}`)}
	for card := range 2 {
		bulk.IDs = append(bulk.IDs, w.doProven(&command.StartExecution{Name: "w", Input: fmt.Appendf(nil, `{"card":%d,"n":1}`, card)}).Exec)
		w.failLease(w.mustPoll("pay"), true)
	}
	wantRejected(t, firstRejection(w.doProven(bulk)), command.Malformed, "several executions")
	id := bulk.IDs[1]
	for i, b := range []command.Body{bulk.CommandFor(id), &command.UpgradeExecution{Exec: id, Input: []byte(`{"card":"***","n":3}`)}} {
		want := fmt.Sprintf(`{"card":1,"n":%d}`, i+2)
		check, _ := view.Snapshot(w.a).SchemaCheckOf(b)
		wantWorkerInput(t, check.Payload, want)
		w.doProven(b)
		e, _ := w.a.Find(id)
		wantWorkerInput(t, e.Input.Bytes(), want)
	}
}
