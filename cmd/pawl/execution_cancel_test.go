package main

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk"
)

const cancelSubscriptions = "execution cancel --query 'def = subscription AND status = RUNNING'"

// cancelSubscription starts a function that catches its cancellation, and cancels it. Its clean-up waits for the signal
// "go", and then adds a refund to the returned count.
func (d *desk) cancelSubscription() *atomic.Int32 {
	refunds := new(atomic.Int32)
	refund := pawl.NewStep("prorate", func(context.Context, int) (int32, error) { return refunds.Add(1), nil })
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(refund, pawl.NewDurable("subscription", func(c *pawl.Context, _ struct{}) (int32, error) {
		_, canceled := pawl.WaitFor[struct{}](c, "never")
		if _, err := pawl.WaitFor[struct{}](c, "go"); err != nil {
			return 0, err
		}
		return refund.Must(c, 0), canceled
	}))
	d.cluster.Work(w)
	d.until("definition list", "subscription")
	d.document("execution start subscription")
	d.until("execution why $executionId", `"never"`)
	if r := d.want(0, cancelSubscriptions); strings.Contains(r.errs, "warning") {
		d.t.Errorf("got %q, want no warning for the first request", r.errs)
	}
	d.until("execution why $executionId", `signal "go"`)
	return refunds
}

// wantRefund lets the clean-up of cancelSubscription finish.
func (d *desk) wantRefund(refunds *atomic.Int32) {
	d.t.Helper()
	d.want(0, "execution signal $executionId --ref go")
	if d.untilStatus("$executionId", "TERMINATED"); refunds.Load() != 1 {
		d.t.Errorf("got %d refunds, want 1", refunds.Load())
	}
}

func TestRepeatedCancelWithOnceInterruptsNoCleanup(t *testing.T) {
	d := newDesk(t)
	refunds := d.cancelSubscription()
	if r := d.want(0, cancelSubscriptions+" --dry-run -o json", "1 function that already had a cancellation"); !strings.Contains(r.out, "pawl execution cancel --once") {
		t.Errorf("got %s, want a next command with --once", r.out)
	}
	d.want(0, cancelSubscriptions+" --once")
	d.want(0, "execution cancel $executionId --once")
	d.want(cli.ExitUsage, "execution cancel $executionId --once --force", "cannot be combined")
	d.wantRefund(refunds)
}

// A script of a release can repeat the command until a function that ignores requests has ended.
func TestRepeatedCancelOfAScriptInterruptsAgainWithAWarning(t *testing.T) {
	d := newDesk(t)
	refunds := d.cancelSubscription()
	d.want(0, cancelSubscriptions, "warning: the query selects 1 function")
	if d.untilStatus("$executionId", "TERMINATED"); refunds.Load() != 0 {
		t.Errorf("got %d refunds, want an interrupted clean-up", refunds.Load())
	}
}

func TestInterruptedCancelAdvisesOnce(t *testing.T) {
	d := newDesk(t)
	d.startMany("waits", 2)
	if r := d.interruptAt("Bulk", 1, "execution cancel --query def=waits"); !strings.Contains(r.errs, "run the command again, and add --once") {
		t.Errorf("got %q, want the advice to add --once", r.errs)
	}
}
