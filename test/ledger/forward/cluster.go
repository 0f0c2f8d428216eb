package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/ledger/sandbox"
)

const (
	// pageSize is the maximum of the API.
	pageSize = 5000
	// skipTimeout only detects a task that never ends.
	skipTimeout = 5 * time.Minute
	// resumeInterval is the real time after which a skip may be waiting for a lease that an unplanned election has orphaned.
	resumeInterval = 5 * time.Second
)

// cluster is a sandbox that archives finished executions after a second.
type cluster struct {
	sandbox.Sandbox

	t     *testing.T
	nodes int
	// clients has a client for each of namespaceNames.
	clients map[string]*pawl.Client
}

func startCluster(t *testing.T, binary string, nodes int) *cluster {
	c := &cluster{t: t, nodes: nodes, clients: map[string]*pawl.Client{}}
	var admin *pawl.Client
	c.Sandbox, admin = sandbox.Start(t, binary, nodes)
	_, err := admin.Retention().SetMemory(t.Context(), &apiv1.SetMemoryRequest{Seconds: 1})
	must(t, err)
	c.clients[namespaceNames[0]] = admin
	for _, name := range namespaceNames[1:] {
		_, err = admin.Namespaces().Create(t.Context(), &apiv1.CreateNamespaceRequest{Name: name})
		must(t, err)
		c.clients[name] = c.Dial(t, pawl.WithNamespace(name))
	}
	return c
}

// skip moves the clock, and returns when the workers are idle.
func (c *cluster) skip(ctx context.Context, d time.Duration) {
	var watchdog sync.WaitGroup
	defer watchdog.Wait()
	skipping, stop := context.WithCancel(ctx)
	defer stop()
	watchdog.Go(func() {
		for syncx.Sleep(skipping, resumeInterval) {
			if err := c.resumeLeased(ctx); err != nil {
				c.t.Error(err)
			}
		}
	})
	c.control(ctx, fmt.Sprintf("/skip?timeout=%s&by=%s", skipTimeout, d))
}

// forceSkip moves the clock without waiting for the workers, so leases can expire.
func (c *cluster) forceSkip(ctx context.Context, d time.Duration) {
	must(c.t, c.resumeLeased(ctx))
	c.control(ctx, fmt.Sprintf("/skip?timeout=%s&by=%s&force=true", skipTimeout, d))
}

func (c *cluster) control(ctx context.Context, path string) {
	if status, body, err := send(ctx, http.MethodPost, c.Control+path, ""); err != nil || status != http.StatusOK {
		c.logLeases(ctx)
		c.t.Fatalf("%s: status %d, error %v: %s", path, status, err, body)
	}
}

// resumeLeased resumes the paused executions that have a leased task. A lease does not expire during a pause, so that
// of a dead worker would block all further skips.
func (c *cluster) resumeLeased(ctx context.Context) (err error) {
	for _, client := range c.clients {
		err = errors.Join(err, resumeLeasedOf(ctx, client))
	}
	return err
}

func resumeLeasedOf(ctx context.Context, client *pawl.Client) error {
	api := client.Executions()
	paused, err := api.List(ctx, &apiv1.ListExecutionsRequest{Status: apiv1.Execution_PAUSED, Limit: pageSize})
	for _, x := range paused.GetExecutions() {
		got, err := api.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: x.Id, Tasks: true})
		if slices.ContainsFunc(got.GetTasks(), isLeased) {
			_, err = api.Resume(ctx, &apiv1.ResumeExecutionRequest{ExecutionId: x.Id})
		}
		if err != nil && !isRefusal(err) {
			return fmt.Errorf("resume %s: %w", x.Id, err)
		}
	}
	return err
}

func isLeased(t *apiv1.Task) bool { return t.Lease != 0 }

// logLeases logs the executions that have a leased task, because those block a skip.
func (c *cluster) logLeases(ctx context.Context) {
	for _, client := range c.clients {
		for _, x := range c.list(ctx, client) {
			got, err := client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: x.Id, Tasks: true})
			if must(c.t, err); slices.ContainsFunc(got.Tasks, isLeased) {
				c.t.Logf("a task is leased: %v", got)
			}
		}
	}
}

// list returns all executions of a client's namespace, newest first and without their payloads.
func (c *cluster) list(ctx context.Context, client *pawl.Client) (all []*apiv1.Execution) {
	for q := (&apiv1.ListExecutionsRequest{Limit: pageSize}); ; {
		page, err := client.Executions().List(ctx, q)
		must(c.t, err)
		if all, q.Cursor = append(all, page.Executions...), page.Next; q.Cursor == "" {
			return all
		}
	}
}

// awaitArchive waits until an execution is in the archive.
func (c *cluster) awaitArchive(ctx context.Context, client *pawl.Client, id string) {
	q := &apiv1.ExportExecutionsRequest{}
	testwait.Until(c.t, "the archiving of "+id, func() bool {
		stream, err := client.Executions().Export(ctx, q)
		must(c.t, err)
		defer stream.Close()
		var exported strings.Builder
		for stream.Receive() {
			if exported.Write(stream.Msg().Data); stream.Msg().Next != "" {
				q.Behind = stream.Msg().Next
			}
		}
		return strings.Contains(exported.String(), `"workflowId":"`+id)
	})
}

func send(ctx context.Context, method, url, body string) (status int, reply string, err error) {
	q, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	q.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text), err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
