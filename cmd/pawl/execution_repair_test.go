package main

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk"
)

// newPayrollDesk has a failed function that has caught a failed payment and sent an alert. The next payment succeeds.
func newPayrollDesk(t *testing.T) (_ *desk, attempts *atomic.Int32) {
	d, attempts := newDesk(t), new(atomic.Int32)
	pay := pawl.NewStep("pay", func(context.Context, struct{}) (string, error) {
		if attempts.Add(1) == 1 {
			return "", pawl.Terminal(errors.New("account closed"))
		}
		return "paid", nil
	})
	alert := pawl.NewStep("alert", func(context.Context, struct{}) (string, error) { return "alerted", nil })
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(pay, alert, pawl.NewFunction("payroll", func(c *pawl.Context, in struct{}) (string, error) {
		if receipt, err := pay.Call(c, in); err == nil {
			return receipt, nil
		}
		text, _ := alert.Call(c, in)
		return "", pawl.Terminal(errors.New(text))
	}))
	d.cluster.Work(w)
	d.until("definition list", "payroll")
	d.document("execution start payroll")
	d.until("execution get $executionId", "alerted")
	return d, attempts
}

func TestScriptConfirmsAPlanWithThePrintedCommand(t *testing.T) {
	d, attempts := newPayrollDesk(t)
	const retry = "execution retry $executionId --step pay"
	if r := d.want(0, "execution retry $executionId --call pay --dry-run", "would be retried", "1 × pay: failed", "!      1 × alert: completed"); strings.Contains(r.out, "alert") {
		t.Errorf("got %q on standard output, want the plan only on standard error", r.out)
	}
	d.want(0, "execution retry $executionId --dry-run", "Note: caught errors")
	d.want(cli.ExitUsage, retry+" --confirm ''", "confirm: is empty")
	d.want(cli.ExitUsage, "execution retry --query def=payroll --call pay", "exactly one id")

	var rejection struct{ Plan struct{ Digest string } }
	if err := json.Unmarshal([]byte(d.want(cli.ExitRefused, retry+" -o json").errs), &rejection); err != nil || rejection.Plan.Digest == "" {
		t.Fatalf("got %+v and %v, want a plan with a digest", rejection, err)
	}
	confirm := " --confirm " + rejection.Plan.Digest
	d.want(cli.ExitFailed, "execution retry --query def=payroll --step pay", "skipped; needs"+confirm, "pawl execution retry --step=pay $executionId"+confirm)
	d.want(cli.ExitRefused, "execution restart $executionId"+confirm, "the plan differs", "may repeat an effect")

	refused := d.want(cli.ExitRefused, retry+" --yes --reason reopened", "1 × alert", "nothing was changed")
	d.want(0, regexp.MustCompile("execution retry .*").FindString(refused.errs), "retried")
	d.until("execution get $executionId", "paid")
	d.want(0, "execution trace $executionId", "reopened")
	if got := attempts.Load(); got != 2 {
		t.Errorf("got %d attempts, want 2", got)
	}
	if r := d.want(0, "execution restart $executionId", "warning: ", "pay"); r.out != "restarted\n" {
		t.Errorf("got %q on standard output, want only the result", r.out)
	}
}

func TestRepeatedRerunFromAReferenceNameReturnsTheFirstResponse(t *testing.T) {
	d, attempts := newPayrollDesk(t)
	for range 2 {
		d.want(0, "execution rerun $executionId --from pay --request-id once", "reran")
		d.until("execution get $executionId", "paid")
	}
	if got := attempts.Load(); got != 2 {
		t.Errorf("got %d attempts, want 2", got)
	}
}
