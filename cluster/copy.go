package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

// newestFile is what a person puts into a copied folder to say that no node knows of more.
const newestFile = "newest"

// consult makes a node whose folder is a copy safe to take part. The copy may be from
// before its node stored something and voted, and nothing in it can tell. But what was
// acknowledged is on another node as well, and so is the term of each vote. So all others
// are asked how far they have come: this node then votes in no term up to theirs, and in
// none for a log that ends before theirs do. If one of them has met a later start of this
// node than the folder knows, it refuses this one, and the process ends.
func (p *Parts) consult(ctx context.Context, members []Member) error {
	if !p.witness.isCopy() {
		return nil
	}
	err := p.cfg.FS.Remove(newestFile)
	if len(members) < 2 || err == nil {
		return p.witness.vouch(tip{})
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", newestFile, err)
	}
	p.deps.Log.Warn("the data directory is a copy and may lack votes or entries that this node acknowledged: waiting for all other nodes to report their log positions. "+
		"If a node is permanently lost and no copy is newer, stop this node, create an empty file with the following name in the data directory, and restart the node", "file", newestFile)
	var floor tip
	var term uint64
	for _, m := range members {
		if m.ID == p.Node {
			continue
		}
		h, err := p.greeting(ctx, m.ID)
		if err != nil {
			return fmt.Errorf("check the copied data directory with the other nodes: %w", err)
		}
		term = max(term, h.Term)
		if end := (tip{h.LastTerm, h.LastIndex}); floor.before(end) {
			floor = end
		}
	}
	if err := p.abstain(term); err != nil {
		return err
	}
	p.deps.Log.Info("the other nodes have confirmed the copied data directory", "term", term, "entry", floor.Index)
	return p.witness.vouch(floor)
}

// greeting waits until another node accepts this one, and gives what it said of itself. A
// link that is up proves nothing yet: who dialled it may be about to refuse. So the node is
// asked something that it answers in every version.
func (p *Parts) greeting(ctx context.Context, id fsm.NodeID) (peer.Hello, error) {
	question, err := wire.Marshal(promise{Founder: p.Node})
	if err != nil {
		return peer.Hello{}, err
	}
	tick := time.NewTicker(lookForPeers)
	defer tick.Stop()
	for {
		if err := p.Net.Await(ctx, id); err != nil {
			return peer.Hello{}, err
		}
		h, ok := p.Net.Remote(id)
		call, cancel := context.WithTimeout(ctx, promiseTime)
		_, err := p.Net.Call(call, id, peer.Promise, question)
		cancel()
		if ok && err == nil {
			return h, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return peer.Hello{}, ctx.Err()
		}
	}
}

// abstain makes this node's vote in a term, and in all before it, one for itself, which
// nobody asks for.
func (p *Parts) abstain(term uint64) error {
	s := p.stores.stable
	held, err := s.Held()
	if err != nil || held.Term > term {
		return err
	}
	return errors.Join(
		s.SetUint64([]byte("CurrentTerm"), term),
		s.SetUint64([]byte("LastVoteTerm"), term),
		s.Set([]byte("LastVoteCand"), []byte(p.Node.String())),
	)
}

// end is how far the stores of this node have come, for others to hear.
func (p *Parts) end() (term uint64, last tip) {
	s := p.opened.Load()
	if s == nil {
		return 0, last
	}
	held, err := s.stable.Held()
	if err != nil {
		return 0, last
	}
	last = tip{s.at.Term, s.at.Index}
	var l raft.Log
	if index, err := s.log.LastIndex(); err == nil && index > 0 && s.log.GetLog(index, &l) == nil {
		last = tip{l.Term, l.Index}
	}
	return held.Term, last
}

func (w *witness) isCopy() bool {
	w.lock()
	defer w.unlock()
	return w.held.Copy
}

// vouch ends the doubts about a copied folder.
func (w *witness) vouch(floor tip) error {
	w.lock()
	defer w.unlock()
	w.held.Copy, w.held.Floor = false, floor
	w.floor.Store(&floor)
	return w.saveLocked()
}

// mayLead reports whether a log that ends with this entry may be a leader's, as far as this
// node has a say: it must not end before what the others had when this node came back
// from a copy, whatever the log here has forgotten.
func (w *witness) mayLead(term, index uint64) bool {
	floor := w.floor.Load()
	return floor == nil || !(tip{term, index}).before(*floor)
}

// takenBack refuses to delete entries that were applied. Only a leader that has forgotten
// them asks for that: a majority came back with older disks. Here they still are.
func (w *witness) takenBack(from, snapshot uint64) error {
	w.lock()
	defer w.unlock()
	if done := max(w.held.Done, w.applied()); from > done || from <= snapshot {
		return nil
	}
	return &forgotten{index: from}
}

// forgotten is the error of a node that is to drop what was acknowledged.
type forgotten struct{ index uint64 }

// Error says what happened and that nothing is lost here.
func (f *forgotten) Error() string {
	return fmt.Sprintf("the other nodes ask this node to discard acknowledged entries from %d on: some of them run from older copies of their data directories. Nothing was discarded here. Stop those nodes and restore their most recent data directories", f.index)
}

// ExitCode is guard.ExitIdentity.
func (f *forgotten) ExitCode() int { return guard.ExitIdentity }
