package testcluster

import (
	"context"
	"errors"
	"fmt"
	"runtime/pprof"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/server"
)

// Node is a member of a cluster, whether its server runs or not. Changes to Config and Options apply at its next start.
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
func (n *Node) Kill() error { return n.stop(false) }

// Shutdown is like Kill, but stops the node gracefully.
func (n *Node) Shutdown() error { return n.stop(true) }

func (n *Node) stop(graceful bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.run
	if r == nil {
		return nil
	}
	n.run = nil
	return r.stop(graceful)
}

// start returns when the server is open. ctx cancels only the start.
func (n *Node) start(ctx context.Context) (*server.Node, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.run != nil {
		return nil, errors.New("the node is not down")
	}
	r := n.launch()
	defer context.AfterFunc(ctx, r.cancel)()
	if err := r.await(); err != nil {
		return nil, errors.Join(err, r.stop(false))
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
	if cfg.PublicURL == "" {
		cfg.PublicURL = "http://" + ln.Addr().String()
	}
	r.listener = newListener(ln)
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

// stop shuts down or kills the server, and returns the error of its run.
func (r *run) stop(graceful bool) error {
	defer r.cancel()
	select {
	case <-r.opened:
		if graceful {
			r.cancel()
		} else if r.server != nil {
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
