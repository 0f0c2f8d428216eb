package main

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

func TestCompensateWarnsBeforeItUndoesEarlierRounds(t *testing.T) {
	d, refunds := newDesk(t), new(atomic.Int32)
	refund := pawl.NewStep("refund_month", func(context.Context, int) (int32, error) { return refunds.Add(1), nil })
	bill := func(c *pawl.Context, in struct{ Month int }) (int, error) {
		pawl.Compensate(c, refund, in.Month)
		if in.Month++; in.Month < 3 {
			return 0, pawl.ContinueWith(in)
		}
		return 0, pawl.Terminal(errors.New("card expired"))
	}
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(refund, pawl.NewFunction("subscription", bill), pawl.NewFunction("undecided", bill, pawl.StrictFunction()))
	d.cluster.Work(w)
	d.until("definition list", "subscription")
	const compensate, warning = "execution compensate $executionId", "2 compensations of earlier rounds"
	wantRefunds := func(want int32) {
		t.Helper()
		d.untilStatus("$executionId", "FAILED")
		if got := refunds.Swap(0); got != want {
			t.Fatalf("got %d refunds, want %d", got, want)
		}
	}

	d.document("execution start subscription")
	wantRefunds(1)
	d.want(0, "execution get $executionId", "including 2 of earlier rounds")
	d.want(0, "execution why $executionId", "card expired", "2 compensations")
	old, err := d.cluster.Client.Executions().Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: d.vars["executionId"]})
	if err != nil {
		t.Fatal(err)
	}
	old.Execution.EarlierRoundCompensations = 0
	if got := cli.EarlierRoundCompensations(old.Execution); got != 2 {
		t.Errorf("got %d compensations of earlier rounds from a response of 0.4.0, want 2", got)
	}
	d.want(0, compensate+" --dry-run", "would run 2 compensations", warning)
	d.inTerminal(t, cli.ExitFailed, "execution compensate --query def=subscription", "n\n", warning, "nothing was changed")
	d.want(0, compensate+" --discard-earlier-rounds --dry-run", "would run 0 compensations", "would permanently discard")
	d.inTerminal(t, cli.ExitFailed, compensate+" --discard-earlier-rounds", "n\n", "permanently discard 2 compensations?", "nothing was changed")
	d.inTerminal(t, 0, compensate+" --discard-earlier-rounds", "y\n", "running 0 compensations")
	wantRefunds(0)
	d.want(0, "execution trace $executionId", "discarded "+warning)
	d.want(cli.ExitRefused, compensate, "no failed or remaining compensation")

	d.document("execution start subscription")
	wantRefunds(1)
	d.want(0, compensate, "running 2 compensations", warning) // Released scripts keep their effect.
	wantRefunds(2)

	d.document("execution start subscription")
	wantRefunds(1)
	const undo = compensate + " --discard-earlier-rounds --undo "
	d.want(cli.ExitUsage, compensate+" --undo 2", "needs one execution and --discard-earlier-rounds")
	d.want(cli.ExitRefused, undo+"9 --dry-run", "no compensation 9 of an earlier round")
	d.want(cli.ExitRefused, undo+"9", "no compensation 9 of an earlier round")
	d.want(0, undo+"2 --dry-run", "would run 1 compensation")
	d.want(0, undo+"2", "running 1 compensation", "2       run      yes            refund_month  {", "1       discard  yes            refund_month  {")
	wantRefunds(1)

	d.document("execution start subscription")
	wantRefunds(1)
	for _, flags := range []string{"--run 0", "--run=", "--run 1 --dismiss 1", "--run 1 --discard-earlier-rounds", "--dismiss 1 --undo 1", "--run 1 $executionId"} {
		d.want(cli.ExitUsage, compensate+" "+flags)
	}
	d.want(cli.ExitRefused, compensate+" --run 1,3 --dry-run", "does not list compensation 3")
	d.want(0, compensate+" --run 2 --dry-run", "would run 1 compensation", "2       run ", "1       keep ")
	d.want(0, compensate+" --run 2", "running 1 compensation")
	wantRefunds(1)
	d.want(cli.ExitRefused, compensate+" --run 2", "The listed numbers are 1")
	d.want(0, compensate+" --dismiss 1", "dismissed 1 compensation")
	wantRefunds(0)

	d.until("definition list", "undecided")
	d.document("execution start undecided")
	d.until("execution list 'stalled = true'", "undecided")
	d.want(0, "execution get $executionId", "on_continue")
}
