package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// ViewCost is the CPU time that all nodes spend on one command, or on one refresh of a page of the console.
type ViewCost struct {
	Name   string  `json:"name"`
	Millis float64 `json:"nodes_cpu_ms"`
}

// BulkCommand reports one run of a command with --query and otherwise default flags.
type BulkCommand struct {
	Executions int `json:"executions"`
	// FirstSeconds is the time until the first results are printed.
	FirstSeconds float64 `json:"first_output_seconds"`
	Seconds      float64 `json:"seconds"`
}

// viewRuns is the number of runs of each view. The cheapest counts, because snapshots and timers add to the others.
const viewRuns = 7

// examine measures the views. It pauses the failing step meanwhile, so that its retries take no CPU time.
func (x *incidentRun) examine(ctx context.Context) error {
	fmt.Fprintf(x.Talk, "%d orders: examining the incident\n", x.Orders)
	x.MemoryMB = megabytes(x.resident())
	page, err := x.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: x.olderHalf, Limit: 1})
	if err != nil || len(page.Executions) == 0 {
		return errors.Join(errors.New("find a stalled order"), err)
	}
	if _, err := x.client.Queues().Pause(ctx, &apiv1.PauseQueueRequest{Name: failingStep}); err != nil {
		return err
	}
	wait(ctx, 2*x.shop.timeout)
	x.awaitIdleNodes(ctx)
	for _, view := range []struct {
		name string
		show func(context.Context) error
	}{
		{"list --stalled", x.command("execution", "list", "--stalled")},
		{"why", x.command("execution", "why", page.Executions[0].Id)},
		{"doctor", x.command("doctor")},
		{"top", x.command("top")},
		{"Home", x.home},
	} {
		cost, err := x.cheapest(ctx, view.show)
		if err != nil {
			return fmt.Errorf("%s: %w", view.name, err)
		}
		x.Views = append(x.Views, ViewCost{view.name, float64(cost.Microseconds()) / 1000})
	}
	_, err = x.client.Queues().Resume(ctx, &apiv1.ResumeQueueRequest{Name: failingStep})
	return err
}

// awaitIdleNodes waits until the nodes use less than a fifth of a core, because the cost of a view includes all their other
// work. It gives up after stuckAfter, by which time every retry delay has ended.
func (x *incidentRun) awaitIdleNodes(ctx context.Context) {
	period := x.shortened(5 * time.Second)
	for began := time.Now(); time.Since(began) < stuckAfter && ctx.Err() == nil; {
		before := x.exactNodesCPU()
		if wait(ctx, period); x.exactNodesCPU()-before < period/5 {
			return
		}
	}
}

func (x *incidentRun) cheapest(ctx context.Context, show func(context.Context) error) (least time.Duration, err error) {
	for i := 0; i < viewRuns && err == nil && ctx.Err() == nil; i++ {
		before := x.exactNodesCPU()
		err = show(ctx)
		if cost := x.exactNodesCPU() - before; i == 0 || cost < least {
			least = cost
		}
	}
	return least, errors.Join(err, ctx.Err())
}

// command returns a function that runs the CLI. It accepts any exit code after a report of the stall, because doctor
// exits with its findings.
func (x *incidentRun) command(args ...string) func(context.Context) error {
	return func(context.Context) error {
		out, err := x.admin.Command(args...).CombinedOutput()
		if !bytes.Contains(out, []byte(checkoutFunction)) && !bytes.Contains(out, []byte(failingStep)) {
			return errors.Join(fmt.Errorf("the output does not name the stalled function or step: %s", out), err)
		}
		return nil
	}
}

// home sends the requests of the console's home page.
func (x *incidentRun) home(ctx context.Context) error {
	const failedCompensations = "status IN (COMPLETED, FAILED, TIMED_OUT, TERMINATED) AND failedCompensations > 0 AND updateTime > -7d"
	for _, query := range []string{"", "parkedCalls > 0", "stalled = true AND parkedCalls = 0", failedCompensations} {
		count := &apiv1.ListExecutionsRequest{Query: query, Limit: 1, Tally: true}
		if query != "" {
			count.Status = apiv1.Execution_PAUSED // The console asks for an empty page.
		}
		if _, err := x.client.Executions().List(ctx, count); err != nil {
			return err
		}
	}
	_, status := x.client.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	_, activity := x.client.Cluster().Activity(ctx, &apiv1.ActivityRequest{})
	_, queues := x.client.Queues().List(ctx, &apiv1.ListQueuesRequest{})
	return errors.Join(status, activity, queues)
}

// bulk runs an operation on the executions that a query selects.
func (x *incidentRun) bulk(ctx context.Context, operation, query string) (BulkCommand, error) {
	c, out, problems := x.admin.Command("execution", operation, "--query", query), &timedOutput{}, &bytes.Buffer{}
	c.Stdout, c.Stderr = out, problems
	began := time.Now()
	if err := runUntil(ctx, c); err != nil {
		return BulkCommand{}, fmt.Errorf("%s --query: %w: %s", operation, err, problems)
	}
	took := time.Since(began)
	return BulkCommand{len(resultLine.FindAllIndex(out.text, -1)), out.first.Sub(began).Seconds(), took.Seconds()}, nil
}

// runUntil runs a process, and kills it if ctx ends first.
func runUntil(ctx context.Context, c *exec.Cmd) error {
	if err := c.Start(); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Process.Kill() }) // An error means that the process has ended.
	defer stop()
	return c.Wait()
}

// resultLine matches a line that a bulk command prints for one execution.
var resultLine = regexp.MustCompile(`(?m)^.*[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}.*$`)

// timedOutput keeps the output of a process, and the time of its first byte.
type timedOutput struct {
	text  []byte
	first time.Time
}

func (o *timedOutput) Write(b []byte) (int, error) {
	if o.first.IsZero() {
		o.first = time.Now()
	}
	o.text = append(o.text, b...)
	return len(b), nil
}
