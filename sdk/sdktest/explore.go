package sdktest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/pawlhq/pawl/cmd/pawl/testcluster"
	pawl "github.com/pawlhq/pawl/sdk"
)

// defaultMaxRuns keeps an exploration within a few minutes.
const defaultMaxRuns = 1000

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
//
// It includes the calls of children. Compensations only get crashes. Explore tries shorter sequences first, and
// fails the test with the first one that stalls or that Check rejects. It returns the number of runs.
//
// c must serve f and its steps with Serve, and must run no other execution meanwhile.
func Explore[In, Out any](c *Cluster, f *pawl.Function[In, Out], s Scenario[In, Out]) (runs int) {
	c.t.Helper()
	if s.Check == nil || s.Depth < 0 || s.MaxRuns < 0 {
		c.t.Fatal("sdktest: explore: Scenario.Check is required, and Depth and MaxRuns must not be negative")
	}
	limit := cmp.Or(s.MaxRuns, defaultMaxRuns)
	for queue := [][]string{s.Faults}; runs < len(queue); runs++ {
		if runs == limit {
			c.t.Fatalf("sdktest: explore %s: %d runs have passed, but more are needed; raise MaxRuns or lower Depth", f.Name, limit)
		}
		faults := queue[runs]
		injected, next := exploreOnce(c, f, s, faults)
		switch missed := len(injected) < len(faults); {
		case missed && len(s.Faults) > 0:
			c.t.Fatalf("sdktest: explore %s: of the faults %q, only %q occurred", f.Name, faults, injected)
		case missed: // Parallel branches can take another course in each run.
			c.t.Logf("sdktest: explore %s: of the faults %q, only %q occurred", f.Name, faults, injected)
		case len(s.Faults) == 0 && len(faults) < max(s.Depth, 1) && len(queue) <= limit:
			for _, fault := range next {
				queue = append(queue, append(slices.Clip(faults), fault))
			}
		}
	}
	return runs
}

// exploreOnce runs and checks one execution. It returns the faults that occurred, and those that could follow them.
func exploreOnce[In, Out any](c *Cluster, f *pawl.Function[In, Out], s Scenario[In, Out], faults []string) (injected, next []string) {
	c.t.Helper()
	if s.Setup != nil {
		s.Setup()
	}
	x, passed := newInjector(c, faults, s.Signals), false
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
		_, err := skipper.Finish(ctx, x.root)
		if err == nil {
			outcome.Output, outcome.Err = outcome.Execution.Wait(ctx)
			err = skipper.Skip(ctx, 0)
		}
		return errors.Join(err, x.awaitSteps())
	})
	injected, next = x.result()
	outcome.Faults = slices.Clone(injected)
	failedBefore := c.t.Failed()
	if err := s.Check(outcome); err != nil {
		c.t.Fatalf("sdktest: explore %s: %v\n%s", f.Name, err, c.Story(x.root))
	}
	if c.t.Failed() && !failedBefore {
		c.t.FailNow()
	}
	passed = true
	return injected, next
}

func describeFaults(faults []string) string {
	if len(faults) == 0 {
		return "the run without a fault has failed"
	}
	return fmt.Sprintf("the shortest failing sequence is Faults: %#v", faults)
}
