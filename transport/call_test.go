package transport

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/service"
)

// echoWorkflow ends with a status, and outputs its input.
func echoWorkflow(name, status string) *fsm.PutDefinition {
	return &fsm.PutDefinition{Source: fmt.Appendf(nil, `{"name":%q,"maskedFields":["pin"],"tasks":[{"name":"t","taskReferenceName":"t","type":"TERMINATE",
		"inputParameters":{"terminationStatus":%q,"terminationReason":"why","workflowOutput":"${workflow.input}"}}]}`, name, status)}
}

func TestPlainCallReturnsItsResultOrItsError(t *testing.T) {
	s := serveEnforced(t)
	s.commit(echoWorkflow("echo", "COMPLETED"), echoWorkflow("fail", "FAILED"), echoWorkflow("stop", "TERMINATED"),
		&fsm.RegisterFunction{Name: "cart", Version: 1, Protocol: 2, Requests: []fsm.RequestDeclaration{{Name: "add"}}},
		&fsm.RegisterFunction{Name: "Account.get", Version: 1, Protocol: 2, Entity: "Account"})
	token := s.account("caller", access.RoleStarter)
	for body, want := range map[string]string{
		"": `{}`, " 5\n": `5`, `null`: `null`, `["a"]`: `["a"]`, `{"pin":1}`: `{"pin":"***"}`, `{"result":1,"pawl.types":{}}`: `1`,
		`{"result":{"result":1}}`: `{"result":1}`, `{"result":{"a":1}}`: `{"result":{"a":1}}`,
	} {
		if got := s.expect(t, token, "POST /call/echo", body, 200); strings.TrimSpace(got) != want {
			t.Errorf("%s: got %s, want %s", body, got, want)
		}
	}
	for _, x := range []struct {
		path, body string
		status     int
		text       string
	}{
		{"fail", `{"error":{"type":"T","message":"m","stack":"s","data":1}}`, 422, `{"status":"FAILED","error":{"type":"T","message":"m","data":1}}`},
		{"fail", `{"error":"x"}`, 422, `{"type":"Error","message":"why"}`}, {"stop", "", 422, `"Canceled"`},
		{"cart.add", `{"key":"c"}`, 422, `"NotRunning"`}, {"cart.add", `{}`, 400, "input.key"},
		{"Account.get", `{}`, 400, "entityKey"}, {"Account.get?wait=1ms", `{"entityKey":1}`, 202, "RUNNING"},
		{"echo", `1,"a":2`, 400, "body"}, {"echo?dealy=1s", "", 400, "allowed are"}, {"echo?wait=61s", "", 400, "wait"},
		{"echo?delay=-1s", "", 400, "delay"}, {"echo?version=x", "", 400, "version"}, {"echo?version=2", "", 404, "no version 2"},
	} {
		s.expect(t, token, "POST /call/"+x.path, x.body, x.status, x.text)
	}
	if status, _ := s.visit(t, "POST", "/call/echo", "", "X-Authorization", token, "Sec-Fetch-Site", "cross-site"); status != 403 {
		t.Errorf("got %d for a cross-site call, want 403", status)
	}
}

func TestDelayedCallIsFoundByItsLocationAndItsKey(t *testing.T) {
	s := serveEnforced(t)
	s.commit(echoWorkflow("echo", "COMPLETED"))
	token, other := s.account("caller", access.RoleStarter, "echo"), s.account("other", access.RoleStarter, "other")
	post := func(key string, status int) (id, location string) {
		t.Helper()
		req, _ := http.NewRequestWithContext(t.Context(), "POST", s.url+"/call/echo?delay=1h&wait=0", strings.NewReader("7"))
		req.Header = http.Header{"X-Authorization": {token}, service.IdempotencyKeyHeader: {key}}
		res, err := s.h1.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != status {
			t.Fatalf("got %s, want %d", res.Status, status)
		}
		return res.Header.Get(service.ExecutionHeader), res.Header.Get("Location")
	}
	post("", 400)
	id, location := post("k", 202)
	s.expect(t, token, "GET "+location+"?wait=1ms", "", 202, id)
	s.expect(t, other, "GET "+location, "", 403)
	s.expect(t, other, "POST /call/echo", "", 403)
	s.expect(t, other, "GET /call/other/"+id, "", 404)
	root, byID := s.rootToken(), fmt.Sprintf(`{"executionId":%q}`, id)
	s.expect(t, root, "POST "+apiv1connect.ExecutionServiceFindProcedure, `{"definition":"echo","key":"k"}`, 200, id)
	s.expect(t, root, "POST "+apiv1connect.ExecutionServiceFindProcedure, `{"definition":"echo","key":"x"}`, 404)
	s.expect(t, root, "POST "+apiv1connect.ExecutionServiceGetProcedure, byID, 200, "delayedUntil")
	s.expect(t, root, "POST "+apiv1connect.ExecutionServiceResetCallbacksProcedure, byID, 200)
	s.expect(t, token, "GET "+location, "", 200, "7")
	if again, _ := post("k", 200); again != id {
		t.Errorf("got %s, want %s", again, id)
	}
}

