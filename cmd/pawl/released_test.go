package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/upgrade"
)

// releaseWithoutBackups could not write backups, so its fixture has only a data directory.
const releaseWithoutBackups = "0.1.0"

// fixtureReleases returns the releases that upgrade.mk lists. Each must have the fixture "complete" in testdata.
func fixtureReleases(t *testing.T) (releases []string) {
	t.Helper()
	makefile, err := os.ReadFile("../../test/upgrade/upgrade.mk")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range regexp.MustCompile(`(?m)^(SDK_)?RELEASES = .*`).FindAllString(string(makefile), -1) {
		releases = append(releases, regexp.MustCompile(`\d+\.\d+\.\d+`).FindAllString(line, -1)...)
	}
	return releases
}

func TestEveryReleaseHasRecordedData(t *testing.T) {
	files, err := filepath.Glob("testdata/*/complete.tar.gz")
	if err != nil {
		t.Fatal(err)
	}
	var recorded []string
	for _, file := range files {
		recorded = append(recorded, filepath.Base(filepath.Dir(file)))
	}
	if want := slices.Sorted(slices.Values(fixtureReleases(t))); !slices.Equal(recorded, want) {
		t.Errorf("got recordings of %q, want %q; run make upgrade-fixtures RELEASE=VERSION", recorded, want)
	}
}

// releasedNode is a node on files that a release wrote. TestRecordFixtures in test/upgrade
// records them, together with the ledger of their executions.
type releasedNode struct {
	*fleet.Fleet
	node   *fleet.Node
	ledger upgrade.Ledger
	client *pawl.Client
}

// unpackReleased unpacks a fixture. It does not start the node.
func unpackReleased(t *testing.T, release, name string) (*releasedNode, context.Context) {
	t.Helper()
	seed.SkipIfShort(t)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	t.Cleanup(cancel)
	f, err := fleet.New(testlog.Dir(t), 1, "lan")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Stop)
	if out, err := exec.CommandContext(ctx, "tar", "-xzf", filepath.Join("testdata", release, name+".tar.gz"), "-C", f.Dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v: %s", name, err, out)
	}
	r := &releasedNode{Fleet: f, node: f.Nodes[0]}
	text, err := os.ReadFile(filepath.Join(f.Dir, "ledger.json"))
	if err == nil {
		err = json.Unmarshal(text, &r.ledger)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r, ctx
}

// start starts the node, and waits until it has raised the version of its State.
func (r *releasedNode) start(t *testing.T, ctx context.Context) {
	t.Helper()
	up(t, ctx, r.Fleet)
	var err error
	if r.client, err = pawl.Dial(ctx, pawl.WithAddresses(r.node.Client), cli.DiscardLog); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.client.Close)
	r.awaitStatus(t, ctx, "the newest State version", func(st *apiv1.ClusterStatusResponse) bool { return st.StateVersion == st.NewestVersion })
}

func (r *releasedNode) awaitStatus(t *testing.T, ctx context.Context, goal string, reached func(*apiv1.ClusterStatusResponse) bool) {
	t.Helper()
	testwait.Until(t, goal, func() bool {
		st, err := r.client.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
		if err != nil {
			t.Fatalf("waiting for %s: %v: %s", goal, err, r.node.LastLog())
		}
		return reached(st)
	})
}

// check compares the node with the ledger, before and after changes to archived executions. It also finishes the open functions.
func (r *releasedNode) check(t *testing.T, ctx context.Context) {
	t.Helper()
	if err := r.ledger.Check(ctx, http.DefaultClient, r.node.Client); err != nil {
		t.Fatal(err)
	}
	if r.ledger.Work != nil {
		r.ledger.Work.Finish(t, ctx, r.client)
	}
	if r.ledger.Forward != nil {
		r.ledger.Forward.Finish(t, ctx, r.Fleet)
	}
	r.checkRunning(t, ctx)
	if err := errors.Join(r.ledger.Change(ctx, r.client, 2, 2), r.ledger.Add(ctx, r.client, 2), r.ledger.Check(ctx, http.DefaultClient, r.node.Client)); err != nil {
		t.Fatalf("after changes: %v", err)
	}
	for _, e := range slices.Concat(r.ledger.Deleted, r.ledger.Lost) {
		if res, err := r.client.Executions().Start(ctx, upgrade.StartRequest(e.Key)); err != nil || res.Existing {
			t.Errorf("a start with the free key %s: got %v and %v, want a new execution", e.Key, res, err)
		}
	}
}

