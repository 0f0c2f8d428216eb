package transport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

func (w *functionWorker) advanceInProtocol2(r *apiv1.AdvanceReport) *apiv1.ReportResult {
	w.t.Helper()
	r.Protocol = 2
	return w.report(&apiv1.Report{What: &apiv1.Report_Advance{Advance: r}})
}

func TestWorkerStreamSupportsProtocol2(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	_, _, registered := s.post(t, apiv1connect.FunctionServiceRegisterProcedure, `{"name":"f","version":1,"protocol":2}`)
	if fmt.Sprint(registered["protocol"]) != "2" {
		t.Fatalf("got %v, want protocol 2", registered)
	}
	id := s.start(t, c, "f")
	w := leaseFunction(t, c, "f.v1")
	pay := w.advanceInProtocol2(&apiv1.AdvanceReport{
		Calls: []*apiv1.NewCall{{Ref: "pay", Name: "pay", Kind: apiv1.CallKind_CALL_KIND_STEP, Local: true, CompensatedBy: "refund"}},
		Drops: []string{"pay"},
		Notes: []*apiv1.CallNote{{Ref: "pay", Kind: apiv1.CallNote_CHANGED_ARGUMENTS}},
	}).GetAdvance().GetCalls()[0]
	if _, err := c.executions.Cancel(t.Context(), &apiv1.CancelExecutionRequest{ExecutionId: id, Force: true}); err != nil {
		t.Fatal(err)
	}
	w.await(func() bool { return len(w.journals) > 0 })
	if got := w.journals[0].Calls[0]; got.Kind != apiv1.CallKind_CALL_KIND_CANCELLATION || got.Name != "stop" {
		t.Errorf("got the push %v, want a stop", got)
	}
	if got := w.read(0).GetError(); !strings.Contains(got.GetMessage(), "protocol 2") {
		t.Errorf("a protocol 1 read got %v, want a refusal", got)
	}
	read := w.report(&apiv1.Report{What: &apiv1.Report_Read{Read: &apiv1.ReadReport{Protocol: 2}}})
	if got := read.GetJournal().GetCalls()[0]; got.CompensatedBy != "refund" || !got.ChangedArguments {
		t.Errorf("got the record %v, want its compensation and its note", got)
	}

	w.task = &apiv1.LeasedTask{TaskId: pay.TaskId, Lease: pay.Lease}
	if got := w.report(&apiv1.Report{What: &apiv1.Report_Extend{Extend: &apiv1.ExtendReport{}}}); !got.CancelRequested || !got.Dropped {
		t.Errorf("got the renewal %v, want both flags", got)
	}
	if got, err := c.tasks.Extend(t.Context(), &apiv1.ExtendTaskRequest{TaskId: pay.TaskId, Lease: pay.Lease}); !got.GetCancelRequested() || !got.GetDropped() {
		t.Errorf("got the renewal %v (%v), want both flags", got, err)
	}
}

func TestCompensationNeedsThePermissionToCallItsStep(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("orders", access.RoleWorker, "orders*")
	s.expect(t, token, registerCall, `{"name":"orders","version":1,"protocol":2}`, 200)
	s.commit(&fsm.StartExecution{Name: "orders"})
	w := leaseFunction(t, s.as(token), "orders.v1")
	const step, registration = apiv1.CallKind_CALL_KIND_STEP, apiv1.CallKind_CALL_KIND_COMPENSATION
	for call, want := range map[*apiv1.NewCall]string{
		{Ref: "a", Kind: registration, Name: "orders_refund"}:                      "",
		{Ref: "b", Kind: registration, Name: "refund"}:                             "permission_denied",
		{Ref: "c", Kind: step, Name: "orders_pay", CompensatedBy: "orders_refund"}: "",
		{Ref: "d", Kind: step, Name: "orders_pay", CompensatedBy: "refund"}:        "permission_denied",
		{Ref: "e", Kind: step, Name: "pay", CompensatedBy: "orders_refund"}:        "permission_denied",
	} {
		if got := w.advanceInProtocol2(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{call}}).GetError(); got.GetCode() != want {
			t.Errorf("%v: got %v, want the code %q", call, got, want)
		}
	}
}
