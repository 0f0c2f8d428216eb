package transport

import (
	"net/http"
	"strings"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

func TestLargeReadsGetRetryAfterWhenMemoryIsExhausted(t *testing.T) {
	t.Parallel()
	m := newMachine()
	m.after = func(time.Duration) <-chan time.Time { return time.After(0) }
	s := serveMachine(t, m)
	c := s.clients(s.h1)
	s.apply(t, c)
	small := s.start(t, c, "greet")
	large, err := c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Name: "greet", Input: `{"to":"` + strings.Repeat("x", wire.FreeRead) + `"}`})
	if err != nil {
		t.Fatal(err)
	}
	check := func(want int) {
		t.Helper()
		for procedure, body := range map[string]string{
			apiv1connect.ExecutionServiceListProcedure: `{"text":"x*"}`,
			apiv1connect.TaskServiceListProcedure:      `{"query":"input = '*y*'"}`,
			apiv1connect.ExecutionServiceGetProcedure:  `{"executionId":"` + large.ExecutionId + `"}`,
		} {
			if status, header, _ := s.post(t, procedure, body); status != want || want != http.StatusOK && header.Get("Retry-After") == "" {
				t.Errorf("%s: got %d, Retry-After %q, want %d", procedure, status, header.Get("Retry-After"), want)
			}
		}
		for _, path := range []string{"/api/workflow/search", "/api/tasks/search-v2", "/api/admin/task/mail", "/api/workflow/" + large.ExecutionId} {
			if status, _ := s.visit(t, "GET", path, ""); status != want {
				t.Errorf("%s: got %d, want %d", path, status, want)
			}
		}
	}
	release, err := s.server.reads.Exhaust()
	if err != nil {
		t.Fatal(err)
	}
	check(http.StatusTooManyRequests)
	if status, answer := s.visit(t, "GET", "/api/workflow/"+small, ""); status != http.StatusOK {
		t.Errorf("a small read: got %d %s, want 200", status, answer)
	}
	release()
	check(http.StatusOK)
}
