package testcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/syncx"
)

// downFor is how long a killed node stays down: long enough to watch the failover.
const downFor = 5 * time.Second

// Dev is the cluster of "pawl dev", whose leader users can kill. It owns the client sockets, so that the
// first address still responds while its node is down. Its methods are safe for concurrent use.
type Dev struct {
	nodes []*devNode

	mu       sync.Mutex
	down     *devNode // was killed, and has not caught up yet
	killedAt time.Time
}

// devNode holds the parts of a node that survive a kill.
type devNode struct {
	cfg  server.Config
	opts server.Options
	ln   net.Listener

	// Guarded by Dev.mu.
	relay    *relay
	listener *listener    // wraps relay
	server   *server.Node // nil until the node is first opened
}

// ListenDev binds the client addresses. Run releases them.
func ListenDev(cfgs []server.Config, opts server.Options) (*Dev, error) {
	d := &Dev{}
	for i, cfg := range cfgs {
		ln, err := platform.Listen(cfg.Listen, nil)
		if err != nil {
			d.close()
			return nil, fmt.Errorf("listen for clients: %w", err)
		}
		if cfg.PublicURL == "" {
			cfg.PublicURL = "http://" + ln.Addr().String()
		}
		n := &devNode{cfg: cfg, opts: opts, ln: ln, relay: newRelay(ln.Addr())}
		n.opts.Log = opts.Log.With("node", i+1)
		if cfg.Data == "" {
			n.opts.FS = server.Memory()
		}
		d.nodes = append(d.nodes, n)
	}
	return d, nil
}

// Addresses returns the client addresses.
func (d *Dev) Addresses() (all []string) {
	for _, n := range d.nodes {
		all = append(all, n.ln.Addr().String())
	}
	return all
}

// Recovered reports whether every killed node has recovered.
func (d *Dev) Recovered() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.down == nil
}

// Ready waits until every node serves requests. It returns false if ctx ends first.
func (d *Dev) Ready(ctx context.Context) bool {
	defer http.DefaultClient.CloseIdleConnections()
	for _, addr := range d.Addresses() {
		if !poll(ctx, func() bool { return server.Ready(ctx, addr) }) {
			return false
		}
	}
	return true
}

// Run runs the nodes until ctx ends, or until a node stops without being killed. Call it only once.
func (d *Dev) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(d.nodes))
	var running sync.WaitGroup
	for i, n := range d.nodes {
		running.Go(func() { d.accept(ctx, n) })
		running.Go(func() {
			defer cancel()
			errs[i] = d.supervise(ctx, n)
		})
	}
	<-ctx.Done()
	d.close()
	running.Wait()
	return errors.Join(errs...)
}

func (d *Dev) close() {
	for _, n := range d.nodes {
		_ = n.ln.Close() // a listener has no pending writes
	}
}

// supervise runs a node, and restarts it after each kill.
func (d *Dev) supervise(ctx context.Context, n *devNode) error {
	for r := n.relay; ; r = newRelay(n.ln.Addr()) {
		if err := d.runNode(ctx, n, r); err != nil || ctx.Err() != nil {
			return err
		}
		d.mu.Lock()
		delay := downFor - time.Since(d.killedAt)
		d.mu.Unlock()
		if !syncx.Sleep(ctx, delay) {
			return nil
		}
	}
}

// runNode opens a node and runs it until it stops. Opening has no timeout, because a data directory can be large.
func (d *Dev) runNode(ctx context.Context, n *devNode, r *relay) error {
	opts, ln := n.opts, newListener(r)
	opts.Listener = ln
	s, err := server.Open(ctx, n.cfg, opts)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	if err != nil {
		return err
	}
	s.Mount("GET /dev/state", http.HandlerFunc(d.serveState))
	s.Mount("POST /dev/kill-leader", http.HandlerFunc(d.serveKill))
	d.mu.Lock()
	n.server, n.relay, n.listener = s, r, ln
	restarted := d.down == n
	d.mu.Unlock()
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	waiting.Go(func() {
		if restarted && poll(ctx, s.CaughtUp) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.down = nil
		}
	})
	return s.Run(ctx)
}

// accept passes the connections of an address to a node until ctx ends.
func (d *Dev) accept(ctx context.Context, n *devNode) {
	for ctx.Err() == nil {
		conn, err := n.ln.Accept()
		if err != nil { // closed, or temporarily out of file descriptors
			syncx.Sleep(ctx, PollInterval)
			continue
		}
		if r := d.relayFor(n); r == nil || !r.deliver(conn) {
			_ = conn.Close() // nothing was written
		}
	}
}

// relayFor returns the relay that currently serves an address, or nil. Another node takes over the
// first address, because the console is served there and its page may not connect to other addresses.
func (d *Dev) relayFor(n *devNode) *relay {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case n != d.down:
		return n.relay
	case n == d.nodes[0]:
		return d.nodes[1].relay
	}
	return nil
}
