package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// mainStep returns a step in the main branch, which has received the failure with the journal number seen.
func mainStep(ref string, seen uint32) command.Call {
	c := localStep(ref)
	c.Branch = types.Branch{Known: true, SeenFailure: seen}
	return c
}

// batchStep returns a step of one item in the function's first batch.
func batchStep(name string, item uint32) command.Call {
	c := mainStep(fmt.Sprint(name, "__", item), 0)
	c.Branch.Path, c.Input = []types.BranchLevel{{ID: 1, Item: item}}, fmt.Appendf(nil, `{"item":%d}`, item)
	return c
}

func (f protocol2Run) completeCall(c command.Call) { f.t.Helper(); f.finish(f.record(c)[0], `{}`) }

// failCall returns the call's idempotency key.
func (f protocol2Run) failCall(c command.Call) string {
	f.t.Helper()
	r := f.record(c)[0]
	f.failStep(r, true)
	return r.Key
}

func (f protocol2Run) failBy(cause string, unhandled ...string) {
	f.t.Helper()
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: cause, Unhandled: unhandled})
}

// failWithAlert fails the step ship, sends an alert, and then fails the function and its ancestors.
func (f protocol2Run) failWithAlert(ancestors ...protocol2Run) (key string) {
	key = f.failCall(mainStep("ship", 0))
	e, _ := f.a.Find(f.id)
	f.completeCall(mainStep("alert", e.Function.Entries))
	f.failBy("ship")
	for _, p := range ancestors {
		p.failBy("f")
	}
	return key
}

// wantMarks compares the calls that a retry has marked.
func (f protocol2Run) wantMarks(want ...string) {
	f.t.Helper()
	page, rej := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
	var got []string
	for _, c := range page.Calls {
		line := c.Ref
		for i, set := range []bool{c.Retried, c.AfterFailure, c.Handler, c.Orphaned} {
			if set {
				line += []string{" retried", " after", " handler", " orphaned"}[i]
			}
		}
		if line != c.Ref {
			got = append(got, line)
		}
	}
	if rej != nil || !slices.Equal(got, want) {
		f.t.Fatalf("marks (%v):\ngot  %q\nwant %q", rej, got, want)
	}
}

// wantQueuedKeys leases all tasks of a queue, and compares their idempotency keys.
func (w *twin) wantQueuedKeys(q command.Queue, want ...string) {
	w.t.Helper()
	var got []string
	for l, ok := w.poll(q); ok; l, ok = w.poll(q) {
		got = append(got, l.Key.String())
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("%s: got the keys %q, want %q", q, got, want)
	}
}

func TestRetryIgnoresOtherItems(t *testing.T) {
	for _, cause := range []string{"pay__1", "pay__3", ""} {
		f := newProtocol2Run(t)
		first := f.failCall(batchStep("pay", 1))
		f.completeCall(batchStep("pay", 2))
		third := f.failCall(batchStep("pay", 3))
		f.failBy(cause, "pay__1", "pay__3")
		wantGroups(t, f.must(&command.RetryExecution{Exec: f.id, Confirmation: askFirst}).Plan, "same pay 2", "keep pay 1")
		f.wantMarks("pay__1 retried", "pay__3 retried")
		f.wantQueuedKeys("pay", first, third)
	}
}

func TestEachRetryPastAHandlerNeedsConfirmation(t *testing.T) {
	f := newProtocol2Run(t)
	key := f.failWithAlert()
	retry := &command.RetryExecution{Exec: f.id}
	f.confirmEnforced(retry, "after! alert 1", "same ship 1")
	f.wantMarks("ship retried", "alert after handler")

	f.failNext("ship")
	f.resume()
	f.failBy("ship") // The handler has reused its record.
	wantRejected(t, f.do(retry), command.Conflict, "is not the current one")
	f.confirmEnforced(&command.RetryExecution{Exec: f.id}, "after! alert 1", "same ship 1")
	f.wantQueuedKeys("ship", key)
}

func TestRetryMarksOnlyCertainHandlers(t *testing.T) {
	strict, declared := mainStep("refund", 1), mainStep("ship__2", 1)
	strict.Strict, declared.Branch.Handler = true, true
	for want, c := range map[string]command.Call{
		"unaware after": mainStep("unaware", 0), "refund after": strict, "ship__2 after": mainStep("ship__2", 1), "ship__2 after handler": declared,
	} {
		f := newProtocol2Run(t)
		f.failCall(mainStep("ship", 0))
		f.completeCall(c)
		f.failBy("ship")
		f.confirmEnforced(&command.RetryExecution{Exec: f.id}, "after! "+c.Name+" 1", "same ship 1")
		f.wantMarks("ship retried", want)
	}
}

