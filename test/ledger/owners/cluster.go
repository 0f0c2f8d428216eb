package owners

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/ledger/sandbox"
)

// pollInterval is short, because a scenario waits after each of its actions.
const pollInterval = 3 * time.Millisecond

// cluster is the sandbox of one scenario, with its workers. Its methods end the test at the first violation.
type cluster struct {
	Config
	sandbox.Sandbox
	t           *testing.T
	client      *pawl.Client
	seed        uint64
	forwardOnly bool
	ledger      ledger
	// running maps each release that has workers to the function that stops them.
	running map[*release]func()
	history []string
}

func (c *cluster) logf(format string, args ...any) {
	c.history = append(c.history, fmt.Sprintf(format, args...))
}

func (c *cluster) failf(format string, args ...any) {
	c.t.Helper()
	c.t.Fatalf("seed %d: %s\nforward-only: %t\n%s\nrepeat with: make ledger FAMILIES=owners SEEDS=%[1]d",
		c.seed, fmt.Sprintf(format, args...), c.forwardOnly, strings.Join(c.history, "\n"))
}

func (c *cluster) must(err error) {
	if c.t.Helper(); err != nil {
		c.failf("%v", err)
	}
}

// await polls until problem returns "".
func (c *cluster) await(ctx context.Context, problem func() string) {
	for start := time.Now(); ; {
		text := problem()
		switch violation, _ := c.ledger.status(); {
		case violation != "":
			c.failf("%s", violation)
		case text == "":
			return
		case time.Since(start) > c.Idle || !syncx.Sleep(ctx, max(pollInterval, time.Since(start)/10)):
			c.logOpenExecutions(ctx)
			c.failf("%s", text)
		}
	}
}

func (c *cluster) logOpenExecutions(ctx context.Context) {
	list, err := c.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Status: apiv1.Execution_RUNNING})
	c.must(err)
	for _, x := range list.Executions {
		why, err := c.client.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: x.Id})
		c.must(err)
		for _, reason := range why.Reasons {
			c.logf("why %s: %s", x.Id, reason.Text)
		}
	}
}

// settle waits until all expected effects have occurred, and no task is ready or leased.
func (c *cluster) settle(ctx context.Context) {
	c.await(ctx, func() string {
		if _, missing := c.ledger.status(); len(missing) > 0 {
			return fmt.Sprintf("stranded work: missing %s", strings.Join(missing, ", "))
		}
		if busy := c.busyQueues(ctx); len(busy) > 0 {
			return fmt.Sprintf("stranded work: busy queues: %v", busy)
		}
		return ""
	})
}

func (c *cluster) busyQueues(ctx context.Context) []*apiv1.Queue {
	list, err := c.client.Queues().List(ctx, &apiv1.ListQueuesRequest{})
	c.must(err)
	return slices.DeleteFunc(list.Queues, func(q *apiv1.Queue) bool { return q.Ready+q.Leased == 0 })
}

// start starts the workers of a release unless they are running, and waits until they have connected.
func (c *cluster) start(ctx context.Context, r *release) {
	if c.running[r] != nil {
		return
	}
	working, cancel := context.WithCancel(ctx)
	var workers sync.WaitGroup
	c.running[r] = func() { cancel(); workers.Wait() }
	for part := range r.parts() {
		w := r.newWorker(c.client, part, c.forwardOnly, &c.ledger)
		workers.Go(func() {
			if err := w.Run(working); err != nil {
				c.t.Errorf("seed %d: worker of %s: %v", c.seed, r.name, err)
			}
		})
	}
	c.awaitWorkers(ctx, r, len(r.parts()))
}

func (c *cluster) stop(ctx context.Context, r *release) {
	if stop := c.running[r]; stop != nil {
		stop()
		delete(c.running, r)
		c.awaitWorkers(ctx, r, 0)
	}
}

func (c *cluster) awaitWorkers(ctx context.Context, r *release, want int) {
	c.await(ctx, func() string {
		list, err := c.client.Workers().List(ctx, &apiv1.ListWorkersRequest{})
		c.must(err)
		got := len(slices.DeleteFunc(list.Workers, func(w *apiv1.Worker) bool { return !strings.HasPrefix(w.Name, r.name+"/") }))
		if got != want {
			return fmt.Sprintf("%s has %d workers, want %d", r.name, got, want)
		}
		return ""
	})
}

// skip moves the clock. The sandbox waits for the workers after each timer, so no lease expires.
func (c *cluster) skip(ctx context.Context, d time.Duration) {
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("%s/skip?by=%s&timeout=%s", c.Control, d, c.Idle), nil)
	c.must(err)
	resp, err := http.DefaultClient.Do(q)
	c.must(err)
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		c.failf("stranded work: skip %s: %s", d, body)
	}
}
