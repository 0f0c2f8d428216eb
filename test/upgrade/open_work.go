package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// The execution of the function "pinned" starts on oldBuild, and newBuild is promoted afterwards.
const (
	oldBuild = "shop/1"
	newBuild = "shop/2"
)

// OpenWork records four unfinished functions of a release since 0.5.0: one that is pinned to an old build, one with a
// parked call, one with earlier rounds, and a failed batch. They use no timers, so a recording does not age.
// It is stored as JSON.
type OpenWork struct {
	Executions map[string]string `json:"executions"` // the id by function
	Keys       map[string]string `json:"keys"`       // the idempotency key by argument of a step

	repaired bool // the steps that failed in the recording now succeed

	mu      sync.Mutex
	effects map[string][]string // the arguments of the steps that this process has run, by execution id
}

// StartOpenWork starts the functions, and returns when each is waiting or has failed and the workers have stopped.
func StartOpenWork(t *testing.T, ctx context.Context, c *pawl.Client) *OpenWork {
	w := &OpenWork{Executions: map[string]string{}, Keys: map[string]string{}}
	defer w.serve(t, ctx, c)()
	promote(t, ctx, c, oldBuild)
	for _, name := range []string{"pinned", "parked", "rounds", "batch"} {
		testwait.NoError(t, "the start of "+name, func() error { // The workers register in the background.
			e, err := pawl.RemoteFunction[int, any](name).Start(ctx, c, 1)
			if err == nil {
				w.Executions[name] = e.ID
			}
			return err
		})
	}
	w.await(t, ctx, c, "pinned", "RUNNING", "reserve on "+oldBuild)
	w.await(t, ctx, c, "parked", "RUNNING", "hold", "capture")
	w.await(t, ctx, c, "rounds", "RUNNING", "month 1", "month 2", "month 3")
	w.await(t, ctx, c, "batch", "FAILED", "item 1", "item 2")
	promote(t, ctx, c, newBuild)
	return w
}

// Finish repairs and ends the functions. It checks that each remaining step runs once, with its recorded idempotency key.
func (w *OpenWork) Finish(t *testing.T, ctx context.Context, c *pawl.Client) {
	w.repaired = true
	defer w.serve(t, ctx, c)()
	execution := func(name string) *pawl.Execution[any] {
		return pawl.RemoteFunction[int, any](name).Execution(c, w.Executions[name])
	}

	must(t, execution("pinned").Signal(ctx, "resume", true))
	w.await(t, ctx, c, "pinned", "COMPLETED", "ship on "+oldBuild)
	next, err := pawl.RemoteFunction[int, any]("pinned").Start(ctx, c, 1)
	must(t, err)
	w.Executions["promoted"] = next.ID
	must(t, next.Signal(ctx, "resume", true))
	w.await(t, ctx, c, "promoted", "COMPLETED", "reserve on "+newBuild, "ship on "+newBuild)

	if n, err := c.ResumeParked(ctx, pawl.ParkedCalls{Step: "pay_or_park"}); n != 1 || err != nil {
		t.Errorf("got %d parked calls and %v, want 1", n, err)
	}
	w.await(t, ctx, c, "parked", "COMPLETED", "capture")

	must(t, execution("rounds").Signal(ctx, "resume", true))
	w.await(t, ctx, c, "rounds", "FAILED", "refund month 3")
	_, err = execution("rounds").Compensate(ctx)
	must(t, err)
	w.await(t, ctx, c, "rounds", "FAILED", "refund month 3", "refund month 2", "refund month 1")

	must(t, execution("batch").Retry(ctx, pawl.WithRequiredConfirmation()))
	w.await(t, ctx, c, "batch", "COMPLETED", "item 2", "item 3")
}

// serve runs a worker for each build and one without a build. The returned function stops them.
func (w *OpenWork) serve(t *testing.T, ctx context.Context, c *pawl.Client) (stop func()) {
	w.effects = map[string][]string{}
	ctx, cancel := context.WithCancel(ctx)
	var workers sync.WaitGroup
	for build, code := range map[string][]pawl.Declaration{"": w.unpinnedCode(t), oldBuild: w.pinnedCode(t, oldBuild), newBuild: w.pinnedCode(t, newBuild)} {
		worker := pawl.NewWorker(c, pawl.WithBuild(build))
		worker.Add(code...)
		workers.Go(func() {
			if err := worker.Run(ctx); err != nil {
				t.Errorf("the worker of the build %q: %v", build, err)
			}
		})
	}
	return func() { cancel(); workers.Wait() }
}

