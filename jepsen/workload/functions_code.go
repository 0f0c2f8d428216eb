package workload

import (
	"context"
	"errors"
	"slices"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// This file has the functions and steps of the functions workload.

const (
	// inboxSignals is the number of signals of one execution, which continues with new input after every inboxRound.
	inboxSignals, inboxRound = 10, 3
	// inboxTimeout is the time after which chaosInbox gives up a wait and starts another.
	inboxTimeout = 100 * time.Millisecond
	// streamChunks is the number of chunks in one complete attempt of chaosEmit.
	streamChunks = 8
	// stepTime is the duration of a step, which gives kills and cancellations a chance to interrupt it.
	stepTime = 5 * time.Millisecond
)

// The classic names of the functions.
const (
	chaosSaga    = "chaos_saga"
	chaosSquares = "chaos_squares"
	chaosStream  = "chaos_stream"
	chaosInbox   = "chaos_inbox"
)

// The ways in which a saga ends after its steps.
const (
	endComplete = "complete"
	endFail     = "fail"
	endWait     = "wait"
)

// functionPlan is the input of all functions.
type functionPlan struct {
	Function string `json:"function"` // the classic name, under both rule sets
	Steps    int    `json:"steps,omitempty"`
	End      string `json:"end,omitempty"`
	Received []int  `json:"received,omitempty"` // by chaosInbox, before it continued
}

// stepStart is the record of one run of a step's body. No execution calls a step twice with the same Argument.
type stepStart struct {
	Step     string `json:"step"`
	Argument int    `json:"argument"`
	Ref      string `json:"ref"`
	Task     string `json:"task"`
	Lease    uint64 `json:"lease"`
	Key      string `json:"key"`
}

// square fails the first attempt for some arguments.
func square(ctx context.Context, n int) (int, error) {
	if a, _ := pawl.AttemptOf(ctx); a.Number == 1 && n%3 == 2 {
		return 0, errors.New("a planned failure of the first attempt")
	}
	return n * n, Pause(ctx, stepTime)
}

var (
	chaosDo     = pawl.NewStep("chaos_do", square)
	chaosUndo   = pawl.NewStep("chaos_undo", square)
	chaosSquare = pawl.NewStep("chaos_square", square)
	chaosFail   = pawl.NewStep("chaos_fail", func(context.Context, int) (int, error) {
		return 0, pawl.Terminal(errors.New("a planned failure"))
	})
	// chaosEmit emits the numbers from 1 to streamChunks. Its second call fails once, after half of them.
	chaosEmit = pawl.NewStep("chaos_emit", func(ctx context.Context, call int) (int, error) {
		for n := 1; n <= streamChunks; n++ {
			if err := errors.Join(pawl.Emit(ctx, n), Pause(ctx, 4*stepTime)); err != nil {
				return 0, err
			}
			if a, _ := pawl.AttemptOf(ctx); call == 2 && a.Number == 1 && n == streamChunks/2 {
				return 0, errors.New("a planned failure of the first attempt")
			}
		}
		return call * call, nil
	})
)

// chaosFunctions has each function under both rule sets.
var chaosFunctions = slices.Concat(declareFunctions(forwardOnly), declareFunctions(classic))

func declareFunctions(r rules) []pawl.Declaration {
	squares := pawl.NewFunction(r.name(chaosSquares), inParallel(chaosSquare), r.options()...)
	saga := func(c *pawl.Context, plan functionPlan) (int, error) { return runSaga(c, plan, squares) }
	return []pawl.Declaration{
		squares,
		pawl.NewFunction(r.name(chaosSaga), saga, r.options()...),
		pawl.NewFunction(r.name(chaosStream), inParallel(chaosEmit), r.options()...),
		pawl.NewFunction(r.name(chaosInbox), receiveNumbers, r.options()...),
	}
}

// runSaga runs steps that have compensations, then a child and a timer. It returns twice sumOfSquares.
func runSaga(c *pawl.Context, plan functionPlan, squares *pawl.Function[functionPlan, int]) (sum int, err error) {
	for n := 1; n <= plan.Steps; n++ {
		sum += chaosDo.Must(c, n)
		pawl.Compensate(c, chaosUndo, n)
	}
	child := squares.Go(c, plan)
	if err := pawl.Sleep(c, 2*stepTime); err != nil {
		return 0, err
	}
	sum += child.Must()
	switch plan.End {
	case endFail:
		_, err = chaosFail.Call(c, 0)
	case endWait:
		_, err = pawl.WaitFor[int](c, "never")
	}
	return sum, err
}

// inParallel returns a function that calls a step with the numbers from 1 to Steps, and adds the results.
func inParallel(step *pawl.Step[int, int]) func(*pawl.Context, functionPlan) (int, error) {
	return func(c *pawl.Context, plan functionPlan) (sum int, err error) {
		var calls []*pawl.Future[int]
		for n := 1; n <= plan.Steps; n++ {
			calls = append(calls, step.Go(c, n))
		}
		for _, call := range calls {
			sum += call.Must()
		}
		return sum, nil
	}
}

func sumOfSquares(n int) int { return n * (n + 1) * (2*n + 1) / 6 }

// receiveNumbers returns the numbers that it received, up to the last one. Its waits race with timers, so
// that signals also return to the inbox.
func receiveNumbers(c *pawl.Context, plan functionPlan) ([]int, error) {
	for timeout := inboxTimeout; ; {
		signal, timer := pawl.Receive[int](c, "number"), pawl.After(c, timeout)
		if pawl.Select(c, signal, timer) == 1 {
			signal.Cancel()
			timeout *= 2 // An outage must not add many records.
			continue
		}
		timer.Cancel()
		n := signal.Must()
		plan.Received = append(plan.Received, n)
		chaosSquare.Must(c, len(plan.Received))
		if n == inboxSignals {
			return plan.Received, nil
		}
		if len(plan.Received)%inboxRound == 0 {
			return nil, pawl.ContinueWith(plan)
		}
	}
}

// chaosDeclarations returns the functions, and steps that record each start in the history of c.
func chaosDeclarations(c *client) []pawl.Declaration {
	all := slices.Clone(chaosFunctions)
	for _, step := range []*pawl.Step[int, int]{chaosDo, chaosUndo, chaosSquare, chaosFail, chaosEmit} {
		all = append(all, step.Mock(func(ctx context.Context, n int) (int, error) {
			a, _ := pawl.AttemptOf(ctx)
			c.record(doStep, a.Execution, stepStart{Step: a.Step, Argument: n, Ref: a.Ref, Task: a.Task, Lease: a.Lease, Key: a.IdempotencyKey})
			return step.Call(ctx, n)
		}))
	}
	return all
}
