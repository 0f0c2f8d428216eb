package sdktest

import (
	"context"
	"errors"
	"fmt"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/internal/testcluster"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	patience = testcluster.Timeout
	look     = testcluster.PollInterval
)

// Cluster is a running test cluster, created by Start.
type Cluster struct {
	// Client is connected to the cluster and follows its leader. Use it for the workers under test.
	Client *pawl.Client

	t       testing.TB
	label   string // of the goroutines of the nodes, for pprof
	keys    string // the key directory; empty for an open cluster
	inner   *testcluster.Cluster
	log     *journal
	wire    *wire
	nodes   []*testcluster.Node
	losses  losses
	kit     kit
	workers workerSet
}

// clusters numbers the clusters of this process.
var clusters atomic.Int64

// Start runs a cluster of 1, 3 or 5 nodes, numbered from 0, and registers each of defs with
// pawl.Client.Apply. It returns when the cluster accepts writes.
//
// The cluster stops at the end of the test. The test fails if a node exited by itself or leaked
// goroutines, or if a loss requested with LoseNextCompletion did not occur. A failed test prints
// the nodes' last log lines. Workers that Work runs are stopped automatically; the test must stop
// any others.
func Start(t testing.TB, nodes int, defs ...string) *Cluster {
	t.Helper()
	return start(t, "", nodes, defs)
}

func start(t testing.TB, keys string, nodes int, defs []string) *Cluster {
	t.Helper()
	if nodes != 1 && nodes != 3 && nodes != 5 {
		t.Fatalf("sdktest: %d nodes; want 1, 3 or 5", nodes)
	}
	c := &Cluster{t: t, keys: keys, label: fmt.Sprintf("%s/%d", t.Name(), clusters.Add(1)), log: new(journal)}
	c.wire = newWire(&c.losses)
	c.losses.completions = c.completions
	var err error
	c.inner, err = testcluster.Start(testcluster.Config{
		Nodes: nodes, KeyDirectory: keys, Version: "sdktest", Label: c.label,
		Configure: func(i int, n *testcluster.Node) { n.Options.Log = c.log.logger(fmt.Sprint("node ", i)) },
		Failed:    func(node int, reason string) { t.Errorf("sdktest: node %d %s", node, reason) },
	})
	if err != nil {
		t.Fatalf("sdktest: start: %v\nlast log lines:\n%s", err, c.log.text())
	}
	c.nodes = c.inner.Nodes
	c.kit.ctx, c.kit.fail = context.WithCancelCause(context.Background())
	t.Cleanup(c.stop)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if c.Client, err = pawl.Dial(ctx, c.rootOptions()...); err != nil {
		t.Fatalf("sdktest: %v", err)
	}
	for _, def := range defs {
		if err := c.Client.Apply(ctx, []byte(def)); err != nil {
			t.Fatalf("sdktest: %v%s", err, problems(err))
		}
	}
	c.Leader()
	c.controlWorkers(ctx)
	return c
}

// problems lists what is wrong with a document.
func problems(err error) (list string) {
	var e *pawl.Error
	if errors.As(err, &e) {
		for _, p := range e.Problems {
			list += fmt.Sprintf("\n  %s: %s", p.Path, p.Message)
		}
	}
	return list
}

// Work runs a worker until the end of the test. The test fails if the worker returns an error.
// After Serve, Work returns when the worker has registered its declarations and taken over their queues.
func (c *Cluster) Work(w *pawl.Worker) { c.launch(context.Background(), w) }

// stop ends the cluster with its test.
func (c *Cluster) stop() {
	c.losses.check(c.t)
	c.kit.check(c.t)
	if c.Client != nil {
		c.Client.Close()
	}
	if err := c.inner.Stop(); err != nil {
		c.t.Errorf("sdktest: %v", err)
	}
	c.wire.cut("")
	if left := c.leaked(); left != "" {
		c.t.Errorf("sdktest: goroutines left behind:\n%s", left)
	}
	if c.t.Failed() {
		lines := c.log.text
		if c.kit.workers > 0 {
			lines = c.log.ofWorkers
		}
		c.t.Logf("sdktest: last log lines:\n%s", lines())
	}
}

// leaked gives the stacks of goroutines that nodes left behind.
func (c *Cluster) leaked() (left string) {
	await(func() bool {
		left = stacks(fmt.Sprintf("{%q:%q}", "testcluster", c.label))
		return left == ""
	})
	return left
}

// stacks gives the part of the goroutine profile that has the label.
func stacks(label string) string {
	var all, mine strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&all, 1); err != nil {
		return err.Error()
	}
	for stack := range strings.SplitSeq(all.String(), "\n\n") {
		if strings.Contains(stack, "# labels: "+label) {
			mine.WriteString(stack + "\n\n")
		}
	}
	return mine.String()
}

// await polls a condition until it holds. It returns false after patience.
func await(holds func() bool) bool { return testcluster.Await(holds) }
