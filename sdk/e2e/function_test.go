package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

var double = pawl.NewStep("double", func(_ context.Context, n int) (int, error) { return 2 * n, nil })

// site is a cluster on which a test serves functions.
type site struct {
	*sdktest.Cluster
	t    *testing.T
	ctx  context.Context
	opts []pawl.WorkerOption
}

func newSite(t *testing.T, nodes int, defs ...string) *site {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return &site{Cluster: sdktest.Start(t, nodes, defs...), t: t, ctx: ctx}
}

// inBothModes runs a test with a plain worker, and with one that checks a replay after every result.
func inBothModes(t *testing.T, test func(t *testing.T, s *site), defs ...string) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) { test(t, newSite(t, 1, defs...)) })
	t.Run("replayed", func(t *testing.T) {
		s := newSite(t, 1, defs...)
		s.opts = append(s.opts, pawl.WithReplayCheck(func(_, difference string) { t.Error(difference) }))
		test(t, s)
	})
}

// serve runs a worker until stop is called or the test ends.
func (s *site) serve(ds ...pawl.Declaration) (stop func()) { return s.serveWith(s.Client, ds...) }

// serveWith is like serve, but the worker uses the given client.
func (s *site) serveWith(client *pawl.Client, ds ...pawl.Declaration) (stop func()) {
	w := pawl.NewWorker(client, s.opts...)
	w.Add(ds...)
	ctx, cancel := context.WithCancel(s.ctx)
	done := make(chan error)
	go func() { done <- w.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			s.t.Error(err)
		}
	})
	s.t.Cleanup(stop)
	return stop
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// until waits for a task of the execution that matches.
func (s *site) until(id string, match func(*apiv1.Task) bool) {
	s.t.Helper()
	testwait.Until(s.t, "a matching task of "+id, func() bool {
		resp, err := s.Client.Executions().Get(s.ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
		s.must(err)
		return slices.ContainsFunc(resp.Tasks, match)
	})
}

func hasRef(ref string) func(*apiv1.Task) bool {
	return func(t *apiv1.Task) bool { return t.Ref == ref }
}

func hasReason(text string) func(*apiv1.Task) bool {
	return func(t *apiv1.Task) bool { return strings.Contains(t.Reason, text) }
}

func start[In, Out any](s *site, f *pawl.Function[In, Out], in In) *pawl.Execution[Out] {
	s.t.Helper()
	e, err := f.Start(s.ctx, s.Client, in)
	s.must(err)
	return e
}

func wantResult[Out any](s *site, e *pawl.Execution[Out], want string) {
	s.t.Helper()
	out, err := e.Wait(s.ctx)
	if err == nil && fmt.Sprint(out) != want || err != nil && !strings.Contains(err.Error(), want) {
		s.t.Errorf("got %v, %v; want %s", out, err, want)
	}
}

// wantStall waits until the execution has stalled with a reason that contains want.
func wantStall[Out any](s *site, e *pawl.Execution[Out], want string) {
	s.t.Helper()
	testwait.Until(s.t, "a stall", func() bool {
		info, err := e.Info(s.ctx)
		s.must(err)
		if info.Ended != nil || info.Stalled && !strings.Contains(info.StallReason, want) {
			s.t.Fatalf("got %s with the stall reason %q, want a stall with %q", info.Status, info.StallReason, want)
		}
		return info.Stalled
	})
}

func TestFunctionMakesEveryKindOfCall(t *testing.T) {
	const viaJSON = `{"name":"via_json","version":1,"outputParameters":{"n":"${a.output.result}"},
		"tasks":[{"name":"double","taskReferenceName":"a","inputParameters":{"result":"${workflow.input.n}"}}]}`
	inBothModes(t, func(t *testing.T, s *site) {
		child := pawl.NewFunction("child", func(c *pawl.Context, n int) (int, error) { return double.Call(c, n) })
		ids := map[string]bool{}
		f := pawl.NewFunction("everything", func(c *pawl.Context, n int) ([]int, error) {
			ids[fmt.Sprint(pawl.UUID(c), pawl.Now(c), pawl.Random(c), pawl.Since(c, "tag"))] = true
			out, err := pawl.Each(c, []int{1, 2, 3}, 2, func(c *pawl.Context, n int) (int, error) { return double.Call(c, n) })
			out = append(out, double.Must(c, n), child.Go(c, 5).Must())
			out = append(out, pawl.Definition[paint, paint]{Name: "via_json"}.Go(c, paint{6}).Must().N)
			out = append(out, pawl.TaskType[int, int]{Name: "double"}.Go(c, 7).Must())
			id, detachErr := child.Detach(c, 8)
			pawl.SetState(c, map[string]string{"detached": id})
			_, timeout := pawl.WaitFor[int](c, "never", pawl.Timeout(time.Millisecond))
			_, misfit := pawl.WaitFor[int](c, "go")
			if e, ok := errors.AsType[*pawl.SignalError](misfit); !ok || string(e.Payload) != `{"result":"text"}` || !errors.Is(timeout, pawl.ErrTimedOut) {
				t.Errorf("got %v and %v, want a SignalError and a timeout", misfit, timeout)
			}
			return append(out, pawl.Receive[int](c, "go").Must()), errors.Join(err, detachErr, pawl.Sleep(c, time.Millisecond), pawl.SleepUntil(c, time.Time{}))
		})
		e := start(s, f, 4)
		s.must(errors.Join(e.Signal(s.ctx, "go", "text"), e.Signal(s.ctx, "go", 99)))
		stop := s.serve(f, child, double)
		wantResult(s, e, "[2 4 6 8 10 12 14 99]")
		var state struct{ Detached string }
		s.must(e.State(s.ctx, &state))
		wantResult(s, child.Execution(s.Client, state.Detached), "16")
		job, err := double.Start(s.ctx, s.Client, 21)
		s.must(err)
		wantResult(s, job, "42")
		if stop(); len(ids) != 1 {
			t.Errorf("recorded values differ between replays: %v", ids)
		}
	}, viaJSON)
}

func TestStepSeesObjectsOfAJSONWorkflowAsTheyAre(t *testing.T) {
	type sole struct {
		Result int `json:"result"`
	}
	s := newSite(t, 1, `{"name":"plain","version":1,"outputParameters":{"n":"${a.output.result}"},
		"tasks":[{"name":"next","taskReferenceName":"a","inputParameters":{"result":"${workflow.input.n}"}}]}`)
	next := pawl.NewStep("next", func(_ context.Context, in sole) (sole, error) { return sole{in.Result + 1}, nil })
	s.serve(next)
	e, err := pawl.Definition[paint, paint]{Name: "plain"}.Start(s.ctx, s.Client, paint{1})
	s.must(err)
	wantResult(s, e, "{2}")
}

func TestFailureAndCancellationCompensate(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		undone := make(chan string, 8)
		undo := pawl.NewStep("undo", func(_ context.Context, name string) (any, error) {
			undone <- name
			return nil, pawl.Terminal(errors.New("a failed compensation stops no other"))
		})
		charge := pawl.NewStep("charge", func(context.Context, int) (int, error) {
			return 0, pawl.Terminal(&pawl.Failure{Type: "Declined", Message: "no funds", Data: 7})
		})
		f := pawl.NewFunction("saga", func(c *pawl.Context, wait bool) (int, error) {
			pawl.Compensate(c, undo, "first")
			pawl.Compensate(c, undo, "second")
			if wait {
				return pawl.WaitFor[int](c, "never")
			}
			_, err := charge.Call(c, 1)
			if e, ok := errors.AsType[*pawl.CallError](err); !ok || e.Type != "Declined" || string(e.Data) != "7" || !errors.Is(err, pawl.ErrStepFailed) {
				t.Errorf("got %#v, want the step's type and data", err)
			}
			return 0, err
		})
		s.serve(f, undo, charge)
		wantResult(s, start(s, f, false), "FAILED: charge failed: Declined: no funds")
		e := start(s, f, true)
		s.until(e.ID, hasRef("never"))
		s.must(e.Cancel(s.ctx, "not needed"))
		wantResult(s, e, "TERMINATED")
		if got := fmt.Sprint(<-undone, " ", <-undone, " ", <-undone, " ", <-undone, " ", len(undone)); got != "second first second first 0" {
			t.Errorf("compensations: got %s", got)
		}
	})
}

