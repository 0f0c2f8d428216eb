package upgrade

import (
	"cmp"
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
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

var (
	programDir = flag.String("programs", "", `absolute path of the directory that "make upgrade-build" writes`)
	selection  = flag.String("releases", "", "the releases to upgrade from, separated by spaces")
)

// releases maps each release in upgrade.mk to its newest State version.
var releases = map[string]fsm.Version{
	"0.1.0": fsm.Version1, "0.2.0": fsm.Version7, "0.3.0": fsm.Version12, "0.4.0": fsm.Version17, "0.5.0": fsm.Version18, "0.6.0": fsm.Version19,
}

const (
	// pace is the time between two orders of a customer. Two clusters with this load must not saturate two cores.
	pace = 100 * time.Millisecond
	// between is the number of orders that each customer starts between two node restarts.
	between = 15
	// testLimit bounds the run for one release, which takes up to eight minutes beside another on two slow cores.
	testLimit = 15 * time.Minute
	// longestWait is the maximum time that a customer may wait for a response. A failover takes about a second.
	longestWait = 5 * time.Second
	// restoreLimit allows for the next full backup and its restore, but not for a long backoff.
	restoreLimit = 30 * time.Second
)

// program holds the paths of the executables that build.sh has built for one version.
type program struct {
	pawl     string
	customer string
	workers  map[string]string // the conformance programs by language; they exist since 0.3.0
	agents   map[string]string // the agent programs by language; they exist since 0.4.0
	version  fsm.Version       // the newest State version
}

// programOf returns the executables of a release, or of this checkout for "current".
func programOf(t *testing.T, version string) program {
	if releases[version] == 0 && version != "current" {
		t.Fatalf("the table of releases lacks %q", version)
	}
	path := func(name string) string { return filepath.Join(*programDir, version, name) }
	return program{pawl: path("pawl"), customer: path("customer"), workers: map[string]string{
		"go": path("functions"), "python": path("functions-python"), "typescript": path("functions-typescript"),
	}, agents: map[string]string{"python": path("agents-python"), "typescript": path("agents-typescript")}, version: cmp.Or(releases[version], fsm.Newest)}
}

// forwardWorker returns the path of the worker for the functions of package forward.
func (p program) forwardWorker(language string) string {
	return filepath.Join(filepath.Dir(p.pawl), "forward-"+language)
}

// hasForwardOnly reports whether the version has forward-only functions, namespaces and the LangChain adapter.
func (p program) hasForwardOnly() bool { return p.version >= releases["0.6.0"] }

// archives reports whether the version has history files, retention rules and backups.
func (p program) archives() bool { return p.version >= fsm.Version3 }

// hasBuilds reports whether the version has pinned builds, parked calls and repairable batches.
func (p program) hasBuilds() bool { return p.version >= releases["0.5.0"] }

// hasInteractions reports whether the version has entities, requests, callbacks, agents and recordings.
func (p program) hasInteractions() bool { return p.version >= fsm.InlineSteps }

// needsExtraWaits reports whether docs/upgrades.md requires more than readiness between two restarts.
func (p program) needsExtraWaits() bool { return p.version <= releases["0.3.0"] }

// upgradeRun is a cluster whose nodes are upgraded and downgraded.
type upgradeRun struct {
	*fleet.Fleet
	old  program
	load *load
	// These are nil if the released version does not archive executions.
	client *pawl.Client
	ledger *Ledger
	// These are nil if the released version has no functions and policies.
	functions *openFunctions
	policy    *tenantPolicy
	agents    *openAgents // nil if the released version has no agents
	orders    *openOrders // nil if the released version has no forward-only functions
}

// awaitClients waits until a node other than next has run for 30 seconds, as docs/upgrades.md requires. The Go SDK up to
// 0.3.0 may ignore a restarted node for that long, even if no other node is available.
func (j *upgradeRun) awaitClients(t *testing.T, next *fleet.Node) {
	t.Helper()
	if !j.old.needsExtraWaits() {
		return
	}
	testwait.Until(t, "a node that released clients use", func() bool {
		for _, n := range j.Nodes {
			started, err := os.Stat(n.Dir + ".pid")
			if must(t, err); n != next && time.Since(started.ModTime()) > 30*time.Second {
				return true
			}
		}
		return false
	})
}

// awaitSafeToStop waits until all nodes are ready, as docs/upgrades.md requires. Only nodes of releases up to 0.3.0
// need a separate wait for their history.
func (j *upgradeRun) awaitSafeToStop(t *testing.T, ctx context.Context) {
	t.Helper()
	for _, n := range j.Nodes {
		must(t, n.Ready(ctx))
		if n.Program == j.old.pawl && j.old.needsExtraWaits() {
			testwait.Until(t, n.Name+" to copy the missing history", func() bool { return n.HasHistory(ctx) })
		}
	}
}

// restart starts a node. Since 0.4.0, a node must have its complete history as soon as it is ready.
func (j *upgradeRun) restart(t *testing.T, ctx context.Context, n *fleet.Node) {
	t.Helper()
	must(t, j.Start(ctx, n))
	if n.Program == j.old.pawl && j.old.needsExtraWaits() {
		return
	}
	if missing := status(t, ctx, j.Fleet, n).GetHistory().GetMissing(); missing > 0 {
		t.Fatalf("%s is ready, but is missing the history of %d log entries", n.Name, missing)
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
		j.awaitSafeToStop(t, ctx)
		j.awaitClients(t, n)
		stop(t, n)
		j.load.more(t, between) // two nodes do the work
		must(t, j.CompactLogs(ctx))
		before := n.SnapshotsInstalled()
		n.Program = p.pawl
		j.restart(t, ctx, n)
		if n.SnapshotsInstalled() == before {
			t.Errorf("%s was sent no snapshot", n.Name)
		}
		j.load.more(t, between)
	}
}

// version waits until all nodes have the given State version.
func (j *upgradeRun) version(t *testing.T, ctx context.Context, want fsm.Version) {
	t.Helper()
	for _, n := range j.Nodes {
		testwait.Until(t, n.Name+" to reach the State version", func() bool { return status(t, ctx, j.Fleet, n).StateVersion == uint32(want) })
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
	f, err := fleet.New(dir, nodes, "lan")
	must(t, err)
	t.Cleanup(f.Stop)
	f.Program = p.pawl
	f.Set("--log-level", "info")
	for _, n := range f.Nodes {
		n.Program = p.pawl
	}
	return f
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
	j.load.more(t, between*2)
	for _, n := range j.Nodes {
		var err error
		testwait.Until(t, n.Name+" to become available", func() bool { // as during an election
			err = j.ledger.Check(ctx, j.HTTPClient(), n.Client)
			failed, ok := errors.AsType[*connect.Error](err)
			return !ok || failed.Code() != connect.CodeUnavailable && failed.Code() != connect.CodeUnknown
		})
		if err != nil {
			t.Fatalf("%s: %v", n.Name, err)
		}
	}
}

// restore checks a cluster that is restored from the backup, which both versions have written. These nodes may
// compact their log before its upload, in which case the restore needs a full backup.
func (j *upgradeRun) restore(t *testing.T, ctx context.Context, now program) {
	t.Helper()
	if j.ledger == nil {
		return
	}
	j.Program = now.pawl
	limited, cancel := context.WithTimeout(ctx, restoreLimit)
	defer cancel()
	restored, err := j.Restore(limited)
	must(t, err)
	defer restored.Kill()
	if err := j.ledger.Check(ctx, j.HTTPClient(), restored.Client); err != nil {
		t.Errorf("the restored cluster: %v", err)
	}
	checkCounter(t, ctx, dial(t, ctx, j.Fleet, pawl.WithAddresses(restored.Client)))
	if j.policy != nil {
		j.policy.checkRestored(t, ctx, dial(t, ctx, j.Fleet, pawl.WithAddresses(restored.Client)))
		j.policy.checkRelease(t, ctx, j.client)
	}
}

func TestNodesAreUpgradedOneByOneAndGoBack(t *testing.T) {
	if *programDir == "" || *selection == "" {
		t.Skip(`run "make upgrade"`)
	}
	for name := range strings.FieldsSeq(*selection) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			upgradeFrom(t, programOf(t, name), programOf(t, "current"))
		})
	}
}

