package fsm

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// The state machine cannot read the archive. The proposer of a command reads it, as of a View, and
// attaches the result as evidence. The archive may change before the command is applied, so State
// remembers when it last changed for each key and execution, and refuses older evidence with
// Unsearched. Keys and executions share a fixed number of buckets: a collision only repeats a lookup.

// evidenceBuckets is the number of buckets for keys, and again for executions. With 4,000 changes a
// second and 50 ms from lookup to commit, 3 lookups in 1,000 are repeated.
const evidenceBuckets = 1 << 16

// Outside is the evidence that the proposer of a command found in the archive.
type Outside struct {
	At uint64 // index of the View as of which the archive was read

	// Key is the KeyTerm of an idempotency key, and Holder the newest archived execution with that
	// key, or zero. Versions before 8 have no Key.
	Key    uint64
	Holder ExecID

	// These describe the archived copy that the command deletes or restores, as in Kept. Key is then
	// that of the copy. Versions before 8 have only Left, and only for a deletion.
	Left       uint64
	LeftAt     Micros
	Definition string
	Status     Status

	// Differs is the result of DiffersFromHolder.
	Differs bool
}

// KeyEvidence returns the evidence that, as of the View, holder is the newest archived execution with a
// key. A zero holder means that no archived execution has the key.
func (v View) KeyEvidence(key StartKey, holder ExecID) Outside {
	o := Outside{At: v.Index(), Holder: holder}
	if stateOf(v).since(historyManifest) {
		o.Key = key.Term()
	}
	return o
}

// CopyEvidence returns the evidence that the archive has a copy of an execution as of the View.
func (v View) CopyEvidence(k *Kept) (Outside, error) {
	if !stateOf(v).since(historyManifest) {
		return Outside{Left: k.Left}, nil
	}
	index, err := indexOfKept(k)
	if err != nil {
		return Outside{}, err
	}
	o := Outside{At: v.Index(), Left: k.Left, LeftAt: k.LeftAt, Definition: k.Definition, Status: k.Status}
	if index.key != "" {
		o.Key = KeyTerm(k.Definition, index.key)
	}
	return o, nil
}

// provenCopy returns the archived copy of an execution that the evidence of the current command describes.
func (s *State) provenCopy(id ExecID) (archivedCopy, *Rejection) {
	o := &s.scratch.outside
	removed, _ := s.archiveChanges.Get(copyBucket(id))
	if o.Status == 0 || o.At < max(removed, s.evidenceFrom) {
		rej := reject(Unsearched, "execution ", id.String(), " must be looked up in the archive again")
		rej.Exec = id
		return archivedCopy{}, rej
	}
	return archivedCopy{exec: id, index: o.Left, at: o.LeftAt, definition: o.Definition, status: o.Status, keyTerm: o.Key}, nil
}

// keyChanged returns an index at or after the last change of the archived executions with a key. It is 0
// if no execution with the key was ever archived.
func (s *State) keyChanged(term uint64) uint64 {
	changed, _ := s.archiveChanges.Get(keyBucket(term))
	return max(changed, s.leftWithKey)
}

func (s *State) noteKeyChange(term uint64) {
	if term != 0 {
		s.archiveChanges.Put(keyBucket(term), s.index)
	}
}

func (s *State) noteCopyRemoved(id ExecID) { s.archiveChanges.Put(copyBucket(id), s.index) }

// noteRetentionChange outdates all evidence that names an execution, since that may have expired now.
func (s *State) noteRetentionChange() {
	if s.since(historyManifest) && s.lastLeft != 0 {
		s.evidenceFrom = s.index
	}
}

func keyBucket(term uint64) uint32 { return uint32(term % evidenceBuckets) }

func copyBucket(id ExecID) uint32 {
	return evidenceBuckets + uint32(types.CopyChecksum(id, 0)%evidenceBuckets)
}

func archiveChangeFields(f *store.Codec, bucket *uint32, index *uint64) {
	store.Num(f, 1, bucket)
	store.Num(f, 2, index)
}

// unsearched reports whether r, which may be nil, asks for evidence from the archive.
func (r *Rejection) unsearched() bool { return r != nil && r.Code == Unsearched }
