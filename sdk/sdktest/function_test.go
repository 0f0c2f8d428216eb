package sdktest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

const day = 24 * time.Hour

var echo = pawl.NewStep("echo", func(_ context.Context, in string) (string, error) { return in, nil })

// serve is sdktest.Serve on one node.
func serve(t testing.TB, ds ...pawl.Declaration) *sdktest.Cluster {
	c := sdktest.Start(t, 1)
	c.Serve(sdktest.Only(ds...))
	return c
}

// recorder is a test whose failures are recorded instead of reported.
type recorder struct {
	testing.TB
	mu       sync.Mutex
	failures []string
	cleanups []func()
}

func (r *recorder) Errorf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, fmt.Sprintf(format, args...))
}

func (r *recorder) Fatalf(format string, args ...any) { r.Errorf(format, args...); r.FailNow() }
func (r *recorder) FailNow()                          { runtime.Goexit() }
func (r *recorder) Cleanup(f func())                  { r.cleanups = append(r.cleanups, f) }

// wantFailure runs a test that must fail within ten seconds, with a message that contains all of want.
func wantFailure(t *testing.T, test func(testing.TB), want ...string) {
	t.Helper()
	r, began := &recorder{TB: t}, time.Now()
	var running sync.WaitGroup
	running.Go(func() { test(r) })
	running.Wait()
	took := time.Since(began)
	for _, f := range slices.Backward(r.cleanups) {
		f()
	}
	got := strings.Join(r.failures, "\n")
	for _, text := range want {
		if !strings.Contains(got, text) || took > 10*time.Second {
			t.Errorf("after %v the test reported %q, want %q", took, got, text)
		}
	}
	t.Log(got)
}

func TestWaitSkipsThirtyDaysAndARetryWithoutLosingALease(t *testing.T) {
	charge := pawl.NewStep("charge", func(ctx context.Context, _ struct{}) (int, error) {
		<-time.After(50 * time.Millisecond) // A skip during this time would expire the lease.
		if a, _ := pawl.AttemptOf(ctx); a.Number == 1 {
			return 0, errors.New("no answer")
		}
		return 499, nil
	})
	trial := pawl.NewFunction("trial", func(c *pawl.Context, _ struct{}) (time.Duration, error) {
		later := pawl.After(c, 90*day) // a timer that is pending while the step runs
		if err := pawl.Sleep(c, 30*day); err != nil {
			return 0, err
		}
		charge.Must(c, struct{}{})
		if later.Ready() {
			return 0, pawl.Terminal(errors.New("time skipped past the step"))
		}
		return 0, nil
	})
	c := sdktest.Serve(t, sdktest.Only(trial, charge))
	began := time.Now()
	run := sdktest.Begin(c, trial, struct{}{})
	if _, err := sdktest.Wait(c, run); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took > 2*time.Second {
		t.Errorf("the skip took %v, want at most 2s", took)
	}
	same(t, c.Story(run.ID), `trial version 1: COMPLETED
  $function trial.v1 attempt 1: COMPLETED
  sleep sleep attempt 1: CANCELED
  sleep__2 sleep attempt 1: COMPLETED
  charge charge attempt 1: FAILED (no answer)
  charge charge attempt 2: COMPLETED
`)
}

func TestSkipStopsAtItsTarget(t *testing.T) {
	remind := pawl.NewFunction("remind", func(c *pawl.Context, _ struct{}) (string, error) {
		for days := 1; ; days++ {
			answer, err := pawl.WaitFor[string](c, "answer", pawl.Timeout(day))
			if !errors.Is(err, pawl.ErrTimedOut) {
				return answer, err
			}
			pawl.SetState(c, map[string]int{"days": days})
		}
	})
	c := serve(t, remind)
	run := sdktest.Begin(c, remind, struct{}{})
	c.Skip(4*day - time.Minute)
	var state struct{ Days int }
	if err := run.State(t.Context(), &state); err != nil || state.Days != 3 {
		t.Errorf("got %d days, %v; want 3", state.Days, err)
	}
	if err := run.Signal(t.Context(), "answer", "yes"); err != nil {
		t.Fatal(err)
	}
	if got, err := sdktest.Wait(c, run); got != "yes" || err != nil {
		t.Errorf("got %q, %v; want yes", got, err)
	}
	c.Skip(time.Hour) // archives the execution
	if got, err := sdktest.Wait(c, run); got != "yes" || err != nil {
		t.Errorf("from the archive: got %q, %v; want yes", got, err)
	}
}

func TestWaitSkipsTheWindowOfARateLimit(t *testing.T) {
	thrice := pawl.NewFunction("thrice", func(c *pawl.Context, _ struct{}) ([]string, error) {
		return pawl.Each(c, []string{"a", "b", "c"}, 0, func(c *pawl.Context, s string) (string, error) { return echo.Call(c, s) })
	})
	c := sdktest.Start(t, 1, `{"name": "echo", "rateLimitPerFrequency": 1, "rateLimitFrequencyInSeconds": 3600}`)
	c.Serve(sdktest.Only(thrice, echo))
	if got, err := sdktest.Run(c, thrice, struct{}{}); strings.Join(got, "") != "abc" || err != nil {
		t.Errorf("got %v, %v; want a, b and c", got, err)
	}
}

