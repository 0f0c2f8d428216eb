package archive

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The state machine cannot read the archive. The proposer of a command reads it, as of a View, and
// attaches the result as evidence. The archive may change before the command is applied, so State
// remembers when it last changed for each key and execution, and refuses older evidence with
// command.Unsearched. Keys and executions share a fixed number of buckets: a collision only repeats a lookup.

// provenCopy returns the archived copy of an execution that the evidence of the current command describes.
func provenCopy(s *state.State, id types.ExecID) (Copy, *command.Rejection) {
	o := &s.Scratch.Outside
	removed, _ := s.ArchiveChanges.Get(copyBucket(id))
	if o.Status == 0 || o.At < max(removed, s.EvidenceFrom) {
		rej := command.Reject(command.Unsearched, "execution ", id.String(), " must be looked up in the archive again")
		rej.Exec = id
		return Copy{}, rej
	}
	return Copy{Exec: id, Index: o.Left, At: o.LeftAt, Definition: o.Definition, Status: o.Status, KeyTerm: o.Key}, nil
}

func noteKeyChange(s *state.State, term uint64) {
	if term != 0 {
		s.ArchiveChanges.Put(flow.KeyBucket(term), s.Index)
	}
}

func noteCopyRemoved(s *state.State, id types.ExecID) { s.ArchiveChanges.Put(copyBucket(id), s.Index) }

// noteRetentionChange outdates all evidence that names an execution, since that may have expired now.
func noteRetentionChange(s *state.State) {
	if s.Since(command.HistoryManifest) && s.LastLeft != 0 {
		s.EvidenceFrom = s.Index
	}
}

func copyBucket(id types.ExecID) uint32 {
	return state.EvidenceBuckets + uint32(types.CopyChecksum(id, 0)%state.EvidenceBuckets)
}
