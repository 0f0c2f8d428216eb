package local

import (
	"net"
	"sync"
	"time"
)

// door is the listener of one life of a node. It knows the connections that came through it, so that
// they can break as those of a killed process do.
type door struct {
	addr   net.Addr
	coming chan net.Conn
	closed chan struct{}
	once   sync.Once // of Close

	mu      sync.Mutex
	open    map[*net.TCPConn]struct{} // nil once it is slammed
	slammed time.Time
}

func newDoor(addr net.Addr) *door {
	return &door{addr: addr, coming: make(chan net.Conn), closed: make(chan struct{}), open: map[*net.TCPConn]struct{}{}}
}

// Addr is where the clients of the node connect.
func (d *door) Addr() net.Addr { return d.addr }

// Accept gives the next connection, or net.ErrClosed after Close.
func (d *door) Accept() (net.Conn, error) {
	select {
	case c := <-d.coming:
		return c, nil
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

// Close lets no more in.
func (d *door) Close() error {
	d.once.Do(func() { close(d.closed) })
	return nil
}

// admit waits until the node takes a connection, and closes one that it never will.
func (d *door) admit(c *net.TCPConn) {
	d.mu.Lock()
	alive := d.open != nil
	if alive {
		d.open[c] = struct{}{}
	}
	d.mu.Unlock()
	if alive {
		select {
		case d.coming <- guest{c, d}:
			return
		case <-d.closed:
		}
	}
	_ = c.Close() // nothing was written
}

// slam breaks all connections.
func (d *door) slam() {
	d.mu.Lock()
	open := d.open
	d.open, d.slammed = nil, time.Now()
	d.mu.Unlock()
	for c := range open {
		_ = c.Close() // what is lost is meant to be
	}
}

func (d *door) slammedAt() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.slammed
}

// guest is a connection that its door forgets when it is closed.
type guest struct {
	*net.TCPConn
	door *door
}

// Close closes the connection.
func (g guest) Close() error {
	g.door.mu.Lock()
	delete(g.door.open, g.TCPConn)
	g.door.mu.Unlock()
	return g.TCPConn.Close()
}
