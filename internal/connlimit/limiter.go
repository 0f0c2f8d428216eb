// Package connlimit limits the open connections of a port, so that they cannot use up the file descriptors of a
// node. The client, peer, metrics and debug ports use it.
//
// At the limit, a new connection replaces one that has no authorized request in flight. Idle and unauthenticated
// connections therefore cannot lock out other clients, as they can with netutil.LimitListener, which stops accepting.
// All methods are safe for concurrent use.
package connlimit

import (
	"container/list"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// One connection in spareShare, within these bounds, is kept free of ordinary requests. Health checks and
	// operators use these connections while the others are busy.
	spareShare = 16
	minSpare   = 4
	maxSpare   = 256
	// warnEvery limits the rate of warnings, because remote clients cause them.
	warnEvery = time.Minute
)

// Limiter counts the connections of one port.
type Limiter struct {
	port         string
	limit, spare int
	log          *slog.Logger

	mu sync.Mutex
	// Each connection is in one of these lists of *Conn. The least recently used connection is at the front.
	unauthenticated, idle, busy list.List
	stats                       Stats
	warned                      time.Time
}

// Stats describes a Limiter at one moment.
type Stats struct {
	// Port is the name that was passed to New.
	Port string
	// Open is the number of counted connections, and Limit is its maximum.
	Open, Limit int
	// Unauthenticated and Idle count the connections that were closed in favour of a new one.
	Unauthenticated, Idle uint64
	// Refused counts the requests and new connections that were refused because too many connections were busy.
	Refused uint64
}

// New returns a Limiter for at most limit connections. port names it in the log and in Stats.
func New(port string, limit int, log *slog.Logger) *Limiter {
	return &Limiter{port: port, limit: limit, spare: min(max(limit/spareShare, minSpare), maxSpare), log: log}
}

// Add counts a new connection as unauthenticated. At the limit, it closes another connection. If all others are
// busy, it closes raw instead and returns nil.
func (l *Limiter) Add(raw net.Conn) *Conn {
	c := &Conn{Conn: raw, limiter: l}
	victim := l.insert(c)
	if victim != nil {
		_ = victim.Conn.Close() // The connection's owner sees the failure in its next read or write.
		l.warn()
	}
	if victim == c {
		return nil
	}
	return c
}

// Stats returns the current counts.
func (l *Limiter) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.stats
	s.Port, s.Open, s.Limit = l.port, l.openLocked(), l.limit
	return s
}

// insert counts c, and returns the connection that must be closed to stay within the limit, or nil.
func (l *Limiter) insert(c *Conn) (victim *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.openLocked() < l.limit:
	// The newest unauthenticated connections are probably still in their handshake, so idle ones are closed before them.
	case l.idle.Len() > 0 && l.unauthenticated.Len() <= l.spare/2:
		victim = l.idle.Front().Value.(*Conn)
		l.stats.Idle++
	case l.unauthenticated.Len() > 0:
		victim = l.unauthenticated.Front().Value.(*Conn)
		l.stats.Unauthenticated++
	default:
		l.stats.Refused++
		return c
	}
	if victim != nil {
		victim.moveLocked(nil)
	}
	c.moveLocked(&l.unauthenticated)
	return victim
}

func (l *Limiter) openLocked() int { return l.unauthenticated.Len() + l.idle.Len() + l.busy.Len() }

func (l *Limiter) warn() {
	now := time.Now()
	l.mu.Lock()
	due := now.Sub(l.warned) >= warnEvery
	if due {
		l.warned = now
	}
	l.mu.Unlock()
	if due {
		s := l.Stats()
		l.log.Warn("connection limit reached", "port", s.Port, "limit", s.Limit,
			"closed_unauthenticated", s.Unauthenticated, "closed_idle", s.Idle, "refused", s.Refused)
	}
}
