package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// The operations of the functions workload. Of is always the execution.
const (
	doPlan   = "plan"   // a record of the execution's input, a functionPlan
	doStep   = "step"   // a record of the start of a step's body, a stepStart
	doStall  = "stall"  // a record of the reason why a function stalled
	doSend   = "send"   // a signal; Value is its number
	doCancel = "cancel" // a cancellation
	doFollow = "follow" // a stream was read to its end; Value is a list of followed
)

const (
	// workerLease is short, so that the clients do not spend most of a run waiting for killed workers.
	workerLease = time.Second
	// meanWorkerLife is the mean time for which a worker runs before it is killed.
	meanWorkerLife = 5 * time.Second
)

// functions runs classic and forward-only functions on workers that are killed repeatedly.
var functions = kind{
	name: "functions", about: "run durable functions with sagas, signals and streams, and kill their workers",
	documents: functionPolicies(),
	clients:   6,
	begin:     registerFunctions(chaosSaga, chaosSquares, chaosStream, chaosInbox),
	serve:     serveFunctions,
	turn: func(ctx context.Context, c *client) error {
		switch c.index { // With fixed roles, even a short run exercises every guarantee.
		case 0, 1:
			return c.inboxTurn(ctx)
		case 2:
			return c.streamTurn(ctx)
		case 3:
			return c.sagaTurn(ctx, endWait)
		case 4:
			return c.sagaTurn(ctx, endFail)
		}
		return c.sagaTurn(ctx, endComplete)
	},
	checks: functionChecks,
}

// functionPolicies returns task types that never run out of retries.
func functionPolicies() (documents []string) {
	for _, d := range chaosDeclarations(nil) {
		documents = append(documents, fmt.Sprintf(`{"name":%q,"retryCount":1000,"retryLogic":"FIXED","retryDelaySeconds":0}`, d.Queue()))
	}
	return documents
}

// serveFunctions runs two workers until ctx ends. One keeps waiting functions in memory, and the other
// replays them after every result.
func serveFunctions(ctx, load context.Context, c *client) error {
	hook := pawl.WithCompletionHook(func(done pawl.Completion) {
		if done.Ref == "$function" && done.Verdict == pawl.VerdictFailed {
			c.record(doStall, done.Execution, done.Reason)
		}
	})
	modes := [][]pawl.WorkerOption{nil, {pawl.WithReplayCheck(func(string, string) {})}} // A difference is also a stall.
	errs := make([]error, len(modes))
	var all sync.WaitGroup
	for i, mode := range modes {
		all.Go(func() {
			random := rand.New(rand.NewPCG(c.run.Seed, uint64(i)))
			for errs[i] == nil && ctx.Err() == nil {
				w := pawl.NewWorker(c.Client, append(mode, hook, pawl.WithBuild(""), pawl.WithLeaseTime(workerLease))...)
				w.Add(chaosDeclarations(c)...)
				errs[i] = runUntilKilled(ctx, load, w, time.Duration(random.Int64N(int64(2*meanWorkerLife))))
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// runUntilKilled runs a worker, and kills it after its life unless the load has ended.
func runUntilKilled(ctx, load context.Context, w *pawl.Worker, life time.Duration) error {
	defer time.AfterFunc(life, func() {
		if load.Err() == nil {
			w.Kill()
		}
	}).Stop()
	if err := w.Run(ctx); !errors.Is(err, pawl.ErrAbandon) {
		return err
	}
	return nil
}

// record adds an observation to the history, as JSON.
func (c *client) record(do, execution string, value any) {
	_ = c.op(Op{Do: do, Of: execution, Value: asJSON(value)}, func(*Op) error { return nil })
}

func asJSON(value any) string {
	text, _ := json.Marshal(value) // The callers pass plain structs.
	return string(text)
}

// startFunction starts a function under the rules of the turn, and records the start and the plan.
func (c *client) startFunction(ctx context.Context, name string, plan functionPlan) (*pawl.Execution[any], error) {
	plan.Function = name
	e, err := c.start(ctx, c.rules().name(name), plan)
	if err != nil {
		return nil, err
	}
	c.record(doPlan, e.ID, plan)
	return pawl.RemoteFunction[functionPlan, any](c.rules().name(name)).Execution(c.Client, e.ID), nil
}

// insist records a call, and repeats it while the cluster rejects it because of overload.
func (c *client) insist(ctx context.Context, o Op, call func() error) error {
	for {
		err := c.op(o, func(*Op) error { return call() })
		if !errors.Is(err, pawl.ErrOverloaded) {
			return err
		}
		if err := Pause(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// sagaTurn runs a saga that completes, fails or waits forever. It cancels all that wait, and some others.
func (c *client) sagaTurn(ctx context.Context, end string) error {
	plan := functionPlan{Steps: 2 + c.random.IntN(4), End: end}
	e, err := c.startFunction(ctx, chaosSaga, plan)
	if err != nil {
		return err
	}
	if plan.End == endWait || c.random.IntN(4) == 0 {
		if err := Pause(ctx, time.Duration(c.random.Int64N(int64(200*time.Millisecond)))); err != nil {
			return err
		}
		err := c.insist(ctx, Op{Do: doCancel, Of: e.ID}, func() error { return e.Cancel(ctx, "chaos") })
		if err != nil && !errors.Is(err, pawl.ErrConflict) { // The execution may have ended.
			return err
		}
	}
	return c.endFunction(ctx, e)
}

// inboxTurn sends numbered signals, in bursts and with pauses that make waits time out.
func (c *client) inboxTurn(ctx context.Context) error {
	e, err := c.startFunction(ctx, chaosInbox, functionPlan{})
	if err != nil {
		return err
	}
	for n := 1; n <= inboxSignals; n++ {
		if c.random.IntN(3) == 0 {
			if err := Pause(ctx, time.Duration(c.random.Int64N(int64(2*inboxTimeout)))); err != nil {
				return err
			}
		}
		if err := c.insist(ctx, Op{Do: doSend, Of: e.ID, Value: fmt.Sprint(n)}, func() error { return e.Signal(ctx, "number", n) }); err != nil {
			return err
		}
	}
	return c.endFunction(ctx, e)
}

// followed is a chunk as a client received it.
type followed struct {
	Cursor uint64 `json:"cursor"`
	Ref    string `json:"ref"`
	First  bool   `json:"first,omitempty"`
	Number int    `json:"number"`
}

// streamTurn follows a stream to its end. It sometimes disconnects, and resumes from its cursor.
func (c *client) streamTurn(ctx context.Context) error {
	e, err := c.startFunction(ctx, chaosStream, functionPlan{Steps: 2})
	if err != nil {
		return err
	}
	err = c.op(Op{Do: doFollow, Of: e.ID}, func(o *Op) error {
		var got []followed
		for cursor, resume := uint64(0), true; resume; {
			resume = false
			for chunk, err := range e.Stream(ctx, cursor) {
				if resume = errors.Is(err, pawl.ErrOverloaded); resume {
					break
				}
				one := followed{Cursor: chunk.Cursor, Ref: chunk.Ref, First: chunk.First}
				if err != nil {
					return err
				} else if err := chunk.Decode(&one.Number); err != nil {
					return err
				}
				got, cursor = append(got, one), chunk.Cursor
				if resume = c.random.IntN(10) == 0; resume {
					break
				}
			}
		}
		o.Value = asJSON(got)
		return nil
	})
	if err != nil {
		return err
	}
	return c.endFunction(ctx, e)
}