// upgradeFrom upgrades a cluster, rolls it back, upgrades it again, secures it and restores its backup.
func upgradeFrom(t *testing.T, old, now program) {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	f := newFleet(t, 3, old)
	if old.archives() {
		must(t, f.EnableBackup())
	}
	publicURL := []string{"PAWL_PUBLIC_URL=http://" + f.Nodes[0].Client}
	if old.hasInteractions() {
		f.NodeVariables = publicURL
	}
	must(t, f.Start(ctx))
	j := &upgradeRun{Fleet: f, old: old}
	j.startSDKWork(t, ctx) // Importing the agent frameworks takes seconds of CPU time, so the load starts later.
	j.load = begin(t, f, map[string]program{"old": old, "new": now})
	if old.archives() {
		j.client, j.ledger = dial(t, ctx, f), &Ledger{}
		archiveEarly(t, ctx, j.client)
		must(t, j.ledger.Add(ctx, j.client, 30))
	}
	if old.version >= fsm.Policies {
		j.version(t, ctx, old.version)
		j.functions, j.policy = startFunctions(t, ctx, f, old), newTenantPolicy(t, ctx, j.client)
	}
	j.load.more(t, between)
	j.changeHistory(t, ctx)

	j.to(t, ctx, now, f.Nodes[:2]...)
	j.checkMixedCluster(t, ctx)
	j.checkOrders(t, ctx)
	j.changeHistory(t, ctx)
	j.to(t, ctx, old, f.Nodes[2]) // An upgraded node is the leader from now on, so it serves the next check.
	j.checkMixedCluster(t, ctx)
	j.killLeader(t, ctx)
	j.to(t, ctx, old, f.Nodes[:2]...)
	j.checkOrders(t, ctx)

	f.NodeVariables = publicURL
	j.to(t, ctx, now, f.Nodes...)
	f.NodeVariables = nil
	j.version(t, ctx, fsm.Newest)
	j.functionRuns(t, ctx)
	j.interactionsWork(t, ctx)
	if j.functions != nil {
		j.functions.finish(t, ctx, now)
		j.policy.checkEnforced(t, ctx, j.client)
	}
	if j.agents != nil {
		j.agents.finish(t, ctx, now)
	}
	if j.orders != nil {
		j.orders.finish(t, ctx, now)
	}
	if old.version < fsm.Newest {
		testwait.Until(t, "a snapshot of the newest version", func() bool { return written(t, f.Nodes[0]) })
		for range 2 { // an operator may try again
			j.refused(t, ctx, old)
		}
	}
	j.changeHistory(t, ctx)
	j.secure(t, ctx, now)
	j.changeHistory(t, ctx)
	j.load.judge(t, ctx, longestWait)
	j.restore(t, ctx, now)
}

