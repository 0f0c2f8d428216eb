package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// changePay replaces the task type "pay", and waits for the background pass.
func (w *twin) changePay(settings string) {
	w.t.Helper()
	w.taskType(`{"name":"pay"` + settings + `}`)
	w.tick(0)
}

// wantReadyAfter checks that the queue has no task for exactly d, and leases the task.
func (w *twin) wantReadyAfter(q command.Queue, d types.Millis) command.Leased {
	w.t.Helper()
	if d > 0 {
		w.tick(d - 1)
		if l, ok := w.poll(q); ok {
			w.t.Fatalf("task %s is ready after %d ms, want %d", l.Task, d-1, d)
		}
		w.tick(1)
	}
	return w.mustPoll(q)
}

func TestShorterTimeoutsReachOpenTasks(t *testing.T) {
	const rest = `,"retryCount":0,"responseTimeoutSeconds":20`
	for name, c := range map[string]struct {
		before, after, reason string
		leased                bool
	}{
		"new poll timeout":      {``, `,"pollTimeoutSeconds":30`, "poll timed out", false},
		"shorter poll timeout":  {`,"pollTimeoutSeconds":900`, `,"pollTimeoutSeconds":30`, "poll timed out", false},
		"new total timeout":     {``, `,"totalTimeoutSeconds":30`, "total timeout", false},
		"timeout is enforced":   {`,"pollTimeoutSeconds":30,"timeoutPolicy":"ALERT_ONLY"`, `,"pollTimeoutSeconds":30`, "poll timed out", false},
		"timeout of an attempt": {`,"timeoutSeconds":900`, `,"timeoutSeconds":30`, "Task timed out", true},
	} {
		for _, age := range []types.Millis{10_000, 45_000} { // before and after the new deadline
			t.Run(name, func(t *testing.T) {
				w := newTwin(t)
				before := rest + c.before
				if c.leased {
					before = `,"responseTimeoutSeconds":600` + c.before
				}
				id := types.TaskID{Exec: startPayment(w, before), Serial: 1}
				if c.leased {
					w.mustPoll("pay")
				}
				w.tick(age)
				w.changePay(rest + c.after)
				if age < 30_000 {
					w.tick(30_000 - age - 1)
					if got, _ := view.Snapshot(w.a).Task(id); got.Status.Terminal() {
						t.Fatalf("got %s before the deadline", got.Status)
					}
					w.tick(1)
				}
				if got, _ := view.Snapshot(w.a).Task(id); got.Status != types.TaskStatusTimedOut || !strings.Contains(got.Reason, c.reason) {
					t.Errorf("got %s: %s; want TIMED_OUT with %q", got.Status, got.Reason, c.reason)
				}
			})
		}
	}
}

func TestResponseTimeoutOfALeaseNeverGetsShorter(t *testing.T) {
	for name, c := range map[string]struct {
		changes []string
		want    types.Millis
	}{
		"shorter":             {[]string{"5"}, 60_000},
		"longer":              {[]string{"90"}, 90_000},
		"longer then shorter": {[]string{"90", "5"}, 90_000},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwin(t)
			startPayment(w, `,"retryDelaySeconds":0,"responseTimeoutSeconds":60`)
			l := w.mustPoll("pay")
			for _, seconds := range c.changes {
				w.changePay(`,"retryDelaySeconds":0,"responseTimeoutSeconds":` + seconds)
			}
			w.tick(50_000)
			w.must(&command.ExtendLeases{Items: []command.Extension{{Task: l.Task, Lease: l.Lease}}})
			w.wantExpiryAfter(l, c.want)
			if next := w.mustPoll("pay"); command.Itoa(int64(next.ResponseMillis/1000)) != c.changes[len(c.changes)-1] {
				t.Errorf("the next lease has %d ms, want the new timeout", next.ResponseMillis)
			} else {
				w.wantExpiryAfter(next, next.ResponseMillis)
			}
		})
	}
}

