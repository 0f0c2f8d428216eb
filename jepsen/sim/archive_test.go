package sim

import (
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
)

// archive models the history files of a node: one element for each log entry, by index. An element is
// nil if the entry archived nothing, or if the node lacks it. The node cannot tell these two cases
// apart. Only the manifest in State tells it whether its archive is complete.
type archive struct {
	entries []*archiveEntry
	synced  int // the number of entries that survive a crash
}

// archiveEntry holds the copies and the tombstones that one log entry wrote.
type archiveEntry struct {
	copies     []*fsm.Kept
	tombstones []fsm.ExecID
}

// put stores the effects of an entry that was applied.
func (a *archive) put(index int, applied *fsm.Applied) {
	var e *archiveEntry
	if len(applied.Left)+len(applied.Back) > 0 {
		e = &archiveEntry{tombstones: slices.Clone(applied.Back)}
		for _, l := range applied.Left {
			e.copies = append(e.copies, new(fsm.Keeper).Keep(l))
		}
	}
	a.extend(index)
	a.entries[index] = e
}

func (a *archive) extend(index int) {
	for len(a.entries) <= index {
		a.entries = append(a.entries, nil)
	}
}

func (a *archive) sync() { a.synced = len(a.entries) }

func (a *archive) crash() { a.entries = a.entries[:a.synced] }

// copiesAt returns the copies that have no tombstone as of an index, expired or not, oldest first.
func (a *archive) copiesAt(index uint64) (copies []*fsm.Kept) {
	for _, e := range a.entries[:min(int(index)+1, len(a.entries))] {
		if e != nil {
			copies = slices.DeleteFunc(copies, func(k *fsm.Kept) bool { return slices.Contains(e.tombstones, k.Exec) })
			copies = append(copies, e.copies...)
		}
	}
	return copies
}

// visibleAt returns the copies that a reader of the View sees.
func (a *archive) visibleAt(v fsm.View) []*fsm.Kept {
	expiry := v.Expiry()
	return slices.DeleteFunc(a.copiesAt(v.Index()), func(k *fsm.Kept) bool { return expiry.Expired(k.Definition, k.Status, k.LeftAt) })
}

// matches reports whether the archive has the counts and checksums of the View's manifest.
func (a *archive) matches(v fsm.View) bool {
	copies := a.copiesAt(v.Index())
	for _, s := range v.Manifest().Segments {
		for _, k := range copies {
			if i := s.GroupOf(k.Definition, k.Status); s.From < k.Left && k.Left <= s.To && i >= 0 {
				s.Groups[i].Live--
				s.Groups[i].Checksum -= types.CopyChecksum(k.Exec, k.Left)
			}
		}
		if slices.ContainsFunc(s.Groups, func(g types.Group) bool { return !g.Expired && (g.Live != 0 || g.Checksum != 0) }) {
			return false
		}
	}
	return true
}

// backfillEvery is the mean time between two attempts of a node to complete its archive.
const backfillEvery = 400 * time.Millisecond

// maintainArchive syncs the archive now and then, and backfills it from a peer while it is incomplete.
func (n *node) maintainArchive(boot uint32) {
	if !n.up || n.boot != boot {
		return
	}
	if peer := n.w.nodes[n.w.r.IntN(len(n.w.nodes))]; n.w.reaches(n.at, peer.at) && !n.archive.matches(n.state.View()) {
		n.archive.extend(n.applied)
		for i, e := range peer.archive.entries[:min(len(peer.archive.entries), n.applied+1)] {
			if e != nil && n.archive.entries[i] == nil {
				n.archive.entries[i] = e
				n.w.counters.backfilled++
			}
		}
		n.archive.sync()
	}
	if n.w.oneIn(3) {
		n.archive.sync()
	}
	n.resolveKeys()
	n.w.after(n.w.between(0, 2*backfillEvery), func() { n.maintainArchive(boot) })
}

// damageArchive makes a node lose random entries of its archive, but never the last durable copy of one.
func (n *node) damageArchive() {
	for i := range n.archive.entries {
		durableElsewhere := slices.ContainsFunc(n.w.nodes, func(m *node) bool {
			return m != n && i < m.archive.synced && m.archive.entries[i] != nil
		})
		if durableElsewhere && n.w.oneIn(2) {
			n.archive.entries[i] = nil
		}
	}
}

// readArchive returns the archived executions as of a View of this node, from the first archive in
// reach that matches the manifest. It returns false if there is none: a client gets a 503 then.
func (n *node) readArchive(v fsm.View) ([]*fsm.Kept, bool) {
	for i := range n.w.nodes {
		m := n.w.nodes[(n.at+i)%len(n.w.nodes)]
		if !n.w.reaches(n.at, m.at) || !m.archive.matches(v) && n.w.wrong != uncheckedArchive {
			continue
		}
		if m != n {
			n.w.counters.peerReads++
		}
		copies := m.archive.visibleAt(v)
		if n.w.wrong != uncheckedArchive { // that mistake must show in the answers to clients
			n.w.history.read(m, v, copies)
		}
		return copies, true
	}
	return nil, false
}

