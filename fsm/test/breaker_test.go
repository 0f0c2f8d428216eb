package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const breakerOfTwo = keyedA + `"circuitBreaker":{"failures":2,"of":4,"openSeconds":10,"maxOpenSeconds":30`

// trip opens the breaker of key x with two executions, whose retries then wait.
func (w policyRig) trip() (ids []types.ExecID) {
	w.t.Helper()
	ids = []types.ExecID{w.startKey("a", "x"), w.startKey("a", "x")}
	for _, l := range w.leaseAll("a", 2) {
		w.fail(l)
	}
	w.wantBreaker(view.BreakerOpen)
	return ids
}

func (w policyRig) wantBreaker(want view.BreakerState) {
	w.t.Helper()
	if got := w.key("x").Breaker; got != want {
		w.t.Fatalf("the breaker is %s, want %s", got, want)
	}
}

func TestOpenBreakerHoldsOnlyItsKeyAndUsesNoAttempts(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	ids := w.trip()
	w.startKey("a", "y")
	w.complete(w.wantLeases("a", 1)[0], "{}")
	w.wantWhy(ids[0], state.WhyBreaker, "is open (2 of the last 4 results were failures")
	for _, wait := range []types.Millis{10_000, 20_000, 30_000, 30_000, 30_000, 30_000} { // more than the retries of both tasks
		w.tick(wait - 1)
		w.wantLeases("a", 0)
		w.tick(1)
		w.fail(w.wantLeases("a", 1)[0])
	}
	w.tick(30_000)
	w.complete(w.wantLeases("a", 1)[0], "{}")
	w.wantBreaker(view.BreakerClosed)
	w.fail(w.wantLeases("a", 1)[0]) // the second ordinary failure of this step
	w.complete(w.wantLeases("a", 1)[0], "{}")
	for _, id := range ids {
		w.wantStatus(id, types.Completed)
	}
	w.tick(30_000)
	w.wantNoLimits()
}

// L11
func TestAnotherProbeFollowsOneWithoutAResult(t *testing.T) {
	for name, end := range map[string]func(w policyRig, l command.Leased){
		"terminal": func(w policyRig, l command.Leased) {
			w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
		},
		"neutral": func(w policyRig, l command.Leased) {
			w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Neutral: true})
		},
		"returned": func(w policyRig, l command.Leased) { w.must(&command.ReturnLease{Task: l.Task, Lease: l.Lease}) },
		"canceled": func(w policyRig, l command.Leased) { w.must(&command.CancelExecution{Exec: l.Task.Exec}) },
		"hangs":    func(w policyRig, _ command.Leased) { w.tick(10_000) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newPolicyRig(t, breakerOfTwo+`}`)
			w.trip()
			w.tick(10_000)
			end(w, w.wantLeases("a", 1)[0])
			w.wantBreaker(view.BreakerHalfOpen)
			w.complete(w.wantLeases("a", 1)[0], "{}")
			w.wantBreaker(view.BreakerClosed)
		})
	}
}

// L11
func TestTaskThatAlwaysFailsIsNotEveryProbe(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	w.trip()
	poison := w.must(&command.StartExecution{Name: "a", Input: []byte(`{"k":"x"}`), Priority: command.MaxPriority}).Exec
	w.tick(10_000)
	w.fail(w.wantLeases("a", 1)[0])
	w.tick(20_000)
	if l := w.wantLeases("a", 1)[0]; l.Task.Exec == poison {
		t.Fatal("the failed probe was the next probe too")
	}
}

func TestProbeThatOutlastsTheOpenTimeClosesTheBreaker(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	w.trip()
	w.tick(10_000)
	slow := w.mustPoll("a")
	w.tick(10_000)
	w.mustPoll("a")
	w.complete(slow, "{}")
	w.wantBreaker(view.BreakerClosed)
}

// L12
func TestResultsOfOldLeasesChangeNothing(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	w.keep = true
	w.startMany("a", "x", 54, 0)
	old := w.wantLeases("a", 54)
	report := func(leases []command.Leased) {
		for i, l := range leases {
			if i < 2 || i%2 == 0 {
				w.fail(l)
			} else {
				w.complete(l, "{}")
			}
		}
	}
	report(old[:26])
	w.tick(10_000)
	probe := w.wantLeases("a", 1)[0]
	report(old[26:50])
	w.wantBreaker(view.BreakerHalfOpen)
	w.wantLeases("a", 0)
	w.complete(probe, "{}")
	report(old[50:])
	w.wantBreaker(view.BreakerClosed)
	if trips := len(slices.DeleteFunc(w.events, func(e command.Event) bool { return e.Kind != command.BreakerTripped })); trips != 1 {
		t.Errorf("got %d trips, want 1", trips)
	}
}

// L13
func TestWhyNamesTheLastFailingWorker(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	id := w.startKey("a", "x")
	for range 2 {
		l := w.mustPoll("a")
		w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Worker: "broken-3"})
	}
	if r := w.wantWhy(id, state.WhyBreaker, `the last failure came from worker "broken-3"`); r.Until != w.now+10_000 {
		t.Errorf("got the next probe at %d, want %d", r.Until, w.now+10_000)
	}
	w.tick(10_000)
	w.complete(w.mustPoll("a"), "{}")
	w.wantBreaker(view.BreakerClosed)
}

