package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// newPayments serves the step remote_charge and its compensation remote_refund, as another service would.
// deploy replaces the caller's worker with one that declares the remote step with opts.
func newPayments(t *testing.T) (l *ledger, log *strings.Builder, deploy func(opts ...pawl.StepOption) *pawl.Function[string, string]) {
	l = newLedger(newSite(t, 1))
	refund := pawl.NewStep("remote_refund", func(_ context.Context, item string) (string, error) { return l.record("-" + item), nil })
	l.serveAs("billing", refund,
		pawl.NewStep("remote_charge", func(_ context.Context, item string) (string, error) { return l.record(item), nil }, pawl.CompensatedBy(refund)))
	client, log := l.dialWithLog()
	return l, log, func(opts ...pawl.StepOption) *pawl.Function[string, string] {
		l.stop()
		charge := pawl.RemoteStep[string, string]("remote_charge", opts...)
		f := pawl.NewDurable("purchase", func(c *pawl.Context, item string) (string, error) { return charge.Must(c, item), awaitGo(c) })
		l.opts = []pawl.WorkerOption{pawl.WithBuild("shop")}
		l.stop = l.serveWith(client, f)
		return f
	}
}

func (l *ledger) startPurchase(f *pawl.Function[string, string], item string) *pawl.Execution[string] {
	e := start(l.site, f, item)
	l.until(e.ID, hasRef("go"))
	return e
}

func TestRemoteStepIsUndoneOnlyByTheCompensationThatItDeclares(t *testing.T) {
	l, log, deploy := newPayments(t)
	f := deploy()
	lost, open := l.startPurchase(f, "lost"), l.startPurchase(f, "open")
	l.must(lost.Cancel(l.ctx, "test"))
	missing := l.want(lost, "TERMINATED", "lost open").MissingCompensations
	if len(missing) != 1 || missing[0].Step != "remote_charge" || missing[0].Compensation != "remote_refund" {
		t.Errorf("got the missing compensations %v, want remote_refund for remote_charge", missing)
	}

	f = deploy(pawl.CompensatedBy(pawl.RemoteStep[string, string]("remote_refund")))
	if findings, err := pawl.Check(l.ctx, l.Client, "", f); err != nil || len(findings) > 0 && findings[0].Stalls {
		t.Errorf("Check: got %v, %v; want no stall", findings, err)
	}
	cancel := func(e *pawl.Execution[string], effects string) {
		l.must(e.Cancel(l.ctx, "test"))
		if missing := l.want(e, "TERMINATED", effects).MissingCompensations; len(missing) > 0 {
			t.Errorf("got the missing compensations %v, want none", missing)
		}
	}
	cancel(open, "lost open -open")
	cancel(l.startPurchase(f, "new"), "lost open -open new -new")
	l.stop()
	wantLogged(t, log, "accepted a call with a warning", 1)
}

func TestWorkerWarnsOfARemoteDeclarationOfItsOwnStep(t *testing.T) {
	s := newSite(t, 1)
	own := pawl.NewStep("own_and_remote", func(context.Context, int) (string, error) { return "own", nil })
	remote := pawl.RemoteStep[int, string]("own_and_remote")
	f := pawl.NewDurable("caller", func(c *pawl.Context, n int) (string, error) { return remote.Call(c, n) })
	client, log := s.dialWithLog()
	stop := s.serveWith(client, f, own)
	wantResult(s, start(s, f, 0), "own")
	list := must(s.Client.Workers().List(s.ctx, &apiv1.ListWorkersRequest{Clashes: true}))(t)
	if got := fmt.Sprint(list.Advice); !strings.Contains(got, "own_and_remote") {
		t.Errorf("got the advice %s, want one about own_and_remote", got)
	}
	stop()
	wantLogged(t, log, `rename the own step" steps=[own_and_remote]`, 1)
}
