package pawl

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// invocationConnectTime is long enough for an election.
	invocationConnectTime = 10 * time.Second
	// invocationIdleTime covers the delay of a first retry, which then needs no second wake.
	invocationIdleTime = 2 * time.Second
	invocationPollTime = 50 * time.Millisecond
	// maxInvocationMargin is the time before the deadline in which steps stop and report.
	maxInvocationMargin = 5 * time.Second
	// invocationDrainTime must never pass, because the invocation decides when to interrupt steps.
	invocationDrainTime = 365 * 24 * time.Hour
)

var (
	errClusterUnreachable = &wakeError{http.StatusServiceUnavailable,
		"the worker cannot connect to the cluster; check PAWL_ADDR, its token, and that the route supports HTTP/2"}
	// errInvocationEnded is the cause of the context of a step that has outlasted its invocation.
	errInvocationEnded = fmt.Errorf("the invocation has reached its deadline: %w", errDrained)
)

// invocation runs a worker until it is idle or the deadline of its wake request is near.
type invocation struct {
	drainAt, interruptAt time.Time
	grace                time.Duration // for interrupted steps to stop and report

	connected, stopped atomic.Bool
	progress           atomic.Int64
	lanes              sync.Map // the keys are the *lanes that have received a response
}

func newInvocation(duration, stepBudget time.Duration) (*invocation, error) {
	margin := min(duration/4, maxInvocationMargin)
	usable := duration - margin
	if stepBudget = cmp.Or(stepBudget, usable/2); stepBudget <= 0 || usable-stepBudget < time.Second {
		return nil, fmt.Errorf("a step budget of %s does not fit into an invocation of %s; raise MaxDuration or change StepBudget", stepBudget, duration)
	}
	interruptAt := time.Now().Add(usable)
	return &invocation{drainAt: interruptAt.Add(-stepBudget), interruptAt: interruptAt, grace: margin * 3 / 4}, nil
}

// run returns once no step is running, and ends the process if a step does not stop. The end of ctx starts the drain.
func (in *invocation) run(ctx context.Context, w *Worker) error {
	ctx, stop := context.WithDeadline(ctx, in.drainAt)
	defer stop()
	result := make(chan error, 1)
	go func() {
		result <- w.Run(ctx)
		in.stopped.Store(true)
	}()
	in.serve(ctx)
	stop()
	if !in.drain(w) {
		w.Kill()
		return &wakeError{http.StatusServiceUnavailable, "the cluster did not acknowledge the last results before the deadline"}
	}
	if err := <-result; err != nil || in.connected.Load() {
		return err
	}
	return errClusterUnreachable
}

func (in *invocation) serve(ctx context.Context) {
	idleAt, seen := time.Now().Add(invocationConnectTime), int64(-1)
	for sleep(ctx, invocationPollTime) == nil && !in.stopped.Load() && !invocations.exitIsPending() {
		if n := in.progress.Load(); n != seen && in.connected.Load() {
			idleAt, seen = time.Now().Add(invocationIdleTime), n
		}
		busy := false
		in.eachLane(func(l *lane) { busy = busy || l.busy+l.results > 0 })
		if !busy && time.Now().After(idleAt) {
			return
		}
	}
}

// drain reports whether the worker has stopped in time.
func (in *invocation) drain(w *Worker) bool {
	var giveUpAt time.Time
	for stuck := false; ; time.Sleep(invocationPollTime) {
		now, stopped := time.Now(), in.stopped.Load()
		late := now.After(in.interruptAt)
		steps := in.runningSteps(late)
		switch {
		case stopped && len(steps) == 0:
			return true
		case !late:
		case giveUpAt.IsZero(), stuck && len(steps) == 0: // A stuck step that has ended after all must still report.
			stuck, giveUpAt = false, now.Add(in.grace)
			invocations.setStuck(in, false)
		case stuck, now.Before(giveUpAt):
		case len(steps) == 0:
			return false
		default:
			w.client.log.Error("steps did not stop at the end of the invocation; the process must exit", "steps", steps,
				"remedy", "save checkpoints in long steps, or raise StepBudget, MaxDuration and the platform's timeout")
			stuck = true
			invocations.setStuck(in, true)
		}
	}
}

// runningSteps returns the names of the steps that have not returned, including those that have lost their lease.
func (in *invocation) runningSteps(interrupt bool) (names []string) {
	in.eachLane(func(l *lane) {
		for j := range l.jobs {
			if interrupt {
				j.cancel(errInvocationEnded)
			}
			if j.handler.function == nil {
				names = append(names, j.handler.name)
			}
		}
	})
	return names
}

// eachLane calls f with the lane's mutex held.
func (in *invocation) eachLane(f func(*lane)) {
	for key := range in.lanes.Range {
		l := key.(*lane)
		l.mu.Lock()
		f(l)
		l.mu.Unlock()
	}
}

// noteResponse must be called before a lane starts the tasks of a response. in may be nil.
func (in *invocation) noteResponse(l *lane) {
	if in != nil {
		in.lanes.LoadOrStore(l, nil)
		in.connected.Store(true)
	}
}

// noteResult counts the accepted advances of functions and outcomes of steps. in may be nil.
func (in *invocation) noteResult(r *report, res *apiv1.ReportResult) {
	if in != nil && res.Error == nil && (r.body.GetAdvance() != nil || r.holdsSlot && !r.body.GetFail().GetCodeMismatch()) {
		in.progress.Add(1)
	}
}

// invocationTimeout returns the report of a step that has outlasted its invocation without a new checkpoint.
func invocationTimeout() *apiv1.Report_Fail {
	d := &errorDetails{Type: "InvocationTimeout",
		Message: "the step did not finish within its serverless invocation; raise the timeout and StepBudget, or save checkpoints"}
	return &apiv1.Report_Fail{Fail: &apiv1.FailReport{Reason: d.summary(), Output: d.output()}}
}

// invocationSet holds the invocations of the process, and ends the process when only stuck ones remain. A stuck step
// keeps its lease until then, so it cannot run after its retry or its compensation.
type invocationSet struct {
	mu         sync.Mutex
	all, stuck []*invocation
}

var invocations invocationSet

// add returns false if the process is about to exit.
func (s *invocationSet) add(in *invocation) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.stuck) == 0 {
		s.all = append(s.all, in)
	}
	return len(s.stuck) == 0
}

// remove must precede the response, which lets the platform freeze the process.
func (s *invocationSet) remove(in *invocation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(other *invocation) bool { return other == in })
	s.setStuckLocked(in, false)
}

func (s *invocationSet) setStuck(in *invocation, stuck bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setStuckLocked(in, stuck)
}

func (s *invocationSet) setStuckLocked(in *invocation, stuck bool) {
	if s.stuck = slices.DeleteFunc(s.stuck, func(other *invocation) bool { return other == in }); stuck {
		s.stuck = append(s.stuck, in)
	}
	if len(s.stuck) > 0 && len(s.stuck) == len(s.all) {
		os.Exit(1)
	}
}

func (s *invocationSet) exitIsPending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.stuck) > 0
}
