package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func wantLogged(t *testing.T, log *strings.Builder, text string, count int) {
	t.Helper()
	if got := strings.Count(log.String(), text); got != count {
		t.Errorf("the log contains %q %d times, want %d:\n%s", text, got, count, log)
	}
}

// serveAs runs a worker of an application, and waits until it has connected. The name may be empty.
func (s *site) serveAs(application string, ds ...pawl.Declaration) (stop func()) {
	s.opts = []pawl.WorkerOption{pawl.WithBuild(application)}
	stop = s.serve(ds...)
	testwait.Until(s.t, "a worker of "+application, func() bool {
		list := must(s.Client.Workers().List(s.ctx, &apiv1.ListWorkersRequest{}))(s.t)
		return slices.ContainsFunc(list.Workers, func(w *apiv1.Worker) bool { return w.Application == application })
	})
	return stop
}

func (s *site) waitsFor(id, kind string) {
	s.t.Helper()
	testwait.Until(s.t, "the wait reason "+kind, func() bool {
		why := must(s.Client.Executions().Explain(s.ctx, &apiv1.ExplainExecutionRequest{Id: id}))(s.t)
		if why.Status != apiv1.Execution_RUNNING {
			s.t.Fatalf("the execution is %s, want the wait reason %s\n%s", why.Status, kind, s.Story(id))
		}
		return slices.ContainsFunc(why.Reasons, func(r *apiv1.WaitReason) bool { return r.Kind == kind })
	})
}

func TestRetryOfANamedApplicationWaitsForItsOwnWorker(t *testing.T) {
	s := newSite(t, 1)
	var outage atomic.Bool
	program := func(name string) (*pawl.Function[int, string], []pawl.Declaration) {
		update := pawl.NewStep("update_status", func(context.Context, int) (string, error) {
			if name == "orders" && outage.Load() {
				return "", errors.New("outage")
			}
			return name, nil
		}, pawl.RetryDelay(time.Minute, time.Minute))
		library := pawl.NewDurable("audit", func(*pawl.Context, int) (int, error) { return 0, nil })
		f := pawl.NewDurable(name, func(c *pawl.Context, n int) (string, error) { return update.Call(c, library.Go(c, n).Must()) })
		return f, []pawl.Declaration{f, library, update}
	}
	order, orders := program("orders")
	ticket, tickets := program("tickets")
	outage.Store(true)
	stop := s.serveAs("orders", orders...)
	s.serveAs("tickets", tickets...)
	e := start(s, order, 0)
	s.waitsFor(e.ID, "backoff")
	stop()
	outage.Store(false)
	for range 3 { // The retry becomes ready first. An unnamed program would get a successor after that.
		s.Advance(2 * time.Minute)
	}
	wantResult(s, start(s, ticket, 0), "tickets")
	s.waitsFor(e.ID, "no_worker")
	s.serveAs("orders", orders...)
	wantResult(s, e, "orders")
	if got := must(e.Info(s.ctx))(t).Application; got != "orders" {
		t.Errorf("got the application %q, want orders", got)
	}
}

func TestRollingRestartThatNamesAProgramKeepsItsWork(t *testing.T) {
	type counter struct{ Count int }
	s := newSite(t, 1)
	add := pawl.NewMethod(pawl.NewEntity[counter]("Sales"), "add", func(_ *pawl.Context, state *counter, _ struct{}) (int, error) {
		state.Count++
		return state.Count, nil
	}, pawl.Rules("0.6"))
	sale := pawl.NewDurable("sale", func(c *pawl.Context, _ any) (int, error) {
		if _, err := add.On("all").Call(c, struct{}{}); err != nil {
			return 0, err
		}
		if err := awaitGo(c); err != nil {
			return 0, err
		}
		return double.Call(c, add.On("all").Go(c, struct{}{}).Must())
	})
	var reports atomic.Int32
	count := pawl.NewStep("count_report", func(context.Context, any) (int32, error) { return reports.Add(1), nil })
	report := pawl.NewDurable("report", func(c *pawl.Context, _ any) (int32, error) { return count.Call(c, nil) }, pawl.Cron("yearly", "0 0 1 7 *"))
	program := []pawl.Declaration{add, sale, report, count, double}

	stop := s.serveAs("", program...)
	e := start(s, sale, nil)
	s.until(e.ID, hasRef("go"))
	s.serveAs("shop", program...)
	stop()
	s.must(e.Signal(s.ctx, "go", 0))
	wantResult(s, e, "4")
	if got := must(e.Info(s.ctx))(t).Application; got != "shop" {
		t.Errorf("got the application %q, want shop", got)
	}
	s.wantSchedules("report.yearly")
	must(s.Client.Schedules().Run(s.ctx, &apiv1.RunScheduleRequest{Name: "report.yearly"}))(t)
	testwait.Until(t, "the run of the trigger", func() bool { return reports.Load() > 0 })
}

