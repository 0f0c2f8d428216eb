package sim

import (
	"time"
)

// The simulation uses a simplified consensus. Each node has its own log with terms. A leader replicates its log and
// counts the acknowledgements, and a node votes only for a log that is at least as recent as its own. An election is
// instantaneous and exchanges no messages.

// entry is a log entry. All nodes that have the entry share one value.
type entry struct {
	term  uint64 // the term in which the entry was stored
	meant uint64 // the term for which it was proposed; it is void in any other term
	nonce nonce
	data  []byte
	from  []caller // one for each command
}

// nonce identifies an entry by the proposing node, its boot number and a sequence number.
type nonce struct {
	node int
	boot uint32
	seq  uint64
}

// Consensus timing.
const (
	heartbeat = 50 * time.Millisecond
	leaseTime = 250 * time.Millisecond // a leader resigns after this time without a quorum
	lookAbout = 100 * time.Millisecond
)

// raft is a node's consensus state. The fields term and log are durable.
type raft struct {
	term   uint64
	log    []*entry // element 0 is a placeholder, so that positions equal log indexes
	floor  int      // entries up to here are in the snapshot only
	commit int

	leads bool
	next  []int // per node: the next index to send
	match []int // per node: the highest acknowledged index
	heard []time.Duration
}

func (f *raft) last() int { return len(f.log) - 1 }

// behind reports whether the log of f is too old to win the vote of o.
func (f *raft) behind(o *raft) bool {
	mine, theirs := f.log[f.last()].term, o.log[o.last()].term
	return mine < theirs || mine == theirs && f.last() < o.last()
}

// store appends an entry to the log of a leader.
func (n *node) store(e *entry) (index int) {
	e.term = n.raft.term
	n.raft.log = append(n.raft.log, e)
	n.w.after(n.w.between(0, time.Millisecond), func() { n.synced(e.term, n.raft.last()) })
	n.replicate()
	return n.raft.last()
}

// synced records that an entry is on the leader's own disk.
func (n *node) synced(term uint64, index int) {
	if n.up && n.raft.leads && n.raft.term == term {
		n.raft.match[n.at] = max(n.raft.match[n.at], min(index, n.raft.last()))
		n.count()
	}
}

// replicate sends each follower the entries that it has not been sent yet.
func (n *node) replicate() {
	for to := range n.w.nodes {
		if to != n.at {
			n.hand(to)
		}
	}
}

func (n *node) hand(to int) {
	f := &n.raft
	first := f.next[to]
	if first <= f.floor {
		n.install(to)
		return
	}
	term, commit, more := f.term, f.commit, f.log[first:len(f.log):len(f.log)]
	before := f.log[first-1]
	f.next[to] = len(f.log)
	n.w.send(n.at, to, false, func() { n.w.nodes[to].take(n.at, term, first, before, more, commit) })
}

// install sends the newest snapshot to a node whose next entry is no longer in the log.
func (n *node) install(to int) {
	s, term := n.snap, n.raft.term
	prefix := n.raft.log[: s.index+1 : s.index+1]
	n.raft.next[to] = s.index + 1
	n.w.send(n.at, to, false, func() {
		m := n.w.nodes[to]
		if !m.hear(n.at, term) {
			return
		}
		if f := &m.raft; f.last() < s.index || f.log[s.index] != prefix[s.index] {
			f.log, f.floor, f.commit = prefix, s.index, max(f.commit, s.index)
			m.restore(s)
		}
		m.say(n.at, term, s.index, true)
	})
}

// hear records a message from a leader. It returns false if the leader's term has ended.
func (n *node) hear(from int, term uint64) bool {
	if term < n.raft.term {
		n.say(from, term, 0, false)
		return false
	}
	n.enter(term)
	n.raft.heard[from] = n.w.now
	n.leader, n.leaderTerm, n.contact = from, term, n.w.now
	return true
}

// enter advances to a later term, and resigns if this node was the leader.
func (n *node) enter(term uint64) {
	if term > n.raft.term {
		n.raft.term = term
		n.resign()
	}
}

