package backup

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/pipeline"
)

var quiet = slog.New(slog.DiscardHandler)

// inBubble runs a test in virtual time, in parallel with the others.
func inBubble(t *testing.T, f func(*testing.T)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, f)
}

// listener accepts in-memory connections.
type listener struct {
	name   string
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Network() string { return "pipe" }
func (l *listener) String() string  { return l.name }
func (l *listener) Addr() net.Addr  { return l }
func (l *listener) Close() error    { l.once.Do(func() { close(l.closed) }); return nil }
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// bufferedPipe is a net.Pipe whose writers do not wait for the reader. A writer that waits while it
// holds a mutex would stop virtual time.
func bufferedPipe() (net.Conn, net.Conn) {
	a, innerA := net.Pipe()
	b, innerB := net.Pipe()
	relay := func(from, to net.Conn) {
		chunks := make(chan []byte, 4096)
		go func() {
			defer close(chunks)
			for buf := make([]byte, 32<<10); ; {
				n, err := from.Read(buf)
				if err != nil {
					return
				}
				chunks <- append([]byte(nil), buf[:n]...)
			}
		}()
		go func() {
			defer to.Close()
			for chunk := range chunks {
				_, _ = to.Write(chunk)
			}
		}()
	}
	relay(innerA, innerB)
	relay(innerB, innerA)
	return a, b
}

// idleHost is a scheduler without workers. Every entry may do background work, such as archiving.
type idleHost struct{}

func (idleHost) Lead(uint64, fsm.View)                    {}
func (idleHost) Resign(uint64)                            {}
func (idleHost) Stamp([]*fsm.Command, int) fsm.Stamp      { return fsm.Stamp{Work: fsm.MaxWork} }
func (idleHost) Settle([]fsm.Offer, bool)                 {}
func (idleHost) Register(uint64, fsm.NodeID, fsm.SlotSet) {}
func (idleHost) Gone(fsm.NodeID)                          {}

// testCluster is a cluster of real nodes with temporary data directories and an in-memory network.
type testCluster struct {
	t         *testing.T
	nodes     []*node
	listeners sync.Map // by address
}

type node struct {
	c    *testCluster
	cfg  cluster.Config
	p    *cluster.Parts
	done <-chan struct{} // nil while the node is stopped
}

// shortLog makes each snapshot compact the log.
func shortLog(cfg *cluster.Config) { cfg.TrailingLogs, cfg.WALKeep = 1, 1 }

func newCluster(t *testing.T, size int, options ...func(*cluster.Config)) *testCluster {
	t.Helper()
	c := &testCluster{t: t}
	var names []string
	for i := range size {
		names = append(names, fmt.Sprint("n", i))
	}
	var started sync.WaitGroup
	for _, name := range names {
		n := &node{c: c, cfg: cluster.Config{
			Dir: t.TempDir(), Expect: size, Join: names, PeerListen: name, ClientAddr: func() string { return name + ":8080" },
			Backups: true, WALSegment: 1 << 20, SnapshotRate: 1 << 40,
		}}
		for _, option := range options {
			option(&n.cfg)
		}
		c.nodes = append(c.nodes, n)
		started.Go(n.start)
	}
	started.Wait()
	if t.Failed() {
		t.FailNow()
	}
	c.until(time.Minute, "newest State version", func() bool { return c.leader().p.Replica.View().Version() == fsm.Newest })
	return c
}

func (c *testCluster) listen(addr string) (net.Listener, error) {
	l := &listener{name: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
	c.listeners.Store(addr, l)
	return l, nil
}

func (c *testCluster) dial(ctx context.Context, addr string) (net.Conn, error) {
	if found, ok := c.listeners.Load(addr); ok {
		l := found.(*listener)
		a, b := bufferedPipe()
		select {
		case l.conns <- b:
			return a, nil
		case <-l.closed:
		case <-ctx.Done():
		}
		a.Close()
		b.Close()
	}
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

func (n *node) start() {
	t := n.c.t
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	exit := func(code int, reason string) { t.Errorf("%s exits with %d: %s", n.cfg.PeerListen, code, reason) }
	p, err := cluster.Open(ctx, n.cfg, cluster.Deps{
		Log: quiet, Exit: exit, Kill: func() { exit(72, "killed") }, Listen: n.c.listen, Dial: n.c.dial, Version: "test", Stderr: io.Discard,
	})
	if err != nil {
		t.Errorf("open %s: %v", n.cfg.PeerListen, err)
		return
	}
	host := cluster.Host{Leader: idleHost{}, Stamper: idleHost{}, SlotHost: idleHost{}, Deliver: func(fsm.Leased) {}}
	n.p, n.done = p, cluster.Start(context.Background(), p, host)
}

func (n *node) stop() {
	if n.done == nil {
		return
	}
	if err := cluster.Close(context.Background(), n.p); err != nil {
		n.c.t.Errorf("close %s: %v", n.cfg.PeerListen, err)
	}
	<-n.done
	n.done = nil
}

func (c *testCluster) stopAll() {
	for _, n := range c.nodes {
		n.stop()
	}
}

// until waits for a condition in virtual time.
func (c *testCluster) until(limit time.Duration, condition string, ok func() bool) {
	c.t.Helper()
	for end := time.Now().Add(limit); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("no %s after %s", condition, limit)
		}
	}
}

func (c *testCluster) leader() (leader *node) {
	c.t.Helper()
	c.until(20*time.Second, "leader", func() bool {
		for _, n := range c.nodes {
			if _, leads := n.p.Leadership.Current(); leads && n.done != nil {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

// do runs a command on the leader, and retries during a failover.
func (c *testCluster) do(body fsm.Body) fsm.Result {
	c.t.Helper()
	var out fsm.Outcome
	c.until(30*time.Second, "successful proposal", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		var err error
		p := c.leader().p
		out, err = pipeline.New(p.Proposer, archive.NewLoader(p.Archive).Step()).Propose(ctx, &fsm.Command{Body: body})
		return err == nil
	})
	if rej := out.Result.Rejection; rej != nil {
		c.t.Fatalf("%T: %v", body, rej)
	}
	return out.Result
}

// write appends an entry that changes State.
func (c *testCluster) write(name string) {
	c.t.Helper()
	c.do(&fsm.PutTaskType{Source: []byte(`{"name":"` + name + `"}`)})
}

// view returns the State with all acknowledged writes.
func (c *testCluster) view() fsm.View {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	v, err := c.leader().p.Reads.Linearizable(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	return v
}

const testDefinition = `{"name":"d","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`

// archive runs executions whose input contains word, and waits until they are archived.
func (c *testCluster) archive(word string, count int) (ids []fsm.ExecID) {
	c.t.Helper()
	for i := range count {
		input := fmt.Appendf(nil, `{"word":"%s-%d"}`, word, i)
		ids = append(ids, c.do(&fsm.StartExecution{Definition: []byte(testDefinition), Input: input}).Exec)
	}
	c.until(time.Minute, "archiving", func() bool {
		c.do(&fsm.SetStay{For: fsm.MinStay}) // an entry does the work that is due
		time.Sleep(time.Second)
		return c.view().Count(fsm.Completed, "") == 0
	})
	return ids
}

// archived lists the executions that a history holds as of a View.
func archived(t *testing.T, s *history.Store, v fsm.View) (ids []fsm.ExecID) {
	t.Helper()
	for k, err := range s.Scan(history.Scan{At: v.Index()}) {
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, k.Exec)
	}
	return ids
}
