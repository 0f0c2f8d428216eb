package transport

import (
	"net/http"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

func TestEntityStateKeepsItsSecretEncryptedAcrossCalls(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	for _, name := range []string{"E.put", "E.use"} {
		f.site.post(t, apiv1connect.FunctionServiceRegisterProcedure, `{"name":"`+name+`","entity":"E","version":1,"protocol":2}`)
	}
	commit := &apiv1.AdvanceReport{Then: &apiv1.AdvanceReport_Return{Return: &apiv1.ReturnFunction{EntityState: secretData}}}
	f.record(apiv1.CallKind_CALL_KIND_START, "E.put", `{"entityKey":"a","key":"`+secretValue+`"}`)
	f.record(apiv1.CallKind_CALL_KIND_START, "E.use", `{"entityKey":"a"}`)
	f.functionWorker = leaseFunction(t, f.c, "E.put.v1")
	f.advance(commit)
	if f.functionWorker = leaseFunction(t, f.c, "E.use.v1"); !f.task.Replay || f.task.EntityState != "" {
		t.Fatalf("got the lease %v, want one that makes the worker read the state", f.task)
	}
	f.wantJournal(secretData)
	f.record(apiv1.CallKind_CALL_KIND_STEP, "step", secretData)
	f.complete(f.wantTask("step", secretData), `{}`)
	f.advance(commit)
	f.wantNoLeak()
	_, _, got := f.site.post(t, apiv1connect.EntityServiceGetProcedure, `{"type":"E","key":"a"}`)
	if state := got["entity"].(map[string]any)["state"]; state != `{"key":"***"}` {
		t.Errorf("a reader got %v, want the secret hidden", state)
	}
	if status, _, got := f.site.post(t, apiv1connect.EntityServiceSetProcedure, `{"type":"E","key":"a","state":"{\"key\":\"***\"}"}`); status != http.StatusBadRequest {
		t.Errorf("storing the placeholder: got %d %v, want 400", status, got)
	}
}
