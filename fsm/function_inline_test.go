package fsm

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

func queuedInlineStep(ref string) Call {
	return Call{Kind: def.CallStep, Ref: ref, Name: ref, Inline: true}
}

func TestInlineStepWaitsForAWorkerWithItsClosure(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(queuedInlineStep("ask"))
	f.then(ThenSuspend)
	// The budget fits one dispatch, so a worker without the closure must not use any of it.
	policyRig{f.twin}.policy(`"taskTypes":["ask"],"rate":{"limit":100,"seconds":86400,"cost":"${output.a}","reserve":100}`)
	first := f.mustPoll("ask")
	l := first
	for n := range 2 * quickFunctionRetries {
		f.reportStall(l, "this worker does not serve f.v1", true)
		f.wantStall("does not serve f.v1")
		if f.tick(2 * quickRetryDelay); n >= quickFunctionRetries {
			f.wantEmptyQueue("ask")
			f.tick(missingClosureDelay)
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
	f.must(&TerminateExecution{Exec: f.id})
	f.archiveAndLoad()
	wantRejected(t, f.do(&RerunExecution{Exec: f.id, Task: l.Task, TaskInput: []byte(`{}`)}), Malformed, "inline step")
	f.must(&RetryExecution{Exec: f.id})
	f.must(&RegisterFunction{Name: "f", Version: 2})
	f.must(&UpgradeExecution{Exec: f.id, Input: []byte(`{"n":2}`)})
	l = f.mustPoll("ask")
	c := f.a.View().InlineCaller(l.Task)
	if c == nil || c.Held || c.Version != 2 || c.Function.Queue != "f.v2" || string(c.Function.Input) != `{"n":2}` {
		t.Errorf("got the caller %+v, want version 2 with its new input", c)
	}
}

func TestInlineStepsAndResultsNeedTheirStateVersion(t *testing.T) {
	w := newTwin(t)
	w.a.version, w.b.version = Interaction, Interaction
	w.must(&RegisterFunction{Name: "f", Version: 1})
	f := scriptedSaga{functionRun: w.startFunction("f")}
	wantRejected(t, f.try(AdvanceFunction{Protocol: 2, Calls: []Call{queuedInlineStep("ask")}}), Conflict, "upgraded")
	f.play("pay")
	f.report(AdvanceFunction{Then: ThenReturn})
	wantRejected(t, f.do(f.resultFor("pay")), Conflict, "upgraded")
}

func TestOnlyAnOrdinaryStepCanBeInline(t *testing.T) {
	for _, c := range []Call{{Kind: def.CallTask}, {Kind: def.CallCompensation}, {Kind: def.CallStep, Compensation: true}} {
		c.Ref, c.Name, c.Inline = "a", "a", true
		wantRejected(t, Result{Rejection: c.validate()}, Malformed, "only for a STEP")
	}
}

// Two runs with the same execution id stand for a cluster and its restore.
func TestKeyOfAnAgentToolIgnoresTheCallID(t *testing.T) {
	keys := func(name, id, arguments string) (keys [2]string) {
		f := newProtocol2Run(t)
		for i, ref := range []string{"first", "second"} {
			input := `{"id":"` + id + ref + `","name":"pay","arguments":` + arguments + `}`
			f.record(Call{Kind: def.CallStep, Ref: ref, Name: name, Inline: true, Input: []byte(input)})
			keys[i] = f.mustPoll(Queue(name)).Key.String()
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
