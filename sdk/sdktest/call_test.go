package sdktest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// shop takes orders, and answers while it is open.
type shop struct {
	*httptest.Server
	open    chan struct{}
	mu      sync.Mutex
	arrived map[string]int
}

func openShop(t *testing.T) *shop {
	s := &shop{open: make(chan struct{}), arrived: map[string]int{}}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		s.arrived[r.URL.RawQuery]++
		s.mu.Unlock()
		select {
		case <-s.open:
			_, _ = fmt.Fprintf(w, `{"order": %q}`, r.URL.RawQuery)
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *shop) orders() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.arrived)
}

func TestNoCallIsLostWithTheNodesThatMakeIt(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	s := openShop(t)
	c := sdktest.Start(t, 3, document(values{"name": "buy", "version": 1, "tasks": []values{
		{"name": "call", "taskReferenceName": "call", "type": "HTTP", "inputParameters": values{
			"uri": s.URL + "?${workflow.input.order}", "method": "GET", "readTimeOut": 600_000}},
	}, "outputParameters": values{"order": "${call.output.response.body.order}"}}))
	var all []*pawl.Execution[values]
	for i := range 30 {
		e, err := pawl.Definition[values, values]{Name: "buy"}.Start(t.Context(), c.Client, values{"order": fmt.Sprint("n", i)})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, e)
	}
	eventually(t, "all calls are under way", func() bool { return s.orders() == len(all) })
	first := c.Leader()
	c.Kill(first)
	second := c.Leader()
	c.Restart(first)
	c.Kill(3 - first - second) // the one that has not led
	close(s.open)
	c.Advance(time.Minute) // beyond the leases of the dead
	for i, e := range all {
		out, err := e.Wait(t.Context())
		if want := fmt.Sprint("n", i); err != nil || out["order"] != want {
			t.Errorf("got %v, %v; want order %s", out, err, want)
		}
	}
	same(t, c.Story(all[0].ID), `
		buy version 1: COMPLETED
		  call call attempt 1: COMPLETED
		`)
}

func TestAPollGoesOnWithAnotherNode(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	var calls atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"done": %v}`, calls.Add(1) == 4)
	}))
	defer s.Close()
	c := sdktest.Start(t, 3, taskType("watch", 0, 0, 0), document(values{"name": "watching", "version": 1, "tasks": []values{
		{"name": "watch", "taskReferenceName": "watch", "type": "HTTP_POLL", "inputParameters": values{"http_request": values{
			"uri": s.URL, "method": "GET", "terminationCondition": "$.output.response.body.done", "pollingInterval": 600}}},
	}, "outputParameters": values{"calls": "${watch.output.pollCount}", "done": "${watch.output.response.body.done}"}}))
	e := start(t, c, "watching")
	for polls := 1; polls < 4; polls++ {
		// Skipping time during a slow call would expire its lease, and the call would be repeated.
		eventually(t, fmt.Sprint("poll ", polls, " is recorded"), func() bool {
			res, err := c.Client.Executions().Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: e.ID, Tasks: true})
			return err == nil && len(res.Tasks) == 1 && strings.Contains(res.Tasks[0].Output, fmt.Sprint(`"pollCount":`, polls))
		})
		if polls == 2 {
			c.Kill(c.Leader())
		}
		c.Advance(10 * time.Minute)
	}
	if out, err := e.Wait(t.Context()); err != nil || out["calls"] != 4.0 || out["done"] != true {
		t.Errorf("got %v, %v; want it done after 4 calls", out, err)
	}
}