// checkRunning finds the one execution of the fixture that is still running.
func (r *releasedNode) checkRunning(t *testing.T, ctx context.Context) {
	t.Helper()
	node := apistub.NewExecutionServiceClient(http.DefaultClient, "http://"+r.node.Client)
	if page, err := node.List(ctx, &apiv1.ListExecutionsRequest{Query: "status = RUNNING"}); len(page.GetExecutions()) != 1 {
		t.Errorf("running executions: got %v and %v, want one", page, err)
	}
}

// The fixture has deletions in three stages: trimmed from the history files, as tombstones, and in the log.
func TestReleasedDataOpensComplete(t *testing.T) {
	t.Parallel()
	for _, release := range fixtureReleases(t) {
		t.Run(release, func(t *testing.T) { checkReleasedData(t, release) })
	}
}

func checkReleasedData(t *testing.T, release string) {
	t.Parallel()
	r, ctx := unpackReleased(t, release, "complete")
	r.start(t, ctx)
	e, s := r.ledger.Live[0], shell{t, []string{"PAWL_ADDR=" + r.node.Client}}
	for _, text := range []string{"input.key = " + e.Key, "key = " + e.Key, e.Key, search.Shorten(e.ID)} { // by the terms that the release stored
		if got := s.want(0, "execution", "list", "-q", text).out; got != e.ID+"\n" {
			t.Errorf("search for %s: got %q, want %s", text, got, e.ID)
		}
	}
	r.check(t, ctx)
}

func TestReleasedBackupsRestoreComplete(t *testing.T) {
	t.Parallel()
	for _, release := range fixtureReleases(t) {
		if release != releaseWithoutBackups {
			t.Run(release, func(t *testing.T) { checkReleasedBackups(t, release) })
		}
	}
}

func checkReleasedBackups(t *testing.T, release string) {
	t.Parallel()
	for _, source := range []string{"backups", "full.pawl"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			r, ctx := unpackReleased(t, release, "complete")
			if err := os.RemoveAll(r.node.Dir); err != nil {
				t.Fatal(err)
			}
			s, path := shell{t: t}, filepath.Join(r.Dir, source)
			s.want(0, "backup", "verify", path)
			s.want(0, "backup", "restore", path, "--data", r.node.Dir)
			r.start(t, ctx)
			r.check(t, ctx)
		})
	}
}

func TestGapInDataOfRelease020IsReportedUntilItsLossIsAccepted(t *testing.T) {
	t.Parallel()
	r, ctx := unpackReleased(t, "0.2.0", "gap")
	r.start(t, ctx)
	r.awaitStatus(t, ctx, "the report of the gap", func(st *apiv1.ClusterStatusResponse) bool { return st.History.GetMissing() > 0 })
	r.checkRunning(t, ctx)
	lost := r.ledger.Lost[0]
	for _, call := range []struct{ method, path, body string }{
		{http.MethodGet, "/api/workflow/" + lost.ID, ""},
		{http.MethodGet, "/api/workflow/search?query=workflowType%3D" + upgrade.Definition, ""},
		{http.MethodPost, "/api/workflow", `{"name":"` + upgrade.Definition + `","idempotencyKey":"` + lost.Key + `","idempotencyStrategy":"RETURN_EXISTING"}`},
	} {
		req, err := http.NewRequestWithContext(ctx, call.method, "http://"+r.node.Client+call.path, strings.NewReader(call.body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if res.StatusCode != http.StatusServiceUnavailable || res.Header.Get("Retry-After") == "" {
			t.Errorf("%s %s: got %s with Retry-After %q, want 503 with a time", call.method, call.path, res.Status, res.Header.Get("Retry-After"))
		}
	}
	s := shell{t, []string{"PAWL_ADDR=" + r.node.Client}}
	s.says(cli.ExitRefused, "history is incomplete", "execution", "list", "--timeout", "3s")
	s.says(cli.ExitRefused, "cannot write a complete backup", "backup", "create", filepath.Join(t.TempDir(), "backup.pawl"))
	s.says(0, "accepted the loss of", "cluster", "accept-loss")
	r.awaitStatus(t, ctx, "the end of the gap", func(st *apiv1.ClusterStatusResponse) bool { return st.History.GetMissing() == 0 })
	r.check(t, ctx)
}