func TestRaceAndContinueLoseNoSignal(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		held := pawl.NewStep("held", func(ctx context.Context, _ int) (int, error) { <-ctx.Done(); return 0, ctx.Err() })
		f := pawl.NewFunction("collect", func(c *pawl.Context, seen []int) ([]int, error) {
			_, n, err := pawl.Race(c,
				func(c *pawl.Context) (int, error) { return held.Call(c, 0) },
				func(c *pawl.Context) (int, error) { return pawl.WaitFor[int](c, "n") },
				func(c *pawl.Context) (int, error) { return pawl.WaitFor[int](c, "n") })
			if seen = append(seen, n); err != nil || len(seen) == 6 {
				return seen, err
			}
			pawl.Receive[int](c, "n")
			double.Must(c, 0)
			return nil, pawl.ContinueWith(seen)
		})
		e := start(s, f, nil)
		for n := range 6 {
			s.must(e.Signal(s.ctx, "n", n))
		}
		s.serve(f, held, double)
		wantResult(s, e, "[0 1 2 3 4 5]")
	})
}

func TestCancellationOfARaceLoserReachesTheFunction(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		waitFor := func(name string) func(*pawl.Context) (int, error) {
			return func(c *pawl.Context) (int, error) { return pawl.WaitFor[int](c, name) }
		}
		f := pawl.NewFunction("decide", func(c *pawl.Context, _ int) (int, error) {
			if _, _, err := pawl.Race(c, waitFor("yes"), waitFor("no")); err != nil {
				return 0, err
			}
			return pawl.WaitFor[int](c, "never")
		})
		stop := s.serve(f)
		e := start(s, f, 0)
		s.until(e.ID, hasRef("no"))
		stop()
		s.must(e.Signal(s.ctx, "yes", 1))
		s.must(e.Cancel(s.ctx, "too late"))
		s.serve(f)
		if _, err := e.Wait(s.ctx); err == nil || !strings.Contains(err.Error(), "too late") {
			t.Errorf("got %v, want the cancellation", err)
		}
	})
}