func (w *OpenWork) pinnedCode(t *testing.T, build string) []pawl.Declaration {
	fulfil := pawl.NewStep("fulfil", func(ctx context.Context, action string) (any, error) {
		w.record(t, ctx, action+" on "+build)
		return nil, nil
	})
	return []pawl.Declaration{fulfil, pawl.NewFunction("pinned", func(c *pawl.Context, _ int) (any, error) {
		fulfil.Must(c, "reserve")
		if _, err := pawl.WaitFor[bool](c, "resume"); err != nil {
			return nil, err
		}
		return fulfil.Call(c, "ship")
	})}
}

func (w *OpenWork) unpinnedCode(t *testing.T) []pawl.Declaration {
	body := func(ctx context.Context, arg string) (any, error) {
		switch w.record(t, ctx, arg); {
		case arg == "capture" && !w.repaired:
			return nil, errors.New("the provider is down")
		case arg == "item 2" && !w.repaired:
			return nil, pawl.Terminal(errors.New("declined"))
		}
		return nil, nil
	}
	refund := pawl.NewStep("refund", func(ctx context.Context, arg string) (any, error) { return body(ctx, "refund "+arg) })
	pay := pawl.NewStep("pay", body)
	payOrPark := pawl.NewStep("pay_or_park", body, pawl.Retries(0), pawl.Park())
	subscribe := pawl.NewStep("subscribe", body, pawl.CompensatedBy(refund))
	return []pawl.Declaration{refund, pay, payOrPark, subscribe,
		pawl.NewFunction("parked", func(c *pawl.Context, _ int) (any, error) {
			pay.Must(c, "hold")
			return payOrPark.Call(c, "capture")
		}),
		pawl.NewFunction("rounds", func(c *pawl.Context, month int) (any, error) {
			if subscribe.Must(c, fmt.Sprint("month ", month)); month < 3 {
				return nil, pawl.ContinueWith(month + 1)
			}
			if _, err := pawl.WaitFor[bool](c, "resume"); err != nil {
				return nil, err
			}
			return nil, pawl.Terminal(errors.New("the membership has ended"))
		}),
		pawl.NewFunction("batch", func(c *pawl.Context, _ int) (any, error) {
			return pawl.Each(c, []string{"item 1", "item 2", "item 3"}, 1, func(c *pawl.Context, item string) (any, error) { return pay.Call(c, item) })
		}),
	}
}

// record notes an effect. It checks that all attempts of a call share an idempotency key that no other call has, and
// that a refund names the key of its payment.
func (w *OpenWork) record(t *testing.T, ctx context.Context, arg string) {
	attempt, _ := pawl.AttemptOf(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	checkKey(t, w.Keys, arg, attempt.IdempotencyKey)
	if payment, ok := strings.CutPrefix(arg, "refund "); ok && attempt.CompensatedKey != w.Keys[payment] {
		t.Errorf("%s: got the compensated key %q, want %q", arg, attempt.CompensatedKey, w.Keys[payment])
	}
	w.effects[attempt.Execution] = append(w.effects[attempt.Execution], arg)
}

// checkKey checks that all attempts of a call have one idempotency key, which no other call has. It adds the key to
// keys, and reports whether the call has started before.
func checkKey(t *testing.T, keys map[string]string, call, key string) (repeated bool) {
	for other, issued := range keys {
		if (other == call) != (issued == key) {
			t.Errorf("%s has the key %q and %s had %q, want equal keys only for the same call", call, key, other, issued)
		}
	}
	_, repeated = keys[call]
	keys[call] = key
	return repeated
}

// await waits until a function has finished, is suspended or has a parked call. It must then have this status, and
// this process must have run exactly these steps for it, in any order.
func (w *OpenWork) await(t *testing.T, ctx context.Context, c *pawl.Client, name, status string, want ...string) {
	t.Helper()
	id := w.Executions[name]
	testwait.NoError(t, "the function "+name, func() error {
		res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
		if err != nil {
			return err
		}
		w.mu.Lock()
		got := slices.Sorted(slices.Values(w.effects[id]))
		w.mu.Unlock()
		e := res.Execution
		idle := e.Ended != nil || slices.ContainsFunc(res.Tasks, (*apiv1.Task).GetSuspended)
		if !idle || e.Status.String() != status || !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			return fmt.Errorf("got %s (%s) with the steps %q, want an idle function that is %s with %q", e.Status, e.Reason, got, status, want)
		}
		return nil
	})
}

// promote makes a build current as soon as its workers have connected.
func promote(t *testing.T, ctx context.Context, c *pawl.Client, build string) {
	t.Helper()
	testwait.NoError(t, "the promotion of "+build, func() error {
		_, err := c.Builds().Promote(ctx, &apiv1.PromoteBuildRequest{Name: build})
		return err
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
