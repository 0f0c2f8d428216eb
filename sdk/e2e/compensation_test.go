package e2e

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

func TestCompensationWaitsForARunningStep(t *testing.T) {
	t.Parallel()
	for name, body := range map[string]order{
		"branch": func(l *ledger, c *pawl.Context) error { pawl.Spawn(c, l.buySlowly); return l.decline(c) },
		"future": func(l *ledger, c *pawl.Context) error {
			pawl.Compensate(c, l.refund, "slow")
			l.pay.Go(c, "slow")
			return l.decline(c)
		},
		"dropped step": func(l *ledger, c *pawl.Context) error {
			defer pawl.RemoteStep[string, string]("pay", pawl.CompensatedBy(l.refund)).Go(c, "slow").Cancel()
			return l.decline(c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothModes(t, func(t *testing.T, s *site) {
				l := newLedger(s)
				e := l.run(func(l *ledger, c *pawl.Context) error { pawl.After(c, time.Hour); return body(l, c) })
				_, err := e.WaitFor(s.ctx, "sleep") // The failure interrupts the timer.
				s.must(err)
				close(l.release)
				l.want(e, "FAILED", "slow -slow")
			})
		})
	}
}

func TestRetryContinuesTheBranchesThatAFailureStopped(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		l := newLedger(s)
		l.pay = l.pay.Mock(func(ctx context.Context, item string) (string, error) {
			if a, _ := pawl.AttemptOf(ctx); item == "first" && a.Number == 1 {
				return "", pawl.Terminal(errors.New("declined"))
			}
			return l.record(item), nil
		})
		e := l.run(func(l *ledger, c *pawl.Context) error {
			later := pawl.Spawn(c, func(c *pawl.Context) (string, error) { pawl.After(c, time.Hour).Must(); return l.pay.Call(c, "second") })
			l.pay.Must(c, "first")
			later.Must()
			return nil
		})
		l.want(e, "FAILED", "")
		s.must(e.Retry(s.ctx))
		s.Skip(2 * time.Hour)
		l.want(e, "done", "first second")
	})
}

func TestTimeLimitCompensates(t *testing.T) {
	l := newLedger(newSite(t, 1, `{"name":"order","version":1,"timeoutSeconds":60,"timeoutPolicy":"TIME_OUT_WF",
		"tasks":[{"name":"order.v1","taskReferenceName":"$function","type":"$function"}]}`))
	e := l.run(func(l *ledger, c *pawl.Context) error { l.buy(c, "book"); return awaitGo(c) })
	l.Skip(2 * time.Minute)
	l.want(e, "TIMED_OUT", "book -book")
}

func TestStalledFunctionIsCompensatedWithoutItsCode(t *testing.T) {
	l := newLedger(newSite(t, 1))
	e := l.run(func(l *ledger, c *pawl.Context) error { l.buy(c, "book"); l.pay.Go(c, "unsent"); panic("a bug") })
	wantStall(l.site, e, "a bug")
	l.must(e.ForceCancel(l.ctx, "give up"))
	l.want(e, "TERMINATED", "book -book")
}

func TestFailedCompensationCanRunAgain(t *testing.T) {
	l := newLedger(newSite(t, 1))
	var repaired atomic.Bool
	l.refund = l.refund.Mock(func(_ context.Context, item string) (string, error) {
		if !repaired.Load() {
			return "", pawl.Terminal(errors.New("the account is closed"))
		}
		return l.record("-" + item), nil
	})
	e := l.run(func(l *ledger, c *pawl.Context) error { l.buy(c, "book"); return l.decline(c) })
	if n := l.want(e, "FAILED", "book").FailedCompensations; n != 1 {
		t.Errorf("got %d failed compensations, want 1", n)
	}
	repaired.Store(true)
	if n, err := e.Compensate(l.ctx); n != 1 || err != nil {
		t.Fatalf("Compensate: got %d, %v; want 1", n, err)
	}
	l.want(e, "FAILED", "book -book")
}

func TestCompensateCanDiscardEarlierRounds(t *testing.T) {
	l := newLedger(newSite(t, 1))
	f := pawl.NewFunction("rounds", func(c *pawl.Context, item string) (string, error) {
		l.buy(c, item)
		return "", pawl.ContinueWith("declined")
	})
	l.serve(f, l.pay, l.refund)
	e := start(l.site, f, "book")
	l.want(e, "FAILED", "book")
	if n, err := e.CompensateWith(l.ctx, pawl.CompensateOptions{DiscardEarlierRounds: true}); n != 0 || err != nil {
		t.Fatalf("CompensateWith: got %d, %v; want 0", n, err)
	}
	if n := l.want(e, "FAILED", "book").FailedCompensations; n != 0 {
		t.Errorf("got %d failed compensations, want 0", n)
	}
}

func TestResolveCompensationsChangesOnlyTheNamedOnes(t *testing.T) {
	l := newLedger(newSite(t, 1))
	f := pawl.NewFunction("rounds", func(c *pawl.Context, item string) (string, error) {
		l.buy(c, item)
		return "", pawl.ContinueWith(map[string]string{"book": "pen", "pen": "declined"}[item])
	})
	l.serve(f, l.pay, l.refund)
	e := start(l.site, f, "book")
	l.want(e, "FAILED", "book pen")
	listed, err := e.Compensations(l.ctx)
	if err != nil || len(listed) != 2 {
		t.Fatalf("Compensations: got %v, %v; want 2", listed, err)
	}
	if err := e.ResolveCompensations(l.ctx, pawl.CompensationSelection{}); err == nil {
		t.Fatal("an empty selection was accepted")
	}
	if err := e.ResolveCompensations(l.ctx, pawl.CompensationSelection{Run: []uint32{listed[1].Number}}); err != nil {
		t.Fatal(err)
	}
	if n := l.want(e, "FAILED", "book pen -book").FailedCompensations; n != 1 {
		t.Errorf("got %d failed compensations, want 1", n)
	}
}

func TestContinuePolicySelectsTheCompensations(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		policy  pawl.ContinuePolicy
		effects string
	}{"default": {0, "book"}, "keep": {pawl.KeepCompensations, "book -book"}, "discard": {pawl.DiscardCompensations, "book"}} {
		t.Run(name, func(t *testing.T) {
			l := newLedger(newSite(t, 1))
			f := pawl.NewFunction("rounds", func(c *pawl.Context, item string) (string, error) {
				l.buy(c, item)
				return "", pawl.ContinueWith("declined")
			}, pawl.OnContinue(c.policy))
			l.serve(f, l.pay, l.refund)
			if output := l.want(start(l.site, f, "book"), "FAILED", c.effects).Output; strings.Contains(output, "pawl.failed_compensations") != (name == "default") {
				t.Errorf("got the output %s, want a listed compensation only by default", output)
			}
		})
	}
}
