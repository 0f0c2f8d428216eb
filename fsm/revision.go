package fsm

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/store"
)

// DocumentsHaveRevisions is the State version from which the changes of policies and task types are recorded.
const DocumentsHaveRevisions = Version11

const (
	// MaxRevisions is the number of revisions that are kept for each document.
	MaxRevisions = 20
	// maxDeletedDocuments limits the deleted documents whose revisions are kept.
	maxDeletedDocuments = 200
)

// DocumentKind identifies a registry whose documents have revisions. The numbers are stored.
type DocumentKind uint8

// The kinds of documents.
const (
	// documentDeleted rows list the deleted documents by age.
	documentDeleted DocumentKind = iota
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

// Change holds the conditions and the reason of a change to a policy or a task type. The zero value changes the
// document unconditionally.
type Change struct {
	// IfRevision rejects the change unless this is the document's current revision. 0 accepts any.
	IfRevision uint32
	// IfAbsent ignores the change if the document exists.
	IfAbsent bool
	// Default marks the version that a program applies when it starts. It is ignored while the current revision is
	// an edit, that is, a revision without this mark, unless IfRevision names that revision.
	Default bool
	Reason  string
}

// changeField lists the fields of a Change in a command, from a tag on.
func changeField(f *store.Codec, tag int, c *Change) {
	store.Num(f, tag, &c.IfRevision)
	f.Flag(tag+1, &c.IfAbsent)
	f.Flag(tag+2, &c.Default)
	store.Str(f, tag+3, &c.Reason)
}

func (c *Change) validate() *Rejection {
	if c.IfRevision != 0 && c.IfAbsent {
		return badField("if_revision", "cannot be combined with if_absent")
	}
	return checkText("reason", c.Reason)
}

// Revision is one version of a policy or a task type.
type Revision struct {
	Number uint32 // counts from 1, also across deletions
	At     Millis
	By     string // the authenticated subject; empty without access control
	Reason string
	// Default is Change.Default.
	Default bool
	// Source is the document. It is nil for a deletion.
	Source []byte
}

type revisionKey struct {
	kind DocumentKind
	name string
	// number is that of the revision, or for documentDeleted a sequence number.
	number uint64
}

type revision struct {
	at         Millis
	by, reason string
	isDefault  bool
	inCode     bool   // SetStepDefaults has written it
	domain     string // of that command
	source     Data
	// deletion is the number of the documentDeleted row while this deletion is the document's newest revision.
	deletion uint64
	// kind and name are set in documentDeleted rows.
	kind DocumentKind
	name string
}

func compareRevision(a, b revisionKey) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name), cmp.Compare(a.number, b.number))
}

func revisionFields(f *store.Codec, k *revisionKey, r *revision) {
	store.Num(f, 1, &k.kind)
	store.Str(f, 2, &k.name)
	store.Num(f, 3, &k.number)
	store.Signed(f, 4, &r.at)
	store.Str(f, 5, &r.by)
	store.Str(f, 6, &r.reason)
	f.Flag(7, &r.isDefault)
	data(f, 8, &r.source)
	store.Num(f, 9, &r.deletion)
	store.Num(f, 10, &r.kind)
	store.Str(f, 11, &r.name)
	f.Flag(12, &r.inCode)
	store.Str(f, 160, &r.domain)
}

// newestRevision returns the number and the contents of a document's newest revision. The number is 0 if it has none.
func (s *State) newestRevision(kind DocumentKind, name string) (uint32, revision) {
	for k, r := range s.revisions.Before(revisionKey{kind: kind, name: name, number: 1<<64 - 1}) {
		if k.kind == kind && k.name == name {
			return uint32(k.number), r
		}
		break
	}
	return 0, revision{}
}

// currentRevision is newestRevision, except that a task type from before DocumentsHaveRevisions is at revision 1.
func (s *State) currentRevision(kind DocumentKind, name string) (uint32, revision) {
	n, r := s.newestRevision(kind, name)
	if t, ok := s.taskTypes.Get(name); ok && n == 0 && kind == DocumentTaskType {
		// Programs used to replace task types whenever they started, so this one is no operator's edit.
		return 1, revision{at: t.updated, isDefault: true, source: raw(t.parsed.Source)}
	}
	return n, r
}

