package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// DocumentsHaveRevisions is the State version from which the changes of policies and task types are recorded.
const DocumentsHaveRevisions = command.Version11

const (
	// MaxRevisions is the number of revisions that are kept for each document.
	MaxRevisions = 20
	// MaxDeletedDocuments limits the deleted documents whose revisions are kept.
	MaxDeletedDocuments = 200
)

// Revision is one version of a policy or a task type.
type Revision struct {
	Number uint32 // counts from 1, also across deletions
	At     types.Millis
	By     string // the authenticated subject; empty without access control
	Reason string
	// Default is Change.Default.
	Default bool
	// Source is the document. It is nil for a deletion.
	Source []byte
}

// checkChange checks the conditions of a change. It reports whether the change must be ignored.
func checkChange(s *state.State, kind state.DocumentKind, name string, c *command.Change) (ignored bool, rej *command.Rejection) {
	n, current := s.CurrentRevision(kind, name)
	if c.IfRevision != 0 && c.IfRevision != n {
		return false, command.Reject(command.Conflict, kind.String(), " ", command.Quote(name), " is at revision ", command.Itoa(int64(n)), ", not ", command.Itoa(int64(c.IfRevision)),
			"; read it again and repeat the change")
	}
	return current.Source.Size() > 0 && (c.IfAbsent || c.Default && !current.IsDefault && c.IfRevision == 0), nil
}

// unchangedResult returns the result of a change that was ignored, or whose document is the same as the current one.
func unchangedResult(s *state.State, kind state.DocumentKind, name string, same bool) command.Result {
	res := command.Result{Repeated: same, Ignored: !same}
	if s.Since(DocumentsHaveRevisions) {
		n, _ := s.CurrentRevision(kind, name)
		res.Version = int32(n)
	}
	return res
}

// addRevision records a change before it is made, and returns its number. source is nil for a deletion.
func addRevision(s *state.State, kind state.DocumentKind, name string, source []byte, c *command.Change) int32 {
	if !s.Since(DocumentsHaveRevisions) {
		return 0
	}
	n, last := s.CurrentRevision(kind, name)
	if n > 0 {
		s.Revisions.Drop(state.RevisionKey{Number: last.Deletion})
		last.Deletion = 0
		s.Revisions.Put(state.RevisionKey{Kind: kind, Name: name, Number: uint64(n)}, last)
	}
	n++
	r := state.Revision{At: s.Now, By: s.Scratch.Principal, Reason: command.Truncate(c.Reason), IsDefault: c.Default, Source: state.RawData(source)}
	if source == nil {
		s.NextTie++
		r.Deletion = s.NextTie
		s.Revisions.Put(state.RevisionKey{Number: r.Deletion}, state.Revision{Kind: kind, Name: name})
	}
	s.Revisions.Put(state.RevisionKey{Kind: kind, Name: name, Number: uint64(n)}, r)
	if n > MaxRevisions {
		s.Revisions.Drop(state.RevisionKey{Kind: kind, Name: name, Number: uint64(n - MaxRevisions)})
	}
	if s.Revisions.Rank(state.RevisionKey{Kind: state.DocumentPolicy}) > MaxDeletedDocuments {
		dropOldestDeletion(s)
	}
	return int32(n)
}

// dropOldestDeletion deletes the revisions of the document that was deleted first.
func dropOldestDeletion(s *state.State) {
	k, oldest, _ := s.Revisions.Min()
	s.Revisions.Drop(k)
	for n, _ := s.NewestRevision(oldest.Kind, oldest.Name); n > 0; n-- {
		if !s.Revisions.Drop(state.RevisionKey{Kind: oldest.Kind, Name: oldest.Name, Number: uint64(n)}) {
			return
		}
	}
}
