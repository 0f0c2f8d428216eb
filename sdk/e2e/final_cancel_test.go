package e2e

import (
	"errors"
	"fmt"
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
)

func TestFinalCancelStopsAHandlerThatIgnoresIt(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		l := newLedger(s)
		e := l.run(func(l *ledger, c *pawl.Context) error {
			l.buy(c, "book")
			if awaitGo(c) != nil {
				_, _ = l.pay.Call(c, "second")
			}
			pawl.Shield(c, func() { l.pay.Must(c, "unlock") })
			return nil
		}, forwardOnly)
		l.until(e.ID, hasRef("go"))
		l.must(errors.Join(e.FinalCancel(l.ctx, "mistake"), e.FinalCancel(l.ctx, "mistake")))
		if info := l.want(e, "mistake", "book unlock -book"); !info.Canceled || info.CaughtCancellations != 0 {
			t.Errorf("got %v, want a cancellation that was not caught", info)
		}
	})
}

func TestPlainCancelCanBeCaught(t *testing.T) {
	l := newLedger(newSite(t, 1))
	e := l.run(func(l *ledger, c *pawl.Context) error {
		if err := awaitGo(c); !errors.Is(err, pawl.ErrCanceled) {
			return err
		}
		return errorOf(l.pay.Call(c, "fee"))
	}, forwardOnly)
	l.until(e.ID, hasRef("go"))
	l.must(e.Cancel(l.ctx, "mistake"))
	if got := l.want(e, "done", "fee").CaughtCancellations; got != 1 {
		t.Errorf("got %d caught cancellations, want 1", got)
	}
}

func TestCallFailedExcludesCancellations(t *testing.T) {
	s := newSite(t, 1)
	l := newLedger(s)
	f := pawl.NewDurable("errors", func(c *pawl.Context, _ int) (got []bool, _ error) {
		failed, timedOut := l.decline(c), errorOf(pawl.WaitFor[int](c, "late", pawl.Timeout(0)))
		canceled := awaitGo(c)
		for _, err := range []error{failed, timedOut, fmt.Errorf("pay: %w", failed), canceled, errors.Join(failed, canceled), errors.New("bug"), nil} {
			got = append(got, pawl.CallFailed(err))
		}
		return got, errorOf(pawl.Canceled(c), nil)
	})
	s.serve(f, l.pay)
	e := start(s, f, 0)
	s.until(e.ID, hasRef("go"))
	s.must(e.Cancel(s.ctx, ""))
	wantResult(s, e, "[true true true false false false false]")
}
