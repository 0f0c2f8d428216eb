package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

func reachedNotes(refs ...string) (notes []CallNote) {
	for _, ref := range refs {
		notes = append(notes, CallNote{Ref: ref, Kind: NoteReached})
	}
	return notes
}

func (f protocol2Run) reach(refs ...string) {
	f.t.Helper()
	f.report(AdvanceFunction{Notes: reachedNotes(refs...)})
}

func (f protocol2Run) wantHeld(want ...string) {
	f.t.Helper()
	page, _ := f.a.View().Calls(CallQuery{Exec: f.id})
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
	retry := &RetryExecution{Exec: f.id, Steps: steps}
	retry.Confirm = f.dryPlan(retry).Digest
	f.must(retry)
	f.settle()
	f.resume()
}

func (f protocol2Run) terminateAndRetry() {
	f.t.Helper()
	f.must(&TerminateExecution{Exec: f.id})
	f.retryAndLease()
}

// inMainBranch gives a call a known branch, and makes a step local.
func inMainBranch(c Call) Call {
	c.Branch.Known, c.Local = true, c.Kind == def.CallStep
	return c
}

// newHeldRun returns a leased function whose call pay is held, and the key of that call.
func newHeldRun(t *testing.T, pay Call) (f protocol2Run, key string) {
	f = newProtocol2Run(t)
	f.taskType(`{"name":"pay","totalTimeoutSeconds":5,"pollTimeoutSeconds":5}`)
	key = f.failCall(inMainBranch(pay))
	f.report(AdvanceFunction{Strict: true})
	f.must(&TerminateExecution{Exec: f.id})
	f.retryAndLease("pay")
	f.wantHeld("pay")
	return f, key
}

func TestHeldCallRunsOnlyWhenReached(t *testing.T) {
	f, key := newHeldRun(t, localStep("pay"))
	wantRejected(t, f.tryReport(AdvanceFunction{Then: ThenSuspend}), Conflict, "upgrade this worker's SDK")
	wantRejected(t, f.do(&UpdateTask{Exec: f.id, Ref: "pay", Status: TaskStatusInProgress}), Conflict, "reaches this call")
	f.report(AdvanceFunction{Then: ThenSuspend, Rules: Rules04})
	f.tick(parkedDay)
	f.must(&ResetCallbacks{Exec: f.id})
	if f.wantParkedCalls(0); !strings.Contains(f.explanation(), "is held until") {
		t.Errorf("got the explanation %q", f.explanation())
	}
	f.terminateAndRetry() // The function is no longer strict.
	f.failBy("")
	f.retryAndLease()
	later := f.record(localStep("later"))[0]
	f.must(&TerminateExecution{Exec: f.id})
	f.must(&RerunExecution{Exec: f.id, Task: TaskID{Exec: f.id, Serial: later.ID}})
	f.resume()
	f.must(&PauseExecution{Exec: f.id})
	f.reach("pay")
	f.wantHeld("pay")
	f.wantQueuedKeys("pay")
	f.must(&ResumeExecution{Exec: f.id})
	f.resume()
	f.reach("pay", "pay")
	f.tick(1000)
	f.wantQueuedKeys("pay", key)
	f.then(ThenSuspend)
}

func TestUnreachedCallDelaysNothing(t *testing.T) {
	for name, end := range map[string]func(protocol2Run){
		"return": func(f protocol2Run) { f.then(ThenReturn); f.wantEnd(Completed, "") },
		"fail":   func(f protocol2Run) { f.then(ThenFail); f.wantUndone("pay"); f.wantEnd(Failed, "") },
		"cancel": func(f protocol2Run) { f.cancel(); f.reach("pay"); f.then(ThenCanceled); f.wantUndone("pay") },
		"continue": func(f protocol2Run) {
			f.report(AdvanceFunction{Drops: []string{"pay"}, Notes: reachedNotes("pay"), Then: ThenContinue})
			f.wantCalls()
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, _ := newHeldRun(t, declaresUndo("pay"))
			end(f)
			f.wantQueuedKeys("pay")
			if e, _ := f.a.find(f.id); e.uncertainCalls().UnknownOutcomes != 0 {
				t.Errorf("got %+v, want the declined payment to stay certain", e.uncertainCalls())
			}
		})
	}
	f, _ := newHeldRun(t, localStep("pay"))
	f.then(ThenFail)
	f.wantUnconfirmed()
}

func TestHeldCallReusesTheResultOfItsStepKey(t *testing.T) {
	f := newProtocol2Run(t)
	f.failCall(inMainBranch(payWithKey("pay", "k", "")))
	f.failCall(inMainBranch(payWithKey("pay__2", "k", "pay")))
	f.must(&TerminateExecution{Exec: f.id})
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
		root.report(AdvanceFunction{Then: ThenFail, Cause: "f", Strict: true})
		root.retryAndLease()
		if root.failBy(""); archived {
			caller.archiveAll()
			for _, id := range []ExecID{root.id, child.id, leaf.id} {
				caller.recall(caller.past.kept[id])
			}
		}
		root.retryAndLease()
		root.report(AdvanceFunction{Calls: []Call{signalWait("go")}, Then: ThenSuspend, Rules: Rules04})
		root.must(&Bulk{Verb: BulkRetry, IDs: []ExecID{child.id, leaf.id}})
		root.tick(parkedDay)
		root.tick(parkedDay)
		root.wantHeld("f")
		child.wantEnd(Failed, "")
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
	child.then(ThenFail)
	child.wantUndone("pay")
	f.report(AdvanceFunction{Then: ThenFail, Cause: "f", Strict: true})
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
			c := AdvanceFunction{Strict: true}
			for _, ref := range refs {
				c.Calls = append(c.Calls, Call{Kind: def.CallStep, Ref: ref, Name: "pay", Branch: Branch{Known: true}, MayRepeat: mayRepeat})
			}
			f.submit(c)
		})
	}
	inBackground := func(b Body, ready uint32) {
		t.Helper()
		if out := f.apply(&Entry{Commands: []*Command{{Body: b}}}); !out.More {
			t.Fatalf("%T took one entry: %v", b, out.Results[0].Rejection)
		}
		for f.apply(&Entry{Work: MaxWork}).More {
		}
		if q, _ := f.a.findQueue("pay"); q.ready != ready {
			t.Fatalf("%T: got %d ready calls, want %d", b, q.ready, ready)
		}
	}
	record(0, "")
	inBackground(&TerminateExecution{Exec: f.id}, 0)
	inBackground(&RetryExecution{Exec: f.id}, 0)
	f.resume()
	each(0, func(refs []string) { f.submit(AdvanceFunction{Notes: reachedNotes(refs...)}) })
	record(calls, "pay__0")
	inBackground(&ResolveParked{Action: ResumeParked, Exec: f.id, NewWork: true}, 2*calls)
}
