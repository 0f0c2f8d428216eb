package transport

import (
	"bytes"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/worker"
)

func (w *functionWorker) callInline(name string) {
	w.t.Helper()
	w.mustAdvance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{{Ref: name, Name: name, Kind: apiv1.CallKind_CALL_KIND_STEP, Inline: true}}})
}

func (w *functionWorker) readCaller(functionLease uint64) *apiv1.Journal {
	w.t.Helper()
	r := w.report(&apiv1.Report{What: &apiv1.Report_Read{Read: &apiv1.ReadReport{FunctionLease: functionLease, Protocol: fsm.FunctionProtocol}}})
	if r.Journal.GetCaller() == nil {
		w.t.Fatalf("got %v, want a page with the caller", r)
	}
	return r.Journal
}

func TestLeaseOfAnInlineStepReadsItsFunction(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.callInline("ask")
	f.record(apiv1.CallKind_CALL_KIND_STEP, "plain", `{}`)
	f.setSecret(t, "KEY", "rotated")
	step := leaseFunction(t, f.c, "ask")
	if page := step.readCaller(f.task.Lease); !page.Caller.Loaded || page.Caller.Input != "" || len(page.Calls) > 0 {
		t.Errorf("got %v, want only a loaded caller", page)
	}
	f.report(&apiv1.Report{What: &apiv1.Report_Progress{}})
	page := step.readCaller(f.task.Lease)
	if c := page.Caller; c.Loaded || c.Name != "f" || c.Version != 1 || c.Input != secretData || !bytes.Equal(c.ValueSeed, f.task.ValueSeed) ||
		len(page.Calls) != 2 || !page.Calls[0].Inline {
		t.Errorf("got %v, want the input of the first run and both calls", page)
	}
	if got := step.call(apiv1.CallKind_CALL_KIND_SLEEP, "sleep").GetError().GetCode(); got != string(fsm.Conflict) {
		t.Errorf("an advance under the step's lease: got %q, want a conflict", got)
	}
	if got := leaseFunction(t, f.c, "plain").read(0).GetError().GetCode(); got != string(fsm.Conflict) {
		t.Errorf("a read by an ordinary step: got %q, want a conflict", got)
	}
	f.complete(step.task, secretData)
	step.await(func() bool { return step.read(0).GetError().GetCode() == string(fsm.StaleLease) })
	f.wantNoLeak()
}

func TestInlineStepNeedsThePermissionForItsFunction(t *testing.T) {
	s := serveEnforced(t)
	own := s.as(s.account("own", access.RoleWorker, "orders*"))
	s.commit(&fsm.RegisterFunction{Name: "orders", Version: 1}, &fsm.StartExecution{Name: "orders"})
	w := leaseFunction(t, own, "orders.v1")
	w.callInline("orders_a")
	w.callInline("orders_b")
	leaseFunction(t, own, "orders_a").readCaller(0)
	other := leaseFunction(t, s.as(s.account("other", access.RoleWorker, "orders_b")), "orders_b")
	for from := range uint32(2) {
		if got := other.read(from); got.GetError().GetCode() != "permission_denied" || !strings.Contains(got.Error.Message, "orders.v1") {
			t.Errorf("from %d: got %v, want a denial that names the function's queue", from, got)
		}
	}
}

func TestLargeInputOfAnInlineCallerHasItsOwnPage(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	input := `{"x":"` + strings.Repeat("x", worker.LargeCallerInput) + `"}`
	if _, err := f.c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Name: "child", Input: input}); err != nil {
		t.Fatal(err)
	}
	leaseFunction(t, f.c, "child.v1").callInline("ask")
	step := leaseFunction(t, f.c, "ask")
	first := step.readCaller(0)
	if second := step.read(first.Next).GetJournal(); first.Caller.Input != input || len(first.Calls) > 0 || len(second.GetCalls()) != 1 || second.Caller != nil {
		t.Errorf("got pages with %d and %d calls, want the input and then the call", len(first.Calls), len(second.GetCalls()))
	}
}