// checkChange checks the conditions of a change. It reports whether the change must be ignored.
func (s *State) checkChange(kind DocumentKind, name string, c *Change) (ignored bool, rej *Rejection) {
	n, current := s.currentRevision(kind, name)
	if c.IfRevision != 0 && c.IfRevision != n {
		return false, reject(Conflict, kind.String(), " ", quote(name), " is at revision ", itoa(int64(n)), ", not ", itoa(int64(c.IfRevision)),
			"; read it again and repeat the change")
	}
	return current.source.size() > 0 && (c.IfAbsent || c.Default && !current.isDefault && c.IfRevision == 0), nil
}

// unchangedResult returns the result of a change that was ignored, or whose document is the same as the current one.
func (s *State) unchangedResult(kind DocumentKind, name string, same bool) Result {
	res := Result{Repeated: same, Ignored: !same}
	if s.since(DocumentsHaveRevisions) {
		n, _ := s.currentRevision(kind, name)
		res.Version = int32(n)
	}
	return res
}

// addRevision records a change before it is made, and returns its number. source is nil for a deletion.
func (s *State) addRevision(kind DocumentKind, name string, source []byte, c *Change) int32 {
	if !s.since(DocumentsHaveRevisions) {
		return 0
	}
	n, last := s.currentRevision(kind, name)
	if n > 0 {
		s.revisions.Drop(revisionKey{number: last.deletion})
		last.deletion = 0
		s.revisions.Put(revisionKey{kind, name, uint64(n)}, last)
	}
	n++
	r := revision{at: s.now, by: s.scratch.principal, reason: cut(c.Reason), isDefault: c.Default, source: raw(source)}
	if source == nil {
		s.nextTie++
		r.deletion = s.nextTie
		s.revisions.Put(revisionKey{number: r.deletion}, revision{kind: kind, name: name})
	}
	s.revisions.Put(revisionKey{kind, name, uint64(n)}, r)
	if n > MaxRevisions {
		s.revisions.Drop(revisionKey{kind, name, uint64(n - MaxRevisions)})
	}
	if s.revisions.Rank(revisionKey{kind: DocumentPolicy}) > maxDeletedDocuments {
		s.dropOldestDeletion()
	}
	return int32(n)
}

// dropOldestDeletion deletes the revisions of the document that was deleted first.
func (s *State) dropOldestDeletion() {
	k, oldest, _ := s.revisions.Min()
	s.revisions.Drop(k)
	for n, _ := s.newestRevision(oldest.kind, oldest.name); n > 0; n-- {
		if !s.revisions.Drop(revisionKey{oldest.kind, oldest.name, uint64(n)}) {
			return
		}
	}
}

// Revisions returns the revisions of a policy or a task type, newest first. A deleted document has revisions too.
//
//go:noinline
func (v View) Revisions(kind DocumentKind, name string) iter.Seq[Revision] {
	return func(yield func(Revision) bool) {
		n, r := stateOf(v).currentRevision(kind, name)
		for ok := n > 0; ok; r, ok = stateOf(v).revisions.Get(revisionKey{kind, name, uint64(n)}) {
			if !yield(Revision{Number: n, At: r.at, By: r.by, Reason: r.reason, Default: r.isDefault, Source: r.source.given()}) {
				return
			}
			n--
		}
	}
}

// verifyRevisions checks that the newest revision of each document matches the registry.
func (s *State) verifyRevisions() error {
	deleted := 0
	for k, r := range s.revisions.All() {
		if k.kind == documentDeleted {
			if _, last := s.newestRevision(r.kind, r.name); last.deletion != k.number {
				return broken(r.kind.String(), " ", r.name, ": is listed as deleted, but its newest revision is no deletion")
			}
			deleted++
			continue
		}
		n, _ := s.newestRevision(k.kind, k.name)
		if uint64(n)-k.number >= MaxRevisions {
			return broken(k.kind.String(), " ", k.name, ": has too many revisions")
		}
		if uint64(n) == k.number && string(r.source.given()) != string(s.registeredSource(k.kind, k.name)) {
			return broken(k.kind.String(), " ", k.name, ": differs from its newest revision")
		}
	}
	if deleted > maxDeletedDocuments {
		return broken("too many deleted documents have revisions")
	}
	return nil
}

func (s *State) registeredSource(kind DocumentKind, name string) []byte {
	if t, ok := s.taskTypes.Get(name); ok && kind == DocumentTaskType {
		return t.parsed.Source
	}
	if p, ok := s.policies.Get(name); ok && kind == DocumentPolicy {
		return p.parsed.Source
	}
	return nil
}
