package transport

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// lose cuts the machine off from the others.
func (m *machine) lose() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readFail = fsm.ErrAdrift
	m.fail = func(*fsm.Command) error { return fsm.ErrAdrift }
	close(m.adrift)
}

func TestNodeThatLosesTheOthersSendsAllClientsElsewhere(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	s.start(t, c, "greet")
	id := s.start(t, c, "hold")
	worker := openDesk(t, c, &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{"mail"}}, Credit: 2})
	worker.receive(func() bool { return len(worker.tasks) == 1 })
	session := openSession(t, c)
	session.send(&apiv1.SessionRequest{Waits: []*apiv1.SessionWait{{Call: 1, ExecutionId: id}}})
	until(t, "the session waits", func() bool { return s.waiting() == 1 })
	watch, err := c.executions.Watch(t.Context(), &apiv1.WatchExecutionRequest{ExecutionId: id})
	if err != nil {
		t.Fatal(err)
	}
	next(t, watch)
	waited := s.waitFor(t, c, id)

	s.lose()
	worker.receive(func() bool { return worker.away != nil })
	worker.finish()
	session.receive(func() bool { return session.away != nil })
	if err := session.stream.CloseRequest(); err != nil {
		t.Error(err)
	}
	if !session.receive(func() bool { return false }) {
		t.Error("the server did not close its side of the session")
	}
	if m := next(t, watch); m.GoElsewhere == nil || m.GoElsewhere.Reason != fsm.ErrAdrift.Error() {
		t.Errorf("a watch is told %v", m)
	}
	left := func(what string, err error) {
		t.Helper()
		if d, code := detail(t, err); d.Code != string(wire.CodeNoLeader) || code != connect.CodeUnavailable || !d.Definite {
			t.Errorf("%s: got %v", what, err)
		}
	}
	left("a wait under way", (<-waited).err)
	_, err = c.executions.Wait(t.Context(), &apiv1.WaitExecutionRequest{ExecutionId: id})
	left("a new wait", err)
	_, err = c.tasks.Poll(t.Context(), &apiv1.PollTasksRequest{Types: []string{"mail"}, TimeoutMillis: 60_000})
	left("a new poll", err)
	late := openDesk(t, c, &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "late", Queues: []string{"mail"}}, Credit: 1})
	late.receive(func() bool { return late.away != nil })
	late.finish()
}

func TestNodeThatLosesTheOthersEndsAParkedPoll(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	got := make(chan error, 1)
	go func() {
		_, err := c.tasks.Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "w", Types: []string{"mail"}, TimeoutMillis: 60_000})
		got <- err
	}()
	until(t, "the poll is parked", func() bool { return s.free() == 1 })
	s.lose()
	if d, _ := detail(t, <-got); d.Code != string(wire.CodeNoLeader) {
		t.Errorf("got %v", d)
	}
}

func TestNodeThatLosesTheOthersSaysSoOverREST(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	s := serve(t)
	s.lose()
	for _, call := range []string{"POST /api/workflow/greet", "GET /api/workflow/search", "POST /api/tasks"} {
		method, path, _ := strings.Cut(call, " ")
		body := `{"workflowInstanceId":"00000000-0008-8000-8000-000000000000","taskId":"00000000-0008-8000-8000-000000000001","status":"COMPLETED"}`
		req, err := http.NewRequestWithContext(t.Context(), method, s.url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		began := time.Now()
		res, err := s.h1.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		b, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode != http.StatusServiceUnavailable || res.Header.Get("Retry-After") != "1" || time.Since(began) > 5*time.Second {
			t.Errorf("%s: %d, Retry-After %q after %s: %s", call, res.StatusCode, res.Header.Get("Retry-After"), time.Since(began), b)
		}
	}
}
