package e2e

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// courier deploys a function that passes an address to a step. The step accepts only the address "right".
type courier struct {
	*ledger
	ship *pawl.Step[string, string]
	f    *pawl.Function[int, string]
	// call makes the call of ship.
	call func(x *courier, c *pawl.Context, address string) error
}

func newCourier(s *site, call func(*courier, *pawl.Context, string) error) *courier {
	x := &courier{ledger: newLedger(s), call: call}
	x.ship = pawl.NewStep("ship", func(_ context.Context, address string) (string, error) {
		if address != "right" {
			return "", errors.New("unknown address " + address)
		}
		return x.record(address), nil
	}, pawl.Retries(0), pawl.CompensatedBy(x.refund))
	return x
}

func (x *courier) deployWith(address string) {
	x.stop()
	x.f = pawl.NewDurable("order", func(c *pawl.Context, _ int) (string, error) {
		x.pay.Must(c, "book")
		if err := x.call(x, c, address); err != nil {
			return "", err
		}
		if err := awaitGo(c); err != nil {
			return "", err
		}
		return "", pawl.Terminal(errors.New("returned"))
	})
	x.stop = x.serve(x.f, x.ship, x.pay, x.refund)
}

// awaitStall waits for a stall with this text, and ignores earlier stalls.
func awaitStall[Out any](s *site, e *pawl.Execution[Out], text string) {
	s.t.Helper()
	s.until(e.ID, hasReason(text))
}

// finish replays the corrected history in a new worker, in Check and from a recording. The function then fails, which
// must undo only the corrected call.
func (x *courier) finish(e *pawl.Execution[string]) {
	x.t.Helper()
	x.until(e.ID, hasRef("go"))
	x.deployWith("right")
	if found, err := pawl.Check(x.ctx, x.Client, "", x.f, x.ship, x.pay, x.refund); len(found) > 0 || err != nil {
		x.t.Errorf("Check: got %v, %v; want no finding", found, err)
	}
	x.must(e.Signal(x.ctx, "go", 0))
	x.want(e, "returned", "book right -right")
	sdktest.AssertSame(x.t, sdktest.Record(x.Cluster, e), pawl.ReplayOnly(x.f, x.ship, x.pay, x.refund))
}

func callShip(x *courier, c *pawl.Context, address string) error {
	return errorOf(x.ship.Call(c, address))
}

func TestArgumentsCanBeCorrectedAfterNotHappened(t *testing.T) {
	for name, call := range map[string]func(*courier, *pawl.Context, string) error{
		"plain": callShip,
		"key": func(x *courier, c *pawl.Context, address string) error {
			return errorOf(x.ship.WithKey("parcel").Call(c, address))
		},
		"values": func(x *courier, c *pawl.Context, address string) error {
			pawl.UUID(c)
			shipment := x.ship.Go(c, address)
			pawl.Now(c)
			return errorOf(shipment.Get())
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothModes(t, func(t *testing.T, s *site) {
				x := newCourier(s, call)
				x.deployWith("wrong")
				e := start(s, x.f, 0)
				awaitStall(s, e, "unknown address wrong")
				s.must(e.Resolve(s.ctx, "ship", pawl.ResolveNotHappened()))
				x.deployWith("also wrong")
				s.must(e.Retry(s.ctx))
				awaitStall(s, e, "unknown address also wrong")
				x.deployWith("right") // The second fix precedes its verdict.
				s.must(e.Resolve(s.ctx, "ship__again", pawl.ResolveNotHappened()))
				x.finish(e)
			})
		})
	}
}

func TestArgumentsCanBeCorrectedAfterAnOperatorsError(t *testing.T) {
	x := newCourier(newSite(t, 1), callShip)
	x.deployWith("wrong")
	e := start(x.site, x.f, 0)
	awaitStall(x.site, e, "unknown address wrong")
	x.deployWith("right")
	x.must(e.Resolve(x.ctx, "ship", pawl.ResolveError("")))
	awaitStall(x.site, e, "pawl execution resolve --not-happened")
	if info, err := e.Info(x.ctx); err != nil || strings.Contains(info.StallReason, "Dropped") {
		t.Errorf("got %v, %v; want a stall that does not advise Dropped", info, err)
	}
	x.must(e.Resolve(x.ctx, "ship", pawl.ResolveNotHappened()))
	x.finish(e)
}

