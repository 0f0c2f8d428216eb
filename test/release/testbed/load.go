package testbed

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/examples/order"
	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/orders"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// startInterval is the time between two orders. An order takes about two seconds.
	startInterval = 400 * time.Millisecond
	// maxInFlight limits the orders that accumulate during an outage.
	maxInFlight = 8
	// statusTimeout limits one request for the status of a node.
	statusTimeout = 5 * time.Second
)

// Target describes a cluster as its users see it.
type Target struct {
	// Addresses are the client addresses, with the scheme.
	Addresses []string
	// Options hold the token and the CA.
	Options []pawl.Option
	// Nodes returns the HOST:PORT of every node that runs now.
	Nodes func() []string
}

// Load runs the order workflow with the worker of package orders, and records every acknowledgement. It never
// retries a call, so any error from the SDK fails the test. A second cluster id on any node also fails the test.
type Load struct {
	t      *testing.T
	target Target
	client *pawl.Client
	http   *http.Client
	ledger string // the path of the worker's ledger

	stopOrders, stopAll context.CancelFunc
	callers, background sync.WaitGroup

	mu        sync.Mutex
	evidence  judge.Evidence
	completed int
	clusterID string
}

// StartLoad starts the load. It ends with Stop or with the test.
func StartLoad(t *testing.T, target Target) *Load {
	t.Helper()
	ctx, stopAll := context.WithCancel(t.Context())
	ordering, stopOrders := context.WithCancel(ctx)
	l := &Load{t: t, target: target, ledger: filepath.Join(t.TempDir(), "ledger"), stopOrders: stopOrders, stopAll: stopAll}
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
	t.Cleanup(func() { l.drain(); l.client.Close() })
	if err := order.Register(setup, l.client); err != nil {
		t.Fatal(err)
	}
	l.background.Go(func() {
		if err := orders.Serve(ctx, l.client, l.ledger, order.Options{SMSConcurrency: maxInFlight}, false, l.fail); ctx.Err() == nil {
			l.fail(fmt.Errorf("the worker stopped: %w", err))
		}
	})
	l.background.Go(func() { l.watchClusterID(ctx) })
	l.callers.Go(func() {
		inFlight := make(chan struct{}, maxInFlight)
		for syncx.Sleep(ordering, startInterval) {
			inFlight <- struct{}{}
			l.callers.Go(func() {
				if err := l.placeOrder(ctx); err != nil && ctx.Err() == nil {
					l.fail(err)
				}
				<-inFlight
			})
		}
	})
	return l
}

// Progress waits until at least three orders have started and completed. It stops t if the load's test has failed.
func (l *Load) Progress(t *testing.T) {
	t.Helper()
	l.mu.Lock()
	want := l.evidence.Wanted + 3
	l.mu.Unlock()
	testwait.Until(t, "new completed orders and a cluster id", func() bool {
		if l.t.Failed() {
			t.FailNow()
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.completed >= want && l.clusterID != ""
	})
}

// Stop waits for the orders in flight, and stops the worker.
func (l *Load) Stop(t *testing.T) {
	t.Helper()
	l.Progress(t)
	l.drain()
}

// Check reads every execution from every running node, and compares it with the ledger. Call it after Stop.
func (l *Load) Check(t *testing.T) {
	t.Helper()
	nodes, position := l.target.Nodes(), ""
	testwait.NoError(t, "the cluster position", func() error {
		status, err := l.Status(t.Context(), nodes[0])
		position = status.GetPosition()
		return err
	})
	var err error
	if l.evidence.Notes, err = judge.ReadLedger(l.ledger); err != nil || len(l.evidence.Notes) == 0 {
		t.Fatalf("got no entries from the worker's ledger: %v", err)
	}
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
	return apistub.NewClusterServiceClient(l.http, "https://"+node).Status(ctx, &apiv1.ClusterStatusRequest{})
}

// WaitForVoters waits until the cluster has exactly n members, which all vote and are up. It returns their
// node ids by the hosts of their peer addresses.
func (l *Load) WaitForVoters(t *testing.T, n int) (ids map[string]string) {
	t.Helper()
	testwait.NoError(t, "the voters", func() error {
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

func (l *Load) drain() {
	l.stopOrders()
	l.callers.Wait()
	l.stopAll()
	l.background.Wait()
}

// placeOrder runs one order, and checks its receipt. Unlike orders.Run, it passes no idempotency key, because a key
// would hide a duplicate start by the SDK.
func (l *Load) placeOrder(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	l.mu.Lock()
	l.evidence.Wanted++
	n := l.evidence.Wanted
	l.mu.Unlock()
	in := order.Order{ID: fmt.Sprint(n), Country: "DE", Items: []order.Item{{Quantity: n, PriceCents: 100}}}
	want := order.Receipt{ID: in.ID, Errors: "none", Invoice: "INV-" + in.ID, TotalCents: 119 * n, Message: "INV-" + in.ID + " is being packed"}
	e, err := order.Workflow.Start(ctx, l.client, in)
	if err != nil {
		return fmt.Errorf("start order %d: %w", n, err)
	}
	l.mu.Lock()
	l.evidence.Started = append(l.evidence.Started, e.ID)
	l.evidence.Acks = append(l.evidence.Acks, time.Now().UnixMilli())
	l.mu.Unlock()
	if got, err := e.Wait(ctx); err != nil || got != want {
		return fmt.Errorf("execution %s: got %+v, %v, want %+v", e.ID, got, err, want)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.completed++
	return nil
}

func (l *Load) watchClusterID(ctx context.Context) {
	for syncx.Sleep(ctx, time.Second) {
		for _, node := range l.target.Nodes() {
			status, err := l.Status(ctx, node)
			if err != nil || status.ClusterId == "" {
				continue // The node is down, or belongs to no cluster yet.
			}
			l.mu.Lock()
			if l.clusterID = cmp.Or(l.clusterID, status.ClusterId); status.ClusterId != l.clusterID {
				l.fail(fmt.Errorf("%s has the cluster id %s, want %s", node, status.ClusterId, l.clusterID))
			}
			l.mu.Unlock()
		}
	}
}

// fail fails the test, and prints the time for comparison with the nodes' logs.
func (l *Load) fail(err error) {
	l.t.Errorf("%s: %v", time.Now().Format(time.TimeOnly), err)
	l.stopOrders()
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