func TestRetrySelectsCaughtFailures(t *testing.T) {
	f := newProtocol2Run(t)
	first := f.failCall(mainStep("pay", 0))
	f.completeCall(mainStep("pay__2", 1))
	third := f.failCall(mainStep("pay__3", 1))
	retry := &command.RetryExecution{Exec: f.id, Steps: []string{"pay"}}
	wantRejected(t, f.do(retry), command.Conflict, "still RUNNING")
	f.failBy("")
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id, Calls: []string{"pay__2"}}), command.Malformed, "only failed calls")
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id, Calls: []string{def.FunctionRef}}), command.Malformed, "has no call")
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id, Steps: []string{"pay", "ship"}}), command.Malformed, `no failed call of "ship"`)
	wantRejected(t, f.do(retry), command.Conflict, "`pawl execution retry "+f.id.String()+" --step pay --confirm ")
	wantRejected(t, f.do(retry), command.Conflict, "only if the code reaches it")
	f.confirmEnforced(retry, "after! pay 2", "same pay 2")
	f.wantMarks("pay retried", "pay__2 after", "pay__3 retried after")
	f.wantQueuedKeys("pay", first) // The third call may be a further attempt at the first payment.

	done := f.leaseChild()
	done.reach("pay__3")
	f.wantQueuedKeys("pay", third)
	done.then(command.ThenReturn)
	wantRejected(t, f.do(retry), command.NothingToRetry, "its result is final")
}

func TestRetryDoesNotStartTheSecondPassOfABatch(t *testing.T) {
	for _, steps := range [][]string{nil, {"pay", "other"}} {
		f, second := newProtocol2Run(t), batchStep("other", 1)
		second.Branch.Path = []types.BranchLevel{{ID: 2, Item: 1, OpenedAfter: 1}}
		key := f.failCall(batchStep("pay", 1))
		f.failCall(second)
		if steps == nil {
			f.failBy("pay__1", second.Ref)
		} else {
			f.failBy("")
		}
		f.confirmEnforced(&command.RetryExecution{Exec: f.id, Steps: steps}, "after! other 1", "same pay 1", "same other 1")
		f.wantQueuedKeys("pay", key)
		f.wantQueuedKeys("other")
	}
}

func TestRetryDoesNotStartAFallback(t *testing.T) {
	for _, fallback := range []string{"failed", "failed in an unknown branch", "queued"} {
		f, other := newProtocol2Run(t), mainStep("other", 1)
		key := f.failCall(mainStep("pay", 0))
		retry := &command.RetryExecution{Exec: f.id, Calls: []string{"pay"}}
		if fallback == "queued" {
			other.Local = false
			f.record(other)
			f.must(&command.TerminateExecution{Exec: f.id})
			f.must(retry)
			f.wantCalls("pay open")
		} else {
			other.Branch.Known = fallback == "failed"
			f.failCall(other)
			f.failBy("other")
			if other.Branch.Known {
				f.confirmEnforced(retry, "after! other 1", "same pay 1", "same other 1")
				f.wantHeld("other")
			} else {
				wantRejected(t, f.do(retry), command.Conflict, "may be its fallbacks")
				f.confirmEnforced(retry, "after! other 1", "same pay 1")
				f.wantCalls("pay open", "other failed 2")
			}
		}
		f.wantQueuedKeys("pay", key)
		f.wantQueuedKeys("other")
	}
}

func TestPlanListsASignalThatAHandlerHasReceived(t *testing.T) {
	f := newProtocol2Run(t)
	f.failCall(localStep("pay"))
	f.signal("ack", `{}`)
	f.record(signalWait("ack"))
	f.failBy("pay")
	wantGroups(t, f.must(&command.RetryExecution{Exec: f.id}).Plan, "after! ack 1", "same pay 1")
}

func TestNestedChildResumesPastItsHandler(t *testing.T) {
	for _, childFirst := range []bool{false, true} {
		root := newProtocol2Run(t)
		child := root.callPayingChild()
		leaf := child.callPayingChild()
		key := leaf.failWithAlert(child, root)
		if childFirst {
			root.confirmEnforced(&command.RetryExecution{Exec: leaf.id}, "after! alert 1", "same ship 1", "keep pay 1")
			root.must(&command.RetryExecution{Exec: root.id, Confirmation: askFirst})
		} else {
			root.confirmEnforced(&command.RetryExecution{Exec: root.id}, "after! alert 1", "same f 2", "same ship 1", "keep pay 2")
		}
		root.wantResumed(root.id, child.id, leaf.id)
		leaf.wantMarks("ship retried", "alert after handler")
		root.wantQueuedKeys("ship", key)
	}
}

