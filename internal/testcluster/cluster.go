// Package testcluster runs real nodes in one process, and can kill and restart them. A Cluster keeps its data in
// memory and can skip time. Tests, package sdktest and "pawl sandbox --skip-time" use it. Dev runs "pawl dev".
package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/internal/testlog"
)

const (
	// Timeout bounds every wait for the cluster. It allows many elections on a busy machine.
	Timeout = 30 * time.Second
	// PollInterval is the delay between two checks of a condition. A node returns the same view for
	// 2 ms, so each check sees all entries that were applied before the previous one.
	PollInterval = 3 * time.Millisecond
	// portTries bounds the searches for free ports. Another process may take a port before a node binds it.
	portTries = 3
)

// ErrNoLeader reports that the cluster did not elect a leader within Timeout.
var ErrNoLeader = errors.New("no leader was elected")

// Config describes a cluster.
type Config struct {
	Nodes int
	// KeyDirectory enables TLS, access control and encryption, unless it is empty.
	KeyDirectory string
	Version      string
	// Label is the value of the pprof label "testcluster" on all goroutines of the nodes.
	Label string
	// Configure changes the settings of a node before its first start. It may be nil.
	// By default, nodes use the timing profile lan.
	Configure func(index int, n *Node)
	// Log receives the logs of all nodes, in addition to any logger that Configure sets. It must be safe for concurrent use.
	// If it is nil and PAWL_TEST_LOGS is set, the cluster creates a log in that directory.
	Log io.Writer
	// Failed is called when a node stops by itself.
	Failed func(node int, reason string)
}

// Cluster is a set of nodes, numbered from 0. Its methods are safe for concurrent use.
type Cluster struct {
	Nodes []*Node

	config Config
	ahead  atomic.Int64 // the skipped time, in nanoseconds

	mu      sync.Mutex
	crashed []string // prefixes of the names of crashed workers
}

// Start starts a new cluster, and returns when all nodes are open. The caller must call Stop.
func Start(config Config) (*Cluster, error) {
	if config.Log == nil && testlog.Enabled() {
		// The garbage collector closes the file, because the nodes can start again after Stop.
		log, err := testlog.Create(cmp.Or(config.Label, config.Version) + "-nodes")
		if err != nil {
			return nil, err
		}
		config.Log = log
	}
	c := &Cluster{config: config}
	var err error
	for range portTries {
		if err = c.plan(); err != nil {
			break
		}
		if err = c.StartAll(); err == nil {
			return c, nil
		}
		if err = errors.Join(err, c.Stop()); !errors.Is(err, platform.ErrAddressInUse) {
			break
		}
	}
	return nil, err
}

// plan configures the nodes.
func (c *Cluster) plan() error {
	nodes := c.config.Nodes
	addrs, err := ports.Free(2 * nodes)
	if err != nil {
		return err
	}
	peers := addrs[nodes:]
	c.Nodes = nil
	key := builtin.RandomKey()
	for i := range nodes {
		cfg := server.Defaults()
		cfg.Listen, cfg.PeerListen = addrs[i], peers[i]
		cfg.Expect, cfg.Join, cfg.Gossip = nodes, strings.Join(peers, ","), false
		if cfg.KeyDirectory = c.config.KeyDirectory; cfg.KeyDirectory == "" {
			cfg.SecretKey = key
		}
		cfg.AllowAddresses = server.Loopback
		n := &Node{Config: cfg, label: c.config.Label, Options: server.Options{
			Log: slog.New(slog.DiscardHandler), FS: server.Memory(), Now: c.now, Skipped: c.skipped, Version: c.config.Version, Quick: true,
			Exit: func(code int, reason string) {
				c.config.Failed(i, fmt.Sprintf("exited with code %d: %s", code, reason))
			},
			Kill: func() { c.config.Failed(i, "killed itself") },
		}}
		if c.config.Configure != nil {
			c.config.Configure(i, n)
		}
		if c.config.Log != nil {
			text := slog.NewTextHandler(c.config.Log, nil).WithAttrs([]slog.Attr{slog.Int("node_index", i)})
			n.Options.Log = slog.New(slog.NewMultiHandler(n.Options.Log.Handler(), text))
		}
		if err := n.Config.Check(); err != nil {
			return err
		}
		c.Nodes = append(c.Nodes, n)
	}
	return nil
}