func TestResultBetweenTwoReportsIsDeliveredBeforeTheSuspension(t *testing.T) {
	s := newSite(t, 1)
	f := pawl.NewFunction("split", func(c *pawl.Context, _ int) (int, error) {
		early := pawl.Receive[int](c, "early")
		for range 2000 { // fills several reports
			pawl.Random(c)
		}
		pawl.After(c, time.Hour)
		return early.Get()
	})
	e := start(s, f, 0)
	s.must(e.Signal(s.ctx, "early", 1))
	s.serve(f)
	wantResult(s, e, "1")
}

func TestEndOfAFunctionStopsItsLocalSteps(t *testing.T) {
	s := newSite(t, 1)
	stopped := make(chan error, 1)
	held := pawl.NewStep("held", func(ctx context.Context, _ int) (int, error) {
		<-ctx.Done()
		stopped <- context.Cause(ctx)
		return 0, ctx.Err()
	})
	f := pawl.NewFunction("impatient", func(c *pawl.Context, _ int) (int, error) {
		return pawl.Select(c, held.Go(c, 0), pawl.After(c, time.Millisecond)), nil
	})
	s.serve(f, held)
	wantResult(s, start(s, f, 0), "1")
	select {
	case cause := <-stopped:
		if !errors.Is(cause, pawl.ErrLeaseLost) {
			t.Errorf("cause: got %v, want ErrLeaseLost", cause)
		}
	case <-s.ctx.Done():
		t.Error("the step still runs")
	}
}

