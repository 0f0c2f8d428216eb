package testbed

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// callers is the number of executions in flight. Each caller pauses for callerPause between two of them.
	callers     = 3
	callerPause = 600 * time.Millisecond
	// statusTimeout limits one request for the status of a node.
	statusTimeout = 5 * time.Second

	definition = `[
	  {"name": "relay", "retryCount": 10, "retryDelaySeconds": 0, "responseTimeoutSeconds": 20},
	  {"name": "relay_twice", "version": 1, "outputParameters": {"value": "${second.output.value}"}, "tasks": [
	    {"name": "relay", "taskReferenceName": "first", "inputParameters": {"value": "${workflow.input.value}"}},
	    {"name": "relay", "taskReferenceName": "second", "inputParameters": {"value": "${first.output.value}"}}]}]`
)

type payload struct {
	Value int `json:"value"`
}

var relayTwice = pawl.Definition[payload, payload]{Name: "relay_twice"}

// Target describes a cluster as its users see it.
type Target struct {
	// Addresses are the client addresses, with the scheme.
	Addresses []string
	// Options hold the token and the CA.
	Options []pawl.Option
	// Nodes returns the HOST:PORT of every node that runs now.
	Nodes func() []string
}

// Load runs executions and their tasks through the Go SDK, and keeps a ledger of every acknowledgement. Its
// callers never retry, so any error that the SDK returns is a lost call. It also records the cluster id of every node.
type Load struct {
	target Target
	client *pawl.Client
	http   *http.Client

	stopping   chan struct{} // closed to stop the callers
	callers    sync.WaitGroup
	cancel     context.CancelFunc
	background sync.WaitGroup

	mu         sync.Mutex
	evidence   judge.Evidence
	completed  int
	failures   []error
	clusterIDs map[string]string // the first node that reported each id
}

// StartLoad starts the load. It ends with Stop or with the test.
func StartLoad(t *testing.T, target Target) *Load {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	l := &Load{target: target, cancel: cancel, stopping: make(chan struct{}), clusterIDs: map[string]string{}}
	t.Cleanup(func() {
		cancel()
		l.callers.Wait()
		l.background.Wait()
	})
	options := append([]pawl.Option{pawl.WithAddresses(target.Addresses...), pawl.WithLogger(slog.New(slog.DiscardHandler))}, target.Options...)
	setup, done := context.WithTimeout(ctx, Timeout)
	defer done()
	var err error
	if l.http, err = pawl.NewHTTPClient(options...); err != nil {
		t.Fatal(err)
	}
	if l.client, err = pawl.Dial(setup, options...); err != nil {
		t.Fatal(err)
	}
	if err := l.client.Apply(setup, []byte(definition)); err != nil {
		t.Fatal(err)
	}
	l.background.Go(func() { l.work(ctx) })
	l.background.Go(func() { l.watchClusterIDs(ctx) })
	for range callers {
		l.callers.Go(func() { l.callUntilStopped(ctx) })
	}
	return l
}

// Progress waits until more executions have completed. It fails the test if a call was lost, or if the nodes
// have reported more than one cluster id.
func (l *Load) Progress(t *testing.T) {
	t.Helper()
	l.mu.Lock()
	want := l.completed + 2*callers
	l.mu.Unlock()
	Eventually(t, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if len(l.failures) > 0 {
			t.Fatalf("%d calls were lost; the first: %v", len(l.failures), l.failures[0])
		}
		if l.completed < want || len(l.clusterIDs) == 0 {
			return fmt.Errorf("%d executions completed, want %d; the cluster ids are %v", l.completed, want, l.clusterIDs)
		}
		return nil
	})
	l.ClusterID(t)
}

// ClusterID returns the only cluster id that the nodes have reported. It fails the test if there are several.
func (l *Load) ClusterID(t *testing.T) string {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.clusterIDs) != 1 {
		t.Fatalf("got the cluster ids %v, want one", l.clusterIDs)
	}
	return slices.Collect(maps.Keys(l.clusterIDs))[0]
}

// Stop waits for the executions in flight, and stops the worker.
func (l *Load) Stop(t *testing.T) {
	t.Helper()
	l.Progress(t)
	close(l.stopping)
	l.callers.Wait()
	l.cancel()
	l.background.Wait()
	l.client.Close()
	for _, err := range l.failures {
		t.Errorf("lost call: %v", err)
	}
	l.ClusterID(t)
}

