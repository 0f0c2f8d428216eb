package upgrade

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

var released = flag.String("released", "", "the commits to upgrade from, comma separated; without one there is no test")

// firstRelease is the commit of 0.1.0, which keeps all executions in memory.
const firstRelease = "897863e"

const (
	// testLimit bounds the run without the builds, which takes a minute or so.
	testLimit = 5 * time.Minute
	// longestWait is the maximum time that a customer may wait for a response. A failover takes half a second on an
	// idle machine; the limit also allows for a stalled disk or several elections on a busy one.
	longestWait = 15 * time.Second
	// between is the number of orders that each customer starts between two node restarts.
	between = 15
)

// upgradeRun is a cluster whose nodes are upgraded and downgraded.
type upgradeRun struct {
	*fleet.Fleet
	load *load
	// These are nil if the released version does not archive executions.
	client *pawl.Client
	ledger *Ledger
}

// awaitHistory waits until no node lacks archived executions, as docs/upgrades.md requires before a node is stopped.
// Version 0.2.0 copies them up to five seconds after a snapshot. Until then, it fails starts with an idempotency key
// if the only node that has them is down.
func (j *upgradeRun) awaitHistory(t *testing.T, ctx context.Context) {
	t.Helper()
	for _, n := range j.Nodes {
		until(t, ctx, n.Name+" does not copy the missing history", func() bool { return n.HasHistory(ctx) })
	}
}

// stop stops a node for a rolling restart.
func stop(t *testing.T, n *fleet.Node) {
	t.Helper()
	if code := n.Stop(); code != guard.ExitOK {
		t.Fatalf("%s exited with %d after SIGTERM: %s", n.Name, code, n.LastLog())
	}
}

// to restarts nodes with another binary, one by one. Each node stays down until it cannot catch up from the log, so
// that it receives a snapshot from a node that may run another version.
func (j *upgradeRun) to(t *testing.T, ctx context.Context, p program, nodes ...*fleet.Node) {
	t.Helper()
	for _, n := range nodes {
		j.awaitHistory(t, ctx)
		stop(t, n)
		j.load.more(t, ctx, between) // two nodes do the work
		must(t, j.CompactLogs(ctx))
		before := n.SnapshotsInstalled()
		n.Program = p.pawl
		if err := j.Start(ctx, n); err != nil {
			t.Fatal(err)
		}
		if n.SnapshotsInstalled() == before {
			t.Errorf("%s was sent no snapshot", n.Name)
		}
		j.load.more(t, ctx, between)
	}
}

// version waits until all nodes have the given State version.
func (j *upgradeRun) version(t *testing.T, ctx context.Context, want fsm.Version) {
	t.Helper()
	for _, n := range j.Nodes {
		until(t, ctx, n.Name+" does not get the newest version", func() bool { return status(t, ctx, j.Fleet, n).StateVersion == uint32(want) })
	}
}

// written reports whether a node has a snapshot with the newest State version. The released binary must distinguish
// such a snapshot from a damaged one.
func written(t *testing.T, n *fleet.Node) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Dir, "raft", "snap", "*.snap"))
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(files, func(name string) bool {
		b, err := os.ReadFile(name) // the file may have just been deleted
		return err == nil && binary.LittleEndian.Uint16(b[8:]) == uint16(fsm.Newest)
	})
}

// newFleet prepares nodes that run a program. It does not start them. A failed test keeps their directory.
func newFleet(t *testing.T, nodes int, p program) *fleet.Fleet {
	t.Helper()
	dir, err := os.MkdirTemp("", "pawl-upgrade-")
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the logs and data of the nodes are in %s", dir)
		} else {
			must(t, os.RemoveAll(dir))
		}
	})
	f, err := fleet.New(dir, nodes, "fast")
	must(t, err)
	t.Cleanup(f.Stop)
	f.Program = p.pawl
	f.Set("--log-level", "info")
	for _, n := range f.Nodes {
		n.Program = p.pawl
	}
	return f
}