// startSDKWork starts the agents and the forward-only functions, if the released version supports them.
func (j *upgradeRun) startSDKWork(t *testing.T, ctx context.Context) {
	if j.old.hasInteractions() {
		j.version(t, ctx, j.old.version)
		j.agents = startAgents(t, ctx, j.Fleet, j.old, releasedSDK, currentSDK)
	}
	if j.old.hasForwardOnly() {
		j.orders = startOrders(t, ctx, j.Fleet, j.old, newOrders([]string{"go", "python", "typescript"}, releasedSDK, currentSDK))
	}
}

// checkOrders checks that the forward-only functions are still waiting.
func (j *upgradeRun) checkOrders(t *testing.T, ctx context.Context) {
	t.Helper()
	if j.orders != nil {
		j.orders.checkWaiting(t, ctx, j.orders.Orders)
	}
}

// checkMixedCluster checks that a cluster with an old member offers the current SDK only the features of that release.
func (j *upgradeRun) checkMixedCluster(t *testing.T, ctx context.Context) {
	t.Helper()
	switch {
	case j.old.hasInteractions():
		j.version(t, ctx, j.old.version)
		j.functionRuns(t, ctx)
	case j.functions != nil:
		j.onlyStepsAreServed(t, ctx)
		j.interactionsRefused(t, ctx)
	default:
		j.functionsRefused(t, ctx)
		j.interactionsRefused(t, ctx)
	}
	if j.policy != nil {
		j.policy.checkEnforced(t, ctx, j.client)
	}
}

// killLeader kills the leader, and starts it again after the other nodes have served some orders.
func (j *upgradeRun) killLeader(t *testing.T, ctx context.Context) {
	t.Helper()
	j.awaitSafeToStop(t, ctx)
	leader, err := j.Leader(ctx)
	must(t, err)
	j.awaitClients(t, leader)
	if !leader.Kill() {
		t.Fatalf("%s had ended before it was killed: %s", leader.Name, leader.LastLog())
	}
	j.load.more(t, between)
	j.restart(t, ctx, leader)
}

// refused starts a node with an old binary to which it cannot be downgraded. The attempt must do no harm.
func (j *upgradeRun) refused(t *testing.T, ctx context.Context, old program) {
	t.Helper()
	n := j.Nodes[0]
	j.awaitClients(t, n)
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
