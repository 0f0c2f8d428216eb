package connlimit

import (
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const testLimit = 16

type fakeConn struct {
	net.Conn
	closed bool
}

func (c *fakeConn) Close() error { c.closed = true; return nil }

func isClosed(c *Conn) bool { return c.Conn.(*fakeConn).closed }

func newLimiter() *Limiter { return New("client", testLimit, slog.New(slog.DiscardHandler)) }

func add(l *Limiter, n int) (conns []*Conn) {
	for range n {
		conns = append(conns, l.Add(new(fakeConn)))
	}
	return conns
}

func wantStats(t *testing.T, l *Limiter, want Stats) {
	t.Helper()
	want.Port, want.Limit = "client", testLimit
	if got := l.Stats(); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestNewConnectionReplacesTheLeastRecentlyUsedOne(t *testing.T) {
	l := newLimiter()
	conns := add(l, testLimit)
	conns[0].Touch()
	add(l, 1)
	if got := slices.IndexFunc(conns, isClosed); got != 1 {
		t.Errorf("got connection %d closed, want 1", got)
	}
	conns[1].Acquire(false) // A request can arrive just before the close.
	conns[1].Release()
	conns[1].Touch()
	conns[1].Close()
	wantStats(t, l, Stats{Open: testLimit, Unauthenticated: 1})
}

func TestUnauthenticatedConnectionsDoNotDisplaceAuthenticatedOnes(t *testing.T) {
	l := newLimiter()
	conns := add(l, 2)
	conns[0].Acquire(false)
	conns[1].Acquire(false)
	conns[1].Release()
	add(l, 100)
	if got := slices.IndexFunc(conns, isClosed); got >= 0 {
		t.Errorf("got connection %d closed, want none", got)
	}
	wantStats(t, l, Stats{Open: testLimit, Unauthenticated: 102 - testLimit})
}

func TestIdleConnectionsAreClosedBeforeHandshakes(t *testing.T) {
	l := newLimiter()
	conns := add(l, testLimit)
	conns[0].Acquire(false) // It stays busy, because only one of its two requests ends.
	for _, c := range conns {
		c.Acquire(false)
		c.Release()
	}
	if fresh := add(l, 2); isClosed(fresh[0]) || isClosed(conns[0]) {
		t.Errorf("got the new connection closed: %v, the busy one closed: %v, want neither", isClosed(fresh[0]), isClosed(conns[0]))
	}
	wantStats(t, l, Stats{Open: testLimit, Idle: 2})
}

func TestSpareConnectionsServeOnlyRequestsWithPriority(t *testing.T) {
	l := newLimiter()
	conns := add(l, testLimit)
	for i, c := range conns {
		if got, want := c.Acquire(false), i < testLimit-minSpare; got != want {
			t.Errorf("connection %d: got %v, want %v", i, got, want)
		}
	}
	if !conns[0].Acquire(false) {
		t.Error("got a refusal, want a second request on a busy connection to succeed")
	}
	for _, c := range conns[testLimit-minSpare:] {
		if !c.Acquire(true) {
			t.Error("got a refusal, want a request with priority to succeed")
		}
	}
	if raw := new(fakeConn); l.Add(raw) != nil || !raw.closed {
		t.Error("got a new connection, want it closed while all others are busy")
	}
	wantStats(t, l, Stats{Open: testLimit, Refused: minSpare + 1})
}

func TestClosedAndDetachedConnectionsAreNotCounted(t *testing.T) {
	l := newLimiter()
	conns := add(l, 2)
	conns[0].Acquire(false)
	conns[0].Close()
	conns[0].Release()
	conns[1].Detach()
	add(l, testLimit)
	wantStats(t, l, Stats{Open: testLimit})
}

func TestLimitIsLoggedOncePerMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		l := New("client", testLimit, slog.New(slog.NewTextHandler(&log, nil)))
		for want := 1; want <= 2; want++ {
			add(l, 3*testLimit)
			if got := strings.Count(log.String(), "connection limit reached"); got != want {
				t.Errorf("got %d warnings, want %d", got, want)
			}
			time.Sleep(warnEvery)
		}
	})
}