func TestAutomaticRetryNeverPassesAHandler(t *testing.T) {
	parent := newProtocol2Run(t)
	parent.taskType(`{"name":"f","retryCount":1,"retryDelaySeconds":0}`)
	child := parent.callPayingChild()
	child.failWithAlert()
	wantFailed := func(want string) {
		t.Helper()
		parent.tick(60)
		parent.tick(60)
		parent.wantCalls(want)
		parent.wantQueuedKeys("ship")
	}
	wantFailed("f failed 1")
	parent.failBy("f")

	parent.taskType(`{"name":"f","retryCount":3,"retryDelaySeconds":0}`)
	parent.confirmEnforced(&command.RetryExecution{Exec: parent.id}, "after! alert 1", "same f 1", "same ship 1", "keep pay 1")
	parent.wantResumed(parent.id, child.id)
	parent.failNext("ship")
	for range 2 {
		if f := parent.leaseChild(); f.id == child.id {
			f.failBy("ship")
		}
	}
	wantFailed("f failed 2") // The confirmation applied only once.
}

func TestRetrySelectsACaughtChild(t *testing.T) {
	parent := newProtocol2Run(t)
	child := parent.callPayingChild()
	child.failAtStep()
	parent.completeCall(localStep("report"))
	parent.failBy("")
	wantGroups(t, parent.dryPlan(&command.RetryExecution{Exec: child.id}), "after! f 1", "same ship 1", "keep pay 1")
	parent.confirmEnforced(&command.RetryExecution{Exec: parent.id, Calls: []string{"f"}}, "after! report 1", "same f 1", "same ship 1", "keep pay 1")
	parent.wantResumed(parent.id, child.id)
}

func TestRefusedCallIsNeverRetried(t *testing.T) {
	f, call := newProtocol2Run(t), callNamed(def.CallChild, "f")
	call.Key, call.Strict = "order", true
	other := call
	other.Ref, other.Input = "f__2", []byte(`{"n":2}`)
	f.record(call)
	f.leaseChild().then(command.ThenReturn)
	f.record(other)
	f.failBy(other.Ref)
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id, Calls: []string{other.Ref}}), command.Malformed, "has received no error")
	wantGroups(t, f.must(&command.RetryExecution{Exec: f.id}).Plan, "keep f 1")
	if id, _ := view.Snapshot(f.a).NewestTask(f.id, other.Ref); id.Serial != 3 {
		t.Errorf("got %q, want one attempt of the refused call", f.table(f.id))
	}
}

func TestLargeBatchHasACompletePlan(t *testing.T) {
	const items, group = 10_000, 100
	f := newLargeRun(t, 2)
	drain := func() {
		for f.apply(&command.Entry{Work: command.MaxWork}).More {
		}
	}
	var keys []string
	for first := uint32(1); first <= items; first += group {
		for _, name := range []string{"lookup", "render", "pay"} {
			calls, results := make([]command.Call, group), &command.Entry{}
			for i := range calls {
				calls[i] = batchStep(name, first+uint32(i))
			}
			for i, r := range f.submit(command.AdvanceFunction{Calls: calls}) {
				id := types.TaskID{Exec: f.id, Serial: r.ID}
				var result command.Body = &command.CompleteTask{Task: id, Lease: r.Lease}
				if i == 0 && name == "pay" {
					result, keys = &command.FailTask{Task: id, Lease: r.Lease, Terminal: true}, append(keys, r.Key)
				}
				results.Commands = append(results.Commands, &command.Command{Body: result})
			}
			f.apply(results)
		}
	}
	f.submit(command.AdvanceFunction{Then: command.ThenFail})
	drain()
	wantGroups(t, f.dryPlan(&command.RestartExecution{Exec: f.id}), "new! lookup 10000", "new! render 10000", "new! pay 9900", "new pay 100")
	retry := &command.RetryExecution{Exec: f.id, Steps: []string{"pay"}}
	wantGroups(t, f.must(retry).Plan, "same pay 100", "keep lookup 10000", "keep render 10000", "keep pay 9900")
	drain()
	f.wantQueuedKeys("pay", keys...)
}

func TestRetryOfAFallbackAfterAnUnknownOutcomeNeedsConfirmation(t *testing.T) {
	for _, declined := range []bool{false, true} {
		f := newProtocol2Run(t)
		f.taskType(`{"name":"pay","retryCount":0}`)
		f.failStep(f.record(inMainBranch(localStep("pay")))[0], declined)
		f.failCall(mainStep("fallback", 1))
		f.failBy("fallback")
		if plan := f.dryPlan(&command.RetryExecution{Exec: f.id}); plan.NeedsConfirmation == declined {
			t.Errorf("got the plan %+v with declined = %t", plan, declined)
		}
	}
}
