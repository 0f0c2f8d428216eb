package upgrade

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// process is a client or worker process that keeps running while nodes are replaced.
type process struct {
	name string
	cmd  *exec.Cmd
}

// start starts a program that runs until end is called.
func start(t *testing.T, name string, environment []string, program string, args ...string) *process {
	t.Helper()
	b := &process{name: name, cmd: exec.Command(program, args...)}
	log := testlog.File(t, name)
	b.cmd.Env, b.cmd.Stdout, b.cmd.Stderr = environment, log, log
	if err := b.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = b.cmd.Process.Kill() // Both calls fail if end has stopped the process.
		_ = b.cmd.Wait()
	})
	return b
}

// end stops the process, and fails the test if it exits with an error, such as a rejected request.
func (b *process) end(t *testing.T) {
	t.Helper()
	b.endAfter(t, func() {})
}

// endAfter is like end, but calls a function while the process shuts down.
func (b *process) endAfter(t *testing.T, draining func()) {
	t.Helper()
	_ = b.cmd.Process.Signal(syscall.SIGTERM) // Wait returns the exit status
	draining()
	if err := b.cmd.Wait(); err != nil {
		t.Errorf("the %s: %v", b.name, err)
	}
}

// load runs the customers and workers of two versions against one cluster.
type load struct {
	fleet  *fleet.Fleet
	books  []string // the customers' files of acknowledged starts
	ledger string   // the workers' ledger file
	// running has a customer and a worker for each of the last books.
	running []client
}

type client struct{ customer, worker *process }

func begin(t *testing.T, f *fleet.Fleet, programs map[string]program) *load {
	t.Helper()
	l := &load{fleet: f, ledger: filepath.Join(f.Dir, "workers")}
	for name, p := range programs {
		l.add(t, name, p, f.Environment(), f.Environment())
	}
	return l
}

// add starts a customer and a worker, each with its environment variables.
func (l *load) add(t *testing.T, name string, p program, customer, worker []string) {
	t.Helper()
	addresses, book := strings.Join(l.fleet.Addresses(), ","), filepath.Join(l.fleet.Dir, "customer-"+name)
	l.books = append(l.books, book)
	l.running = append(l.running, client{
		customer: start(t, name+" customer", customer, p.customer, addresses, name, book, pace.String()),
		worker:   start(t, name+" worker", worker, p.pawl, "demo", "worker", "--ledger", l.ledger, "--address", addresses),
	})
}

// stop ends the n oldest customers, and then their workers, which the customers need to finish their orders.
func (l *load) stop(t *testing.T, n int) {
	t.Helper()
	for _, c := range l.running[:n] {
		c.customer.end(t)
	}
	for _, c := range l.running[:n] {
		c.worker.end(t)
	}
	l.running = l.running[n:]
}

// orders returns the acknowledged starts of each customer.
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

// orderCounts returns the number of acknowledged starts of each running customer. It is polled, so it only counts lines.
func (l *load) orderCounts(t *testing.T) (counts []int) {
	t.Helper()
	for _, book := range l.books[len(l.books)-len(l.running):] {
		lines, err := os.ReadFile(book)
		if !errors.Is(err, os.ErrNotExist) { // A customer creates its file after it has connected.
			must(t, err)
		}
		counts = append(counts, bytes.Count(lines, []byte("\n")))
	}
	return counts
}

// more waits until each running customer has started n more orders, which shows that the cluster serves both versions.
func (l *load) more(t *testing.T, n int) {
	t.Helper()
	before := l.orderCounts(t)
	testwait.Until(t, "more orders", func() bool {
		for i, now := range l.orderCounts(t) {
			if now < before[i]+n {
				return false
			}
		}
		return true
	})
}

// judge stops the load and compares the acknowledgements with the data on each node. No customer may have waited
// longer than limit.
func (l *load) judge(t *testing.T, ctx context.Context, limit time.Duration) {
	t.Helper()
	l.stop(t, len(l.running))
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
	position := status(t, ctx, l.fleet, l.fleet.Nodes[0]).Position
	e.Seen = judge.Read(ctx, l.fleet.HTTPClient(), l.fleet.Addresses(), position, e.Started)
	v := e.Judge()
	if !v.Good() || v.Completed == 0 {
		t.Errorf("%d lost, %d done twice, %d completed:\n%s", v.Lost, v.CompletedTwice, v.Completed, strings.Join(v.Faults, "\n"))
	}
	t.Logf("%d orders completed, %d failed; %d tasks", v.Completed, v.Failed, v.TasksCompleted)
}

// status returns the cluster status as one node reports it.
func status(t *testing.T, ctx context.Context, f *fleet.Fleet, p *fleet.Node) *apiv1.ClusterStatusResponse {
	t.Helper()
	st, err := apistub.NewClusterServiceClient(f.HTTPClient(), "http://"+p.Client).Status(ctx, &apiv1.ClusterStatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return st
}
