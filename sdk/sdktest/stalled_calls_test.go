package sdktest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// brokenOrder serves a forward-only function whose step panics until fixed is set.
func brokenOrder(t testing.TB, opts ...pawl.StepOption) (c *sdktest.Cluster, run *pawl.Execution[string], fixed *atomic.Bool) {
	fixed = new(atomic.Bool)
	ship := pawl.NewStep("ship", func(context.Context, int) (string, error) {
		if !fixed.Load() {
			panic("a typo")
		}
		return "P7", nil
	}, opts...)
	f := pawl.NewDurable("broken_order", func(c *pawl.Context, n int) (string, error) { return ship.Call(c, n) })
	c = serve(t, f, ship)
	return c, sdktest.Begin(c, f, 1), fixed
}

func TestStalledCallFailsTheTestWithItsError(t *testing.T) {
	want := []string{"a typo", "stalled_calls_test.go", "OnError(pawl.Raise)", "WaitStalled"}
	wantFailure(t, func(t testing.TB) {
		c, run, _ := brokenOrder(t)
		_, _ = sdktest.Wait(c, run)
	}, want...)
	wantFailure(t, func(t testing.TB) {
		c, _, _ := brokenOrder(t, pawl.Retries(1))
		c.Skip(time.Minute)
	}, want...)
}

func TestStalledCallEndsAWaitThatDoesNotSkipTime(t *testing.T) {
	t.Parallel()
	r := &recorder{TB: t}
	_, run, _ := brokenOrder(r, pawl.Retries(0))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := run.Wait(ctx)
	for _, f := range slices.Backward(r.cleanups) {
		f()
	}
	if !strings.Contains(fmt.Sprint(err), "a typo") || !strings.Contains(fmt.Sprint(r.failures), "OnError") {
		t.Errorf("got %v and the failures %q, want the step's error and the advice", err, r.failures)
	}
}

func TestWaitStalledLetsTheTestContinueTheCall(t *testing.T) {
	for name, proceed := range map[string]func(*sdktest.Cluster, *pawl.Execution[string]) error{
		"deployment": func(c *sdktest.Cluster, _ *pawl.Execution[string]) error { c.Skip(10 * time.Minute); return nil },
		"retry":      func(_ *sdktest.Cluster, run *pawl.Execution[string]) error { return run.Retry(t.Context()) },
		"resolve": func(_ *sdktest.Cluster, run *pawl.Execution[string]) error {
			return run.Resolve(t.Context(), "ship", pawl.ResolveResult("P7"), pawl.WithReason("sent by hand"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, run, fixed := brokenOrder(t)
			if stalled := sdktest.WaitStalled(c, run); len(stalled) != 1 || !strings.Contains(stalled[0].Remedy.Error, "a typo") {
				t.Fatalf("got %v, want the stall of ship", stalled)
			}
			c.Skip(time.Hour)
			fixed.Store(name != "resolve")
			if err := proceed(c, run); err != nil {
				t.Fatal(err)
			}
			if got, err := sdktest.Wait(c, run); got != "P7" {
				t.Errorf("got %q, %v; want P7", got, err)
			}
		})
	}
}

func TestExploreTriesEveryFaultOfAForwardOnlyFunction(t *testing.T) {
	var charges sync.Map
	refund := pawl.NewStep("refund", func(ctx context.Context, n int) (int, error) {
		a, _ := pawl.AttemptOf(ctx)
		charges.Delete(a.CompensatedKey)
		return n, nil
	})
	charge := pawl.NewStep("charge", func(ctx context.Context, n int) (int, error) {
		a, _ := pawl.AttemptOf(ctx)
		charges.Store(a.IdempotencyKey, n)
		return n, nil
	}, pawl.CompensatedBy(refund), pawl.StepTimeout(time.Minute))
	once := pawl.NewStep("once", func(_ context.Context, n int) (int, error) { return n, nil }, pawl.Retries(0))
	f := pawl.NewDurable("explored_order", func(c *pawl.Context, n int) (string, error) {
		once.Must(c, charge.Must(c, n))
		return echo.OnError(pawl.Raise).Call(c, "sent")
	})
	c, completed := serve(t, f, charge, refund, once, echo), map[string]bool{}
	scenario := sdktest.Scenario[int, string]{Input: 5, Setup: charges.Clear, Check: func(o sdktest.Outcome[string]) error {
		n := 0
		for range charges.Range {
			n++
		}
		if completed[strings.Join(o.Faults, ", ")] = o.Err == nil; o.Err == nil && n != 1 || o.Err != nil && n != 0 {
			return errors.Join(fmt.Errorf("%d charges remain", n), o.Err)
		}
		return nil
	}}
	sdktest.Explore(c, f, scenario)
	scenario.Faults = []string{"fail before once", "outage after refund"}
	sdktest.Explore(c, f, scenario)
	for faults, want := range map[string]bool{
		"crash after once": true, "outage after charge": true, "outage after once": true, "timeout during charge": true,
		"outage after echo": false, "cancel during charge": false, "fail after charge": false, "fail before once, outage after refund": false,
	} {
		if got, tried := completed[faults]; !tried || got != want {
			t.Errorf("%s: got tried=%v and completed=%v, want completed=%v", faults, tried, got, want)
		}
	}
}

func TestExploreEndsTheOutageOfACallThatOutlastsTheRun(t *testing.T) {
	var attempts atomic.Int32
	notify := pawl.NewStep("notify_later", func(context.Context, int) (int32, error) { return attempts.Add(1), nil })
	notice := pawl.NewDurable("detached_notice", func(c *pawl.Context, n int) (int32, error) { return notify.Call(c, n) })
	f := pawl.NewDurable("detaching_order", func(c *pawl.Context, n int) (string, error) {
		id, err := notice.Detach(c, n)
		if err != nil {
			return "", err
		}
		return id, pawl.Sleep(c, 3*time.Second) // The notice fails more than once meanwhile.
	})
	c := serve(t, f, notice, notify)
	sdktest.Explore(c, f, sdktest.Scenario[int, string]{Faults: []string{"outage after notify_later"}, Check: func(o sdktest.Outcome[string]) error {
		info, err := notice.Execution(c.Client, o.Output).Info(t.Context())
		if info.GetStatus() != apiv1.Execution_COMPLETED || attempts.Load() != 2 {
			return fmt.Errorf("got %v and the error %v after %d attempts, want a notice that has completed after 2", info, err, attempts.Load())
		}
		return nil
	}})
}
