package main

import (
	"strings"
	"testing"
)

const repeatedWork = "does the work again"

func TestScriptThatDeletesAKeyedChildGetsAWarning(t *testing.T) {
	d := newKeyedDesk(t)
	d.finish("invoice", "clean", "direct", "FAILED")
	d.wantWithout("execution delete $executionId", "warning")
	d.wantWithout("execution delete $clean", "warning")
	d.finish("invoice", "failed", "", "FAILED")
	d.want(0, "execution delete $failed --dry-run", repeatedWork, "\n  pawl execution why $failed\n")

	d.accepted.Store(true)
	d.finish("invoice", "paid", "", "COMPLETED")
	if r := d.want(0, "execution delete $paid", repeatedWork, "$paid  collect, key paid, COMPLETED"); r.out != "deleted\n" || strings.Contains(r.errs, "why") {
		t.Errorf("got %q and %q, want the output of the releases, and no advice for a failed child", r.out, r.errs)
	}
	if d.finish("invoice", "paid", "", "COMPLETED"); d.charges.Load() != 2 {
		t.Errorf("got %d charges, want the second one that the warning predicts", d.charges.Load())
	}
	d.finish("invoice", "old", "classic", "COMPLETED")
	d.want(0, "execution delete $old $executionId", "$old  classic, key old")
	d.finish("billing", "deep", "", "COMPLETED")
	d.want(0, "execution delete $executionId --tree", "$deep  collect, key deep", "deleted 3 executions")
	d.want(0, "execution delete --query 'status != RUNNING' --tree --dry-run", "2 keyed children")
	if out := parseBulk(t, d.want(0, "execution delete --query def=collect -o json", "2 keyed children")); out.Summary.Done != 2 {
		t.Errorf("got %+v, want 2 deleted executions", out)
	}
}

func TestDeleteSucceedsIfItsLookupFails(t *testing.T) {
	d := newKeyedDesk(t)
	d.finish("invoice", "a", "", "FAILED")
	d.intercept(func(method string, _ int) bool { return method != "List" })
	if r := d.want(0, "execution delete $a --timeout 3s"); r.out != "deleted\n" || r.errs != "" {
		t.Errorf("got %q and %q, want only the output of the releases", r.out, r.errs)
	}
}