func TestAdoptedExecutionStaysWhenItsFunctionIsTaken(t *testing.T) {
	for _, taker := range []string{"desk", "desk/1"} {
		t.Run(taker, func(t *testing.T) {
			s := newSite(t, 1)
			program := func(name string) (*pawl.Function[int, string], pawl.Declaration) {
				refund := pawl.NewStep("refund", func(context.Context, int) (string, error) { return name, nil })
				return pawl.NewDurable("collect", func(c *pawl.Context, n int) (string, error) {
					if err := awaitGo(c); err != nil {
						return "", err
					}
					return refund.Call(c, n)
				}), refund
			}
			collect, refund := program("shop")
			stop := s.serveAs("", collect, refund)
			e := start(s, collect, 0)
			s.until(e.ID, hasRef("go"))
			stop()
			stop = s.serveAs("shop", collect, refund)
			s.opts = []pawl.WorkerOption{pawl.WithBuild(taker)}
			s.serve(program("desk"))
			testwait.Until(t, "the transfer", func() bool { // It is refused until the worker has registered.
				_, err := s.Client.Builds().Promote(s.ctx, &apiv1.PromoteBuildRequest{Name: taker, Take: true})
				return err == nil
			})

			stop()
			testwait.Until(t, "the refusal of the deletion", func() bool {
				_, err := s.Client.Builds().Delete(s.ctx, &apiv1.DeleteBuildRequest{Name: "shop"})
				if err == nil {
					t.Fatal("the application was deleted, although its execution would run other code")
				}
				return strings.Contains(err.Error(), e.ID)
			})
			s.serveAs("shop", collect, refund)
			later := start(s, collect, 0)
			for execution, want := range map[*pawl.Execution[string]]string{e: "shop", later: "desk"} {
				s.must(execution.Signal(s.ctx, "go", 0))
				wantResult(s, execution, want)
			}
		})
	}
}

func (s *site) wantSchedules(want ...string) {
	s.t.Helper()
	var got []string
	for _, schedule := range must(s.Client.Schedules().List(s.ctx, &apiv1.ListSchedulesRequest{}))(s.t).Schedules {
		got = append(got, schedule.Name)
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("got the schedules %q, want %q", got, want)
	}
}

func TestOnlyPruneRemovesTheTriggerOfARenamedFunction(t *testing.T) {
	s := newSite(t, 1)
	client, captured := s.dialWithLog()
	register := func(function string, prune bool, opts ...pawl.WorkerOption) error {
		w := pawl.NewWorker(client, opts...)
		w.Add(pawl.NewDurable(function, func(*pawl.Context, any) (int, error) { return 0, nil }, pawl.Cron("yearly", "0 0 1 7 *")))
		pawl.Handle(w, "print", func(context.Context, *pawl.Task[any]) (any, error) { return nil, nil })
		return w.Register(s.ctx, pawl.RegisterOptions{Prune: prune})
	}
	shop := pawl.WithBuild("shop")
	s.must(register("report", false, shop))
	s.must(register("summary", false, shop))
	for want, opts := range map[string][]pawl.WorkerOption{
		"needs the name of the application": nil,
		"needs a name without an id":        {pawl.WithBuild("shop/1")},
		`with the domain "laptop"`:          {shop, pawl.WithDomain("laptop")},
	} {
		if err := register("summary", true, opts...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	s.wantSchedules("report.yearly", "summary.yearly")
	s.must(register("summary", true, shop))
	s.wantSchedules("summary.yearly")
	wantLogged(t, captured, `removed="trigger report.yearly"`, 1)
	wantLogged(t, captured, "print", 0)
}

func TestNamedWorkerServesItsDomains(t *testing.T) {
	s := newSite(t, 1)
	f := pawl.NewDurable("render", func(c *pawl.Context, n int) (int, error) {
		return double.InDomain("gpu").Call(c, double.InDomain("host-1").Must(c, n))
	})
	s.opts = []pawl.WorkerOption{pawl.WithBuild("shop"), pawl.WithStepDomain("host-1")}
	s.serve(f, double)
	s.opts = []pawl.WorkerOption{pawl.WithBuild("shop"), pawl.WithDomain("gpu")}
	s.serve(double)
	wantResult(s, start(s, f, 1), "4")
}

func TestNamedWorkerRefusesToPoll(t *testing.T) {
	s := newSite(t, 1)
	forward, upstream := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Address(0)}), new(http.Transport)
	defer upstream.CloseIdleConnections()
	forward.Transport, forward.ErrorLog = upstream, log.New(io.Discard, "", 0)
	proxy := httptest.NewUnstartedServer(forward)
	proxy.Config.ErrorLog = forward.ErrorLog
	proxy.Start()
	defer proxy.Close()
	board := &switchboard{routes: map[string]string{proxy.Listener.Addr().String(): proxy.Listener.Addr().String(), s.Address(0): proxy.Listener.Addr().String()}}
	client := must(pawl.Dial(s.ctx, pawl.WithAddresses(proxy.URL), pawl.WithDialer(board.dial), pawl.WithLogger(slog.New(slog.DiscardHandler))))(t)
	defer client.Close()
	w := pawl.NewWorker(client, pawl.WithBuild("shop"))
	w.Add(double)
	if err, want := w.Run(s.ctx), "named application need a bidirectional HTTP/2 stream"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

func TestKitRunsANamedWorkerBesideItsOwn(t *testing.T) {
	inner := pawl.NewDurable("inner", func(c *pawl.Context, n int) (int, error) { return double.Call(c, n) })
	outer := pawl.NewDurable("outer", func(c *pawl.Context, n int) (int, error) { return inner.Call(c, double.Must(c, n)) })
	for _, name := range []string{"", "shop"} {
		t.Run("kit named "+name, func(t *testing.T) {
			s := newSite(t, 1)
			s.Serve(sdktest.Only(inner, outer, double), sdktest.WithWorkerOptions(pawl.WithBuild(name)))
			w := pawl.NewWorker(s.Client, pawl.WithBuild("shop"))
			w.Add(outer, double)
			s.Work(w)
			e := start(s, outer, 1)
			wantResult(s, e, "4")
			if got := must(e.Info(s.ctx))(t).Application; got != name {
				t.Errorf("got the application %q, want %q", got, name)
			}
		})
	}
}
