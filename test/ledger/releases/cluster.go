package releases

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/ledger/sandbox"
)

const (
	// pollInterval is short, because a scenario waits after each of its actions.
	pollInterval = 10 * time.Millisecond
	// minSkip guarantees progress, because the cluster's time can lag behind the estimate.
	minSkip = 100 * time.Millisecond
)

// cluster is the sandbox of one scenario, with its workers. Its methods end the test if a request fails.
type cluster struct {
	Config
	sandbox.Sandbox
	t           *testing.T
	client      *pawl.Client
	host        *host
	bankAddress string
	// workers maps the name of each running release to its worker.
	workers map[string]*worker
	// skipped estimates how far the cluster's clock is ahead of real time.
	skipped time.Duration
	history []string
}

type worker struct {
	name, service string
	queues        []string
}

func (c *cluster) logf(format string, args ...any) {
	c.history = append(c.history, fmt.Sprintf(format, args...))
}

func (c *cluster) failf(format string, args ...any) {
	c.t.Helper()
	c.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(c.history, "\n"))
}

func (c *cluster) must(err error) {
	if c.t.Helper(); err != nil {
		c.failf("%v", err)
	}
}

// await polls until problem returns "".
func (c *cluster) await(ctx context.Context, problem func() string) {
	start := time.Now()
	for text := problem(); text != ""; text = problem() {
		if time.Since(start) > c.Idle || c.host.hasExited() || !syncx.Sleep(ctx, max(pollInterval, time.Since(start)/2)) {
			c.failf("%s", text)
		}
	}
}

// start starts the worker of a release unless it is running, and waits until it has connected.
func (c *cluster) start(ctx context.Context, r release, build string) {
	if c.workers[r.String()] != nil {
		return
	}
	w := &worker{name: c.host.newWorkerName(), service: r.Service}
	c.logf("start %s as %s with the build %q", r, w.name, build)
	c.workers[r.String()] = w
	c.must(c.host.send(hostCommand{w.name, c.Addr, build, c.bankAddress, &r}))
	// A worker may open separate streams for its functions and its steps.
	isFunction := func(queue string) bool { return strings.HasSuffix(queue, ".v1") }
	isStep := func(queue string) bool { return !isFunction(queue) }
	c.await(ctx, func() string {
		w.queues = c.queuesOf(ctx, w)
		if !slices.ContainsFunc(w.queues, isStep) || r.Service != billing && !slices.ContainsFunc(w.queues, isFunction) {
			return fmt.Sprintf("the worker of %s polls only %q", r, w.queues)
		}
		return ""
	})
}

// stop stops the worker of a running release, and waits until it has disconnected.
func (c *cluster) stop(ctx context.Context, name string) {
	w := c.workers[name]
	c.logf("stop %s", name)
	delete(c.workers, name)
	c.must(c.host.send(hostCommand{Worker: w.name}))
	c.await(ctx, func() string {
		if len(c.queuesOf(ctx, w)) > 0 {
			return "the worker of " + name + " has not stopped"
		}
		return ""
	})
}

func (c *cluster) stopAll(ctx context.Context) {
	for name := range c.workers {
		c.stop(ctx, name)
	}
}

func (c *cluster) queuesOf(ctx context.Context, w *worker) (queues []string) {
	list, err := c.client.Workers().List(ctx, &apiv1.ListWorkersRequest{})
	c.must(err)
	for _, listed := range list.Workers {
		if strings.HasPrefix(listed.Name, w.name) {
			queues = append(queues, listed.Queues...)
		}
	}
	return queues
}

// serves reports whether a worker for the orders polls a queue.
func (c *cluster) serves(queue string) bool {
	for _, w := range c.workers {
		if w.service != tickets && slices.Contains(w.queues, queue) {
			return true
		}
	}
	return false
}

// skipTo moves the clock to about the given time. It does not wait for the workers, because a ready task may have none.
func (c *cluster) skipTo(ctx context.Context, target time.Time) {
	by := max(time.Until(target)-c.skipped, 0) + minSkip
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("%s/skip?force=true&by=%s&timeout=%s", c.Control, by, c.Idle), nil)
	c.must(err)
	resp, err := http.DefaultClient.Do(q)
	c.must(err)
	defer resp.Body.Close()
	var reply struct {
		Time    time.Time
		Message string
	}
	if c.must(json.NewDecoder(resp.Body).Decode(&reply)); resp.StatusCode != http.StatusOK {
		c.failf("skip %s: %s", by, reply.Message)
	}
	c.skipped = time.Until(reply.Time)
}

// shell runs a command line, and logs it with its output.
func (c *cluster) shell(ctx context.Context, line string) (output string, exitCode int) {
	output, exitCode, err := c.Shell(ctx, line)
	c.must(err)
	c.logf("$ %s # exit code %d\n%s", line, exitCode, strings.TrimSpace(output))
	return output, exitCode
}
