package main

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// family is a cluster in which a root execution starts a middle one, which starts a leaf. The
// leaf waits for a signal. If the middle execution fails, the root starts a failure workflow.
type family struct {
	*sdktest.Cluster
	t *testing.T
}

func newFamily(t *testing.T) family {
	const calls = `,"tasks":[{"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":{"name":`
	return family{sdktest.Start(t, 1,
		`{"name":"leaf","tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`,
		`{"name":"cleanup","tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`,
		`{"name":"middle"`+calls+`"leaf"}}]}`,
		`{"name":"root","failureWorkflow":"cleanup"`+calls+`"middle"}}]}`), t}
}

func (f family) run(code int, line string, texts ...string) ran {
	f.t.Helper()
	return (&desk{reader{t: f.t}}).want(code, line+" --address "+f.Address(0), texts...)
}

func (f family) start() string {
	return field(f.t, f.run(0, "execution start root -o json").out, "executionId")
}

// finished starts a tree and completes it.
func (f family) finished() string {
	id := f.start()
	f.run(0, "execution signal "+id)
	return id
}

func (f family) list(query string) (ids []string) {
	f.t.Helper()
	page, err := f.Client.Executions().List(f.t.Context(), &apiv1.ListExecutionsRequest{Query: query})
	if err != nil {
		f.t.Fatal(err)
	}
	for _, e := range page.Executions {
		ids = append(ids, e.Id)
	}
	return ids
}

func (f family) wantExecutions(n int) {
	f.t.Helper()
	if got := f.list(""); len(got) != n {
		f.t.Fatalf("got %d executions, want %d", len(got), n)
	}
}

// archive waits until n executions have left memory.
func (f family) archive(n uint64) {
	f.t.Helper()
	for range 60 {
		if (&past{f.Cluster, f.t}).kept() == n {
			return
		}
		f.Advance(time.Minute)
	}
	f.t.Fatalf("%d executions were not archived", n)
}

func TestDeleteTreeIncludesArchivedChildrenAndEarlierAttempts(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	other, root := f.finished(), f.finished()
	f.archive(6)
	f.run(0, "execution restart "+root)
	f.run(0, "execution signal "+root)
	f.run(0, "execution delete --tree --dry-run "+root, "would delete 5 executions", root)
	f.wantExecutions(8)
	for range 2 { // The repetition gets the first answer.
		f.run(0, "execution delete --tree --request-id r1 "+root, root)
	}
	f.wantExecutions(3)
	f.run(0, "execution get "+other)
	f.run(cli.ExitNotFound, "execution delete --tree --dry-run "+root)
	f.run(cli.ExitNotFound, "execution delete --tree "+root)
}

func TestDeleteTreeRefusesARunningMemberUnlessForced(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	root := f.finished()
	f.run(0, "execution restart "+root)
	f.run(cli.ExitRefused, "execution delete --tree --dry-run "+root, "has not ended (3 in this tree")
	f.run(cli.ExitRefused, "execution delete --tree "+root, "has not ended")
	f.wantExecutions(5)
	f.run(0, "execution delete --tree --force --dry-run "+root, "would delete 5 executions")
	f.run(0, "execution get "+root, "RUNNING")
	f.run(0, "execution delete --tree --force "+root, "deleted 5 executions")
	f.wantExecutions(0) // The root has not started its failure workflow.
}

func TestDeleteTreeCompletesAPartialDeletion(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	root := f.finished()
	f.run(0, "execution delete "+f.list("workflowType = leaf")[0])
	f.run(0, "execution delete --tree "+root, "deleted 2 executions")

	root = f.finished()
	f.run(0, "execution delete "+root)
	if out := f.run(0, "execution delete --tree "+root, "deleted 2 executions").out; strings.Contains(out, root) {
		t.Errorf("got %s, want only the descendants of the deleted root", out)
	}
	f.wantExecutions(0)
}

func TestDeleteTreeByQuerySDKAndREST(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	f.finished()
	f.finished()
	f.run(0, "execution delete --tree --dry-run --query status=COMPLETED", "would delete 6 executions")
	f.run(0, "execution delete --tree --query status=COMPLETED", "deleted 6 executions")
	f.wantExecutions(0)

	e := pawl.Definition[any, any]{Name: "root"}.Execution(f.Client, f.start())
	if err := e.Delete(t.Context(), pawl.WithTree()); !errors.Is(err, pawl.ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
	if _, err := f.Client.Bulk(t.Context(), pawl.DeleteVerb, []string{e.ID}, pawl.WithTree()); err == nil {
		t.Error("Bulk accepted WithTree, which it cannot apply")
	}
	if err := e.Delete(t.Context(), pawl.WithTree(), pawl.WithForce()); err != nil {
		t.Error(err)
	}
	f.wantExecutions(0)

	for _, c := range []struct {
		start        func() string
		path         string
		status, left int
	}{
		{f.finished, "/remove?tree=true", http.StatusOK, 0},
		{f.start, "/remove?tree=true&archiveWorkflow=false", http.StatusOK, 0},
		{f.start, "/terminate-remove?tree=true", http.StatusOK, 0},
		{f.start, "/remove?tree=true", http.StatusConflict, 3},
	} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodDelete, "http://"+f.Address(0)+"/api/workflow/"+c.start()+c.path, nil)
		res, err := directClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != c.status {
			t.Errorf("%s: got %s, want %d", c.path, res.Status, c.status)
		}
		f.wantExecutions(c.left)
	}
}

func TestDeleteTreeOfManyPagesListsTheFirstThousand(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	f.run(0, "definition apply "+write(t, "many.json", `{"name":"many","tasks":[{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l.iteration < 1100",
		"loopOver":[{"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"cleanup"}}]}]}`))
	root := field(t, f.run(0, "execution start many -o json").out, "executionId")
	if _, err := f.Client.Executions().Wait(t.Context(), &apiv1.WaitExecutionRequest{ExecutionId: root}); err != nil {
		t.Fatal(err)
	}
	f.archive(1101)
	f.run(0, "execution delete --tree "+root, "deleted 1101 executions", "and 101 more")
	f.wantExecutions(0)
}
