package pawl

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"runtime"
	"sync"
	"time"
)

const (
	// pingAfter is how long a connection may be silent before the node is asked for a
	// sign of life, which any node gives at once, also one that holds a call for minutes.
	pingAfter = 500 * time.Millisecond
	// patience is how long a node may leave what it is sent without any answer: a pause of
	// a busy machine is shorter. Together with pingAfter it is how soon a worker leaves a
	// node that is frozen or unplugged. Two such nodes of five, met in turn, cost less than three seconds.
	patience = 1200 * time.Millisecond
	// mostPatience is what patience grows to for a node that has not answered a
	// connection at all: it may be far away.
	mostPatience = 12 * time.Second
	// leastRate is in bytes a second: over a slow link an answer comes only behind what is
	// on its way there.
	leastRate = 64 << 10
	// largeTransfer exceeds the buffers of net/http, so only a large message causes a read or a write of this size.
	largeTransfer = 8 << 10
	// readerDelays is how often the reader may have to wait for a CPU before it sees a response.
	readerDelays = 4
)

// silentError ends a connection whose node has stopped answering.
type silentError struct {
	host string
	long time.Duration
}

func (e *silentError) Error() string {
	return fmt.Sprintf("%s has not responded for %s", e.host, e.long.Round(100*time.Millisecond))
}

// watchedConn is a connection that breaks when its node is sent something and is silent
// then, as a node that is frozen, unplugged or cut off from here: the network itself may take
// many minutes to tell. HTTP/2 asks for signs of life over it.
type watchedConn struct {
	net.Conn
	host  string
	nodes *nodes

	mu    sync.Mutex
	limit time.Duration
	asked time.Time // of the first write that nothing was heard since; zero when there is none
	sent  int       // bytes since then
	heard bool      // ever
	large bool      // the connection has carried a large message
	timer *time.Timer
	err   error // set once the node is given up
}

// dialNode connects with a node, within the patience that it has earned.
func (ns *nodes) dialNode(ctx context.Context, dial dialer, network, addr string) (net.Conn, error) {
	limit := ns.patienceWith(addr)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	conn, err := dial(ctx, network, addr)
	if err != nil {
		if ctx.Err() != nil { // a host that is gone does not refuse
			ns.silent(addr, false)
		}
		return nil, &dialError{err}
	}
	if ns.keepalive.disabled {
		return conn, nil
	}
	w := &watchedConn{Conn: conn, host: addr, nodes: ns, limit: limit}
	w.timer = time.AfterFunc(time.Hour, w.look)
	w.timer.Stop()
	return w, nil
}

// Write sends, and begins to wait for an answer of any kind.
func (w *watchedConn) Write(b []byte) (int, error) {
	w.mu.Lock()
	if w.asked.IsZero() && w.err == nil {
		w.asked = time.Now()
		w.timer.Reset(w.timeoutLocked())
	}
	w.sent += len(b)
	w.large = w.large || len(b) >= largeTransfer
	w.mu.Unlock()
	return w.Conn.Write(b)
}

// Read receives; whatever comes is a sign of life.
func (w *watchedConn) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	w.mu.Lock()
	defer w.mu.Unlock()
	if n > 0 {
		w.large = w.large || len(b) >= largeTransfer
		// What a node says first may come late because it has just come back.
		quickly := time.Since(w.asked) < patience/2
		if !w.heard || quickly && w.limit > patience {
			w.heard = true
			if quickly = quickly || w.asked.IsZero(); quickly {
				w.limit = patience
			}
			w.nodes.answered(w.host, quickly)
		}
		w.asked, w.sent = time.Time{}, 0
	}
	if err != nil && w.err != nil {
		err = w.err
	}
	return n, err
}

// Close closes the connection.
func (w *watchedConn) Close() error {
	w.timer.Stop()
	return w.Conn.Close()
}

// timeoutLocked returns the configured keepalive timeout, or else the adaptive one.
func (w *watchedConn) timeoutLocked() time.Duration {
	return cmp.Or(w.nodes.keepalive.timeout, w.limit)
}

// look closes the connection if it has timed out, and otherwise schedules the next check.
func (w *watchedConn) look() {
	// Go runs a timer before other runnable goroutines, so in a busy process the response may be unread in the socket.
	// Yielding lets the reader run first, and measures the scheduling delay, which must not count against the node.
	began := time.Now()
	runtime.Gosched()
	delay := time.Since(began)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.asked.IsZero() || w.err != nil {
		return
	}
	silent := time.Since(w.asked)
	timeout := w.timeoutLocked()<<w.nodes.keepaliveDoublings(w.host) + readerDelays*delay
	if left := timeout + time.Duration(w.sent)*time.Second/leastRate - silent; left > 0 {
		w.timer.Reset(left)
		return
	}
	w.err = &silentError{w.host, silent}
	w.nodes.silent(w.host, w.heard)
	if w.heard && w.large {
		w.nodes.transferTimedOut(w.host)
	}
	_ = w.Conn.Close() // whoever reads has the reason
}