func TestCallOptionsNeedPermissionsForTheirRealTargets(t *testing.T) {
	s := serveEnforced(t)
	start := func(name string) fsm.ExecID {
		return s.commit(&fsm.RegisterFunction{Name: name, Version: 1}, &fsm.StartExecution{Name: name, Key: "k"}).Exec
	}
	own, foreign := start("f"), start("foreign")
	w := leaseFunction(t, s.as(s.account("worker", access.RoleWorker, "f.v1", "pay", "undo", "h1:pay")), "f.v1")
	const step, child, send = apiv1.CallKind_CALL_KIND_STEP, apiv1.CallKind_CALL_KIND_CHILD, apiv1.CallKind_CALL_KIND_SEND
	expect := func(c *apiv1.NewCall, denied string) {
		t.Helper()
		c.Ref = fmt.Sprint("call", w.calls)
		got := w.advanceInProtocol2(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{c}}).GetError()
		if (got == nil) != (denied == "") || !strings.Contains(got.GetMessage(), denied) {
			t.Errorf("%v: got the error %v, want %q", c, got, denied)
		}
	}
	expect(&apiv1.NewCall{Kind: step, Name: "pay", Domain: "h1"}, "")
	expect(&apiv1.NewCall{Kind: step, Name: "pay", Domain: "h2"}, `may not call "pay": its worker lacks task.work for the queue "h2:pay"`)
	expect(&apiv1.NewCall{Kind: step, Name: "pay", Domain: "h1", CompensatedBy: "undo"}, `may not call "undo"`)
	expect(&apiv1.NewCall{Kind: child, Name: "f", CompensatedBy: "f"}, "")
	expect(&apiv1.NewCall{Kind: child, Name: "f", CompensatedBy: "undo"}, `may not call "undo"`)
	expect(&apiv1.NewCall{Kind: child, Name: "pay", CompensatedBy: "f"}, `may not call "pay"`)
	expect(&apiv1.NewCall{Kind: apiv1.CallKind_CALL_KIND_COMPENSATION, Name: "undo", Child: true}, `may not call "undo"`)
	expect(&apiv1.NewCall{Kind: send, Name: "ok", Input: fmt.Sprintf(`{"id":%q}`, own)}, "")
	expect(&apiv1.NewCall{Kind: send, Name: "ok", Input: fmt.Sprintf(`{"id":%q,"definition":"f"}`, foreign)}, "execution.signal")
	expect(&apiv1.NewCall{Kind: send, Name: "ok", Input: `{"definition":"foreign","key":"k"}`}, "execution.signal")
	s.commit(&fsm.PutBinding{Binding: access.Binding{Subject: "account:worker", Role: access.RoleOperator}})
	expect(&apiv1.NewCall{Kind: send, Name: "ok", Key: "once", Input: `{"definition":"foreign","key":"k"}`}, "")
	s.expect(t, s.rootToken(), "POST "+apiv1connect.ExecutionServiceSignalProcedure, fmt.Sprintf(`{"executionId":%q,"ref":"ok","key":"once"}`, foreign), 200, "duplicate")
	for _, id := range []fsm.ExecID{own, foreign} {
		if x, _ := s.latest().Execution(id); x.Messages != 1 {
			t.Errorf("%s: got %d signals, want 1", x.Definition, x.Messages)
		}
	}
}