// take appends entries on a follower if they match its log, and discards conflicting entries.
func (n *node) take(from int, term uint64, first int, before *entry, more []*entry, commit int) {
	f := &n.raft
	if !n.hear(from, term) {
		return
	}
	if first-1 > f.last() || first-1 > f.floor && f.log[first-1] != before {
		n.say(from, term, min(f.last(), first-2), false)
		return
	}
	for i, e := range more {
		if at := first + i; at > f.last() {
			f.log = append(f.log, e)
		} else if at > f.floor && f.log[at] != e {
			if at <= n.applied {
				n.w.fail("node %d applied entry %d, and another was committed there", n.at, at)
			}
			f.log = append(f.log[:at:at], e)
		}
	}
	has := first - 1 + len(more)
	f.commit = max(f.commit, min(commit, has))
	n.w.after(n.w.between(0, time.Millisecond), func() { n.say(from, term, has, true) })
	n.applySoon()
}

// say responds to a leader with the last index that this node has or, if it rejected the entries, may have.
func (n *node) say(to int, term uint64, has int, took bool) {
	if !n.up {
		return
	}
	now := n.raft.term
	n.w.send(n.at, to, false, func() {
		l := n.w.nodes[to]
		l.enter(now)
		f := &l.raft
		if !f.leads || f.term != term {
			return
		}
		f.heard[n.at] = l.w.now
		if took {
			f.match[n.at] = max(f.match[n.at], has)
			l.count()
			return
		}
		f.next[n.at] = max(has, f.match[n.at]) + 1
		l.hand(n.at)
	})
}

// count advances the commit index to the last entry on a quorum. Only an entry of the leader's own term commits the
// entries before it.
func (n *node) count() {
	f := &n.raft
	for i := f.last(); i > f.commit && f.log[i].term == f.term; i-- {
		has := 0
		for _, m := range f.match {
			if m >= i {
				has++
			}
		}
		if has > len(f.match)/2 || n.w.wrong == lonelyCommit && f.match[n.at] >= i {
			f.commit = i
			n.applySoon()
			n.w.after(5*time.Millisecond, n.tellCommit)
			return
		}
	}
}

// tellCommit sends the commit index to the followers, in case no later entry has carried it.
func (n *node) tellCommit() {
	if n.up && n.raft.leads {
		n.replicate()
	}
}

// beat sends the leader's heartbeat, which also retransmits lost entries.
func (n *node) beat(term uint64) {
	f := &n.raft
	if !n.up || !f.leads || f.term != term {
		return
	}
	hears := 1
	for i := range f.heard {
		if i != n.at && n.w.now-f.heard[i] < leaseTime {
			hears++
		}
	}
	if hears <= len(f.heard)/2 {
		n.resign()
		return
	}
	for i := range f.match {
		f.next[i] = min(f.next[i], f.match[i]+1) // unacknowledged entries may be lost
	}
	n.replicate()
	n.w.after(heartbeat, func() { n.beat(term) })
}

// elect makes a node request votes from all nodes that it can reach.
func (w *world) elect(c *node) {
	term := uint64(0)
	for _, m := range w.nodes {
		if m == c || w.reaches(c.at, m.at) {
			term = max(term, m.raft.term+1)
		}
	}
	votes := 0
	for _, m := range w.nodes {
		if m != c && !w.reaches(c.at, m.at) {
			continue
		}
		m.enter(term)
		if m == c || !c.raft.behind(&m.raft) || w.wrong == looseVote {
			votes++
		}
	}
	if votes > len(w.nodes)/2 {
		c.win()
	}
}

// watch starts an election if no leader can reach a quorum.
func (w *world) watch() {
	w.after(lookAbout, w.watch)
	for _, n := range w.nodes {
		if n.up && n.raft.leads && w.majority(n) {
			return
		}
	}
	c := w.nodes[w.r.IntN(len(w.nodes))]
	if c.up && w.majority(c) {
		w.elect(c)
	}
}

func (w *world) majority(n *node) bool {
	reached := 1
	for i := range w.nodes {
		if i != n.at && w.reaches(n.at, i) {
			reached++
		}
	}
	return reached > len(w.nodes)/2
}

func (n *node) win() {
	f := &n.raft
	f.leads = true
	n.leader, n.leaderTerm = n.at, f.term
	for i := range f.match {
		f.match[i], f.next[i], f.heard[i] = 0, len(f.log), n.w.now
	}
	f.match[n.at] = f.last()
	n.w.counters.terms++
	n.begin()
	n.beat(f.term)
}