func TestDeletedTaskTypeDoesNotShortenTheLeaseOfAStep(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"pay","responseTimeoutSeconds":60}`)
	r := f.call(localStep("pay"))[0]
	f.suspend()
	f.must(&command.DeleteTaskType{Name: "pay"})
	f.wantExpiryAfter(command.Leased{Task: types.TaskID{Exec: f.id, Serial: r.ID}}, 60_000)
}

func TestLeaseFromBeforeTheUpgradeKeepsItsResponseTimeout(t *testing.T) {
	w := newTwin(t)
	startPayment(w, `,"responseTimeoutSeconds":60`)
	l := w.mustPoll("pay")
	w.alter(func(s *state.State) {
		x, _ := s.Tasks.Get(l.Task)
		s.Tasks.Mut(x).Response = 0
	})
	w.changePay(`,"responseTimeoutSeconds":5`)
	w.wantExpiryAfter(l, 60_000)
}

func TestShorterRetryDelayReachesWaitingAttempts(t *testing.T) {
	for name, c := range map[string]struct {
		after string
		want  types.Millis // after the change, which follows 100 s of the delay
	}{
		"shorter":          {`,"retryDelaySeconds":120`, 20_000},
		"already over":     {`,"retryDelaySeconds":2`, 0},
		"new maximum":      {`,"retryDelaySeconds":300,"maxRetryDelaySeconds":150`, 50_000},
		"longer":           {`,"retryDelaySeconds":900`, 200_000},
		"and poll timeout": {`,"retryDelaySeconds":2,"pollTimeoutSeconds":10`, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwin(t)
			id := startPayment(w, `,"retryDelaySeconds":300`)
			w.failTask(w.mustPoll("pay"))
			w.tick(100_000)
			w.changePay(c.after)
			w.wantReadyAfter("pay", c.want)
			w.wantTable(id, "1 pay FAILED", "2 pay IN_PROGRESS retry=1")
		})
	}
}

func TestShorterRetryDelayLeavesOtherDelays(t *testing.T) {
	w := newTwin(t)
	w.taskType(`{"name":"pay","retryDelaySeconds":300}`)
	w.define(`{"name":"bill","tasks":[{"name":"pay","taskReferenceName":"pay","startDelay":50}]}`)
	id := w.start("bill", `{}`)
	w.changePay(`,"retryDelaySeconds":40`)
	w.failTask(w.wantReadyAfter("pay", 50_000))
	l := w.wantReadyAfter("pay", 40_000)
	w.must(&command.ProgressTask{Task: l.Task, Lease: l.Lease, CallbackSeconds: 70})
	w.changePay(`,"retryDelaySeconds":30`)
	l = w.wantReadyAfter("pay", 70_000)
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
	w.must(&command.RetryExecution{Exec: id})
	w.changePay(`,"retryDelaySeconds":1`)
	w.wantReadyAfter("pay", 50_000)
}

func TestOnlyTimingChangesVisitOpenTasks(t *testing.T) {
	const base = `,"retryDelaySeconds":30,"responseTimeoutSeconds":50,"timeoutSeconds":100`
	for after, want := range map[string]bool{
		base + `,"retryCount":9,"concurrentExecLimit":2,"description":"x"`:         false,
		`,"retryDelaySeconds":60,"responseTimeoutSeconds":50,"timeoutSeconds":200`: false,
		`,"retryDelaySeconds":30,"responseTimeoutSeconds":50,"timeoutSeconds":90`:  true,
	} {
		w := newTwin(t)
		startPayment(w, base)
		w.tick(0)
		w.alter(func(s *state.State) {
			if _, rej := dispatch.PutTaskType(s, &command.PutTaskType{Source: []byte(`{"name":"pay"` + after + `}`)}); rej != nil || s.Sweeping() != want {
				t.Errorf("%s: got a background pass: %t (%v), want %t", after, s.Sweeping(), rej, want)
			}
		})
	}
}
