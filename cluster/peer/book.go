package peer

import (
	"bytes"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// maxRecords bounds the book. A cluster has at most 15 members; the rest is
	// room for nodes that come and go, and for what strangers and gossip claim.
	maxRecords = 256
	// maxSuggested bounds what gossip may add for one id, so that lies cost a
	// few dials and no more.
	maxSuggested = 4
	// maxAddresses bounds the addresses of one fact and the seeds.
	maxAddresses = 16
)

// Fact is what the cluster itself knows of a node.
type Fact struct {
	ID    types.NodeID
	Addrs []string    // host:port, best first
	Key   Fingerprint // zero: not known
	Boot  uint32      // the highest seen
	Nonce [16]byte    // of the process that had Boot when it could vote; zero: not known
}

// Book remembers, for each node id, where it may be reached and who it was
// when it was last met. Addresses may be wrong without harm. The zero value is
// an empty book. All methods may be called from any goroutine.
type Book struct {
	mu      sync.Mutex
	seeds   []string
	records map[types.NodeID]*record
	// changed is told of an id that has a new address or was expelled, zero for
	// all; not while mu is held.
	changed func(types.NodeID)
}

type record struct {
	fact      []string
	good      string // where the last handshake succeeded
	suggested []string
	moved     bool // another node answered where this one should be
	key       Fingerprint
	boot      uint32
	nonce     [16]byte // of the process seen last, with boot
	bound     promised // by what it may have promised to this node
	expelled  bool
	member    bool // learnt as a fact
	pinned    bool // key comes from a fact, not from a handshake
}

// promised is a start of a node in which it could vote and store entries for this one. The
// nonce is zero when it is not known.
type promised struct {
	boot  uint32
	nonce [16]byte
}

// older reports whether the process runs from a disk that lacks a start.
func (h *Hello) older(p promised) bool {
	if h.Boot <= p.boot || p.boot == 0 {
		return h.Boot < p.boot
	}
	at := int(h.Boot-p.boot-1) * pastStep
	if at+pastStep > len(h.Past) {
		return false // too long ago, or of a version that does not tell
	}
	told := h.Past[at : at+pastStep]
	return p.nonce != [16]byte{} && !bytes.Equal(told, p.nonce[:pastStep]) && !bytes.Equal(told, make([]byte, pastStep))
}

// copies reports whether the process is another one of the same start.
func (h *Hello) copies(p promised) bool {
	return h.Boot == p.boot && p.nonce != [16]byte{} && p.nonce != h.Nonce
}

// tells reports whether the process tells of its past. If so, starts in which it promised
// nothing do not count: they may have been those of an older copy of its disk, and it
// must be taken back.
func (h *Hello) tells() bool { return len(h.Past) > 0 }

// Learn takes a fact from the member table. Its addresses replace those of an
// earlier fact, its key what was seen so far, its boot only a lower one; zero
// fields change nothing.
func (b *Book) Learn(f Fact) {
	b.mu.Lock()
	r := b.recordLocked(f.ID, anyone)
	r.member, r.expelled = true, false
	moved := len(f.Addrs) > 0 && !slices.Equal(r.fact, f.Addrs)
	if moved {
		r.fact = slices.Clone(f.Addrs[:min(len(f.Addrs), maxAddresses)])
		r.good, r.moved = "", false
	}
	if !f.Key.IsZero() {
		r.key, r.pinned = f.Key, true
	}
	if f.Boot > r.boot {
		r.boot, r.nonce = f.Boot, [16]byte{}
	}
	if f.Boot > r.bound.boot {
		r.bound = promised{f.Boot, f.Nonce}
	}
	b.unlockAndTell(moved, f.ID)
}

// Suggest adds an address that somebody claims for id. Only the newest few
// are kept, and none when the book is full.
func (b *Book) Suggest(id types.NodeID, addr string) {
	b.mu.Lock()
	r := b.recordLocked(id, nobody)
	fresh := r != nil && addr != "" && !slices.Contains(r.suggested, addr)
	if fresh {
		r.suggested = append([]string{addr}, r.suggested...)
		r.suggested = r.suggested[:min(len(r.suggested), maxSuggested)]
	}
	b.unlockAndTell(fresh, id)
}

// Seed sets the addresses that are tried for every id, last.
func (b *Book) Seed(addrs ...string) {
	b.mu.Lock()
	b.seeds = slices.Clone(addrs[:min(len(addrs), maxAddresses)])
	b.unlockAndTell(true, types.NodeID{})
}

// Expel ends the connections with id and refuses new ones, until Learn names
// it again. Where it was, another node may be from now on.
func (b *Book) Expel(id types.NodeID) {
	b.mu.Lock()
	r := b.recordLocked(id, anyone)
	r.expelled, r.member = true, false
	r.good, r.fact, r.suggested = "", nil, nil
	b.unlockAndTell(true, id)
}

