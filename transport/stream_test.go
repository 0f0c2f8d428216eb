package transport

import (
	"bufio"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/service"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

func leaseOne(t *testing.T, c *clients, queue string) *apiv1.LeasedTask {
	t.Helper()
	polled, err := c.tasks.Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "w", Types: []string{queue}, TimeoutMillis: 5000})
	if err != nil || len(polled.Tasks) != 1 {
		t.Fatalf("poll: %v, %v", polled, err)
	}
	return polled.Tasks[0]
}

func appendChunks(t *testing.T, c *clients, l *apiv1.LeasedTask, number uint64, chunks ...string) {
	t.Helper()
	if _, err := c.tasks.AppendChunks(t.Context(), &apiv1.AppendChunksRequest{TaskId: l.TaskId, Lease: l.Lease, Number: number, Chunks: chunks}); err != nil {
		t.Fatal(err)
	}
}

// openEvents requests server-sent events. next returns the next event, without the fields taskId and time.
func openEvents(t *testing.T, s *site, path string, header ...string) (next func() string) {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+path, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := s.h1.Do(r)
	if err != nil || resp.Header.Get("Content-Type") != wire.EventStream {
		t.Fatalf("got %v and %v, want an event stream", resp, err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	lines, variable := bufio.NewScanner(resp.Body), regexp.MustCompile(`"(taskId|time)":"[^"]+",`)
	next = func() string {
		var event []string
		for lines.Scan() && lines.Text() != "" {
			event = append(event, variable.ReplaceAllString(lines.Text(), ""))
		}
		return strings.Join(event, "|")
	}
	if got := next(); got != "retry: 500" {
		t.Fatalf("got %q, want the reconnection time", got)
	}
	return next
}

func wantEvents(t *testing.T, next func() string, events ...string) {
	t.Helper()
	for _, want := range events {
		if got := next(); got != want {
			t.Fatalf("got the event %q, want %q", got, want)
		}
	}
}

func TestServerSentEventsFollowAndResumeAStream(t *testing.T) {
	t.Parallel()
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	path := "/streams/" + s.start(t, c, "greet")
	live := openEvents(t, s, path)
	wantEvents(t, live, ": keep-alive")
	l := leaseOne(t, c, "mail")
	appendChunks(t, c, l, 1, `"a<b"`, "{\n \"n\": 2\r\n}")
	second := `id: 2|data: {"cursor":2,"ref":"m","attempt":1,"data":{"n":2}}`
	wantEvents(t, live, `id: 1|data: {"cursor":1,"ref":"m","attempt":1,"first":true,"data":"a<b"}`, second)
	if _, err := c.tasks.Complete(t.Context(), &apiv1.CompleteTaskRequest{TaskId: l.TaskId, Lease: l.Lease}); err != nil {
		t.Fatal(err)
	}
	end := `event: end|id: end|data: {"status":"COMPLETED"}`
	wantEvents(t, live, end, "")
	wantEvents(t, openEvents(t, s, path+"?after=1"), second, end, "")
	wantEvents(t, openEvents(t, s, path+"?after=1", "Last-Event-ID", "2"), end, "")

	for target, want := range map[string]int{
		path + "?after=end": 204, path + "?after=3": 400, path + "?after=-1": 400, "/streams/nonsense": 400,
		"/streams/00000000-ffff-8000-8000-000000000000": 404,
	} {
		if got, answer := s.visit(t, "GET", target, ""); got != want {
			t.Errorf("%s: got %d %s, want %d", target, got, answer, want)
		}
	}
}

func TestEventSourceReconnectsToANodeThatIsShuttingDown(t *testing.T) {
	t.Parallel()
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	path := "/streams/" + s.start(t, c, "hold")
	open := openEvents(t, s, path)
	wantEvents(t, open, ": keep-alive")
	s.server.Drain()
	wantEvents(t, open, ": keep-alive", "")
	wantEvents(t, openEvents(t, s, path, "Accept", wire.EventStream), `event: failure|data: {"code":"draining","message":"the node is shutting down"}`, "")
	if got, answer := s.visit(t, "GET", path, ""); got != http.StatusServiceUnavailable {
		t.Errorf("another client got %d %s, want 503", got, answer)
	}
}

func TestStreamReportsDeletedChunksAndADeletedExecution(t *testing.T) {
	t.Parallel()
	const count = 70
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	id := s.start(t, c, "greet")
	l, large := leaseOne(t, c, "mail"), strconv.Quote(strings.Repeat("x", fsm.MaxAppendBytes-2))
	for i := range uint64(count) {
		appendChunks(t, c, l, i+1, large)
	}
	stream, err := c.executions.Stream(t.Context(), &apiv1.StreamExecutionRequest{ExecutionId: id, After: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	for after := uint64(2); after < count; {
		if !stream.Receive() || len(stream.Msg().Chunks) != 1 {
			t.Fatalf("after %d: got %v, want a message with one large chunk", after, stream.Err())
		}
		chunk := stream.Msg().Chunks[0]
		if chunk.Cursor != after+chunk.Missed+1 || (chunk.Missed > 0) != (after == 2) {
			t.Fatalf("after %d: got the cursor %d with %d missed", after, chunk.Cursor, chunk.Missed)
		}
		after = chunk.Cursor
	}
	if _, err := c.executions.Delete(t.Context(), &apiv1.DeleteExecutionRequest{ExecutionId: id, Force: true}); err != nil {
		t.Fatal(err)
	}
	if !stream.Receive() || !stream.Msg().Ended || stream.Msg().Status != service.DeletedStatus {
		t.Errorf("got %v and %v, want the end of a deleted execution", stream.Msg(), stream.Err())
	}
}

func TestSecretsAreMaskedInChunks(t *testing.T) {
	t.Parallel()
	s := serve(t)
	c := s.clients(s.h2)
	setUpSecrets(t, c)
	id := s.start(t, c, "secretive")
	appendChunks(t, c, leaseOne(t, c, "quiet"), 1, `"the key is s3cret"`)
	if got := openEvents(t, s, "/streams/"+id)(); !strings.HasSuffix(got, `"data":"the key is ***"}`) {
		t.Errorf("got %s, want a masked chunk", got)
	}
}

func TestStreamPermissions(t *testing.T) {
	t.Parallel()
	s := serveEnforced(t)
	id, _ := s.run("greet")
	own := s.as(s.account("own", access.RoleWorker, "mail"))
	l := leaseOne(t, own, "mail")
	other := s.as(s.account("other", access.RoleWorker, "sms"))
	_, err := other.tasks.AppendChunks(t.Context(), &apiv1.AppendChunksRequest{TaskId: l.TaskId, Lease: l.Lease, Number: 1, Chunks: []string{"1"}})
	if connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("a worker of another queue got %v, want permission_denied", err)
	}
	appendChunks(t, own, l, 1, "2")

	token := s.account("person", access.RoleViewer)
	cookie := gate.SessionCookie + "=" + token
	for _, site := range []string{"cross-site", "same-site", ""} {
		if got, answer := s.visit(t, "GET", "/streams/"+id, "", "Cookie", cookie, "Sec-Fetch-Site", site); got != http.StatusUnauthorized {
			t.Errorf("the cookie from %q: got %d %s, want 401", site, got, answer)
		}
	}
	next := openEvents(t, s.site, "/streams/"+id, "Cookie", cookie, "Sec-Fetch-Site", "same-origin")
	wantEvents(t, next, `id: 1|data: {"cursor":1,"ref":"m","attempt":1,"first":true,"data":2}`)
	s.revoke(token)
	if got := next(); !strings.HasPrefix(got, `event: failure|data: {"code":"unauthenticated"`) || next() != "" {
		t.Errorf("got %q after the revocation, want a failure and the end of the response", got)
	}
}