func TestStepKeyCanBeRepeatedWithCorrectedArguments(t *testing.T) {
	x := newCourier(newSite(t, 1), func(x *courier, c *pawl.Context, address string) error {
		ship := x.ship.WithKey("parcel").OnError(pawl.Raise)
		if _, err := ship.Call(c, "wrong"); !pawl.CallFailed(err) {
			return err
		}
		return errorOf(ship.Call(c, address))
	})
	x.deployWith("right")
	e := start(x.site, x.f, 0)
	awaitStall(x.site, e, "pawl execution resolve --not-happened")
	x.must(e.Resolve(x.ctx, "ship", pawl.ResolveNotHappened()))
	x.finish(e)
}

func TestAbandonedAttemptIsRetriedWithItsKey(t *testing.T) {
	s, keys := newSite(t, 1), make(chan string, 2)
	var attempts atomic.Int32
	hang := pawl.NewStep("hang", func(ctx context.Context, _ int) (int, error) {
		a, _ := pawl.AttemptOf(ctx)
		n := attempts.Add(1)
		if keys <- a.IdempotencyKey; n == 1 {
			<-t.Context().Done()
		}
		return int(n), nil
	})
	f := pawl.NewDurable("hanging", func(c *pawl.Context, n int) (int, error) { return hang.Call(c, n) })
	s.serve(f, hang)
	e := start(s, f, 0)
	first := <-keys
	s.must(e.Resolve(s.ctx, "hang", pawl.ResolveAbandon()))
	if wantResult(s, e, "2"); <-keys != first {
		t.Error("the retry has another idempotency key, want the same")
	}
}

// The orders pay before an unguarded replacement of their payment step, during that release, and after the guard.
func TestAdviceForAReplacedStepFinishesBothGroupsOfOrders(t *testing.T) {
	l := newLedger(newSite(t, 1))
	psp := pawl.NewStep("psp", func(_ context.Context, item string) (string, error) { return l.record("psp:" + item), nil })
	release := func(usesPSP func(*pawl.Context) bool, dropped []string, steps ...pawl.Declaration) (*pawl.Function[string, string], func()) {
		f := pawl.NewDurable("order", func(c *pawl.Context, item string) (string, error) {
			if usesPSP(c) {
				psp.Must(c, item)
			} else {
				l.pay.Must(c, item)
			}
			return "done", awaitGo(c)
		}, pawl.Dropped(dropped...))
		return f, l.serve(append(steps, f)...)
	}
	wantAdvice := func(e *pawl.Execution[string], text string) {
		l.must(e.Signal(l.ctx, "go", 0))
		awaitStall(l.site, e, text)
		if info, err := e.Info(l.ctx); err != nil || strings.Contains(info.StallReason, "Dropped") {
			t.Errorf("got %v, %v; want a stall that does not advise Dropped", info, err)
		}
	}
	unguarded := func(*pawl.Context) bool { return true }
	f, stop := release(func(*pawl.Context) bool { return false }, nil, l.pay)
	before := start(l.site, f, "before")
	l.until(before.ID, hasRef("go"))
	stop()
	_, stop = release(unguarded, nil, psp)
	during := start(l.site, f, "during")
	l.until(during.ID, hasRef("go"))
	wantAdvice(before, `only renamed, add Was("pay") to it; otherwise guard the change with Since`)
	stop()
	_, stop = release(func(c *pawl.Context) bool { return pawl.Since(c, "psp") }, nil, l.pay, psp)
	_ = before.Retry(l.ctx) // An automatic retry may have finished the order.
	l.want(before, "done", "before psp:during")
	wantAdvice(during, "and then remove that guard")
	after := start(l.site, f, "after")
	l.until(after.ID, hasRef("go"))
	stop()
	release(unguarded, []string{"since.psp"}, psp)
	l.must(after.Signal(l.ctx, "go", 0))
	_ = during.Retry(l.ctx) // An automatic retry may have finished the order.
	l.want(during, "done", "before psp:during psp:after")
	l.want(after, "done", "before psp:during psp:after")
}

func TestJoinWithAnotherInputNamesTheSafeRemedyFirst(t *testing.T) {
	s := newSite(t, 1)
	item := pawl.NewDurable("item", func(_ *pawl.Context, n int) (int, error) { return n, nil })
	batch := pawl.NewDurable("batch", func(c *pawl.Context, n int) (int, error) { return item.WithKey("seller").Call(c, n) })
	s.serve(batch, item)
	wantResult(s, start(s, batch, 1), "1")
	wantStall(s, start(s, batch, 2), "itself; pass the same input, or add NotStrict")
}