// Check reads every execution from every running node, and compares it with the ledger. Call it after Stop.
func (l *Load) Check(t *testing.T) {
	t.Helper()
	nodes, position := l.target.Nodes(), ""
	Eventually(t, func() error {
		status, err := l.Status(t.Context(), nodes[0])
		position = status.GetPosition()
		return err
	})
	l.evidence.Seen = judge.Read(t.Context(), l.http, nodes, position, l.evidence.Started)
	v := l.evidence.Judge()
	t.Logf("%d executions and %d tasks on %d nodes: %d lost, %d completed twice, %d redelivered; longest gap %d ms",
		v.Completed, v.TasksCompleted, len(nodes), v.Lost, v.CompletedTwice, v.Redelivered, v.LongestGap)
	if !v.Good() || v.Completed != v.Started {
		t.Errorf("%d of %d executions completed:\n%s", v.Completed, v.Started, strings.Join(v.Faults, "\n"))
	}
}

// Status returns the cluster status from one node.
func (l *Load) Status(ctx context.Context, node string) (*apiv1.ClusterStatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return apiv1connect.NewClusterServiceClient(l.http, "https://"+node).Status(ctx, &apiv1.ClusterStatusRequest{})
}

// WaitForVoters waits until the cluster has exactly n members, which all vote and are up. It returns their
// node ids by the hosts of their peer addresses.
func (l *Load) WaitForVoters(t *testing.T, n int) (ids map[string]string) {
	t.Helper()
	Eventually(t, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), statusTimeout)
		defer cancel()
		status, err := l.client.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
		if err != nil {
			return err
		}
		ids = map[string]string{}
		for _, m := range status.Members {
			if host, _, _ := strings.Cut(m.PeerAddress, ":"); m.Voter && m.Alive {
				ids[host] = m.NodeId
			}
		}
		if len(ids) != n || len(status.Members) != n {
			return fmt.Errorf("%d of %d members vote and are up, want %d: %v", len(ids), len(status.Members), n, ids)
		}
		return nil
	})
	return ids
}

func (l *Load) callUntilStopped(ctx context.Context) {
	for {
		select {
		case <-l.stopping:
			return
		case <-ctx.Done():
			return
		case <-time.After(callerPause):
		}
		if err := l.call(ctx); err != nil {
			l.fail(err)
			return
		}
	}
}

// call starts one execution, and checks its result.
func (l *Load) call(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	l.mu.Lock()
	l.evidence.Wanted++
	n := l.evidence.Wanted
	l.mu.Unlock()
	e, err := relayTwice.Start(ctx, l.client, payload{n})
	if err != nil {
		return fmt.Errorf("start execution %d: %w", n, err)
	}
	l.mu.Lock()
	l.evidence.Started = append(l.evidence.Started, e.ID)
	l.evidence.Acks = append(l.evidence.Acks, time.Now().UnixMilli())
	l.mu.Unlock()
	out, err := e.Wait(ctx)
	if err != nil {
		return fmt.Errorf("wait for execution %s: %w", e.ID, err)
	}
	if out.Value != n+2 {
		return fmt.Errorf("execution %s returned %d, want %d", e.ID, out.Value, n+2)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.completed++
	return nil
}

func (l *Load) work(ctx context.Context) {
	w := pawl.NewWorker(l.client, pawl.WithCompletionHook(func(c pawl.Completion) {
		n := judge.Note{Kind: judge.Stale, Task: c.Task, Execution: c.Execution, Lease: c.Lease}
		if c.Outcome == pawl.Acknowledged {
			if c.Verdict != pawl.VerdictCompleted {
				return // The worker returned a lease without running the task.
			}
			n.Kind = judge.Done
		}
		l.note(n)
	}))
	pawl.Handle(w, "relay", func(_ context.Context, task *pawl.Task[payload]) (payload, error) {
		l.note(judge.Note{Kind: judge.Began, Task: task.ID, Execution: task.Execution, Lease: task.Lease})
		return payload{task.Input.Value + 1}, nil
	})
	if err := w.Run(ctx); ctx.Err() == nil {
		l.fail(fmt.Errorf("the worker stopped: %w", err))
	}
}

func (l *Load) watchClusterIDs(ctx context.Context) {
	for syncx.Sleep(ctx, time.Second) {
		for _, node := range l.target.Nodes() {
			status, err := l.Status(ctx, node)
			if err != nil || status.ClusterId == "" {
				continue // The node is down, or belongs to no cluster yet.
			}
			l.mu.Lock()
			if l.clusterIDs[status.ClusterId] == "" {
				l.clusterIDs[status.ClusterId] = node
			}
			l.mu.Unlock()
		}
	}
}

func (l *Load) note(n judge.Note) {
	n.At = time.Now().UnixMilli()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.evidence.Notes = append(l.evidence.Notes, n)
}

func (l *Load) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = append(l.failures, fmt.Errorf("%s: %w", time.Now().Format(time.TimeOnly), err))
}

// TokenIn returns the token in the output of "pawl account create".
func TokenIn(t *testing.T, output string) string {
	t.Helper()
	for line := range strings.Lines(output) {
		if token, ok := strings.CutPrefix(strings.TrimSpace(line), "PAWL_TOKEN="); ok {
			return token
		}
	}
	t.Fatalf("got no token in %q", output)
	return ""
}
