package transport

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

func TestReadsUseTheCurrentTimeOnAnIdleCluster(t *testing.T) {
	t.Parallel()
	m := newMachine()
	m.now = func() fsm.Millis { v, _ := m.Stale(); return v.Time() + 3_600_000 }
	s := serveMachine(t, m)
	c := s.clients(s.h1)
	s.apply(t, c)
	s.start(t, c, "greet")
	for query, want := range map[string]int{"startTime > -10m": 0, "startTime < -10m": 1} {
		list, err := c.executions.List(t.Context(), &apiv1.ListExecutionsRequest{Query: query, Tally: true})
		if err != nil || len(list.Executions) != want || list.Statuses["RUNNING"] != int64(want) {
			t.Errorf("%s: got %v, %v, want %d executions", query, list, err, want)
		}
	}
	for path, want := range map[string]string{
		"/api/workflow/search?query=startTime>-10m":  `"totalHits":0`,
		"/api/tasks/search?query=scheduledTime<-10m": `"totalHits":1`,
		"/metrics": `"} 3600`, // the age of the oldest task in the queue
	} {
		if _, answer := s.visit(t, "GET", path, ""); !strings.Contains(answer, want) {
			t.Errorf("%s: got %s, want %s", path, answer, want)
		}
	}
}

func TestBlankSelectorsDoNotSelectEverything(t *testing.T) {
	t.Parallel()
	s := serve(t)
	c := s.clients(s.h1)
	s.apply(t, c)
	s.start(t, c, "greet")
	for _, procedure := range []string{apiv1connect.ExecutionServiceListProcedure, apiv1connect.TaskServiceListProcedure} {
		for body, want := range map[string]int{
			`{"query":" "}`: 400, `{"text":"\t"}`: 400, `{"text":"?!"}`: 400, `{"text":"\"\""}`: 400, `{"query":"workflowType STARTS_WITH ''"}`: 400,
			`{}`: 200, `{"query":"","text":"*"}`: 200,
		} {
			if status, _, answer := s.post(t, procedure, body); status != want {
				t.Errorf("%s %s: got %d %v, want %d", procedure, body, status, answer, want)
			}
		}
	}
	for _, c := range []struct{ method, path, body, want string }{
		{"GET", "/api/workflow/search?query=&freeText=", "", `"totalHits":1`},
		{"GET", "/api/workflow/search?query=%20&freeText=*", "", `"totalHits":1`},
		{"POST", "/api/workflow/greet/correlated", `[""]`, `{"":[]}`},
		{"POST", "/api/workflow/correlated/batch", `{"workflowNames":[""],"correlationIds":["","b","b"]}`, `{"":[],"b":[]}`},
	} {
		if _, answer := s.visit(t, c.method, c.path, c.body, "Content-Type", "application/json"); !strings.Contains(answer, c.want) {
			t.Errorf("%s %s: got %s, want %s", c.path, c.body, answer, c.want)
		}
	}
}