// StartAll starts all stopped nodes concurrently, because new nodes wait for each other.
// If one start fails, it cancels the others, and the caller must call Stop.
func (c *Cluster) StartAll() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	return c.eachNode(func(n *Node) (err error) {
		if n.Server() != nil {
			return nil
		}
		if _, err = n.start(ctx); err != nil {
			cancel()
		}
		return err
	})
}

// Stop kills all nodes at once. A graceful shutdown would spend seconds on a leadership transfer.
func (c *Cluster) Stop() error { return c.eachNode((*Node).Kill) }

// eachNode calls f for all nodes concurrently, and joins the errors.
func (c *Cluster) eachNode(f func(*Node) error) error {
	errs := make([]error, len(c.Nodes))
	var all sync.WaitGroup
	for i, n := range c.Nodes {
		all.Go(func() {
			if err := f(n); err != nil {
				errs[i] = fmt.Errorf("node %d: %w", i, err)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// Leader returns the number of the leader. It waits for an election if necessary.
func (c *Cluster) Leader() (int, error) {
	leader := -1
	if !Await(func() bool { leader = c.currentLeader(); return leader >= 0 }) {
		return 0, ErrNoLeader
	}
	return leader, nil
}

// currentLeader returns -1 if there is no leader.
func (c *Cluster) currentLeader() int {
	for i, n := range c.Nodes {
		if s := n.Server(); s != nil && s.Leads() {
			return i
		}
	}
	return -1
}

// Restart starts a killed node with its stored data and its old addresses. It returns when the node
// has applied everything that the other nodes had applied at the time of the call.
func (c *Cluster) Restart(node int) error {
	wanted := c.View().Index()
	s, err := c.Nodes[node].start(context.Background())
	if err == nil && !Await(func() bool { return s.View().Index() >= wanted }) {
		err = fmt.Errorf("has not caught up with entry %d", wanted)
	}
	return err
}

// Failover kills the leader, waits for a new one, and restarts the killed node, whose number it
// returns. If the other nodes have no quorum, the killed node restarts before the election.
func (c *Cluster) Failover() (int, error) {
	killed, err := c.Leader()
	if err != nil {
		return 0, err
	}
	if err := c.Nodes[killed].Kill(); err != nil {
		return 0, err
	}
	if c.hasQuorum() {
		if _, err := c.Leader(); err != nil {
			return 0, err
		}
	}
	if err := c.Restart(killed); err != nil {
		return 0, fmt.Errorf("restart node %d: %w", killed, err)
	}
	_, err = c.Leader()
	return killed, err
}

func (c *Cluster) hasQuorum() bool {
	running := 0
	for _, n := range c.Nodes {
		if n.Server() != nil {
			running++
		}
	}
	return running > len(c.Nodes)/2
}

// Newest returns the running node that has applied the most entries, or nil if no node runs.
func (c *Cluster) Newest() (best *server.Node) {
	for _, n := range c.Nodes {
		if s := n.Server(); s != nil && (best == nil || s.View().Index() > best.View().Index()) {
			best = s
		}
	}
	return best
}

// View returns the newest State of any node, or the zero View if no node runs.
func (c *Cluster) View() fsm.View {
	if s := c.Newest(); s != nil {
		return s.View()
	}
	return fsm.View{}
}

// Execution returns an execution that has not been archived.
func (c *Cluster) Execution(id string) (fsm.ExecutionInfo, bool) {
	parsed, err := fsm.ParseExecID(id)
	if err != nil {
		return fsm.ExecutionInfo{}, false
	}
	return c.View().In(parsed.Namespace()).Execution(parsed)
}

// Addresses returns the client addresses of all nodes.
func (c *Cluster) Addresses() (all []string) {
	for _, n := range c.Nodes {
		all = append(all, n.Config.Listen)
	}
	return all
}

// Await polls a condition until it holds. It returns false after Timeout.
func Await(holds func() bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	return poll(ctx, holds)
}

// poll waits until holds returns true. It returns false if ctx ends first.
func poll(ctx context.Context, holds func() bool) bool {
	for !holds() {
		if !syncx.Sleep(ctx, PollInterval) {
			return false
		}
	}
	return true
}
