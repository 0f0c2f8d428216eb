//go:build record

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

var (
	release = flag.String("release", "", "the release that writes the fixtures, such as 0.2.0")
	record  = flag.String("record", "", "absolute path of the directory for the fixtures")
)

// recorder is a single node of a released version, with the ledger of its executions.
type recorder struct {
	*fleet.Fleet
	t      *testing.T
	ctx    context.Context
	client *pawl.Client
	ledger Ledger
	others int // the number of archived executions that the ledger does not list
}

func newRecorder(t *testing.T, old program, backup bool) *recorder {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	t.Cleanup(cancel)
	f := newFleet(t, 1, old)
	if backup {
		must(t, f.EnableBackup())
	}
	must(t, f.Start(ctx))
	r := &recorder{Fleet: f, t: t, ctx: ctx, client: dial(t, ctx, f)}
	if !old.archives() {
		return r
	}
	_, err := r.client.Retention().Set(ctx, &apiv1.SetRetentionRequest{Rule: &apiv1.RetentionRule{}}) // fixtures must not expire
	must(t, err)
	archiveEarly(t, ctx, r.client)
	return r
}

// awaitArchived waits until the node's history files hold n executions of the ledger. A deleted execution counts
// until its file is trimmed, which takes a minute.
func (r *recorder) awaitArchived(n int) {
	r.t.Helper()
	testwait.Until(r.t, fmt.Sprint(n, " archived executions"), func() bool {
		return status(r.t, r.ctx, r.Fleet, r.Nodes[0]).History.Executions == uint64(n+r.others)
	})
}

// awaitBackup waits until the released version can restore the ledger from its continuous backup.
func (r *recorder) awaitBackup() {
	restored, err := r.Restore(r.ctx)
	must(r.t, err)
	defer restored.Kill()
	must(r.t, r.ledger.Check(r.ctx, r.HTTPClient(), restored.Client))
}

// startWaiting starts an execution that keeps running.
func (r *recorder) startWaiting() {
	_, err := r.client.Executions().Start(r.ctx, &apiv1.StartExecutionRequest{
		Definition: `{"name":"waiting","schemaVersion":2,"tasks":[{"name":"hold","taskReferenceName":"hold","type":"WAIT"}]}`})
	must(r.t, err)
}

// recordOrders starts the forward-only scenarios with the released SDKs, and stops their workers.
func (r *recorder) recordOrders(old program, languages ...string) *ForwardWork {
	// A step's retries end after a day, so the behaviour of such a recording would change with its age.
	orders := slices.DeleteFunc(newOrders(languages, currentSDK), func(o *forwardOrder) bool { return forwardScenarios[o.Scenario].isRetrying() })
	w := startOrders(r.t, r.ctx, r.Fleet, old, orders)
	w.stopWorkers(r.t)
	for _, c := range w.clients {
		_, err := c.Retention().Set(r.ctx, &apiv1.SetRetentionRequest{Rule: &apiv1.RetentionRule{}}) // finished children must not expire
		must(r.t, err)
	}
	return w.ForwardWork
}

// save writes the ledger and packs it with other files of the fleet's directory.
func (r *recorder) save(name string, ledger any, files ...string) {
	text, err := json.Marshal(ledger)
	must(r.t, errors.Join(err, os.WriteFile(filepath.Join(r.Dir, "ledger.json"), text, 0o600), os.MkdirAll(*record, 0o755)))
	r.run("tar", append([]string{"--exclude", "reserve", "-czf", filepath.Join(*record, name+".tar.gz"), "ledger.json", "secret.key"}, files...)...)
}

// run runs a command in the fleet's directory.
func (r *recorder) run(name string, args ...string) {
	c := exec.CommandContext(r.ctx, name, args...)
	c.Dir = r.Dir
	if out, err := c.CombinedOutput(); err != nil {
		r.t.Fatalf("%s: %v\n%s", c, err, out)
	}
}

