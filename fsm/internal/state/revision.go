package state

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Revision is one revision of a policy or a task type.
type Revision struct {
	At         types.Millis
	By, Reason string
	IsDefault  bool
	InCode     bool   // command.SetStepDefaults has written it
	Domain     string // of that command
	Source     Data
	// Deletion is the number of the DocumentDeleted row while this deletion is the document's newest revision.
	Deletion uint64
	// Kind and Name are set in DocumentDeleted rows.
	Kind DocumentKind
	Name string
}

// RevisionKey orders the revisions of a document from the oldest to the newest.
type RevisionKey struct {
	Kind DocumentKind
	Name string
	// Number is that of the revision, or for DocumentDeleted a sequence number.
	Number uint64
}

// DocumentKind identifies a registry whose documents have revisions. The numbers are stored.
type DocumentKind uint8

// The kinds of documents.
const (
	// DocumentDeleted rows list the deleted documents by age.
	DocumentDeleted DocumentKind = iota
	DocumentPolicy
	DocumentTaskType
)

// String returns the name of the kind in messages.
func (k DocumentKind) String() string {
	if k == DocumentPolicy {
		return "policy"
	}
	return "task type"
}

func compareRevision(a, b RevisionKey) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Number, b.Number))
}

func revisionFields(f *store.Codec, k *RevisionKey, r *Revision) {
	store.Num(f, 1, &k.Kind)
	store.Str(f, 2, &k.Name)
	store.Num(f, 3, &k.Number)
	store.Signed(f, 4, &r.At)
	store.Str(f, 5, &r.By)
	store.Str(f, 6, &r.Reason)
	f.Flag(7, &r.IsDefault)
	DataField(f, 8, &r.Source)
	store.Num(f, 9, &r.Deletion)
	store.Num(f, 10, &r.Kind)
	store.Str(f, 11, &r.Name)
	f.Flag(12, &r.InCode)
	store.Str(f, 160, &r.Domain)
}

// NewestRevision returns the number and the contents of a document's newest revision. The number is 0 if it has none.
func (s *State) NewestRevision(kind DocumentKind, name string) (uint32, Revision) {
	for k, r := range s.Revisions.Before(RevisionKey{Kind: kind, Name: name, Number: 1<<64 - 1}) {
		if k.Kind == kind && k.Name == name {
			return uint32(k.Number), r
		}
		break
	}
	return 0, Revision{}
}

// CurrentRevision is NewestRevision, except that a task type from before DocumentsHaveRevisions is at revision 1.
func (s *State) CurrentRevision(kind DocumentKind, name string) (uint32, Revision) {
	n, r := s.NewestRevision(kind, name)
	if t, ok := s.TaskTypes.Get(name); ok && n == 0 && kind == DocumentTaskType {
		// Programs used to replace task types whenever they started, so this one is no operator's edit.
		return 1, Revision{At: t.Updated, IsDefault: true, Source: RawData(t.Parsed.Source)}
	}
	return n, r
}
