package behaviour

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
)

// AtLeast gives the machine's State to the worker that makes HTTP calls.
func (w *world) AtLeast(context.Context, fsm.Position) (fsm.View, error) { return w.at(), nil }

// Stale does so too: in a world there is one node, and it is never behind.
func (w *world) Stale() (fsm.View, time.Duration) { return w.at(), 0 }

// Open gives a secret as it is: in a world none is sealed.
func (w *world) Open(_, sealed string) (string, error) { return sealed, nil }

// call makes the call of an HTTP task as a node does.
func (r *run) call(ref string) {
	r.w.t.Helper()
	policy, err := web.ParsePolicy("127.0.0.0/8")
	if err != nil {
		r.w.t.Fatal(err)
	}
	client := web.Client(policy)
	defer client.CloseIdleConnections()
	answer, done := builtin.HTTP(client, r.w).Do(r.w.t.Context(), r.w.lease(r.task(ref).ID))
	if !done {
		r.w.t.Fatalf("the call of %s has no answer", ref)
	}
	r.w.must(answer)
}

// says runs a server that answers each request alike.
func says(t *testing.T, status int, contentType, body string) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// B132: the answer of an HTTP task has the body as JSON, text or number, the status code
// and the headers; after a 204 it is COMPLETED with a null body.
func TestB132AnswerHasTheTypeOfItsBody(t *testing.T) {
	w := begin(t)
	w.define(flow("f", step("HTTP", "call", in(m{"http_request": m{"uri": "${workflow.input.uri}", "method": "GET"}}))))
	for _, x := range []struct {
		status     int
		kind, body string
		want       any
	}{
		{200, "application/json", `{"a": [1]}`, m{"a": l{1}}},
		{200, "text/plain", "plain words", "plain words"},
		{200, "application/json", "12.5", 12.5},
		{204, "text/plain", "", nil},
	} {
		r := w.start("f", m{"uri": says(t, x.status, x.kind, x.body)})
		r.call("call")
		r.want(fsm.Completed, "call COMPLETED")
		out := r.task("call").Output
		wantAt(t, out, "response.body", x.want)
		wantAt(t, out, "response.statusCode", x.status)
		wantAt(t, out, "response.headers.Content-Type", l{x.kind})
	}
}

// B133: a call with asyncComplete stays IN_PROGRESS after its answer, which is in its
// output; an update completes it and keeps the answer.
func TestB133AsyncCallWaitsForAnUpdate(t *testing.T) {
	w := begin(t)
	request := m{"uri": says(t, 202, "application/json", `{"job": 1}`), "method": "POST"}
	r := w.startFlow(flow("f", step("HTTP", "call", in(m{"http_request": request}), m{"asyncComplete": true}), simple("after")), nil)
	r.want(fsm.Running, "call SCHEDULED")
	r.call("call")
	r.want(fsm.Running, "call IN_PROGRESS")
	wantAt(t, r.task("call").Output, "response.statusCode", 202)
	w.pass(24 * time.Hour)
	r.want(fsm.Running, "call IN_PROGRESS")
	r.update("call", fsm.TaskStatusCompleted, m{"done": true})
	r.want(fsm.Running, "call COMPLETED", "after SCHEDULED")
	wantAt(t, r.task("call").Output, "response.body.job", 1)
	wantAt(t, r.task("call").Output, "done", true)
}

// B138: a long call is not repeated while it is running, even if the leader changes.
func TestB138LongCallIsMadeOnce(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", step("HTTP", "call", in(m{"http_request": m{"uri": "http://localhost/x", "method": "GET"}}))), nil)
	offer := func() []fsm.Leased {
		w.slot++
		slot := fsm.Slot{Node: node, Boot: 1, N: w.slot}
		return w.apply(&fsm.Entry{Offers: []fsm.Offer{{Slot: slot, Queue: "$http", Worker: "$builtin@node"}}}).Grants
	}
	first := offer()[0]
	for range 30 { // a minute, which is four times its lease
		w.pass(2 * time.Second)
		w.must(&fsm.ExtendLeases{Items: []fsm.Extension{{Task: first.Task, Lease: first.Lease}}})
		w.do(&fsm.BeginTerm{Node: node, Boot: 1, Gap: 1000})
		w.restore()
		w.must(decide(r))
		if again := offer(); len(again) > 0 {
			t.Fatalf("the call is made again: %s", again[0].Task)
		}
	}
	w.must(&fsm.CompleteTask{Task: first.Task, Lease: first.Lease})
	r.want(fsm.Completed, "call COMPLETED")
}