// L14
func TestRetryAfterPausesOnlyItsKeyAndEndsWithTheAttempts(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"retryAfter":{"maxSeconds":5},"circuitBreaker":{"failures":1}`)
	w.restoreEvery = 50
	id := w.startKey("a", "x")
	attempts := 0
	for ; !w.execution(id).Status.Terminal(); attempts++ {
		l := w.wantLeases("a", 1)[0]
		if attempts%2 == 0 {
			w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, RetryAfter: 60_000})
		} else {
			w.must(&command.UpdateTask{Task: l.Task, Status: types.TaskStatusFailed, Output: []byte(`{"retryAfterSeconds":5}`)})
		}
		if attempts < 2 {
			w.wantWhy(id, state.WhyRetryAfter, "The pause ends in 5000 ms")
			w.startKey("a", "y")
			w.complete(w.wantLeases("a", 1)[0], "{}")
		}
		w.tick(5_000)
	}
	if w.wantBreaker(view.BreakerClosed); attempts != dispatch.MaxSpared+3 {
		t.Errorf("the step failed after %d attempts, want %d", attempts, dispatch.MaxSpared+3)
	}
}

func TestTimeoutsOpenTheBreakerAndLostWorkersDoNot(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"circuitBreaker":{"failures":1}`)
	w.taskType(`{"name":"a","retryCount":5,"retryDelaySeconds":0,"responseTimeoutSeconds":20}`)
	w.startKey("a", "x")
	w.apply(&command.Entry{Offers: []command.Offer{{Slot: command.Slot{Node: testNode, Boot: 2, N: 1}, Queue: "a", Worker: "w", Lease: command.LeaseRequest{Millis: 2000, Overrides: true}}}})
	w.tick(2_000)
	w.mustPoll("a")
	w.wantBreaker(view.BreakerClosed)
	w.tick(20_000)
	w.wantBreaker(view.BreakerOpen)
}

func TestPollTimeoutCountsFromTheClosing(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"concurrency":5`)
	w.taskType(`{"name":"a","pollTimeoutSeconds":10}`)
	w.must(&command.HoldKey{Policy: "p", Key: "x", Reason: "maintenance"})
	id := w.startKey("a", "x")
	w.tick(95_000)
	w.wantWhy(id, state.WhyHold, "(maintenance). Close it with `pawl policy close p --key x`")
	w.must(&command.HoldKey{Policy: "p", Key: "x", Release: true})
	w.tick(9_999)
	w.wantStatus(id, types.Running)
	w.tick(1)
	w.wantStatus(id, types.TimedOut)
}

func TestTasksFailFastWhileTheBreakerIsOpen(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`,"whileOpen":"FAIL"}`, `"policy":"o","taskTypes":["a"],"key":"${workflow.workflowType}","fair":true`)
	w.define(`{"name":"optional","schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","optional":true,"inputParameters":{"k":"x"}}]}`)
	for _, id := range append(w.trip(), w.startKey("a", "x")) {
		if w.wantStatus(id, types.Failed); !strings.Contains(w.execution(id).Reason, `circuit_open: the circuit of policy "p" for key "x" is open`) {
			t.Errorf("got the reason %q, want circuit_open", w.execution(id).Reason)
		}
	}
	w.wantStatus(w.start("optional", "{}"), types.Completed)
	w.tick(10_000)
	first, second := w.startKey("a", "x"), w.startKey("a", "x")
	probe := w.mustPoll("a")
	w.tick(0)
	w.wantStatus(second, types.Failed)
	w.complete(probe, "{}")
	w.wantStatus(first, types.Completed)
	w.must(&command.RetryExecution{Exec: second})
	w.complete(w.mustPoll("a"), "{}")
	w.wantStatus(second, types.Completed)
}

func TestHoldsSurviveChangesAndEndOnTime(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	w.trip()
	w.must(&command.HoldKey{Policy: "p", Key: "y"})
	w.must(&command.HoldKey{Policy: "p", AllKeys: true, Millis: 60_000})
	w.policy(breakerOfTwo + `},"concurrency":9`)
	w.startKey("a", "y")
	w.startKey("a", "z")
	w.tick(59_999)
	w.wantLeases("a", 0) // not even a probe
	if w.do(&command.HoldKey{Policy: "p", Key: "z", Release: true}).Rejection == nil {
		t.Error("one key was closed while all keys are held")
	}
	if out := w.tick(1); len(out.Ready) != 1 || out.Ready[0].Ready != 2 {
		t.Errorf("the scheduler sees %+v, want the probe and the task of z", out.Ready)
	}
	w.wantLeases("a", 2)
	w.must(&command.HoldKey{Policy: "p", AllKeys: true, Release: true})
	w.wantBreaker(view.BreakerClosed)
	w.wantLeases("a", 2)
}
