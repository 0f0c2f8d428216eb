package transport

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/internal/connlimit"
)

const (
	// keepaliveTick is the unit in which a connection's silence is counted. A frozen node misses its ticks, so its
	// own pause does not count against the client.
	keepaliveTick = 500 * time.Millisecond
	// busyPingTime is how long a client that keeps sending may take to answer a ping.
	busyPingTime = 2 * time.Minute
)

// withKeepalive makes server accept any bytes as the answer to an HTTP/2 ping, and returns the listener to serve.
// net/http accepts only the acknowledgement, which can wait behind megabytes of data on a slow link.
func withKeepalive(server *http.Server, ln net.Listener) net.Listener {
	next := server.Handler
	server.HTTP2.PingTimeout = busyPingTime
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(connlimit.NewContext(ctx, conn), keepaliveKey{}, findKeepalive(conn))
	}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, _ := r.Context().Value(keepaliveKey{}).(*keepaliveConn); c != nil && r.ProtoMajor == 2 {
			c.watch()
		}
		next.ServeHTTP(w, r)
	})
	return keepaliveListener{ln}
}

type keepaliveKey struct{}

type keepaliveListener struct{ net.Listener }

// Accept returns a *keepaliveConn.
func (l keepaliveListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &keepaliveConn{Conn: conn}, nil
}

// keepaliveConn closes itself if it is watched and receives nothing for pingAfter plus pingTime.
type keepaliveConn struct {
	net.Conn
	silentTicks atomic.Int64

	mu     sync.Mutex
	timer  *time.Timer // nil until the connection is watched
	closed bool
}

// findKeepalive returns the keepaliveConn below the TLS wrappers of conn, or nil.
func findKeepalive(conn net.Conn) *keepaliveConn {
	switch c := conn.(type) {
	case *keepaliveConn:
		return c
	case interface{ NetConn() net.Conn }:
		return findKeepalive(c.NetConn())
	}
	return nil
}

func (c *keepaliveConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.silentTicks.Store(0)
	}
	return n, err
}

func (c *keepaliveConn) Close() error {
	c.mu.Lock()
	if c.closed = true; c.timer != nil {
		c.timer.Stop()
	}
	c.mu.Unlock()
	return c.Conn.Close()
}

// NetConn returns the wrapped connection, as tls.Conn does.
func (c *keepaliveConn) NetConn() net.Conn { return c.Conn }

// CloseWrite lets net/http deliver an error response to a client that is still sending its request.
func (c *keepaliveConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

func (c *keepaliveConn) watch() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer == nil && !c.closed {
		c.timer = time.AfterFunc(keepaliveTick, c.tick)
	}
}

func (c *keepaliveConn) tick() {
	if time.Duration(c.silentTicks.Add(1))*keepaliveTick > pingAfter+pingTime {
		_ = c.Close() // The server sees the failure in its next read.
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.timer.Reset(keepaliveTick)
	}
}
