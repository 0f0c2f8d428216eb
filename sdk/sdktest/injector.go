package sdktest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// The kinds of faults. The name of a fault is its kind followed by the name of a call.
const (
	crashAfter    = "crash after "
	cancelDuring  = "cancel during "
	failBefore    = "fail before "
	failAfter     = "fail after "
	timeoutDuring = "timeout during "
	retryAfter    = "retry after "
	outageAfter   = "outage after "
)

const (
	// shortTimer is the duration below which real time can end a wait before a fault takes effect.
	shortTimer = 500 * time.Millisecond
	// jitterPerTry is the growth of the maximum delay of a step with each repetition of a sequence.
	jitterPerTry = 10 * time.Millisecond
	// slowStepFactor lengthens the delay of one step, so that it loses a race even on a busy machine.
	slowStepFactor = 5
)

var errInjected = pawl.Terminal(&pawl.Failure{Type: "InjectedFault", Message: "sdktest.Explore has injected this failure"})

// injector injects the faults of one run of Explore, and collects the faults that could follow them.
type injector struct {
	cluster *Cluster
	planned []string
	root    string        // the execution's id
	started chan struct{} // closed when root is set
	running atomic.Int32  // attempts
	slow    sync.Map      // slowCall by callID
	outages sync.Map      // the first pawl.Attempt of each call whose attempts fail with errOutage, by callID
	repeats repetition

	// Only the test's goroutine uses these fields.
	signals, requests map[string][]any
	callbacks         []any
	waits             map[string]bool // the task ids of the waits that have been visited
	shortWaits        map[string]bool // by reference name
	retryable         bool            // an injected failure has ended the run, and a retry needs no confirmation

	mu             sync.Mutex
	visits         map[string]int // by reference name
	random         *rand.Rand
	injected, next []string
	err            error // of the first request that failed
}

func newInjector(c *Cluster, faults []string, r repetition, signals map[string][]any) *injector {
	return &injector{
		cluster: c, planned: faults, started: make(chan struct{}), repeats: r, random: rand.New(rand.NewPCG(uint64(r.try), 0)),
		signals: maps.Clone(signals), waits: map[string]bool{}, shortWaits: map[string]bool{}, visits: map[string]int{},
	}
}

// start starts the execution with begin, which returns its id.
func (x *injector) start(begin func() string) {
	defer close(x.started)
	x.root = begin()
}

// visit returns the kind of the fault to inject into a call, or "". Retries and the calls of children repeat
// reference names, so later visits get a number.
func (x *injector) visit(ref string, kinds ...string) string {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.visits[ref]++; x.visits[ref] > 1 {
		ref = fmt.Sprintf("%s #%d", ref, x.visits[ref])
	}
	for _, kind := range kinds {
		if len(x.injected) == len(x.planned) {
			if kind != retryAfter { // Explore derives it from a run with failAfter.
				x.next = append(x.next, kind+ref)
			}
		} else if slices.Contains(x.planned, kind+ref) {
			x.injected = append(x.injected, kind+ref)
			return kind
		}
	}
	return ""
}

// runStep runs one attempt of a step with its fault.
func (x *injector) runStep(a pawl.Attempt, run func() error, crash func()) error {
	x.running.Add(1)
	defer x.running.Add(-1)
	<-x.started
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := x.delayRetry(a); err != nil {
		return err
	}
	// The keys are compared because a later round reuses the reference name.
	if first, ok := x.outages.Load(callID{a.Execution, a.Ref}); ok && first.(pawl.Attempt).IdempotencyKey == a.IdempotencyKey {
		return errOutage
	}
	kinds := []string{crashAfter, cancelDuring, failBefore, failAfter, retryAfter}
	resp, err := x.cluster.Client.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: a.Task})
	timeout := x.timeoutOf(ctx, resp.GetTask())
	if timeout >= shortTimer {
		kinds = append(kinds, timeoutDuring)
	}
	if x.noteError(err); resp.GetTask().GetCompensation() || x.compensates(ctx, a.Execution) {
		kinds = kinds[:1]
	}
	if x.forwardOnly(ctx, a.Execution) {
		kinds = append(kinds, outageAfter)
	}
	kind := x.visit(a.Ref, kinds...)
	time.Sleep(x.jitter(a.Ref, kind != ""))
	switch kind {
	case crashAfter:
		defer crash()
	case cancelDuring:
		x.cancel(ctx)
	case failBefore:
		return errInjected
	case timeoutDuring:
		_ = run() // The effect happens, but its result arrives too late.
		return x.slowDown(a, timeout+time.Second)
	case outageAfter:
		_ = run() // The effect happens, but its response is lost.
		x.outages.Store(callID{a.Execution, a.Ref}, a)
		return errOutage
	case failAfter, retryAfter:
		_ = run() // The injected failure replaces the result.
		return errInjected
	}
	return run()
}

// repetition identifies one run of a sequence.
type repetition struct {
	try   int      // the number of earlier runs
	calls []string // the reference names in the first run
}

