package e2e

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
)

// payAround pays for the items in before, waits for a signal, and pays the seller.
func payAround(before ...string) order {
	return func(l *ledger, c *pawl.Context) error {
		for _, item := range before {
			l.pay.Must(c, item)
		}
		err := awaitGo(c)
		l.pay.Must(c, "seller")
		return err
	}
}

func TestRemovedCallDoesNotGiveItsResultToAnother(t *testing.T) {
	l := newLedger(newSite(t, 1))
	e := l.run(payAround("fee"))
	l.until(e.ID, hasRef("go"))
	f := l.deploy(payAround())
	l.must(e.Signal(l.ctx, "go", 0))
	wantStall(l.site, e, `Dropped("pay")`)
	if findings, err := pawl.Check(l.ctx, l.Client, "", f, l.pay); err != nil || len(findings) != 1 || !strings.Contains(findings[0].Reason, `Dropped("pay")`) {
		t.Errorf("Check: got %v, %v; want the removed call", findings, err)
	}
	l.deploy(payAround(), pawl.Dropped("pay"))
	l.must(e.RetryNow(l.ctx))
	l.want(e, "done", "fee seller")
}

func TestChangedArgumentsAreReported(t *testing.T) {
	l := newLedger(newSite(t, 1))
	e := l.run(payAround("fee"))
	l.until(e.ID, hasRef("go"))
	f := l.deploy(payAround("higher fee"))
	if findings, err := pawl.Check(l.ctx, l.Client, "", f, l.pay); err != nil || len(findings) != 1 || findings[0].Stalls {
		t.Errorf("Check: got %v, %v; want one change", findings, err)
	}
	l.must(e.Signal(l.ctx, "go", 0))
	if got := l.want(e, "done", "fee seller").ChangedArguments; !slices.Equal(got, []string{"pay"}) {
		t.Errorf("got the changed calls %q, want pay", got)
	}
}

func TestWorkerWithoutAGuardReturnsTheExecution(t *testing.T) {
	l := newLedger(newSite(t, 1))
	guarded := func(l *ledger, c *pawl.Context) error {
		if pawl.Since(c, "fee") {
			l.pay.Must(c, "fee")
		}
		return payAround()(l, c)
	}
	e := l.run(guarded)
	l.until(e.ID, hasRef("go"))
	l.deploy(payAround())
	l.must(e.Signal(l.ctx, "go", 0))
	wantStall(l.site, e, "since.fee")
	l.deploy(guarded)
	l.must(e.RetryNow(l.ctx))
	l.want(e, "done", "fee seller")
}

func TestFixedCodeDoesNotContinueAfterTheCleanUpOfABug(t *testing.T) {
	l := newLedger(newSite(t, 1))
	withBug := func(bug error) order {
		return func(l *ledger, c *pawl.Context) error {
			defer l.refund.Must(c, l.pay.Must(c, "lock"))
			if bug == nil {
				l.pay.Must(c, "ship")
			}
			return bug
		}
	}
	e := l.run(withBug(errors.New("a bug")))
	wantStall(l.site, e, "a bug")
	l.deploy(withBug(nil))
	l.must(e.RetryNow(l.ctx))
	l.until(e.ID, hasReason("may have undone earlier work"))
	l.must(e.Terminate(l.ctx, "end of the test"))
	l.want(e, "TERMINATED", "lock -lock")
}

func TestStrictStepWaitsForAWorkerThatKnowsItsFields(t *testing.T) {
	type transfer struct{ Amount, Currency string }
	s := newSite(t, 1)
	f := pawl.NewFunction("order", func(c *pawl.Context, in transfer) (string, error) {
		return pawl.RemoteStep[transfer, string]("wire").Call(c, in)
	})
	stop := s.serve(f, pawl.NewStep("wire", func(_ context.Context, in struct{ Amount string }) (string, error) { return in.Amount, nil }, pawl.Strict()))
	e := start(s, f, transfer{"5000", "JPY"})
	wantStall(s, e, `unknown field "Currency"`)
	stop()
	s.serve(f, pawl.NewStep("wire", func(_ context.Context, in transfer) (string, error) { return in.Amount + in.Currency, nil }))
	s.must(e.RetryNow(s.ctx))
	wantResult(s, e, "5000JPY")
}