// withArchive adds the archived executions to a View. A busy cluster archives finished executions early.
func (n *node) withArchive(v fsm.View) fsm.View {
	shelf := v.Shelf()
	for _, k := range n.archive.visibleAt(v) {
		if err := shelf.Lay(k); err != nil {
			n.w.fail("node %d cannot read the copy of %v: %v", n.at, k.Exec, err)
		}
	}
	return shelf.View()
}

// holderIn returns the newest of the copies that has a key, or zero.
func holderIn(copies []*fsm.Kept, key fsm.StartKey) (newest fsm.ExecID) {
	for _, k := range copies {
		if fsm.HasKey(k, key.Definition, key.Key) && k.Exec.Compare(newest) > 0 {
			newest = k.Exec
		}
	}
	return newest
}

// afterLookup calls do in this start of the node, once a lookup in the archive is over. Some lookups
// take longer than an execution stays in State, so that their evidence is outdated.
func (n *node) afterLookup(do func()) {
	most, boot := 20*time.Millisecond, n.boot
	if n.w.oneIn(4) {
		most = 1500 * time.Millisecond
	}
	n.w.after(n.w.between(0, most), func() {
		if n.up && n.boot == boot {
			do()
		}
	})
}

// resolveKeys is the leader's duty to look up the keys that event handlers wait for.
func (n *node) resolveKeys() {
	if n.opened == 0 {
		return
	}
	v := n.state.View()
	keys := slices.Collect(v.PendingKeys())
	if len(keys) == 0 {
		return
	}
	copies, ok := n.readArchive(v)
	if !ok {
		return
	}
	c := &fsm.ResolveKeys{At: v.Index()}
	for _, key := range keys {
		c.Holders = append(c.Holders, fsm.KeyHolder{Key: key.Term(), Exec: holderIn(copies, key)})
	}
	n.afterLookup(func() { n.proposer.propose(&fsm.Command{Body: c}, time.Second, func(fsm.Outcome, error) {}) })
}

// target returns the execution that a command changes, or zero.
func target(b fsm.Body) fsm.ExecID {
	switch b := b.(type) {
	case *fsm.DeleteExecution:
		return b.Exec
	case *fsm.RestartExecution:
		return b.Exec
	case *fsm.RetryExecution:
		return b.Exec
	}
	return fsm.ExecID{}
}

// errIncomplete is the definite refusal of a node that cannot read a complete archive.
var errIncomplete = &fsm.OverloadedError{Reason: "the history is incomplete"}

// proposeWithArchive proposes a command of a client as the cluster does: with evidence from the archive
// as of the node's State, however stale that is, and after restoring the execution that it changes.
func (n *node) proposeWithArchive(c *fsm.Command, limit time.Duration, done func(fsm.Outcome, error)) {
	v, id := n.state.View(), target(c.Body)
	key, keyed := v.KeyToLookUp(c.Body)
	if _, inState := v.Execution(id); !keyed && (id.IsZero() || inState) {
		n.proposer.propose(c, limit, n.checkNotFound(id, done))
		return
	}
	copies, ok := n.readArchive(v)
	if !ok {
		done(fsm.Outcome{}, errIncomplete)
		return
	}
	own, restore, err := *c, []*fsm.Command(nil), error(nil)
	_, deletes := c.Body.(*fsm.DeleteExecution)
	switch at := slices.IndexFunc(copies, func(k *fsm.Kept) bool { return k.Exec == id }); {
	case keyed:
		own.Outside = v.KeyEvidence(key, holderIn(copies, key))
	case at >= 0 && deletes:
		own.Outside, err = v.CopyEvidence(copies[at])
	case at >= 0:
		restore, err = v.Recall(copies[at])
		n.w.counters.unarchived++
	}
	if err != nil {
		n.w.fail("node %d cannot read the copy of %v: %v", n.at, id, err)
	}
	n.afterLookup(func() {
		if n.w.wrong == postdatedEvidence && own.Outside.At != 0 {
			own.Outside.At = uint64(n.w.ledger.top)
		}
		n.proposeInOrder(append(restore, &own), limit, n.checkNotFound(id, done))
	})
}

// proposeInOrder proposes commands one after another, and reports the outcome of the last.
func (n *node) proposeInOrder(cs []*fsm.Command, limit time.Duration, done func(fsm.Outcome, error)) {
	n.proposer.propose(cs[0], limit, func(o fsm.Outcome, err error) {
		if err != nil || len(cs) == 1 {
			done(o, err)
			return
		}
		n.proposeInOrder(cs[1:], limit, done)
	})
}

// checkNotFound wraps done. State answers "not found" for every execution that it does not hold, so the
// node passes that answer on only if the archive, as of that entry or later, has no copy either.
func (n *node) checkNotFound(id fsm.ExecID, done func(fsm.Outcome, error)) func(fsm.Outcome, error) {
	return func(o fsm.Outcome, err error) {
		if rej := o.Result.Rejection; err == nil && rej != nil && rej.Code == fsm.NotFound && !id.IsZero() {
			v := n.state.View()
			copies, ok := n.readArchive(v)
			_, inState := v.Execution(id)
			if !ok || inState || uint64(n.applied) < o.Position.Index || slices.ContainsFunc(copies, func(k *fsm.Kept) bool { return k.Exec == id }) {
				o, err = fsm.Outcome{}, errIncomplete
			}
		}
		done(o, err)
	}
}
