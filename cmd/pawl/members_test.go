package main

import (
	"context"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// While a client starts executions, the cluster grows from one node to three, the first machine is lost
// with its disk and replaced, and then another node dies.
func TestClusterGrowsAndALostMachineIsReplacedUnderLoad(t *testing.T) {
	seed.SkipIfShort(t)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Stop)
	first, others := f.Nodes[0], f.Nodes[1:]
	first.Args[slices.Index(first.Args, "--expect")+1] = "1"
	up(t, ctx, f, first)
	c := newCrowd(t, ctx, f.Addresses())
	loaded, done := context.WithCancel(ctx)
	failed := make(chan error, 1)
	go func() {
		var err error
		for loaded.Err() == nil && err == nil {
			err = c.start(ctx)
		}
		failed <- err
	}()
	if err := f.Grow(ctx, others...); err != nil {
		t.Fatal(err)
	}
	if err := f.Replace(ctx, first); err != nil {
		t.Fatal(err)
	}
	if !others[0].Kill() {
		t.Error("n2 had ended before it was killed")
	}
	c.starts(t, ctx, 10)
	up(t, ctx, f, others[0])
	done()
	if err := <-failed; err != nil {
		t.Errorf("a client met %v", err)
	}
	c.check(t, ctx, f)
	t.Logf("%d executions", len(c.started))
}
