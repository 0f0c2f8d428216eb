package upgrade

import (
	"bytes"
	"context"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

const (
	// tick is how often conditions are looked at, and patience how long each may take.
	tick     = 50 * time.Millisecond
	patience = time.Minute
)

// until waits for a condition.
func until(t *testing.T, ctx context.Context, what string, cond func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if !holds(ctx, cond) {
		t.Fatalf("%s: %v", what, ctx.Err())
	}
}

// holds polls a condition until it is true or ctx ends.
func holds(ctx context.Context, cond func() bool) bool {
	next := time.NewTicker(tick)
	defer next.Stop()
	for !cond() {
		select {
		case <-next.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// beside is a process that goes on while nodes are replaced.
type beside struct {
	name string
	cmd  *exec.Cmd
	says bytes.Buffer
}

// start runs a program until it is asked to end.
func start(t *testing.T, name, program string, args ...string) *beside {
	t.Helper()
	b := &beside{name: name, cmd: exec.Command(program, args...)}
	b.cmd.Stdout, b.cmd.Stderr = &b.says, &b.says
	if err := b.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.cmd.Process.Kill() }) // an error says that it has ended
	return b
}

// end asks it to end, and wants that it was refused nothing.
func (b *beside) end(t *testing.T) {
	t.Helper()
	_ = b.cmd.Process.Signal(syscall.SIGTERM) // Wait says how it has ended
	if err := b.cmd.Wait(); err != nil {
		t.Errorf("the %s: %v\n%s", b.name, err, &b.says)
	}
}

// load is customers and workers of two programs, at one cluster.
type load struct {
	fleet     *fleet.Fleet
	books     []string // of the customers: which starts were acknowledged
	ledger    string   // of the workers
	customers []*beside
	workers   []*beside
}

func begin(t *testing.T, f *fleet.Fleet, programs map[string]program) *load {
	t.Helper()
	addresses := strings.Join(f.Addresses(), ",")
	l := &load{fleet: f, ledger: filepath.Join(f.Dir, "workers")}
	for name, p := range programs {
		book := filepath.Join(f.Dir, "customer-"+name)
		l.books = append(l.books, book)
		l.customers = append(l.customers, start(t, name+" customer", p.customer, addresses, name, book))
		l.workers = append(l.workers, start(t, name+" worker", p.pawl, "demo", "worker", "--ledger", l.ledger, "--address", addresses))
	}
	return l
}

// orders gives the starts that each customer was told of.
func (l *load) orders(t *testing.T) (all [][]judge.Note) {
	t.Helper()
	for _, book := range l.books {
		notes, err := judge.ReadLedger(book)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, notes)
	}
	return all
}

// more waits until each customer has started more orders: the cluster works for both.
func (l *load) more(t *testing.T, ctx context.Context, n int) {
	t.Helper()
	before := l.orders(t)
	until(t, ctx, "orders are not taken any more", func() bool {
		for i, now := range l.orders(t) {
			if len(now) < len(before[i])+n {
				return false
			}
		}
		return true
	})
}

// judge ends the load and compares what was acknowledged with what each node has. Nobody may
// have waited for longer than limit.
func (l *load) judge(t *testing.T, ctx context.Context, limit time.Duration) {
	t.Helper()
	for _, b := range slices.Concat(l.customers, l.workers) { // the workers finish what the customers wait for
		b.end(t)
	}
	notes, err := judge.ReadLedger(l.ledger)
	if err != nil {
		t.Fatal(err)
	}
	e := &judge.Evidence{Notes: notes}
	for i, book := range l.orders(t) {
		var acks []int64
		for _, n := range book {
			e.Started, acks = append(e.Started, n.Execution), append(acks, n.At)
		}
		slices.Sort(acks)
		longest := int64(0)
		for k := 1; k < len(acks); k++ {
			longest = max(longest, acks[k]-acks[k-1])
		}
		t.Logf("%s: %d orders, and %d ms at most without an answer", filepath.Base(l.books[i]), len(acks), longest)
		if longest > limit.Milliseconds() {
			t.Errorf("a customer waited for %d ms, want at most %s", longest, limit)
		}
	}
	e.Wanted = len(e.Started)
	position := status(t, ctx, l.fleet.Nodes[0]).Position
	e.Seen = judge.Read(ctx, l.fleet.Addresses(), position, e.Started)
	v := e.Judge()
	if !v.Good() || v.Completed == 0 {
		t.Errorf("%d lost, %d done twice, %d completed:\n%s", v.Lost, v.CompletedTwice, v.Completed, strings.Join(v.Faults, "\n"))
	}
	t.Logf("%d orders completed, %d failed; %d tasks", v.Completed, v.Failed, v.TasksCompleted)
}

// status is what a node says of the cluster.
func status(t *testing.T, ctx context.Context, p *fleet.Node) *apiv1.ClusterStatusResponse {
	t.Helper()
	st, err := apiv1connect.NewClusterServiceClient(http.DefaultClient, "http://"+p.Client).Status(ctx, &apiv1.ClusterStatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return st
}
