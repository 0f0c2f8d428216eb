package testcluster

import (
	"net"
	"sync"
)

// listener tracks its connections, so that a kill can break them.
type listener struct {
	net.Listener

	mu    sync.Mutex
	conns map[*conn]struct{} // nil after disconnect
}

func newListener(ln net.Listener) *listener {
	return &listener{Listener: ln, conns: map[*conn]struct{}{}}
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

// relay is a net.Listener without a socket. It accepts the connections that are passed to deliver.
type relay struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once // guards Close
}

func newRelay(addr net.Addr) *relay {
	return &relay{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (r *relay) Addr() net.Addr { return r.addr }

func (r *relay) Accept() (net.Conn, error) {
	select {
	case c := <-r.conns:
		return c, nil
	case <-r.closed:
		return nil, net.ErrClosed
	}
}

func (r *relay) Close() error {
	r.once.Do(func() { close(r.closed) })
	return nil
}

// deliver waits until Accept returns c. It returns false if the relay is closed first.
func (r *relay) deliver(c net.Conn) bool {
	select {
	case r.conns <- c:
		return true
	case <-r.closed:
		return false
	}
}
