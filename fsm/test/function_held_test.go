package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func reachedNotes(refs ...string) (notes []command.CallNote) {
	for _, ref := range refs {
		notes = append(notes, command.CallNote{Ref: ref, Kind: command.NoteReached})
	}
	return notes
}

func (f protocol2Run) reach(refs ...string) {
	f.t.Helper()
	f.report(command.AdvanceFunction{Notes: reachedNotes(refs...)})
}

func (f protocol2Run) wantHeld(want ...string) {
	f.t.Helper()
	page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
	var got []string
	for _, c := range page.Calls {
		if c.Held {
			got = append(got, c.Ref)
		}
	}
	if !slices.Equal(got, want) {
		f.t.Fatalf("got the held calls %q, want %q\n%q", got, want, f.table(f.id))
	}
}

// retryAndLease confirms a retry, and leases the function.
func (f protocol2Run) retryAndLease(steps ...string) {
	f.t.Helper()
	retry := &command.RetryExecution{Exec: f.id, Steps: steps}
	retry.Confirm = f.dryPlan(retry).Digest
	f.must(retry)
	f.settle()
	f.resume()
}

func (f protocol2Run) terminateAndRetry() {
	f.t.Helper()
	f.must(&command.TerminateExecution{Exec: f.id})
	f.retryAndLease()
}

// inMainBranch gives a call a known branch, and makes a step local.
func inMainBranch(c command.Call) command.Call {
	c.Branch.Known, c.Local = true, c.Kind == def.CallStep
	return c
}

// newHeldRun returns a leased function whose call pay is held, and the key of that call.
func newHeldRun(t *testing.T, pay command.Call) (f protocol2Run, key string) {
	f = newProtocol2Run(t)
	f.taskType(`{"name":"pay","totalTimeoutSeconds":5,"pollTimeoutSeconds":5}`)
	key = f.failCall(inMainBranch(pay))
	f.report(command.AdvanceFunction{Strict: true})
	f.must(&command.TerminateExecution{Exec: f.id})
	f.retryAndLease("pay")
	f.wantHeld("pay")
	return f, key
}

func TestHeldCallRunsOnlyWhenReached(t *testing.T) {
	f, key := newHeldRun(t, localStep("pay"))
	wantRejected(t, f.tryReport(command.AdvanceFunction{Then: command.ThenSuspend}), command.Conflict, "upgrade this worker's SDK")
	wantRejected(t, f.do(&command.UpdateTask{Exec: f.id, Ref: "pay", Status: types.TaskStatusInProgress}), command.Conflict, "reaches this call")
	f.report(command.AdvanceFunction{Then: command.ThenSuspend, Rules: command.Rules04})
	f.tick(parkedDay)
	f.must(&command.ResetCallbacks{Exec: f.id})
	if f.wantParkedCalls(0); !strings.Contains(f.explanation(), "is held until") {
		t.Errorf("got the explanation %q", f.explanation())
	}
	f.terminateAndRetry() // The function is no longer strict.
	f.failBy("")
	f.retryAndLease()
	later := f.record(localStep("later"))[0]
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: later.ID}})
	f.resume()
	f.must(&command.PauseExecution{Exec: f.id})
	f.reach("pay")
	f.wantHeld("pay")
	f.wantQueuedKeys("pay")
	f.must(&command.ResumeExecution{Exec: f.id})
	f.resume()
	f.reach("pay", "pay")
	f.tick(1000)
	f.wantQueuedKeys("pay", key)
	f.then(command.ThenSuspend)
}

func TestUnreachedCallDelaysNothing(t *testing.T) {
	for name, end := range map[string]func(protocol2Run){
		"return": func(f protocol2Run) { f.then(command.ThenReturn); f.wantEnd(types.Completed, "") },
		"fail":   func(f protocol2Run) { f.then(command.ThenFail); f.wantUndone("pay"); f.wantEnd(types.Failed, "") },
		"cancel": func(f protocol2Run) { f.cancel(); f.reach("pay"); f.then(command.ThenCanceled); f.wantUndone("pay") },
		"continue": func(f protocol2Run) {
			f.report(command.AdvanceFunction{Drops: []string{"pay"}, Notes: reachedNotes("pay"), Then: command.ThenContinue})
			f.wantCalls()
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, _ := newHeldRun(t, declaresUndo("pay"))
			end(f)
			f.wantQueuedKeys("pay")
			if e, _ := f.a.Find(f.id); e.UncertainCalls().UnknownOutcomes != 0 {
				t.Errorf("got %+v, want the declined payment to stay certain", e.UncertainCalls())
			}
		})
	}
	f, _ := newHeldRun(t, localStep("pay"))
	f.then(command.ThenFail)
	f.wantUnconfirmed()
}

