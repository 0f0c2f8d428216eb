package local

import (
	"net"
	"sync"
	"time"
)

// nodeListener is the listener of one run of a node. It tracks its connections, so that it can break them
// as if the process had been killed.
type nodeListener struct {
	addr   net.Addr
	coming chan net.Conn
	closed chan struct{}
	once   sync.Once // guards Close

	mu      sync.Mutex
	open    map[*net.TCPConn]struct{} // nil after disconnect
	slammed time.Time
}

func newNodeListener(addr net.Addr) *nodeListener {
	return &nodeListener{addr: addr, coming: make(chan net.Conn), closed: make(chan struct{}), open: map[*net.TCPConn]struct{}{}}
}

// Addr returns the client address of the node.
func (d *nodeListener) Addr() net.Addr { return d.addr }

// Accept returns the next connection, or net.ErrClosed after Close.
func (d *nodeListener) Accept() (net.Conn, error) {
	select {
	case c := <-d.coming:
		return c, nil
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

// Close stops accepting connections.
func (d *nodeListener) Close() error {
	d.once.Do(func() { close(d.closed) })
	return nil
}

// admit waits until the node accepts a connection. It closes the connection if the node never will.
func (d *nodeListener) admit(c *net.TCPConn) {
	d.mu.Lock()
	alive := d.open != nil
	if alive {
		d.open[c] = struct{}{}
	}
	d.mu.Unlock()
	if alive {
		select {
		case d.coming <- trackedConn{c, d}:
			return
		case <-d.closed:
		}
	}
	_ = c.Close() // nothing was written
}

// disconnect breaks all connections.
func (d *nodeListener) disconnect() {
	d.mu.Lock()
	open := d.open
	d.open, d.slammed = nil, time.Now()
	d.mu.Unlock()
	for c := range open {
		_ = c.Close() // data loss is intended
	}
}

func (d *nodeListener) slammedAt() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.slammed
}

// trackedConn is a connection that removes itself from its listener when it is closed.
type trackedConn struct {
	*net.TCPConn
	door *nodeListener
}

// Close closes the connection.
func (g trackedConn) Close() error {
	g.door.mu.Lock()
	delete(g.door.open, g.TCPConn)
	g.door.mu.Unlock()
	return g.TCPConn.Close()
}