func TestRenamedStepStallsUntilTheNextDeployment(t *testing.T) {
	s := newSite(t, 1)
	var runs atomic.Int32
	count := func(context.Context, int) (int32, error) { return runs.Add(1), nil }
	release := func(step *pawl.Step[int, int32]) []pawl.Declaration {
		return []pawl.Declaration{step, pawl.NewFunction("order", func(c *pawl.Context, _ int) (int32, error) {
			n := step.Must(c, 0)
			_, err := pawl.WaitFor[struct{}](c, "go")
			return n, err
		})}
	}
	old := release(pawl.NewStep("bill", count))
	broken, fixed := release(pawl.NewStep("charge", count)), release(pawl.NewStep("charge", count, pawl.Was("bill")))
	stop := s.serve(old...)
	e := start(s, old[1].(*pawl.Function[int, int32]), 0)
	s.until(e.ID, hasRef("go"))
	stop()
	if findings, err := pawl.Check(s.ctx, s.Client, "", broken...); err != nil || len(findings) != 1 || !findings[0].Stalls {
		t.Errorf("check of the broken code: got %v, %v; want one stall", findings, err)
	}
	if findings, err := pawl.Check(s.ctx, s.Client, "version = 1", fixed...); err != nil || len(findings) != 0 {
		t.Errorf("check of the fixed code: got %v, %v; want nothing", findings, err)
	}
	stop = s.serve(broken...)
	s.must(e.Signal(s.ctx, "go", nil))
	s.until(e.ID, hasReason("new call charge, but has not used the recorded call bill"))
	stop()
	s.serve(fixed...)
	s.must(e.RetryNow(s.ctx))
	wantResult(s, e, "1")
}

func TestReplayCheckFindsAnUnrecordedValue(t *testing.T) {
	s := newSite(t, 1)
	var clock atomic.Int32
	s.opts = append(s.opts, pawl.WithReplayCheck(func(string, string) {}))
	f := pawl.NewFunction("unstable", func(c *pawl.Context, _ int) (int, error) {
		double.Must(c, int(clock.Add(1)))
		return pawl.WaitFor[int](c, "never")
	})
	s.serve(f, double)
	s.until(start(s, f, 0).ID, hasReason("not deterministic: the replay calls double with other arguments"))
}

func TestLargeAndBadPayloads(t *testing.T) {
	s := newSite(t, 1)
	grow := pawl.NewStep("grow", func(_ context.Context, n int) (string, error) { return strings.Repeat("x", n), nil })
	size := pawl.NewStep("size", func(_ context.Context, text string) (int, error) { return len(text), nil })
	f := pawl.NewFunction("large", func(c *pawl.Context, n int) (float64, error) {
		if n == 0 {
			return math.NaN(), nil
		}
		text := grow.Must(c, n)
		pushed := []*pawl.Future[string]{grow.Go(c, 100_000), grow.Go(c, 100_001)}
		return float64(size.Must(c, text)-n) + float64(len(pushed[0].Must()+pushed[1].Must())), nil
	})
	s.serve(f, grow, size)
	wantResult(s, start(s, f, 6<<20), "200001")
	wantStall(s, start(s, f, 11<<20), "output: the JSON has 11534349 bytes")
	wantStall(s, start(s, f, 0), "output: json: unsupported value: NaN")
	wantResult(s, start(s, pawl.RemoteFunction[string, int]("large"), "text"), "FAILED: input: ")
}