// TestRecordFixtures records data and backups of a release for cmd/pawl/released_test.go and fixture_test.go.
// "make upgrade-fixtures" runs it.
func TestRecordFixtures(t *testing.T) {
	if *programDir == "" || *release == "" || *record == "" {
		t.Fatal("the flags -programs, -release and -record are required")
	}
	old := programOf(t, *release)
	if !old.archives() {
		recordWithoutArchive(t, old)
		return
	}
	t.Run("complete", func(t *testing.T) {
		t.Parallel()
		r := newRecorder(t, old, true)
		r.startWaiting()
		if old.hasBuilds() {
			r.ledger.Work, r.others = StartOpenWork(t, r.ctx, r.client), 1 // the failed batch
		}
		if old.hasForwardOnly() {
			r.ledger.Forward = r.recordOrders(old, "go")
		}
		must(t, r.ledger.Add(r.ctx, r.client, 30))
		r.awaitArchived(30)
		must(t, r.ledger.Change(r.ctx, r.client, 10, 2))
		r.awaitArchived(32)
		r.Nodes[0].Stop() // closes the open block, which is not trimmed
		must(t, r.Start(r.ctx))
		r.awaitArchived(20) // these deletions have been trimmed from the files
		must(t, r.ledger.Add(r.ctx, r.client, 10))
		r.awaitArchived(30)
		must(t, r.ledger.Change(r.ctx, r.client, 2, 1)) // and these are tombstones
		r.awaitArchived(31)
		must(t, r.CompactLogs(r.ctx))
		r.awaitBackup()
		must(t, r.ledger.Change(r.ctx, r.client, 1, 1)) // and these are still in the log
		must(t, r.ledger.Add(r.ctx, r.client, 2))
		r.awaitBackup()
		r.run(old.pawl, "backup", "create", "full.pawl", "--address", r.Nodes[0].Client)
		r.Nodes[0].Stop()
		r.save("complete", r.ledger, "n1", "backups", "full.pawl")
	})
	if old.hasForwardOnly() {
		t.Run("sdks", func(t *testing.T) { recordSDKs(t, old) })
	}
	if *release == "0.2.0" { // later releases refuse a start with a key while history is missing
		t.Run("gap", func(t *testing.T) { recordGap(t, old) })
	}
}

// recordSDKs records the open functions and agents of the Python and TypeScript SDKs.
func recordSDKs(t *testing.T, old program) {
	t.Parallel()
	r := newRecorder(t, old, false)
	orders := r.recordOrders(old, "python", "typescript")
	must(t, r.CompactLogs(r.ctx)) // The orders are then in a snapshot.
	agents := startAgents(t, r.ctx, r.Fleet, old, currentSDK)
	agents.stopWorkers(t)
	r.Nodes[0].Stop()
	r.save("sdks", sdkLedger{orders, agents}, "n1")
}

// recordGap records a node that has lost history files.
func recordGap(t *testing.T, old program) {
	t.Parallel()
	r := newRecorder(t, old, false)
	r.startWaiting()
	must(t, r.ledger.Add(r.ctx, r.client, 10))
	r.awaitArchived(10)
	must(t, r.CompactLogs(r.ctx))
	r.Nodes[0].Stop()
	must(t, os.RemoveAll(filepath.Join(r.Nodes[0].Dir, "history")))
	must(t, r.Start(r.ctx))
	r.ledger.Live, r.ledger.Lost = nil, r.ledger.Live
	must(t, r.ledger.Add(r.ctx, r.client, 12))
	r.awaitArchived(12)
	must(t, r.ledger.Change(r.ctx, r.client, 2, 0))
	must(t, r.CompactLogs(r.ctx))
	if status(t, r.ctx, r.Fleet, r.Nodes[0]).History.Missing == 0 {
		t.Fatal("the history has no gap")
	}
	r.Nodes[0].Kill()
	r.save("gap", r.ledger, "n1")
}

// recordWithoutArchive records release 0.1.0, which has no history files, backups or retention rules. Its executions
// do not expire in the fixture, because their age counts from their archiving after the upgrade.
func recordWithoutArchive(t *testing.T, old program) {
	r := newRecorder(t, old, false)
	r.startWaiting()
	must(t, r.ledger.Add(r.ctx, r.client, 14))
	must(t, r.ledger.Change(r.ctx, r.client, 2, 2))
	must(t, r.CompactLogs(r.ctx))
	must(t, r.ledger.Change(r.ctx, r.client, 1, 1)) // These changes are only in the log.
	must(t, r.ledger.Add(r.ctx, r.client, 2))
	r.Nodes[0].Stop()
	r.save("complete", r.ledger, "n1")
}
