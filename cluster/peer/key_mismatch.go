package peer

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// mismatchLifetime is how long a failed proof is reported. It spans two attempts to reconnect.
	mismatchLifetime = 2*redialMax + time.Second
	// mismatchLogInterval is the minimum time between two log lines about one address.
	mismatchLogInterval = time.Minute
	// maxMismatches limits the recorded addresses. It is far above the number of members.
	maxMismatches = 64
	// inbound is the one entry for all inbound connections, because anybody can open them.
	inbound = ""
)

// KeyMismatchError is the error of a connection on which one side requires the cluster key and the two sides
// have no key in common. Nothing that the peer sent is authenticated.
type KeyMismatchError struct {
	Peer types.NodeID // the id that the peer claims
	text string
}

// Error names the peer's address, the cause and the fix.
func (e *KeyMismatchError) Error() string { return e.text }

// KeyMismatches describes the connections of the last few seconds that failed for lack of a common cluster
// key. It includes inbound connections only if no outbound connection failed.
func (n *Net) KeyMismatches() []string { return n.mismatches.recent(time.Now()) }

// keyMismatch records and logs a failed proof, and returns its error.
func (n *Net) keyMismatch(c *conn, peerHasKey bool) error {
	entry, who := c.addr, "the node at "+c.addr
	if !c.dialed {
		entry, who = inbound, "a node that connects from "+hostOf(c.addr)
	}
	err := &KeyMismatchError{Peer: c.hello.From}
	switch ring := n.cfg.Keys.Ring(); {
	case ring == nil:
		err.text = who + " requires the cluster key, and this node has none: start this node with --keys and a copy of the cluster's key directory"
	case !peerHasKey:
		err.text = who + " has no cluster key, and this node requires it: start every node with --keys and a copy of the same key directory"
	default:
		err.text = fmt.Sprintf("%s has a different cluster key than this node, which has %v: start every node with a copy of the same key directory, "+
			"and save each key that you replace, because it may encrypt data", who, ring.IDs())
	}
	switch {
	case !n.mismatches.record(entry, err.text, time.Now()):
	case c.dialed:
		n.log.Error("cannot connect to a peer without a common cluster key", "err", err)
	default:
		n.log.Warn("refused a peer without a common cluster key", "err", err)
	}
	return err
}

func hostOf(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}

// mismatches holds the last failed proof for each dialled address. The zero value is empty.
type mismatches struct {
	mu     sync.Mutex
	byAddr map[string]mismatch
}

type mismatch struct {
	text         string
	seen, logged time.Time
}

// record stores a failed proof, and reports whether it should be logged.
func (m *mismatches) record(addr, text string, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.byAddr, func(_ string, x mismatch) bool { return now.Sub(x.seen) > mismatchLogInterval })
	x, known := m.byAddr[addr]
	if !known && len(m.byAddr) >= maxMismatches {
		return false
	}
	log := !known || now.Sub(x.logged) >= mismatchLogInterval
	if x.text, x.seen = text, now; log {
		x.logged = now
	}
	if m.byAddr == nil {
		m.byAddr = map[string]mismatch{}
	}
	m.byAddr[addr] = x
	return log
}

// resolve deletes the entry of an address after a successful handshake.
func (m *mismatches) resolve(addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.byAddr, addr)
}

func (m *mismatches) recent(now time.Time) (texts []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for addr, x := range m.byAddr {
		if addr != inbound && now.Sub(x.seen) < mismatchLifetime {
			texts = append(texts, x.text)
		}
	}
	if x, ok := m.byAddr[inbound]; ok && len(texts) == 0 && now.Sub(x.seen) < mismatchLifetime {
		texts = append(texts, x.text)
	}
	slices.Sort(texts)
	return texts
}