// repetition describes the run that follows that of x. x may be nil if try is 0.
func (x *injector) repetition(try int) repetition {
	if try == 0 {
		return repetition{}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if try == 1 {
		return repetition{try, slices.Sorted(maps.Keys(x.visits))}
	}
	return repetition{try, x.repeats.calls}
}

// jitter returns the delay of a step in a repeated run that still lacks a fault. Odd tries delay the earlier faults, which
// may prevent a parallel call. Even tries delay each step in turn, and the others briefly, so that races get other winners.
func (x *injector) jitter(ref string, hasFault bool) time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()
	try, calls := x.repeats.try, x.repeats.calls
	limit := time.Duration(try) * jitterPerTry
	switch {
	case len(x.injected) == len(x.planned):
	case try%2 == 0 && len(calls) > 1 && calls[try/2%len(calls)] == ref:
		return slowStepFactor * limit
	case try%2 == 0:
		return time.Duration(float64(limit) * math.Pow(x.random.Float64(), 4))
	case hasFault:
		return limit
	}
	return 0
}

// visitWaits cancels the run or sends a payload at the first new wait of an execution or its children that
// requires it. It reports whether it did.
func (x *injector) visitWaits(ctx context.Context, execution string) bool {
	e, tasks, err := x.cluster.tasksOf(ctx, execution)
	x.noteError(err)
	return slices.ContainsFunc(tasks, func(t *apiv1.Task) bool {
		return t.Ended == nil && (t.ChildId != "" && x.visitWaits(ctx, t.ChildId) || x.visitWait(ctx, e, t))
	})
}

func (x *injector) visitWait(ctx context.Context, e *apiv1.Execution, t *apiv1.Task) bool {
	if !slices.Contains([]string{"WAIT", "$signal", "$receive", "$callback"}, t.Kind) {
		return false
	}
	if !x.waits[t.Id] {
		if t.Due != nil && t.Due.AsTime().Sub(t.Scheduled.AsTime()) < shortTimer {
			x.shortWaits[t.Ref] = true
		}
		if x.waits[t.Id] = true; !x.compensates(ctx, e.Id) && x.visit(t.Ref, cancelDuring) != "" {
			x.cancel(ctx)
			return true
		}
	}
	return x.sendPayload(ctx, e, t)
}

// sendPayload sends the next scripted payload to a wait, and reports whether there was one.
func (x *injector) sendPayload(ctx context.Context, e *apiv1.Execution, t *apiv1.Task) bool {
	var err error
	switch signals, requests := x.signals[t.Name], x.requests[t.Name]; {
	case t.Kind == "$signal" && len(signals) > 0, t.Kind == "WAIT" && len(signals) > 0:
		x.signals[t.Name] = signals[1:]
		err = x.execution(e.Id).Signal(ctx, t.Name, signals[0])
	case t.Kind == "$receive" && len(requests) > 0:
		x.requests[t.Name] = requests[1:]
		request := pawl.Definition[map[string]any, any]{Name: e.Definition + "." + t.Name}
		_, err = request.Start(ctx, x.cluster.Client, map[string]any{"id": e.Id, "payload": requests[0]})
	case t.Kind == "$callback" && len(x.callbacks) > 0:
		err = x.execution(e.Id).Signal(ctx, t.Ref, x.callbacks[0])
		x.callbacks = x.callbacks[1:]
	default:
		return false
	}
	x.noteError(err)
	return true
}

// beginMethod injects the fault of a method that a worker is about to run. A method often has no step, so no other
// fault would interrupt it.
func (x *injector) beginMethod(execution, name string) {
	x.running.Add(1)
	defer x.running.Add(-1)
	<-x.started
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if !x.compensates(ctx, execution) && x.visit(name, cancelDuring) != "" {
		x.cancel(ctx)
	}
}

// compensates reports whether an execution, or one of its ancestors, runs as a compensation.
func (x *injector) compensates(ctx context.Context, execution string) bool {
	if execution == x.root || execution == "" {
		return false
	}
	e, err := x.execution(execution).Info(ctx)
	if x.noteError(err); e.GetParentTaskId() == "" {
		return false
	}
	parent, err := x.cluster.Client.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: e.ParentTaskId})
	x.noteError(err)
	return parent.GetTask().GetCompensation() || x.compensates(ctx, parent.GetTask().GetExecutionId())
}

func (x *injector) cancel(ctx context.Context) {
	x.noteError(x.execution(x.root).Cancel(ctx, "sdktest.Explore has injected this cancellation"))
}

func (x *injector) execution(id string) *pawl.Execution[any] {
	return new(pawl.Function[any, any]).Execution(x.cluster.Client, id)
}

// noteError keeps the error of a request, unless its task or execution has ended in the meantime.
func (x *injector) noteError(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !errors.Is(err, pawl.ErrConflict) && !errors.Is(err, pawl.ErrNotFound) {
		x.err = cmp.Or(x.err, err)
	}
}

// awaitSteps waits for the steps that have outlived their leases, and returns the error of any failed request.
func (x *injector) awaitSteps() error {
	if !await(func() bool { return x.running.Load() == 0 }) {
		return errors.New("a step is still running")
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.err
}

// complete reports whether all planned faults have occurred.
func (x *injector) complete() bool {
	injected, _ := x.result()
	return len(injected) == len(x.planned)
}

func (x *injector) result() (injected, next []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.injected, x.next
}