func TestMockReplacesADeclaredStep(t *testing.T) {
	greet := pawl.NewFunction("greet", func(c *pawl.Context, in string) (string, error) { return echo.Call(c, in) })
	c := sdktest.StartSecure(t, 1)
	c.Serve(sdktest.Mock(echo, func(_ context.Context, in string) (string, error) { return "mocked " + in, nil }))
	if got, err := sdktest.Run(c, greet, "hello"); got != "mocked hello" || err != nil {
		t.Errorf("got %q, %v; want the result of the mock", got, err)
	}
}

func TestStepsSurviveWorkerCrashesAndFailovers(t *testing.T) {
	var c *sdktest.Cluster
	keys := make(chan string, 10)
	pay := pawl.NewStep("pay", func(ctx context.Context, _ string) (string, error) {
		a, _ := pawl.AttemptOf(ctx)
		keys <- a.IdempotencyKey
		return "paid", nil
	})
	ship := pawl.NewStep("ship", func(context.Context, string) (string, error) { c.KillLeader(); return "shipped", nil })
	order := pawl.NewFunction("order", func(c *pawl.Context, in string) (string, error) {
		return pay.Must(c, in) + " " + ship.Must(c, in), pawl.Sleep(c, day)
	})
	c = sdktest.Serve(t, sdktest.Only(order, pay, ship))
	c.CrashAfter(pay)
	c.CrashAfter(pay)
	c.KillLeader()
	began := time.Now()
	if got, err := sdktest.Run(c, order, "book"); got != "paid shipped" || err != nil || time.Since(began) > 9*time.Second {
		t.Errorf("got %q, %v after %v; want the result before a lease expires in real time", got, err, time.Since(began))
	}
	if len(keys) != 3 {
		t.Fatalf("the step ran %d times, want 3", len(keys))
	}
	if a, b, c := <-keys, <-keys, <-keys; a == "" || a != b || a != c {
		t.Errorf("got the keys %q, %q and %q, want one key", a, b, c)
	}
}

func TestNonDeterminismFailsTheTest(t *testing.T) {
	for name, body := range map[string]func(*pawl.Context){
		"clock":  func(c *pawl.Context) { echo.Must(c, time.Now().String()) },
		"random": func(c *pawl.Context) { _ = pawl.Sleep(c, rand.N(1000*day)) },
		"map order": func(c *pawl.Context) {
			items := map[int]bool{}
			for i := range 100 {
				items[i] = true
			}
			for i := range items {
				echo.Must(c, fmt.Sprint(i))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := pawl.NewFunction("unsteady", func(c *pawl.Context, _ struct{}) (bool, error) { body(c); return true, nil })
			wantFailure(t, func(t testing.TB) { _, _ = sdktest.Run(serve(t, f, echo), f, struct{}{}) },
				"unsteady", "not deterministic", "pawl.Now")
		})
	}
}

func TestWithoutReplayRunsAFunctionOnce(t *testing.T) {
	runs := 0
	f := pawl.NewFunction("counted", func(c *pawl.Context, _ struct{}) (int, error) {
		runs++
		echo.Must(c, echo.Must(c, "a"))
		return runs, nil
	})
	c := sdktest.Start(t, 1)
	c.Serve(sdktest.Only(f, echo), sdktest.WithoutReplay(), sdktest.WithWorkerOptions(pawl.WithConcurrency(1)))
	if got, err := sdktest.Run(c, f, struct{}{}); got != 1 || err != nil {
		t.Errorf("got %d runs, %v; want 1", got, err)
	}
}

func TestMistakesFailTheTestAtOnce(t *testing.T) {
	broken := pawl.NewFunction("broken", func(*pawl.Context, struct{}) (bool, error) { panic("nil order") })
	waits := pawl.NewFunction("waits", func(c *pawl.Context, _ struct{}) (bool, error) { return pawl.WaitFor[bool](c, "approved") })
	calls := pawl.NewFunction("calls", func(c *pawl.Context, _ struct{}) (string, error) { return echo.Call(c, "a") })
	t.Run("stall", func(t *testing.T) {
		wantFailure(t, func(t testing.TB) { _, _ = sdktest.Run(serve(t, broken), broken, struct{}{}) }, "stalled", "nil order")
	})
	t.Run("stall during a plain wait", func(t *testing.T) {
		wantFailure(t, func(t testing.TB) {
			_, err := sdktest.Begin(serve(t, broken), broken, struct{}{}).Wait(t.Context())
			t.Errorf("result: %v", err)
		}, "sdktest: broken", "TERMINATED: the function stalled")
	})
	t.Run("missing signal", func(t *testing.T) {
		wantFailure(t, func(t testing.TB) { _, _ = sdktest.Run(serve(t, waits), waits, struct{}{}) }, `waiting for the signal "approved"`)
	})
	t.Run("crash that never happens", func(t *testing.T) {
		wantFailure(t, func(t testing.TB) { serve(t, calls, echo).CrashAfter(echo) }, "did not crash after step echo")
	})
}
