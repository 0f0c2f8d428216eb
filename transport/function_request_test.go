package transport

import (
	"bytes"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

const cartRegistration = `{"name":"cart","version":1,"protocol":2,"requests":[{"name":"add","starts":true}]}`

func (w *functionWorker) mustAdvance(r *apiv1.AdvanceReport) *apiv1.AdvanceResult {
	w.t.Helper()
	r.Protocol = fsm.FunctionProtocol
	res := w.report(&apiv1.Report{What: &apiv1.Report_Advance{Advance: r}})
	if res.GetError() != nil {
		w.t.Fatalf("the report was rejected: %v", res.GetError())
	}
	return res.GetAdvance()
}

// nextPush returns the next result that the node pushes to the worker.
func (w *functionWorker) nextPush() *apiv1.RecordedCall {
	w.t.Helper()
	w.await(func() bool { return len(w.journals) > 0 })
	c := w.journals[0].Calls[0]
	w.journals = w.journals[1:]
	return c
}

func (m *machine) commits() uint64 {
	v, _ := m.Stale()
	return v.Index()
}

func requestWait(ref string) *apiv1.NewCall {
	return &apiv1.NewCall{Ref: ref, Kind: apiv1.CallKind_CALL_KIND_REQUEST, Name: "add"}
}

func replyCall(to *apiv1.RecordedCall, output string) *apiv1.NewCall {
	return &apiv1.NewCall{Ref: "reply." + to.Ref, Kind: apiv1.CallKind_CALL_KIND_REPLY, Name: "reply.add", Request: to.Request, Input: output}
}

// The client makes one call and the worker sends one report for each request, so neither of them polls.
func TestRequestToALoadedFunctionTakesTwoCommitsAndNoPolling(t *testing.T) {
	const requests = 20
	s := serve(t)
	c := s.clients(s.h2)
	s.post(t, apiv1connect.FunctionServiceRegisterProcedure, cartRegistration)
	id := s.start(t, c, "cart")
	w := leaseFunction(t, c, "cart.v1")
	w.mustAdvance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{requestWait("add")}})
	before := s.commits()
	for range requests {
		replies := make(chan string, 1)
		go func() {
			res, _ := c.executions.StartAndWait(t.Context(), &apiv1.StartAndWaitRequest{TimeoutMillis: 30_000,
				Start: &apiv1.StartExecutionRequest{Name: "cart.add", Input: `{"id":"` + id + `","payload":5}`}})
			replies <- res.GetExecution().GetOutput()
		}()
		r := w.nextPush()
		w.mustAdvance(&apiv1.AdvanceReport{Known: r.Entry, Calls: []*apiv1.NewCall{replyCall(r, r.Output), requestWait(r.Ref + "x")}})
		if got := <-replies; got != `{"payload":5}` || !r.Unvalidated {
			t.Fatalf("got the reply %q to %v, want the payload", got, r)
		}
	}
	if got := s.commits() - before; got != 2*requests {
		t.Errorf("got %d commits for %d requests, want 2 for each", got, requests)
	}
}

func TestSecretInARequestStaysOutOfTheLog(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.site.post(t, apiv1connect.FunctionServiceRegisterProcedure, cartRegistration)
	f.mustAdvance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{
		{Ref: "r", Kind: apiv1.CallKind_CALL_KIND_CHILD, Name: "cart.add", Input: `{"key":"k","start":{},"payload":` + secretData + `}`}}})
	cart := leaseFunction(t, f.c, "cart.v1")
	cart.mustAdvance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{requestWait("add")}})
	r := cart.read(0).GetJournal().GetCalls()[0]
	cart.mustAdvance(&apiv1.AdvanceReport{Known: 1, Calls: []*apiv1.NewCall{
		{Ref: "pay", Kind: apiv1.CallKind_CALL_KIND_STEP, Name: "pay", Input: r.Output}, replyCall(r, r.Output)}})
	if got := f.read(0).GetJournal().GetCalls()[0].Output; !strings.Contains(got, secretValue) {
		t.Errorf("got the reply %s, want the sender's own secret", got)
	}
	f.site.mu.Lock()
	defer f.site.mu.Unlock()
	if bytes.Contains(f.log, []byte(secretMarker)) {
		t.Error("the log has the secret")
	}
}

func TestReplyDoesNotRevealTheSecretsOfItsFunction(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.site.post(t, apiv1connect.FunctionServiceRegisterProcedure, strings.Replace(cartRegistration, "cart", "f", 1))
	f.site.start(t, f.c, "child")
	caller := leaseFunction(t, f.c, "child.v1")
	caller.mustAdvance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{
		{Ref: "r", Kind: apiv1.CallKind_CALL_KIND_CHILD, Name: "f.add", Input: `{"id":"` + f.task.ExecutionId + `"}`}}})
	f.mustAdvance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{requestWait("add")}})
	f.mustAdvance(&apiv1.AdvanceReport{Known: 1, Calls: []*apiv1.NewCall{replyCall(f.read(0).GetJournal().GetCalls()[0], secretData)}})
	if got := caller.read(0).GetJournal().GetCalls()[0].Output; got != `{"key":"***"}` {
		t.Errorf("got the reply %s, want it masked", got)
	}
}
