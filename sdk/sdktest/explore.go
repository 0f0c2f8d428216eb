package sdktest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/testcluster"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// defaultMaxRuns keeps an exploration within a few minutes.
	defaultMaxRuns = 1000
	// maxTries limits the runs of one sequence. Its faults may need a particular order of parallel steps.
	maxTries = 30
)

// Scenario describes the runs of Explore.
type Scenario[In, Out any] struct {
	Input In
	// Setup runs before each execution. Use it to reset the services that the steps call. It may be nil.
	Setup func()
	// Check runs after each execution, and returns an error if its effects are wrong. It is required.
	Check func(Outcome[Out]) error
	// Signals has the payloads to send for each signal name. Each wait gets the next payload. A wait for
	// which no payload is left times out.
	Signals map[string][]any
	// Requests is like Signals for requests, by their short names such as "add_item".
	Requests map[string][]any
	// Callbacks has the payloads of the callbacks. Each callback gets the next one.
	Callbacks []any
	// Depth is the maximum number of faults in one run. The default is 1.
	Depth int
	// MaxRuns limits the number of runs, and the test fails if Explore needs more. The default is 1,000.
	MaxRuns int
	// Faults makes Explore run only this sequence. Copy it from the message of a failed test.
	Faults []string
	// AllFaults adds the timeouts and retries, which a strict or forward-only function always gets.
	AllFaults bool
}

// Outcome is the result of one run of Explore.
type Outcome[Out any] struct {
	Execution *pawl.Execution[Out]
	// Output and Err are the results of Execution.Wait.
	Output Out
	Err    error
	// Faults lists the faults that were injected, such as "crash after charge".
	Faults []string
}

// Explore runs f once without a fault, and then once for each possible fault:
//   - "crash after STEP": the worker crashes after the step's body, before it reports the result.
//   - "cancel during CALL": the execution is canceled during a step, a method of an entity, a sleep, or a wait
//     for a signal, request or callback.
//   - "fail before STEP" and "fail after STEP": the step fails terminally, without or with its effect.
//   - "outage after STEP": the step of a forward-only function has its effect, and then every attempt fails. The outage
//     ends when the function receives the error, or when the call stalls and Explore retries it.
//   - "timeout during STEP": the step has its effect, but outlasts a timer that runs beside it, or else its own timeout.
//   - "retry after STEP": like "fail after", followed by a retry of a classic execution. It runs only if the retry is
//     possible without a confirmation.
//
// It includes the calls of children. Compensations only get crashes and outages. Explore tries shorter sequences first, and
// fails the test with the first one that stalls or that Check rejects. It resumes calls that a fault has parked.
// It returns the number of runs. The last two faults require a strict or forward-only function, or AllFaults. They end a sequence, and
// count neither in that number nor for MaxRuns.
//
// Before each run, Explore deletes the keyed executions that the previous run has started, which frees their keys. If a
// fault does not occur, Explore repeats the run with other delays, and fails the test after 30 tries.
//
// c must serve f and its steps with Serve, and must run no other execution meanwhile.
func Explore[In, Out any](c *Cluster, f *pawl.Function[In, Out], s Scenario[In, Out]) (runs int) {
	c.t.Helper()
	if s.Check == nil || s.Depth < 0 || s.MaxRuns < 0 {
		c.t.Fatal("sdktest: explore: Scenario.Check is required, and Depth and MaxRuns must not be negative")
	}
	limit := cmp.Or(s.MaxRuns, defaultMaxRuns)
	s.AllFaults = s.AllFaults || f.IsStrict()
	var x *injector
	for queue := []sequence{{faults: s.Faults}}; len(queue) > 0; queue = queue[1:] {
		faults := queue[0].faults
		final := len(s.Faults) == 0 && (hasFault(faults, timeoutDuring) || hasFault(faults, retryAfter))
		if !final {
			if runs++; runs > limit {
				c.t.Fatalf("sdktest: explore %s: %d runs have passed, but more are needed; raise MaxRuns or lower Depth", f.Name, limit)
			}
		}
		for try := 0; try == 0 || try < maxTries && !x.complete() && !queue[0].shortWait; try++ {
			if c.kit.explored != "" {
				c.skip("free the keys of "+f.Name, func(ctx context.Context, _ testcluster.Skipper) error { return c.freeKeys(ctx, c.kit.explored) })
			}
			x = exploreOnce(c, f, s, faults, x.repetition(try))
			c.kit.explored = x.root
		}
		switch injected, next := x.result(); {
		case !x.complete() && queue[0].shortWait:
			c.t.Logf("sdktest: explore %s: of the faults %q, only %q occurred, because a wait is too short", f.Name, faults, injected)
		case !x.complete():
			c.t.Fatalf("sdktest: explore %s: of the faults %q, only %q occurred in the last of %d tries; check their names, reset all state in Setup, and mock random choices",
				f.Name, faults, injected, maxTries)
		case len(s.Faults) == 0 && !final:
			if len(faults) == 0 && !s.AllFaults && hasFault(next, timeoutDuring) {
				c.t.Logf("sdktest: explore %s: a step can outlast its timer; set AllFaults to test that", f.Name)
			}
			queue = append(queue, x.successors(queue[0], max(s.Depth, 1), s.AllFaults)...)
		}
	}
	return runs
}

// sequence is a run that Explore has planned.
type sequence struct {
	faults    []string
	shortWait bool // a fault is at a wait that may end before the kit sees it
}