func TestConcurrencyIsExactAndParentsDoNotStarveChildren(t *testing.T) {
	s := newSite(t, 1)
	var running atomic.Int32
	alone := pawl.NewStep("alone", func(context.Context, int) (int, error) {
		defer running.Add(-1)
		if n := running.Add(1); n > 1 {
			t.Errorf("%d steps run at once", n)
		}
		return 1, nil
	})
	f := pawl.NewFunction("tree", func(c *pawl.Context, depth int) (int, error) {
		if depth == 0 {
			return 0, nil
		}
		child := pawl.RemoteFunction[int, int]("tree").Go(c, depth-1)
		ones, err := pawl.Each(c, make([]int, 60), 0, func(c *pawl.Context, n int) (int, error) { return alone.Call(c, n) })
		return child.Must() + len(ones), err
	})
	s.opts = append(s.opts, pawl.WithConcurrency(1))
	s.serve(f, alone)
	wantResult(s, start(s, f, 5), "300")
}

func TestWorkerKeepsALimitedNumberOfWaitingFunctions(t *testing.T) {
	s := newSite(t, 1)
	const children = 1200
	var waiting sync.WaitGroup
	waiting.Add(children)
	arrive := pawl.NewStep("arrive", func(context.Context, int) (int, error) { waiting.Done(); return 0, nil })
	child := pawl.NewFunction("waiter", func(c *pawl.Context, _ int) (int, error) {
		arrive.Must(c, 0)
		return 1, pawl.Sleep(c, time.Minute)
	})
	f := pawl.NewFunction("crowd", func(c *pawl.Context, n int) (int, error) {
		ids, err := pawl.Each(c, make([]int, n), 0, child.Detach)
		return len(ids), err
	})
	s.opts = append(s.opts, pawl.WithKeepTime(time.Hour))
	s.serve(f, child, arrive)
	wantResult(s, start(s, f, children), fmt.Sprint(children))
	arrived := make(chan struct{})
	go func() { waiting.Wait(); close(arrived) }()
	select {
	case <-arrived:
	case <-s.ctx.Done():
		t.Error("waiting functions have used up the worker's leases")
	}
}

func TestFunctionSurvivesAFailoverWithoutRepeatingAStep(t *testing.T) {
	s := newSite(t, 3)
	var runs atomic.Int32
	halfway, killed := make(chan struct{}), make(chan struct{})
	step := pawl.NewStep("count", func(ctx context.Context, n int) (int, error) {
		if a, _ := pawl.AttemptOf(ctx); a.IdempotencyKey == "" || a.Number != 1 {
			t.Errorf("attempt: got %+v", a)
		}
		if runs.Add(1) == 10 {
			close(halfway)
			<-killed
		}
		return n + 1, nil
	})
	f := pawl.NewFunction("long", func(c *pawl.Context, n int) (int, error) {
		for range 20 {
			n = step.Must(c, n)
		}
		return n, nil
	})
	s.serve(f, step)
	e := start(s, f, 0)
	<-halfway
	s.Kill(s.Leader())
	close(killed)
	if wantResult(s, e, "20"); runs.Load() != 20 {
		t.Errorf("got %d runs, want 20", runs.Load())
	}
}

func TestFunctionsAreRefusedBehindAnHTTP1Proxy(t *testing.T) {
	s := newSite(t, 1)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Address(0)})
	upstream := new(http.Transport)
	defer upstream.CloseIdleConnections()
	forward.Transport, forward.ErrorLog = upstream, log.New(io.Discard, "", 0)
	proxy := httptest.NewServer(forward)
	defer proxy.Close()
	client, err := pawl.Dial(s.ctx, pawl.WithAddresses(proxy.URL), pawl.WithDiscovery(false), pawl.WithLogger(slog.New(slog.DiscardHandler)))
	s.must(err)
	defer client.Close()
	w := pawl.NewWorker(client)
	w.Add(pawl.NewFunction("proxied", func(*pawl.Context, int) (int, error) { return 0, nil }))
	if err := w.Run(s.ctx); err == nil || !strings.Contains(err.Error(), "durable functions need a bidirectional HTTP/2 stream") {
		t.Errorf("got %v, want an error that names the cause", err)
	}
}