func dial(t *testing.T, ctx context.Context, f *fleet.Fleet) *pawl.Client {
	t.Helper()
	c, err := pawl.Dial(ctx, f.ClientOptions()...)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// archiveEarly makes the cluster archive an execution one second after its end.
func archiveEarly(t *testing.T, ctx context.Context, c *pawl.Client) {
	t.Helper()
	_, err := c.Retention().SetMemory(ctx, &apiv1.SetMemoryRequest{Seconds: 1})
	must(t, err)
}

// changeHistory deletes and restarts archived executions and adds new ones, and then checks every node.
func (j *upgradeRun) changeHistory(t *testing.T, ctx context.Context) {
	t.Helper()
	if j.ledger == nil {
		return
	}
	must(t, j.ledger.Change(ctx, j.client, 4, 2))
	must(t, j.ledger.Add(ctx, j.client, 6))
	// Older versions can start a second execution for a key while the first is being archived.
	j.load.more(t, ctx, 2*between)
	for _, n := range j.Nodes {
		var err error
		until(t, ctx, n.Name+" stays unavailable", func() bool { // as during an election
			err = j.ledger.Check(ctx, j.HTTPClient(), n.Client)
			failed, ok := errors.AsType[*connect.Error](err)
			return !ok || failed.Code() != connect.CodeUnavailable && failed.Code() != connect.CodeUnknown
		})
		if err != nil {
			t.Fatalf("%s: %v", n.Name, err)
		}
	}
}

// restore checks a cluster that is restored from the backup, which both versions have written. These nodes compact
// their log before its upload, so the restore needs a full backup. A new leader starts one without a backoff.
func (j *upgradeRun) restore(t *testing.T, ctx context.Context, now program) {
	t.Helper()
	if j.ledger == nil {
		return
	}
	leader, err := j.Leader(ctx)
	must(t, err)
	stop(t, leader)
	must(t, j.Start(ctx, leader))
	j.Program = now.pawl
	restored, err := j.Restore(ctx)
	must(t, err)
	defer restored.Kill()
	if err := j.ledger.Check(ctx, j.HTTPClient(), restored.Client); err != nil {
		t.Errorf("the restored cluster: %v", err)
	}
}

func TestNodesAreUpgradedOneByOneAndGoBack(t *testing.T) {
	if *released == "" {
		t.Skip("builds released commits, -released COMMIT,COMMIT: make upgrade")
	}
	now := currentProgram(t)
	for commit := range strings.SplitSeq(*released, ",") {
		t.Run(commit, func(t *testing.T) {
			old := releasedProgram(t, commit)
			t.Parallel() // after the build, which would slow the servers of the other commits down
			upgradeFrom(t, old, now, !strings.HasPrefix(commit, firstRelease))
		})
	}
}

// upgradeFrom upgrades a cluster, downgrades it, upgrades it again and secures it. archives states whether the old
// program has archived history and backups.
func upgradeFrom(t *testing.T, old, now program, archives bool) {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	f := newFleet(t, 3, old)
	if archives {
		must(t, f.EnableBackup())
	}
	must(t, f.Start(ctx))
	j := &upgradeRun{Fleet: f, load: begin(t, f, map[string]program{"old": old, "new": now})}
	if archives {
		j.client, j.ledger = dial(t, ctx, f), &Ledger{}
		archiveEarly(t, ctx, j.client)
		must(t, j.ledger.Add(ctx, j.client, 30))
	}
	j.load.more(t, ctx, between)
	j.changeHistory(t, ctx)

	j.to(t, ctx, now, f.Nodes[:2]...)
	j.functionsRefused(t, ctx)
	j.changeHistory(t, ctx)
	j.to(t, ctx, old, f.Nodes[2]) // one of the upgraded nodes is the leader meanwhile
	j.awaitHistory(t, ctx)
	leader, err := f.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if !leader.Kill() {
		t.Fatalf("%s had ended before it was killed: %s", leader.Name, leader.LastLog())
	}
	j.load.more(t, ctx, between)
	if err := f.Start(ctx, leader); err != nil {
		t.Fatal(err)
	}
	j.to(t, ctx, old, f.Nodes[:2]...)

	j.to(t, ctx, now, f.Nodes...)
	j.version(t, ctx, fsm.Newest)
	j.functionRuns(t, ctx)
	until(t, ctx, "no snapshot of the newest version", func() bool { return written(t, f.Nodes[0]) })
	for range 2 { // an operator may try again
		j.refused(t, ctx, old)
	}
	j.changeHistory(t, ctx)
	j.secure(t, ctx, now)
	j.changeHistory(t, ctx)
	j.load.judge(t, ctx, longestWait)
	j.restore(t, ctx, now)
}

// refused starts a node with an old binary to which it cannot be downgraded. The attempt must do no harm.
func (j *upgradeRun) refused(t *testing.T, ctx context.Context, old program) {
	t.Helper()
	n := j.Nodes[0]
	stop(t, n)
	upgraded := n.Program
	n.Program = old.pawl
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	if code, err := n.Ended(ctx); err != nil || code != guard.ExitVersion {
		t.Errorf("the older program ends with %d, %v, want %d: %s", code, err, guard.ExitVersion, n.LastLog())
	}
	n.Program = upgraded
	if err := j.Start(ctx, n); err != nil {
		t.Fatal(err)
	}
}
