package wire

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/internal/connlimit"
)

const (
	// PingAfter is how long an HTTP/2 connection may be silent before the node sends a ping. The node closes
	// the connection after another PingTime of silence. TCP may take many minutes to detect a dead client.
	PingAfter = time.Second
	// PingTime is how long a connection may remain silent after a ping.
	PingTime = 3 * time.Second
	// StreamWindow is the receive window of a stream. A batch of reports must fit without a round trip.
	StreamWindow = 4 << 20
)

const (
	// keepaliveTick is the unit in which a connection's silence is counted. A frozen node misses its ticks, so its
	// own pause does not count against the client.
	keepaliveTick = 500 * time.Millisecond
	// busyPingTime is how long a client that keeps sending may take to answer a ping. It covers a full window at the
	// lowest rate that ProgressBytes allows.
	busyPingTime = 10 * time.Minute
	// DownloadRate, in bytes per second, is the slowest link on which a client can download without sending anything.
	DownloadRate = 128 << 10
	// largeWrite exceeds the write buffer of net/http, so only a large response causes a write of this size.
	largeWrite = 8 << 10
)

// WithKeepalive makes server accept any bytes as the answer to an HTTP/2 ping, and returns the listener to serve.
// net/http accepts only the acknowledgement, which can wait behind megabytes of data on a slow link.
func WithKeepalive(server *http.Server, ln net.Listener) net.Listener {
	next := server.Handler
	server.HTTP2.PingTimeout = busyPingTime
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(connlimit.NewContext(ctx, conn), keepaliveKey{}, findKeepalive(conn))
	}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, _ := r.Context().Value(keepaliveKey{}).(*keepaliveConn); c != nil && r.ProtoMajor == 2 {
			c.watch()
			if r.TLS == nil { // TLS has its own buffer.
				c.bufferReads()
			}
		}
		next.ServeHTTP(w, r)
	})
	return keepaliveListener{ln}
}

type keepaliveKey struct{}

// KeepConnectionOpen restarts the keepalive timeout of a request's connection.
func KeepConnectionOpen(ctx context.Context) {
	if c, _ := ctx.Value(keepaliveKey{}).(*keepaliveConn); c != nil {
		c.silentTicks.Store(0)
	}
}

type keepaliveListener struct{ net.Listener }

// Accept returns a *keepaliveConn.
func (l keepaliveListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &keepaliveConn{Conn: conn}, nil
}

// keepaliveConn closes itself if it is watched and receives nothing for PingAfter plus PingTime. The time of a
// download does not count, because the client cannot answer a ping before it has received the preceding data.
type keepaliveConn struct {
	net.Conn
	silentTicks atomic.Int64
	buffered    atomic.Pointer[bufio.Reader] // nil until bufferReads

	mu         sync.Mutex
	timer      *time.Timer // nil until the connection is watched
	closed     bool
	downloaded time.Time // when the large writes will have reached the client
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
	n, err := c.reader().Read(p)
	if n > 0 {
		c.silentTicks.Store(0)
	}
	return n, err
}

// bufferReads adds a read buffer. net/http reads the header and the payload of each HTTP/2 frame separately, which
// would otherwise take two system calls.
func (c *keepaliveConn) bufferReads() {
	if c.buffered.Load() == nil {
		c.buffered.CompareAndSwap(nil, bufio.NewReader(c.Conn))
	}
}

func (c *keepaliveConn) reader() io.Reader {
	if buffered := c.buffered.Load(); buffered != nil {
		return buffered
	}
	return c.Conn
}

func (c *keepaliveConn) Write(p []byte) (int, error) {
	if len(p) >= largeWrite {
		c.mu.Lock()
		c.downloaded = DownloadEnd(c.downloaded, time.Now(), len(p))
		c.mu.Unlock()
	}
	return c.Conn.Write(p)
}

// DownloadEnd estimates when bytes that are sent now will have arrived at DownloadRate. previous is the estimate for
// the earlier data, of which at most one flow control window is still in flight.
func DownloadEnd(previous, now time.Time, bytes int) time.Time {
	backlog := min(max(previous.Sub(now), 0), StreamWindow*time.Second/DownloadRate)
	return now.Add(backlog + time.Duration(bytes)*time.Second/DownloadRate)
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
	if time.Duration(c.silentTicks.Add(1))*keepaliveTick > PingAfter+PingTime {
		_ = c.Close() // The server sees the failure in its next read.
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.downloaded) {
		c.silentTicks.Store(0)
	}
	if !c.closed {
		c.timer.Reset(keepaliveTick)
	}
}