// Resolve gives the addresses to try for id, best first: where it was last
// met, then from facts, then from gossip, then the seeds. Hints that lead to
// another node are left out while its own address does not.
func (b *Book) Resolve(id types.NodeID) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []string
	add := func(addrs ...string) {
		for _, a := range addrs {
			if a != "" && !slices.Contains(out, a) {
				out = append(out, a)
			}
		}
	}
	var hints []string
	moved := false
	if r := b.records[id]; r != nil {
		moved = r.moved
		add(r.good)
		add(r.fact...)
		hints = r.suggested
	}
	for _, a := range slices.Concat(hints, b.seeds) {
		if moved || !b.othersLocked(id, a) {
			add(a)
		}
	}
	return out
}

// othersLocked reports whether an address is where a node other than id should be.
func (b *Book) othersLocked(id types.NodeID, addr string) bool {
	for other, r := range b.records {
		if other != id && (r.good == addr || slices.Contains(r.fact, addr)) {
			return true
		}
	}
	return false
}

// judge says whether a process with key may speak for the id in h, and
// remembers it if so. live is the process the node has a link with, if any.
func (b *Book) judge(h Hello, key Fingerprint, live *Hello) Refusal {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.recordLocked(h.From, unproven)
	if r == nil {
		return RefusedBusy
	}
	switch {
	case r.expelled:
		return RefusedExpelled
	case !r.key.IsZero() && r.key != key:
		return RefusedKey
	case h.older(r.bound), !h.tells() && h.Boot < r.boot:
		return RefusedBoot
	case h.copies(r.bound), !h.tells() && h.copies(promised{r.boot, r.nonce}):
		return RefusedClone
	case live != nil && live.Nonce != h.Nonce:
		return RefusedLive
	}
	r.key, r.boot, r.nonce = key, h.Boot, h.Nonce
	return 0
}

// bind remembers that the process in h can promise something from now on.
func (b *Book) bind(h Hello) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.records[h.From]; r != nil {
		r.bound = promised{h.Boot, h.Nonce}
	}
}

// met remembers that id answered at addr.
func (b *Book) met(id types.NodeID, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.records[id]; r != nil {
		r.good, r.moved = addr, false
	}
}

// astray remembers that another node answered at an address of id: hints that seem
// to lead to other nodes may be right after all.
func (b *Book) astray(id types.NodeID, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.records[id]; r != nil && (r.good == addr || slices.Contains(r.fact, addr)) {
		r.moved = true
		if r.good == addr {
			r.good = "" // the other one may be looked for there
		}
	}
}

// watch sets who is told about changes.
func (b *Book) watch(f func(types.NodeID)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.changed = f
}

// room says whose record may make room for a new one in a full book.
type room int

const (
	nobody   room = iota // for hearsay
	unproven             // for a node that proved its id: those only heard of
	anyone               // for a fact: also those met that are no members
)

// recordLocked finds or makes the record of id. It is nil when the book is
// full and nobody makes room; for a fact it is made nevertheless, since the
// cluster bounds those.
func (b *Book) recordLocked(id types.NodeID, who room) *record {
	if r := b.records[id]; r != nil {
		return r
	}
	if len(b.records) >= maxRecords && !b.evictLocked(who) && who != anyone {
		return nil
	}
	if b.records == nil {
		b.records = make(map[types.NodeID]*record)
	}
	r := new(record)
	b.records[id] = r
	return r
}

// evictLocked takes one record out, if possible of a node never met.
func (b *Book) evictLocked(who room) bool {
	if who == nobody {
		return false
	}
	var met types.NodeID
	for id, r := range b.records {
		if r.member || r.expelled {
			continue
		}
		if r.key.IsZero() {
			delete(b.records, id)
			return true
		}
		met = id
	}
	if who != anyone || met.IsZero() {
		return false
	}
	delete(b.records, met)
	return true
}

func (b *Book) unlockAndTell(tell bool, id types.NodeID) {
	f := b.changed
	b.mu.Unlock()
	if tell && f != nil {
		f(id)
	}
}

// expels reports whether id was expelled.
func (b *Book) expels(id types.NodeID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.records[id]
	return r != nil && r.expelled
}

// Believes reports whether id is known, with this key, and not expelled.
func (b *Book) Believes(id types.NodeID, key Fingerprint) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.records[id]
	return r != nil && r.key == key && !r.expelled
}

// IsMember reports whether Learn named id with this key, and id was not expelled since.
func (b *Book) IsMember(id types.NodeID, key Fingerprint) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.records[id]
	return r != nil && r.member && r.pinned && r.key == key
}
