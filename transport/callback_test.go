package transport

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/service"
)

// callbackSite has a function with an open callback, and a running step that has obtained its URL.
type callbackSite struct {
	*site
	t      *testing.T
	worker *functionWorker
	step   *apiv1.CallReceipt
	path   string
	log    []byte      // all proposed commands; guarded by site.mu
	hurry  atomic.Bool // the wait for a validation ends immediately instead of never
}

func serveCallbackSite(t *testing.T, validated bool) *callbackSite {
	s, m := &callbackSite{t: t}, newMachine()
	m.fail = func(c *fsm.Command) error {
		s.log = append(s.log, (&fsm.Entry{Commands: []*fsm.Command{c}}).AppendTo(nil)...)
		return nil
	}
	m.after = func(d time.Duration) <-chan time.Time {
		if d != service.CallbackWait {
			return time.After(d)
		} else if s.hurry.Load() {
			return time.After(0)
		}
		return nil
	}
	s.site = serveMachine(t, m)
	c := s.clients(s.h2)
	s.post(t, apiv1connect.FunctionServiceRegisterProcedure, cartRegistration)
	s.start(t, c, "cart")
	s.worker = leaseFunction(t, c, "cart.v1")
	s.step = s.worker.mustAdvance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{
		{Ref: "callback", Kind: apiv1.CallKind_CALL_KIND_CALLBACK, Name: "callback", Key: "h", Validated: validated},
		{Ref: "submit", Kind: apiv1.CallKind_CALL_KIND_STEP, Name: "submit", Local: true}}}).Calls[1]
	res, err := c.tasks.IssueCallback(t.Context(), &apiv1.IssueCallbackRequest{TaskId: s.step.TaskId, Lease: s.step.Lease, Ref: "callback", Id: "h"})
	if err != nil {
		t.Fatal(err)
	}
	s.path = strings.TrimPrefix(res.Url, s.url)
	return s
}

func (s *callbackSite) want(status int, text, method, path, body string, header ...string) {
	s.t.Helper()
	if got, answer := s.visit(s.t, method, path, body, header...); got != status || !strings.Contains(answer, text) {
		s.t.Errorf("%s %s: got %d %q, want %d with %q", method, path, got, answer, status, text)
	}
}

// postAndDecide posts a body, and lets the worker send a note on it while the POST waits.
func (s *callbackSite) postAndDecide(body string, note apiv1.CallNote_Kind, status int, text string) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.want(status, text, "POST", s.path, body)
	}()
	s.decide(note)
	<-done
}

func (s *callbackSite) decide(note apiv1.CallNote_Kind) {
	s.worker.mustAdvance(&apiv1.AdvanceReport{Known: s.worker.nextPush().Entry, Notes: []*apiv1.CallNote{{Ref: "callback", Kind: note, Reason: "ok: is required"}}})
}

func TestCallbackCommitsOnlyItsFirstBodyAndItsFirstMismatch(t *testing.T) {
	s := serveCallbackSite(t, false)
	before := s.commits()
	task, _, _ := strings.Cut(s.path, ".")
	s.want(200, "&lt;b&gt;", "GET", s.path+"?json=%22%3Cb%3E%22", "")
	s.want(200, "", "HEAD", s.path, "")
	s.want(404, "does not exist", "POST", task+"."+strings.Repeat("0", 32), "{}")
	s.want(404, "Pass the callback's handle", "POST", task+".***", "{}")
	s.want(400, "body: must be valid JSON", "POST", s.path, "{", "Content-Type", "application/json")
	s.want(413, "", "POST", s.path, strings.Repeat("x", fsm.MaxRequestPayload+1))
	s.want(200, "has been recorded", "POST", s.path+"?ok=yes", "", "Accept", "text/html", "Content-Type", "application/x-www-form-urlencoded", "Origin", "null")
	s.want(204, "", "POST", s.path, `{ "ok": "yes" }`)
	if got := s.worker.nextPush(); got.Output != `{"ok":"yes"}` || got.Unvalidated || s.commits() != before+1 {
		t.Errorf("got %v after %d commits, want the first body after 1", got, s.commits()-before)
	}
	id, _ := fsm.ParseExecID(s.worker.task.ExecutionId)
	s.want(204, "", "POST", s.path, `{"ok":"no"}`)
	s.want(200, "with another response", "POST", s.path+"?ok=maybe", "", "Accept", "text/html", "Content-Type", "application/x-www-form-urlencoded")
	v, _ := s.Stale()
	if x, _ := v.Execution(id); x.Uncertain.DifferentInputs != 1 || s.commits() != before+2 {
		t.Errorf("got %+v after %d commits, want one listed repeat after 2", x.Uncertain, s.commits()-before)
	}
	s.lapAndArchive(id)
	s.want(204, "", "POST", s.path, `{}`)
	s.want(200, "already been used", "GET", s.path, "")
}

func TestPostToAValidatedCallbackReportsTheDecision(t *testing.T) {
	s := serveCallbackSite(t, true)
	s.postAndDecide(`{ "bad": "\u0041" }`, apiv1.CallNote_REJECTED_SIGNAL, 400, "ok: is required")
	s.hurry.Store(true)
	s.want(202, "", "POST", s.path, `{"bad":2}`)
	s.want(202, "", "POST", s.path, `{"bad":2}`)
	s.want(503, "not recorded", "POST", s.path, `{"ok":1}`)
	s.hurry.Store(false)
	s.decide(apiv1.CallNote_REJECTED_SIGNAL)
	s.postAndDecide(`{"ok":1}`, apiv1.CallNote_ACCEPTED, 204, "")
	s.worker.mustAdvance(&apiv1.AdvanceReport{Drops: []string{"callback"}})
	s.want(410, "expired: your response was received", "POST", s.path, `{"ok":1}`)
}

func TestCallbackTokenNeverEntersTheLog(t *testing.T) {
	s := serveCallbackSite(t, false)
	lease := fmt.Sprintf(`{"taskId":%q,"lease":"%d",`, s.step.TaskId, s.step.Lease)
	foreign := "/callbacks/00000000-0006-8000-8000-000000000001." + strings.Repeat("a", 32)
	output := fmt.Sprintf(`{"url":%q,"encoded":%q,"other":%q}`, s.path, strings.ReplaceAll(s.path, "/", "%2F"), foreign)
	s.post(t, apiv1connect.TaskServiceAppendLogsProcedure, lease+fmt.Sprintf(`"lines":[{"text":%q}]}`, s.path))
	s.post(t, apiv1connect.TaskServiceCheckpointProcedure, lease+fmt.Sprintf(`"number":1,"value":%q}`, output))
	s.worker.mustAdvance(&apiv1.AdvanceReport{Done: &apiv1.StepResult{TaskId: s.step.TaskId, Lease: s.step.Lease, Output: output}})
	s.want(204, "", "POST", s.path, output) // many services echo the URL
	_, token, _ := strings.Cut(s.path, ".")
	s.mu.Lock()
	defer s.mu.Unlock()
	if bytes.Contains(s.log, []byte(token)) || bytes.Count(s.log, []byte(".***")) != 7 || bytes.Count(s.log, []byte(foreign)) != 3 {
		t.Errorf("got the log %q, want only the execution's own tokens masked", s.log)
	}
}
