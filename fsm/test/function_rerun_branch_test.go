package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// distinctStep is batchStep with a digest that differs between items.
func distinctStep(name string, item uint32) command.Call {
	c := batchStep(name, item)
	c.Digest = uint64(item)
	return c
}

func callInItem(c command.Call, item uint32) command.Call {
	c.Branch = batchStep("", item).Branch
	return c
}

func (f protocol2Run) correction(ref, input string) *command.RerunExecution {
	c := largeRun{f, 2}.rerunFrom(ref)
	c.TaskInput = []byte(input)
	return c
}

func wantPlanNote(t testing.TB, p *types.RepairPlan, text string) {
	t.Helper()
	if !strings.Contains(strings.Join(p.Notes, "\n"), text) {
		t.Errorf("got the notes %q, want one with %q", p.Notes, text)
	}
}

func TestRerunKeepsOtherItems(t *testing.T) {
	for _, mode := range []string{"plain", "input", "result"} {
		f := newProtocol2Run(t)
		failed := f.failCall(distinctStep("pay", 1))
		f.failCall(distinctStep("pay", 2))
		f.record(callInItem(callNamed(def.CallValue, "uuid"), 3))
		f.signal("ok", `{}`)
		f.record(callInItem(signalWait("ok"), 3))
		f.completeCall(distinctStep("mail", 3))
		ship := f.record(callInItem(payIn("ship__4"), 4))[0]
		queued, _ := f.a.FindTask(types.TaskID{Exec: f.id, Serial: ship.ID})
		interrupted := dispatch.IdempotencyKey(f.a, queued).String()
		f.report(command.AdvanceFunction{Interrupts: []string{"ship__4"}})
		f.failBy("pay__1", "pay__2")

		rerun := f.correction("pay__2", `{"account":2}`)
		groups := []string{"same pay 1", "new pay 1", "same ship 1", "keep mail 1"}
		if rerun.AsResult = mode == "result"; rerun.AsResult {
			groups = []string{"same pay 1", "same ship 1", "keep pay 1", "keep mail 1"}
		} else if mode == "plain" {
			rerun.TaskInput = nil
		}
		wantGroups(t, f.must(rerun).Plan, groups...)
		if mode == "input" {
			wantWorkerInput(t, f.mustPoll("pay").Input, `{"account":2}`)
		}
		f.wantQueuedKeys("pay", failed)
		f.wantQueuedKeys("ship", interrupted)
		if !rerun.AsResult {
			f.wantMarks("pay__1 retried", "uuid retried after", "ok retried", "mail__3 retried", "ship__4 retried")
		}
	}
}

func TestTwoCorrectionsRepeatNoPayment(t *testing.T) {
	f := newProtocol2Run(t)
	f.failCall(distinctStep("pay", 1))
	f.failCall(distinctStep("pay", 2))
	f.completeCall(distinctStep("pay", 3))
	for _, ref := range []string{"pay__1", "pay__2"} {
		f.failBy("")
		wantGroups(t, f.must(f.correction(ref, `{"n":1}`)).Plan, "new pay 1", "keep pay 2")
		f.resume()
		f.complete(f.mustPoll("pay"), `{}`)
	}
	f.wantCalls("pay__3 completed 3", "pay__1 completed 4", "pay__2 completed 5")
}

func TestRerunDeletesIndirectDependents(t *testing.T) {
	joined, equal := distinctStep("wait", 2), distinctStep("load", 2)
	joined.Branch.Path, joined.Branch.Joined = append(joined.Branch.Path, types.BranchLevel{ID: 1}), true
	equal.Digest = 1
	keyed, reused := distinctStep("rate", 1), distinctStep("rate", 1)
	keyed.Key, reused.Key, reused.Ref, reused.Repeats = "k", "k", "rate__2", keyed.Ref
	for _, link := range []command.Call{joined, equal, callInItem(reused, 2)} {
		f := newProtocol2Run(t)
		f.completeCall(distinctStep("load", 1))
		f.completeCall(keyed)
		if r := f.record(link)[0]; link.Key == "" {
			f.finish(r, `{}`)
		}
		f.completeCall(distinctStep("pay", 2))
		f.completeCall(distinctStep("pay", 3))
		f.completeCall(mainStep("total", 0))
		f.then(command.ThenReturn)
		wantPlanNote(t, f.must(f.correction("load__1", `{"n":1}`)).Plan, "also repeats calls of other batch items")
		f.wantCalls("pay__3 completed 5", "load__1 open")
	}
}

