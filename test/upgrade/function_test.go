package upgrade

import (
	"context"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
)

var (
	double    = pawl.NewStep("upgrade_double", func(_ context.Context, n int) (int, error) { return 2 * n, nil })
	quadruple = pawl.NewFunction("upgrade_quadruple", func(c *pawl.Context, n int) (int, error) {
		return double.Call(c, double.Must(c, n))
	})
)

// functionsRefused tries to start a function and a job on each node of a cluster that still has an old member.
func (j *upgradeRun) functionsRefused(t *testing.T, ctx context.Context) {
	t.Helper()
	for _, n := range j.Nodes {
		c, err := pawl.Dial(ctx, j.ClientOptions(pawl.WithAddresses(n.Client))...)
		must(t, err)
		_, err = quadruple.Start(ctx, c, 1)
		if err == nil || !strings.HasPrefix(err.Error(), "register function") ||
			!strings.Contains(err.Error(), "all nodes are upgraded") && !strings.Contains(err.Error(), "upgrade all its nodes") {
			t.Errorf("%s: got %v, want a refusal of the function that asks for an upgrade", n.Name, err)
		}
		if _, err := double.Start(ctx, c, 1); err == nil {
			t.Errorf("%s accepted a job", n.Name)
		}
		c.Close()
	}
	j.load.more(t, between)
	for _, n := range j.Nodes {
		if !n.Running() {
			t.Fatalf("%s stopped after a function was refused: %s", n.Name, n.LastLog())
		}
	}
}

// onlyStepsAreServed checks the current SDK on a cluster that supports only version 1 of the function protocol.
// A worker with a function must stop, whichever node it connects to. A worker with only a step must work.
func (j *upgradeRun) onlyStepsAreServed(t *testing.T, ctx context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, testwait.Timeout)
	defer cancel()
	for _, n := range j.Nodes {
		c := dial(t, ctx, j.Fleet, pawl.WithAddresses(n.Client), pawl.WithDiscovery(false))
		w := pawl.NewWorker(c)
		w.Add(quadruple, double)
		if err := w.Run(ctx); err == nil || !strings.Contains(err.Error(), "upgrade") {
			t.Errorf("%s: the worker returned %v, want an error that asks for an upgrade", n.Name, err)
		}
		c.Close()
	}
	c := dial(t, ctx, j.Fleet)
	defer c.Close()
	w, stopped := pawl.NewWorker(c), make(chan error, 1)
	w.Add(double)
	go func() { stopped <- w.Run(ctx) }()
	job, err := double.Start(ctx, c, 3)
	must(t, err)
	if got, err := job.Wait(ctx); got != 6 || err != nil {
		t.Errorf("the job returned %d, %v; want 6", got, err)
	}
	cancel()
	must(t, <-stopped)
}

// functionRuns runs a function with the current SDK.
func (j *upgradeRun) functionRuns(t *testing.T, ctx context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, testwait.Timeout)
	defer cancel()
	c := dial(t, ctx, j.Fleet)
	defer c.Close()
	w, stopped := pawl.NewWorker(c), make(chan error, 1)
	w.Add(quadruple, double)
	go func() { stopped <- w.Run(ctx) }()
	run, err := quadruple.Start(ctx, c, 3)
	must(t, err)
	if got, err := run.Wait(ctx); got != 12 || err != nil {
		t.Errorf("the function returned %d, %v; want 12", got, err)
	}
	cancel()
	must(t, <-stopped)
}