func hasFault(faults []string, kind string) bool {
	return slices.ContainsFunc(faults, func(fault string) bool { return strings.HasPrefix(fault, kind) })
}

// successors returns the sequences that follow from the finished run of parent. Without allFaults, they are those of
// release 0.4, because its checks expect no timeouts or retries, and may count the runs for short waits.
func (x *injector) successors(parent sequence, depth int, allFaults bool) (list []sequence) {
	add := func(prefix []string, fault string) {
		ref, _, _ := strings.Cut(strings.TrimPrefix(fault, cancelDuring), " #")
		if short := x.shortWaits[ref]; allFaults && !short || !allFaults && !strings.HasPrefix(fault, timeoutDuring) {
			list = append(list, sequence{append(slices.Clip(prefix), fault), parent.shortWait || short})
		}
	}
	if last := len(x.planned) - 1; x.retryable && allFaults {
		if ref, ok := strings.CutPrefix(x.planned[last], failAfter); ok {
			add(x.planned[:last], retryAfter+ref)
		}
	}
	if _, next := x.result(); len(x.planned) < depth {
		for _, fault := range next {
			add(x.planned, fault)
		}
	}
	return list
}

// exploreOnce runs and checks one execution, and returns its injector.
func exploreOnce[In, Out any](c *Cluster, f *pawl.Function[In, Out], s Scenario[In, Out], faults []string, r repetition) *injector {
	c.t.Helper()
	if s.Setup != nil {
		s.Setup()
	}
	x, passed := newInjector(c, faults, r, s.Signals), false
	x.requests, x.callbacks = maps.Clone(s.Requests), s.Callbacks
	c.kit.injector.Store(x)
	defer func() { // A stall, and a Check that calls t.Fatal, also end here.
		if c.kit.injector.Store(nil); !passed {
			c.t.Errorf("sdktest: explore %s: %s", f.Name, describeFaults(faults))
		}
	}()
	var outcome Outcome[Out]
	x.start(func() string {
		outcome.Execution = Begin(c, f, s.Input)
		return outcome.Execution.ID
	})
	c.skip("explore "+f.Name, func(ctx context.Context, skipper testcluster.Skipper) error {
		skipper.OnIdle = func() bool { return x.visitWaits(ctx, x.root) }
		err := x.finish(ctx, skipper)
		if err == nil && hasFault(faults, retryAfter) {
			err = x.retry(ctx, skipper, outcome.Execution.Retry)
		}
		if err == nil {
			outcome.Output, outcome.Err = outcome.Execution.Wait(ctx)
			err = skipper.Skip(ctx, 0)
			x.endOutages(ctx, skipper)
		}
		return errors.Join(err, x.awaitSteps())
	})
	injected, _ := x.result()
	outcome.Faults = slices.Clone(injected)
	failedBefore := c.t.Failed()
	if err := s.Check(outcome); err != nil {
		c.t.Fatalf("sdktest: explore %s: %v\n%s", f.Name, err, c.Story(x.root))
	}
	if c.t.Failed() && !failedBefore {
		c.t.FailNow()
	}
	passed = true
	return x
}

// finish skips time until the execution has ended, and sets retryable. It continues waiting calls once for each fault.
func (x *injector) finish(ctx context.Context, skipper testcluster.Skipper) error {
	status, err := skipper.Finish(ctx, x.root)
	for n := 0; n < len(x.planned) && errors.Is(err, testcluster.ErrStalled); n++ {
		if x.continueStalled(ctx, skipper) {
			status, err = skipper.Finish(ctx, x.root)
			continue
		}
		parked, failure := x.cluster.parkedCalls(ctx, x.root)
		x.noteError(failure)
		if i := slices.IndexFunc(parked, func(t *apiv1.Task) bool { return t.MayRepeat != "" }); i >= 0 {
			return fmt.Errorf("%w: %s", testcluster.ErrStalled, parked[i].Reason)
		}
		x.slow.Clear()
		for _, t := range parked {
			_, failure = x.cluster.Client.ResumeParked(ctx, pawl.ParkedCalls{Execution: t.ExecutionId, Call: t.Ref})
			x.noteError(failure)
		}
		status, err = skipper.Finish(ctx, x.root)
	}
	if err == nil && status == fsm.Failed && (hasFault(x.planned, failAfter) || hasFault(x.planned, retryAfter)) && !x.forwardOnly(ctx, x.root) {
		plan, refusal := x.execution(x.root).PlanRetry(ctx)
		x.noteError(refusal)
		x.retryable = plan != nil && !plan.NeedsConfirmation
	}
	return err
}

// retry retries the finished execution with send, and waits for its end. If the execution is not retryable, it
// removes retryAfter from the injected faults.
func (x *injector) retry(ctx context.Context, skipper testcluster.Skipper, send func(context.Context, ...pawl.VerbOption) error) error {
	if !x.retryable {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.injected = slices.DeleteFunc(x.injected, func(fault string) bool { return strings.HasPrefix(fault, retryAfter) })
		return nil
	}
	if err := send(ctx); err != nil {
		return err
	}
	return x.finish(ctx, skipper)
}

func describeFaults(faults []string) string {
	if len(faults) == 0 {
		return "the run without a fault has failed"
	}
	return fmt.Sprintf("the shortest failing sequence is Faults: %#v", faults)
}