func TestRerunDoesNotPassTheHandlerOfAnotherItem(t *testing.T) {
	f, refund := newProtocol2Run(t), distinctStep("refund", 2)
	f.failCall(distinctStep("pay", 1))
	f.failCall(distinctStep("ship", 2))
	refund.Branch.SeenFailure = 2
	f.completeCall(refund)
	f.completeCall(mainStep("alert", 1))
	f.failBy("pay__1", "ship__2")
	wantPlanNote(t, f.must(f.correction("pay__1", "")).Plan, "may have undone kept calls")
	f.wantCalls("ship__2 failed 2", "refund__2 completed 3")
}

func TestRerunOfASuccessfulCallMayRepeatEverything(t *testing.T) {
	for end, keeps := range map[string]bool{"return": false, "strict return": true, "failure": true, "handler": false, "compensation": false} {
		f, second := newProtocol2Run(t), distinctStep("pay", 2)
		if end == "compensation" {
			second.CompensatedBy, second.Input = "undo", []byte(`{"id":"2"}`)
		}
		f.completeCall(distinctStep("pay", 1))
		f.completeCall(second)
		switch end {
		case "handler":
			f.failWithAlert()
		case "failure":
			f.failBy("")
		case "compensation":
			f.failBy("")
			f.wantUndone("2")
		default:
			f.report(command.AdvanceFunction{Then: command.ThenReturn, Strict: keeps})
		}
		rerun := f.correction("pay__1", "")
		rerun.Confirm = f.dryPlan(rerun).Digest
		f.must(rerun)
		if _, got := view.Snapshot(f.a).NewestTask(f.id, second.Ref); got != keeps {
			t.Errorf("%s: got kept = %t, want %t", end, got, keeps)
		}
	}
}

func TestRerunDiscardsTheMessagesOfABackgroundBranch(t *testing.T) {
	f, wait := newProtocol2Run(t), signalWait("ok")
	wait.Branch = types.Branch{Known: true, Path: []types.BranchLevel{{ID: 1}}}
	f.completeCall(mainStep("propose", 0))
	f.signal("ok", `{}`)
	f.record(wait)
	f.failBy("")
	rerun := f.correction("propose", "")
	wantGroups(t, f.dryPlan(rerun), "new! propose 1")
	rerun.DiscardMessages = true
	wantGroups(t, f.must(rerun).Plan, "new! propose 1", "discard ok 1")
}

func TestRerunInABatchRegistersEachCompensationOnce(t *testing.T) {
	f := newProtocol2Run(t)
	for i, id := range []string{"1", "2"} {
		f.completeCall(distinctStep("pay", uint32(i+1)))
		f.record(callInItem(undoOf(id), uint32(i+1)))
	}
	f.must(&command.TerminateExecution{Exec: f.id})
	rerun := f.correction("pay__1", `{}`)
	rerun.AsResult = true
	f.must(rerun)
	f.resume()
	f.record(callInItem(undoOf("1"), 1))
	f.failBy("")
	f.wantUndone("1", "2")
}

// Without the cancellation, the code no longer makes its clean-up calls. An unmarked record would stall it.
func TestRerunMakesTheCleanUpOfAWithdrawnCancellationOptional(t *testing.T) {
	f, unlock := newProtocol2Run(t), distinctStep("unlock", 2)
	pay := f.record(distinctStep("pay", 1))[0]
	f.completeCall(distinctStep("lock", 2))
	f.cancel()
	unlock.Shielded = true
	f.completeCall(unlock)
	f.finish(pay, `{}`)
	f.then(command.ThenCanceled)
	rerun := f.correction("pay__1", `{"n":1}`)
	rerun.Confirm = f.dryPlan(rerun).Digest
	f.must(rerun)
	f.wantMarks("lock__2 retried", "unlock__2 retried after")
}
