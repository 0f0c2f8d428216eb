package fsm

import (
	"slices"
	"strings"
	"testing"
)

const breakerOfTwo = keyedA + `"circuitBreaker":{"failures":2,"of":4,"openSeconds":10,"maxOpenSeconds":30`

// trip opens the breaker of key x with two executions, whose retries then wait.
func (w policyRig) trip() (ids []ExecID) {
	w.t.Helper()
	ids = []ExecID{w.startKey("a", "x"), w.startKey("a", "x")}
	for _, l := range w.leaseAll("a", 2) {
		w.fail(l)
	}
	w.wantBreaker(BreakerOpen)
	return ids
}

func (w policyRig) wantBreaker(want BreakerState) {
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
	w.wantWhy(ids[0], WhyBreaker, "is open (2 of the last 4 results were failures")
	for _, wait := range []Millis{10_000, 20_000, 30_000, 30_000, 30_000, 30_000} { // more than the retries of both tasks
		w.tick(wait - 1)
		w.wantLeases("a", 0)
		w.tick(1)
		w.fail(w.wantLeases("a", 1)[0])
	}
	w.tick(30_000)
	w.complete(w.wantLeases("a", 1)[0], "{}")
	w.wantBreaker(BreakerClosed)
	w.fail(w.wantLeases("a", 1)[0]) // the second ordinary failure of this step
	w.complete(w.wantLeases("a", 1)[0], "{}")
	for _, id := range ids {
		w.wantStatus(id, Completed)
	}
	w.tick(30_000)
	w.wantNoLimits()
}

// L11
func TestAnotherProbeFollowsOneWithoutAResult(t *testing.T) {
	for name, end := range map[string]func(w policyRig, l Leased){
		"terminal": func(w policyRig, l Leased) { w.must(&FailTask{Task: l.Task, Lease: l.Lease, Terminal: true}) },
		"neutral":  func(w policyRig, l Leased) { w.must(&FailTask{Task: l.Task, Lease: l.Lease, Neutral: true}) },
		"returned": func(w policyRig, l Leased) { w.must(&ReturnLease{Task: l.Task, Lease: l.Lease}) },
		"canceled": func(w policyRig, l Leased) { w.must(&CancelExecution{Exec: l.Task.Exec}) },
		"hangs":    func(w policyRig, _ Leased) { w.tick(10_000) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newPolicyRig(t, breakerOfTwo+`}`)
			w.trip()
			w.tick(10_000)
			end(w, w.wantLeases("a", 1)[0])
			w.wantBreaker(BreakerHalfOpen)
			w.complete(w.wantLeases("a", 1)[0], "{}")
			w.wantBreaker(BreakerClosed)
		})
	}
}

// L11
func TestTaskThatAlwaysFailsIsNotEveryProbe(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	w.trip()
	poison := w.must(&StartExecution{Name: "a", Input: []byte(`{"k":"x"}`), Priority: MaxPriority}).Exec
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
	w.wantBreaker(BreakerClosed)
}

// L12
func TestResultsOfOldLeasesChangeNothing(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	w.keep = true
	w.startMany("a", "x", 54, 0)
	old := w.wantLeases("a", 54)
	report := func(leases []Leased) {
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
	w.wantBreaker(BreakerHalfOpen)
	w.wantLeases("a", 0)
	w.complete(probe, "{}")
	report(old[50:])
	w.wantBreaker(BreakerClosed)
	if trips := len(slices.DeleteFunc(w.events, func(e Event) bool { return e.Kind != BreakerTripped })); trips != 1 {
		t.Errorf("got %d trips, want 1", trips)
	}
}

// L13
func TestWhyNamesTheLastFailingWorker(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	id := w.startKey("a", "x")
	for range 2 {
		l := w.mustPoll("a")
		w.must(&FailTask{Task: l.Task, Lease: l.Lease, Worker: "broken-3"})
	}
	if r := w.wantWhy(id, WhyBreaker, `the last failure came from worker "broken-3"`); r.Until != w.now+10_000 {
		t.Errorf("got the next probe at %d, want %d", r.Until, w.now+10_000)
	}
	w.tick(10_000)
	w.complete(w.mustPoll("a"), "{}")
	w.wantBreaker(BreakerClosed)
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
			w.must(&FailTask{Task: l.Task, Lease: l.Lease, RetryAfter: 60_000})
		} else {
			w.must(&UpdateTask{Task: l.Task, Status: TaskStatusFailed, Output: []byte(`{"retryAfterSeconds":5}`)})
		}
		if attempts < 2 {
			w.wantWhy(id, WhyRetryAfter, "The pause ends in 5000 ms")
			w.startKey("a", "y")
			w.complete(w.wantLeases("a", 1)[0], "{}")
		}
		w.tick(5_000)
	}
	if w.wantBreaker(BreakerClosed); attempts != maxSpared+3 {
		t.Errorf("the step failed after %d attempts, want %d", attempts, maxSpared+3)
	}
}

