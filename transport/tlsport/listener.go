// Package tlsport provides TLS for the client port: a listener that accepts TLS and plain text on one
// port, and the certificates of a node. Package transport decides which plain-text requests it serves.
package tlsport

import (
	"container/list"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

const (
	// handshakeRecord is the first byte of every TLS connection. No HTTP request starts with it.
	handshakeRecord = 0x16
	// firstByteTimeout is how long a new connection may stay silent.
	firstByteTimeout = 10 * time.Second
	// maxSilent limits the connections that have not sent a byte. A new connection replaces the oldest
	// one, so silent clients cannot keep others out.
	maxSilent = 4096
)

// listener reads the first byte of each connection in a separate goroutine.
type listener struct {
	net.Listener
	config   *tls.Config
	accepted chan accepted
	closed   chan struct{}
	running  sync.WaitGroup
	close    func() error

	mu     sync.Mutex
	silent list.List // of net.Conn, oldest first
}

type accepted struct {
	conn net.Conn
	err  error
}

// Listen returns a listener that yields a *tls.Conn for a client that starts a TLS handshake, and a
// plain connection for any other client. Its Close closes inner and waits for the listener's goroutines.
func Listen(inner net.Listener, config *tls.Config) net.Listener {
	l := &listener{Listener: inner, config: config, accepted: make(chan accepted), closed: make(chan struct{})}
	l.close = sync.OnceValue(func() error {
		close(l.closed)
		err := inner.Close()
		l.running.Wait()
		return err
	})
	l.running.Go(l.run)
	return l
}

// Accept returns the next connection that has sent a byte.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.accepted:
		return a.conn, a.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close also closes the connections that Accept has not returned.
func (l *listener) Close() error { return l.close() }

func (l *listener) run() {
	defer l.evict(0)
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			// The caller of Accept decides whether to retry, and its delay paces this loop.
			if !l.deliver(accepted{err: err}) {
				return
			}
			continue
		}
		l.evict(maxSilent - 1)
		l.mu.Lock()
		entry := l.silent.PushBack(conn)
		l.mu.Unlock()
		l.running.Go(func() { l.classify(conn, entry) })
	}
}

// evict closes the oldest silent connections until at most keep are left.
func (l *listener) evict(keep int) {
	var evicted []net.Conn
	l.mu.Lock()
	for l.silent.Len() > keep {
		evicted = append(evicted, l.silent.Remove(l.silent.Front()).(net.Conn))
	}
	l.mu.Unlock()
	for _, conn := range evicted {
		_ = conn.Close() // Nothing was written.
	}
}

func (l *listener) classify(raw net.Conn, entry *list.Element) {
	peeked := &peekedConn{Conn: raw, first: make([]byte, 1)}
	err := raw.SetReadDeadline(time.Now().Add(firstByteTimeout))
	if err == nil {
		_, err = io.ReadFull(raw, peeked.first)
	}
	l.mu.Lock()
	l.silent.Remove(entry) // It does nothing after an eviction.
	l.mu.Unlock()
	conn := net.Conn(peeked)
	if peeked.first[0] == handshakeRecord {
		conn = tls.Server(peeked, l.config)
	}
	if errors.Join(err, raw.SetReadDeadline(time.Time{})) != nil || !l.deliver(accepted{conn: conn}) {
		_ = raw.Close() // Nothing was written.
	}
}

func (l *listener) deliver(a accepted) bool {
	select {
	case l.accepted <- a:
		return true
	case <-l.closed:
		return false
	}
}

// peekedConn is a connection whose first byte has already been read.
type peekedConn struct {
	net.Conn
	first []byte
}

// Read returns the first byte, and then reads from the connection.
func (c *peekedConn) Read(p []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	c.first = c.first[n:]
	return n, nil
}

// NetConn returns the wrapped connection, as tls.Conn does.
func (c *peekedConn) NetConn() net.Conn { return c.Conn }

// CloseWrite lets net/http deliver an error response to a client that is still sending its request.
func (c *peekedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
