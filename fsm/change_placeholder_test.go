package fsm

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/expr"
)

// The fixtures return a task whose execution, or a relative of it, masks the field "card".

func openMaskedWorkflow(w *twin) TaskID {
	w.define(workflowWith("w", maskedCard, plainStep("pay"), plainStep("ship")))
	w.start("w", `{"card":"4242"}`)
	return w.mustPoll("pay").Task
}

func openMaskedFunction(w *twin) TaskID {
	w.define(functionWith("f", 1, maskedCard))
	f := w.startFunction("f")
	return TaskID{Exec: f.id, Serial: f.call(localStep("pay"))[0].ID}
}

func parentOfMaskedChild(w *twin) TaskID {
	w.define(workflowWith("w", maskedCard, plainStep("pay")), workflow("parent", stepWith("c", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"w"}`)))
	return TaskID{Exec: w.start("parent", `{}`), Serial: 1}
}

func failedMaskedCompensation(w *twin) TaskID {
	g := w.startSaga(workflowWith("w", maskedCard, undoable("a"), plainStep("bad")))
	g.succeed("a")
	g.failNext("bad")
	return w.failUndo().Task
}

func thenTerminated(fixture func(*twin) TaskID) func(*twin) TaskID {
	return func(w *twin) TaskID {
		id := fixture(w)
		w.must(&TerminateExecution{Exec: id.Exec})
		return id
	}
}

// firstRejection returns the rejection of a command, or that of the first execution of a Bulk.
func firstRejection(r Result) Result {
	if len(r.Items) > 0 {
		return Result{Rejection: r.Items[0].Rejection}
	}
	return r
}

func TestNewDataMustNotContainAPlaceholder(t *testing.T) {
	type command func(id TaskID, data []byte) Body
	taskInput := func(id TaskID, data []byte) Body { return &RerunExecution{Exec: id.Exec, Task: id, TaskInput: data} }
	input := func(op BulkVerb) command {
		return func(id TaskID, data []byte) Body {
			return &Bulk{Verb: op, IDs: []ExecID{id.Exec}, Ref: "ship", Input: data}
		}
	}
	output := func(op BulkVerb) command {
		return func(id TaskID, data []byte) Body {
			return &Bulk{Verb: op, IDs: []ExecID{id.Exec}, Ref: "ship", Output: data}
		}
	}
	for name, c := range map[string]struct {
		fixture func(*twin) TaskID
		command command
		field   string
	}{
		"rerun":                {thenTerminated(openMaskedWorkflow), input(BulkRerun), "workflow_input"},
		"rerun a function":     {thenTerminated(openMaskedFunction), input(BulkRerun), "workflow_input"},
		"rerun a task":         {thenTerminated(openMaskedWorkflow), taskInput, "task_input"},
		"rerun a call":         {thenTerminated(openMaskedFunction), taskInput, "task_input"},
		"rerun a child":        {thenTerminated(parentOfMaskedChild), taskInput, "task_input"},
		"rerun a compensation": {failedMaskedCompensation, taskInput, "task_input"},
		"upgrade":              {openMaskedWorkflow, input(BulkUpgrade), "input"},
		"upgrade with outputs": {openMaskedWorkflow, output(BulkUpgrade), "output"},
		"upgrade a function":   {openMaskedFunction, input(BulkUpgrade), "input"},
		"skip with input":      {openMaskedWorkflow, input(BulkSkip), "input"},
		"skip with output":     {openMaskedWorkflow, output(BulkSkip), "output"},
		"jump":                 {openMaskedWorkflow, input(BulkJump), "input"},
		"set variables":        {openMaskedWorkflow, input(BulkSetVariables), "variables"},
	} {
		t.Run(name, func(t *testing.T) {
			copied := []byte(`{"ship":{"card": "**\u002a"}}`)
			w := newTwin(t)
			id := c.fixture(w)
			b := c.command(id, copied)
			dry, _ := DryRun(w.a.View(), nil, b)
			results := []Result{dry, w.do(b)}
			if bulk, ok := b.(*Bulk); ok {
				b = bulk.one(id.Exec)
				results = append(results, w.do(b))
			}
			if upgrade, ok := b.(*UpgradeExecution); ok {
				_, rej := w.a.View().JudgeUpgrade(upgrade)
				results = append(results, Result{Rejection: rej})
			}
			for _, r := range results {
				wantRejected(t, firstRejection(r), Malformed, c.field+`: the masked field "card" has the placeholder "***"; provide its real value, or `)
			}
			if r := firstRejection(w.do(c.command(id, []byte(`{"ship":{"card":"4242","note":"***"}}`)))); r.Rejection != nil {
				t.Errorf("got %v, want the real value to be accepted", r.Rejection)
			}
			old := newTwin(t)
			old.a.version, old.b.version = Version17, Version17
			if r := firstRejection(old.do(c.command(c.fixture(old), copied))); r.Rejection != nil {
				t.Errorf("got %v, want State version 17 to accept the placeholder", r.Rejection)
			}
		})
	}
}

func TestRerunRefusesThePlaceholderOfAnEncryptedSecret(t *testing.T) {
	f, call := newFunctionRun(t), localStep("pay")
	call.Input = fmt.Appendf(nil, `{"auth":%s}`, expr.AppendNamed(nil, "Bearer "+expr.Reference("enc:k:v")))
	receipt := f.advance(AdvanceFunction{ReferenceKey: referenceKey, Calls: []Call{call}}).Receipts[0]
	f.must(&TerminateExecution{Exec: f.id})
	c := &RerunExecution{Exec: f.id, Task: TaskID{Exec: f.id, Serial: receipt.ID}, TaskInput: expr.HideEncrypted(call.Input)}
	wantRejected(t, f.do(c), Malformed, `task_input: the masked field "auth"`)
	c.TaskInput = nil
	f.must(c)
}
