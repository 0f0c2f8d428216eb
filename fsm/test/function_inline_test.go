package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func queuedInlineStep(ref string) command.Call {
	return command.Call{Kind: def.CallStep, Ref: ref, Name: ref, Inline: true}
}

func TestInlineStepWaitsForAWorkerWithItsClosure(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(queuedInlineStep("ask"))
	f.then(command.ThenSuspend)
	// The budget fits one dispatch, so a worker without the closure must not use any of it.
	policyRig{f.twin}.policy(`"taskTypes":["ask"],"rate":{"limit":100,"seconds":86400,"cost":"${output.a}","reserve":100}`)
	first := f.mustPoll("ask")
	l := first
	for n := range 2 * flow.QuickFunctionRetries {
		f.reportStall(l, "this worker does not serve f.v1", true)
		f.wantStall("does not serve f.v1")
		if f.tick(2 * flow.QuickRetryDelay); n >= flow.QuickFunctionRetries {
			f.wantEmptyQueue("ask")
			f.tick(flow.MissingClosureDelay)
		}
		if l = f.mustPoll("ask"); l.Task != first.Task {
			t.Fatalf("got the attempt %s, want %s", l.Task, first.Task)
		}
	}
	f.complete(l, `{"a":1}`)
	f.wantStall("")
	f.wantCalls(`ask completed 1 {"a":1}`)
}

func TestInlineStepFollowsItsFunctionThroughRepairs(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(queuedInlineStep("ask"))
	l := f.mustPoll("ask")
	f.must(&command.TerminateExecution{Exec: f.id})
	f.archiveAndLoad()
	wantRejected(t, f.do(&command.RerunExecution{Exec: f.id, Task: l.Task, TaskInput: []byte(`{}`)}), command.Malformed, "inline step")
	f.must(&command.RetryExecution{Exec: f.id})
	f.must(&command.RegisterFunction{Name: "f", Version: 2})
	f.must(&command.UpgradeExecution{Exec: f.id, Input: []byte(`{"n":2}`)})
	l = f.mustPoll("ask")
	c := view.Snapshot(f.a).InlineCaller(l.Task)
	if c == nil || c.Held || c.Version != 2 || c.Function.Queue != "f.v2" || string(c.Function.Input) != `{"n":2}` {
		t.Errorf("got the caller %+v, want version 2 with its new input", c)
	}
}

func TestInlineStepsAndResultsNeedTheirStateVersion(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Interaction, command.Interaction
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	f := scriptedSaga{functionRun: w.startFunction("f")}
	wantRejected(t, f.try(command.AdvanceFunction{Protocol: 2, Calls: []command.Call{queuedInlineStep("ask")}}), command.Conflict, "upgraded")
	f.play("pay")
	f.report(command.AdvanceFunction{Then: command.ThenReturn})
	wantRejected(t, f.do(f.resultFor("pay")), command.Conflict, "upgraded")
}

func TestOnlyAnOrdinaryStepCanBeInline(t *testing.T) {
	for _, c := range []command.Call{{Kind: def.CallTask}, {Kind: def.CallCompensation}, {Kind: def.CallStep, Compensation: true}} {
		c.Ref, c.Name, c.Inline = "a", "a", true
		wantRejected(t, command.Result{Rejection: c.Validate()}, command.Malformed, "only for a STEP")
	}
}

// Two runs with the same execution id stand for a cluster and its restore.
func TestKeyOfAnAgentToolIgnoresTheCallID(t *testing.T) {
	keys := func(name, id, arguments string) (keys [2]string) {
		f := newProtocol2Run(t)
		for i, ref := range []string{"first", "second"} {
			input := `{"id":"` + id + ref + `","name":"pay","arguments":` + arguments + `}`
			f.record(command.Call{Kind: def.CallStep, Ref: ref, Name: name, Inline: true, Input: []byte(input)})
			keys[i] = f.mustPoll(command.Queue(name)).Key.String()
		}
		return keys
	}
	for name, isTool := range map[string]bool{"shop.tool.pay": true, "shop.tool": true, "shop.toolbox": false} {
		original := keys(name, "a", `{"to":1,"sum":2}`)
		if original[0] == original[1] || original == keys(name, "a", `{"to":1,"sum":3}`) {
			t.Errorf("%s: different actions share a key", name)
		}
		if kept := original == keys(name, "b", `{"sum":2,"to":1}`); kept != isTool {
			t.Errorf("%s: the keys are equal after a restore: got %t, want %t", name, kept, isTool)
		}
	}
}
