package testcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/pprof"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/server"
	"github.com/pawlhq/pawl/internal/platform"
)

// Node is a member of a cluster, whether its server runs or not.
type Node struct {
	Config  server.Config
	Options server.Options // Options.FS keeps the node's data across restarts

	label string

	mu  sync.Mutex
	run *run // nil while the node is down
}

// run is the time from one start of a node to its next stop.
type run struct {
	cancel   context.CancelFunc
	opened   chan struct{} // closed when server or err is set
	ended    chan struct{} // closed when err is final
	listener *listener
	server   *server.Node
	err      error
}

// Server returns the node's server, or nil while the node is down.
func (n *Node) Server() *server.Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.run == nil {
		return nil
	}
	return n.run.server
}

// Kill simulates a crash, and returns when the node has stopped. Its connections break, and its
// stored data is kept. Killing a stopped node does nothing.
func (n *Node) Kill() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.run
	if r == nil {
		return nil
	}
	n.run = nil
	return r.kill()
}

func (n *Node) start() (*server.Node, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.run != nil {
		return nil, errors.New("the node is not down")
	}
	r := n.launch()
	if err := r.await(); err != nil {
		return nil, errors.Join(err, r.kill())
	}
	n.run = r
	return r.server, nil
}

func (n *Node) launch() *run {
	ctx, cancel := context.WithCancel(context.Background())
	r := &run{cancel: cancel, opened: make(chan struct{}), ended: make(chan struct{})}
	pprof.Do(ctx, pprof.Labels("testcluster", n.label), func(ctx context.Context) {
		go func() {
			defer close(r.ended)
			r.err = r.open(ctx, n.Config, n.Options)
			close(r.opened)
			if r.err == nil {
				r.err = r.server.Run(ctx)
			}
		}()
	})
	return r
}

func (r *run) open(ctx context.Context, cfg server.Config, opts server.Options) error {
	ln, err := platform.Listen(cfg.Listen, nil)
	if err != nil {
		return fmt.Errorf("listen for clients: %w", err)
	}
	r.listener = &listener{Listener: ln, conns: map[*conn]struct{}{}}
	opts.Listener = r.listener
	if r.server, err = server.Open(ctx, cfg, opts); err != nil {
		_ = ln.Close() // The server may have closed it.
	}
	return err
}

// await waits until the server is open.
func (r *run) await() error {
	select {
	case <-r.opened:
	case <-time.After(Timeout):
		return errors.New("the node did not start in time")
	}
	if r.server == nil {
		return r.err
	}
	return nil
}

// kill stops the server without a graceful shutdown, and returns the error of its run.
func (r *run) kill() error {
	defer r.cancel()
	select {
	case <-r.opened:
		if r.server != nil {
			r.listener.disconnect()
			r.server.Kill()
		}
	default:
		r.cancel()
	}
	select {
	case <-r.ended:
	case <-time.After(Timeout):
		return errors.New("the node did not stop in time")
	}
	if r.server == nil {
		return nil // await has returned the error.
	}
	return r.err
}

// listener tracks its connections, so that a kill can break them.
type listener struct {
	net.Listener

	mu    sync.Mutex
	conns map[*conn]struct{} // nil after disconnect
}

// Accept returns the next connection. After disconnect, it closes each connection instead.
func (l *listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if c := (&conn{raw.(*net.TCPConn), l}); l.track(c) {
			return c, nil
		}
		_ = raw.Close() // Nothing was written.
	}
}

func (l *listener) track(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conns != nil {
		l.conns[c] = struct{}{}
	}
	return l.conns != nil
}

func (l *listener) disconnect() {
	l.mu.Lock()
	conns := l.conns
	l.conns = nil
	l.mu.Unlock()
	for c := range conns {
		_ = c.Close() // The data loss is intended.
	}
}

type conn struct {
	*net.TCPConn
	listener *listener
}

// Close closes the connection.
func (c *conn) Close() error {
	c.listener.mu.Lock()
	delete(c.listener.conns, c)
	c.listener.mu.Unlock()
	return c.TCPConn.Close()
}