func TestTimeoutsOpenTheBreakerAndLostWorkersDoNot(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"circuitBreaker":{"failures":1}`)
	w.taskType(`{"name":"a","retryCount":5,"retryDelaySeconds":0,"responseTimeoutSeconds":20}`)
	w.startKey("a", "x")
	w.apply(&Entry{Offers: []Offer{{Slot: Slot{Node: testNode, Boot: 2, N: 1}, Queue: "a", Worker: "w", Lease: LeaseRequest{Millis: 2000, Overrides: true}}}})
	w.tick(2_000)
	w.mustPoll("a")
	w.wantBreaker(BreakerClosed)
	w.tick(20_000)
	w.wantBreaker(BreakerOpen)
}

func TestPollTimeoutCountsFromTheClosing(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"concurrency":5`)
	w.taskType(`{"name":"a","pollTimeoutSeconds":10}`)
	w.must(&HoldKey{Policy: "p", Key: "x", Reason: "maintenance"})
	id := w.startKey("a", "x")
	w.tick(95_000)
	w.wantWhy(id, WhyHold, "(maintenance). Close it with `pawl policy close p --key \"x\"`")
	w.must(&HoldKey{Policy: "p", Key: "x", Release: true})
	w.tick(9_999)
	w.wantStatus(id, Running)
	w.tick(1)
	w.wantStatus(id, TimedOut)
}

func TestTasksFailFastWhileTheBreakerIsOpen(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`,"whileOpen":"FAIL"}`, `"policy":"o","taskTypes":["a"],"key":"${workflow.workflowType}","fair":true`)
	w.define(`{"name":"optional","schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","optional":true,"inputParameters":{"k":"x"}}]}`)
	for _, id := range append(w.trip(), w.startKey("a", "x")) {
		if w.wantStatus(id, Failed); !strings.Contains(w.execution(id).Reason, `circuit_open: the circuit of policy "p" for key "x" is open`) {
			t.Errorf("got the reason %q, want circuit_open", w.execution(id).Reason)
		}
	}
	w.wantStatus(w.start("optional", "{}"), Completed)
	w.tick(10_000)
	first, second := w.startKey("a", "x"), w.startKey("a", "x")
	probe := w.mustPoll("a")
	w.tick(0)
	w.wantStatus(second, Failed)
	w.complete(probe, "{}")
	w.wantStatus(first, Completed)
	w.must(&RetryExecution{Exec: second})
	w.complete(w.mustPoll("a"), "{}")
	w.wantStatus(second, Completed)
}

func TestHoldsSurviveChangesAndEndOnTime(t *testing.T) {
	w := newPolicyRig(t, breakerOfTwo+`}`)
	w.trip()
	w.must(&HoldKey{Policy: "p", Key: "y"})
	w.must(&HoldKey{Policy: "p", AllKeys: true, Millis: 60_000})
	w.policy(breakerOfTwo + `},"concurrency":9`)
	w.startKey("a", "y")
	w.startKey("a", "z")
	w.tick(59_999)
	w.wantLeases("a", 0) // not even a probe
	if w.do(&HoldKey{Policy: "p", Key: "z", Release: true}).Rejection == nil {
		t.Error("one key was closed while all keys are held")
	}
	if out := w.tick(1); len(out.Ready) != 1 || out.Ready[0].Ready != 2 {
		t.Errorf("the scheduler sees %+v, want the probe and the task of z", out.Ready)
	}
	w.wantLeases("a", 2)
	w.must(&HoldKey{Policy: "p", AllKeys: true, Release: true})
	w.wantBreaker(BreakerClosed)
	w.wantLeases("a", 2)
}