func TestHeldCallReusesTheResultOfItsStepKey(t *testing.T) {
	f := newProtocol2Run(t)
	f.failCall(inMainBranch(payWithKey("pay", "k", "")))
	f.failCall(inMainBranch(payWithKey("pay__2", "k", "pay")))
	f.must(&command.TerminateExecution{Exec: f.id})
	f.retryAndLease("pay")
	f.complete(f.mustPoll("pay"), `{"paid":1}`)
	f.reach("pay__2")
	f.wantCalls(`pay completed 3 {"paid":1}`, `pay__2 completed 4 {"paid":1}`)
}

func TestHeldChildKeepsItsKeysAndApproval(t *testing.T) {
	for _, archived := range []bool{false, true} {
		caller := newCallerRun(t)
		root := caller.protocol2Run
		root.record(inMainBranch(callNamed(def.CallChild, "f")))
		child := root.leaseChild()
		leaf := child.callPayingChild()
		key := leaf.failWithAlert(child)
		root.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f", Strict: true})
		root.retryAndLease()
		if root.failBy(""); archived {
			caller.archiveAll()
			for _, id := range []types.ExecID{root.id, child.id, leaf.id} {
				caller.recall(caller.past.kept[id])
			}
		}
		root.retryAndLease()
		root.report(command.AdvanceFunction{Calls: []command.Call{signalWait("go")}, Then: command.ThenSuspend, Rules: command.Rules04})
		root.must(&command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{child.id, leaf.id}})
		root.tick(parkedDay)
		root.tick(parkedDay)
		root.wantHeld("f")
		child.wantEnd(types.Failed, "")
		root.signal("go", `{}`)
		root.resume()
		root.reach("f")
		root.wantResumed(root.id, child.id, leaf.id)
		root.wantQueuedKeys("ship", key)
	}
}

func TestHeldChildIsReplacedOnlyWhenReached(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(inMainBranch(callNamed(def.CallChild, "f")))
	child := f.leaseChild()
	child.completeCall(declaresUndo("pay"))
	child.then(command.ThenFail)
	child.wantUndone("pay")
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f", Strict: true})
	f.retryAndLease()
	f.wantQueuedKeys("f.v1")
	if f.reach("f"); f.leaseChild().id == child.id {
		t.Error("the compensated child was resumed")
	}
}

func TestManyInactiveCallsUseBoundedEntries(t *testing.T) {
	const calls, group = 10_000, 250
	f := newLargeRun(t, 2)
	each := func(from int, report func(refs []string)) {
		for first := from; first < from+calls; first += group {
			refs := make([]string, group)
			for i := range refs {
				refs[i] = fmt.Sprint("pay__", first+i)
			}
			report(refs)
		}
	}
	record := func(from int, mayRepeat string) {
		each(from, func(refs []string) {
			c := command.AdvanceFunction{Strict: true}
			for _, ref := range refs {
				c.Calls = append(c.Calls, command.Call{Kind: def.CallStep, Ref: ref, Name: "pay", Branch: types.Branch{Known: true}, MayRepeat: mayRepeat})
			}
			f.submit(c)
		})
	}
	inBackground := func(b command.Body, ready uint32) {
		t.Helper()
		if out := f.apply(&command.Entry{Commands: []*command.Command{{Body: b}}}); !out.More {
			t.Fatalf("%T took one entry: %v", b, out.Results[0].Rejection)
		}
		for f.apply(&command.Entry{Work: command.MaxWork}).More {
		}
		if q, _ := f.a.FindQueue("pay"); q.Ready != ready {
			t.Fatalf("%T: got %d ready calls, want %d", b, q.Ready, ready)
		}
	}
	record(0, "")
	inBackground(&command.TerminateExecution{Exec: f.id}, 0)
	inBackground(&command.RetryExecution{Exec: f.id}, 0)
	f.resume()
	each(0, func(refs []string) { f.submit(command.AdvanceFunction{Notes: reachedNotes(refs...)}) })
	record(calls, "pay__0")
	inBackground(&command.ResolveParked{Action: command.ResumeParked, Exec: f.id, NewWork: true}, 2*calls)
}
