package connlimit

import (
	"container/list"
	"context"
	"net"
)

// Conn is a connection that a Limiter counts. Touch, Acquire and Release accept a nil receiver, which stands for a
// connection without a limit.
type Conn struct {
	net.Conn
	limiter *Limiter

	// The limiter's mutex guards these fields.
	list     *list.List // nil once the connection is no longer counted
	element  *list.Element
	requests int // authorized requests in flight
}

type contextKey struct{}

// NewContext implements http.Server.ConnContext. It finds the Conn below any wrappers that have a method NetConn,
// such as *tls.Conn, and attaches it to ctx.
func NewContext(ctx context.Context, conn net.Conn) context.Context {
	for {
		switch c := conn.(type) {
		case *Conn:
			return context.WithValue(ctx, contextKey{}, c)
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return ctx
		}
	}
}

// FromContext returns the Conn that NewContext attached, or nil.
func FromContext(ctx context.Context) *Conn {
	c, _ := ctx.Value(contextKey{}).(*Conn)
	return c
}

// Touch records a request that needs no authorization. The connection can still be closed at the limit, but older
// connections of its kind are closed first.
func (c *Conn) Touch() {
	if c == nil {
		return
	}
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.moveLocked(c.list)
}

// Acquire records an authorized request, and protects the connection until the matching Release. It returns false,
// and needs no Release, if only spare connections are left. A request with priority may use those too.
func (c *Conn) Acquire(priority bool) bool {
	if c == nil || c.tryAcquire(priority) {
		return true
	}
	c.limiter.warn()
	return false
}

// Release ends a request that Acquire has accepted.
func (c *Conn) Release() {
	if c == nil {
		return
	}
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	if c.requests--; c.requests == 0 && c.list != nil {
		c.moveLocked(&c.limiter.idle)
	}
}

// Detach stops counting the connection, and leaves it open. It may be called more than once.
func (c *Conn) Detach() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.moveLocked(nil)
}

// Close closes the connection and stops counting it.
func (c *Conn) Close() error {
	defer c.Detach()
	return c.Conn.Close()
}

// CloseWrite lets net/http deliver an error response to a client that is still sending its request.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

func (c *Conn) tryAcquire(priority bool) bool {
	l := c.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.requests == 0 && c.list != nil {
		if !priority && l.busy.Len() >= l.limit-l.spare {
			l.stats.Refused++
			c.moveLocked(&l.idle)
			return false
		}
		c.moveLocked(&l.busy)
	}
	c.requests++
	return true
}

// moveLocked moves the connection to the back of a list, or removes it if to is nil.
func (c *Conn) moveLocked(to *list.List) {
	if c.list != nil {
		c.list.Remove(c.element)
	}
	if c.list, c.element = to, nil; to != nil {
		c.element = to.PushBack(c)
	}
}
