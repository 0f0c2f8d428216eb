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

// serveFallback registers the function "fallback", which treats a cancellation like a failure of its first provider. It
// waits for a signal, and then pays the second provider. The result counts those payments and the shielded clean-ups.
func (d *desk) serveFallback() (payments, cleanups *atomic.Int32) {
	payments, cleanups = new(atomic.Int32), new(atomic.Int32)
	pay := pawl.NewStep("second_provider", func(context.Context, int) (int32, error) { return payments.Add(1), nil })
	release := pawl.NewStep("release_stock", func(context.Context, int) (int32, error) { return cleanups.Add(1), nil })
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(pay, release, pawl.NewDurable("fallback", func(c *pawl.Context, _ struct{}) (int32, error) {
		_, _ = pawl.WaitFor[struct{}](c, "first")
		_, _ = pawl.WaitFor[struct{}](c, "second")
		receipt, _ := pay.Call(c, 0)
		pawl.Shield(c, func() { release.Must(c, 0) })
		return receipt, nil
	}))
	d.cluster.Work(w)
	d.until("definition list", "fallback")
	return payments, cleanups
}

// startUntil starts an execution for each key, and waits until "why" prints a text. It saves each id as $KEY.
func (d *desk) startUntil(function, text string, keys ...string) {
	for _, key := range keys {
		d.document("execution start " + function + " --key " + key)
		d.vars[key] = d.vars["executionId"]
		d.until("execution why $executionId", text)
	}
}

func TestFinalCancelAllowsOnlyShieldedCalls(t *testing.T) {
	d := newDesk(t)
	payments, cleanups := d.serveFallback()
	d.startUntil("fallback", `signal "first"`, "a", "b", "c", "d")
	d.want(cli.ExitUsage, "execution cancel $a --final --force", "cannot be combined")
	d.want(cli.ExitUsage, "execution cancel $a --final --once", "cannot be combined")
	d.dryRun("execution cancel $a --final")
	d.want(0, "execution cancel $d")
	d.until("execution why $d", `signal "second"`)
	for _, selection := range []string{"$a", "$a", "$b $c", "--query def=fallback"} {
		if r := d.want(0, "execution cancel --final "+selection, "canceled"); r.errs != "" {
			t.Errorf("%s: got %q, want no note or warning", selection, r.errs)
		}
	}
	for _, id := range []string{"$a", "$b", "$c", "$d"} {
		d.untilStatus(id, "TERMINATED")
	}
	if payments.Load() != 0 || cleanups.Load() != 4 {
		t.Errorf("got %d payments and %d clean-ups, want 0 and 4", payments.Load(), cleanups.Load())
	}
	d.want(0, "execution get $a", "the final cancellation has prevented 1 call: second_provider")
	d.want(0, "execution why $a", "prevented_calls", "second_provider")
	d.wantWithout("execution why $d -o json", "pawl task get")
}

func TestPlainCancelSaysThatAFunctionMayContinue(t *testing.T) {
	d := newDesk(t)
	payments, _ := d.serveFallback()
	d.startUntil("fallback", `signal "first"`, "a", "b", "c", "d", "e")
	r := d.want(0, "execution cancel $a --reason twice", "may catch the request", "\n  pawl execution cancel --reason=twice --final $a\n")
	if r.out != "canceled\n" {
		t.Errorf("got %q, want the output of the releases", r.out)
	}
	d.until("execution get $a", "caught      1 cancellation")
	d.want(0, "execution why $a", "caught_cancel", "--final")
	d.want(0, "execution why $a -o json", `"nextCommands":["pawl execution cancel --final $a"`)
	d.runPrinted(r, "--final")
	d.untilStatus("$a", "TERMINATED")

	d.document("execution start waits")
	if r := d.want(0, "execution cancel $b $executionId $c", "asks 2 functions", "--final $b $c\n"); strings.Count(r.out, "canceled") != 3 {
		t.Errorf("got %q, want 3 canceled executions", r.out)
	}
	if r := d.want(0, "execution cancel --query 'key IN (d, e)' --once -o json", "--query='key IN (d, e)' --final\n"); strings.Count(r.errs, "note:") != 1 {
		t.Errorf("got %q, want one note", r.errs)
	}
	d.document("execution start waits")
	d.wantWithout("execution cancel $executionId", "note:")
	if payments.Load() != 0 {
		t.Errorf("got %d payments, want 0", payments.Load())
	}
}

func TestInterruptedFinalCancelDoesNotAdviseOnce(t *testing.T) {
	d := newDesk(t)
	d.startMany("waits", 2)
	if r := d.interruptAt("Bulk", 1, "execution cancel --final --query def=waits"); !strings.Contains(r.errs, "run the command again.") {
		t.Errorf("got %q, want the advice to repeat the command", r.errs)
	}
}
