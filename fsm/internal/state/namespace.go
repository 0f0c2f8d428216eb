package state

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Each namespace has its own tables, and State points to those of one namespace at a time. Code that applies a command
// or reads a View therefore cannot find a name or an id of another namespace. The tables of the default namespace share
// their set and their undo log with ClusterTables. See docs/decisions/namespaces-have-their-own-tables.md.

// NamespaceData is the part of State that exists once for each namespace.
type NamespaceData struct {
	Namespace types.Namespace
	Tables
	NamespaceScalars

	// Derived look-ups, checked at use since a rollback does not undo them. Never ranged over, never in a View.
	QueueIDs map[command.Queue]QueueID
	PlanIDs  map[store.Digest]PlanID
	// PublishedIDs are the numbers of messages by event and id.
	PublishedIDs map[store.Digest]uint64

	Touched       []types.ExecID // by the last entry, for Verify
	TouchedQueues []QueueID      // by the current entry, for Applied.Ready
	TouchedLimits []LimitKey     // by the current entry, for Applied.Permits

	log    *store.Log
	isView bool
	// viewed serves all Views while log has had viewedAt changes and the scalars are equal.
	viewed   *NamespaceData
	viewedAt int
}

// NamespaceScalars are the scalars that exist once for each namespace. A savepoint keeps a copy.
type NamespaceScalars struct {
	NextPlan    PlanID
	NextQueue   QueueID
	NextTie     uint64
	NextItem    uint64
	NextMessage uint64
	OwnSinks    uint32 // plans that name a sink for what happens to their executions
	// Both are set and cleared by command.HoldSchedules.
	SchedulesHeld, SchedulesFull bool
	// DispatchPaused means that new queues begin paused; see command.PauseDispatch.
	DispatchPaused bool
	// TimeLimitsHeldUntil postpones the time limits of forward-only executions; see dispatch.PostponeTimeLimit.
	TimeLimitsHeldUntil types.Millis
	DeletedQueues       string            // a Bloom filter of names; see dispatch.RecordDeletedQueue
	ScopeRevision       uint32            // the newest Scope.Revision
	OpenSweep           *OpenSweep        // nil unless one is running
	ParkedResolution    *ParkedResolution // nil unless one is running
	// LastArchived is the index of the last entry that archived an execution. It stays 0 in the default namespace.
	LastArchived uint64
}

// NamespaceRow is a row of Namespaces. The default namespace has one only after its settings have been changed.
type NamespaceRow struct {
	access.NamespaceInfo
	// Generation is the number of earlier namespaces with this name; see State.WorkSecret.
	Generation uint32
	// DeletedAt is 0 while the namespace exists. The row stays, so that its number and generation are not used again.
	DeletedAt types.Micros
}

func namespaceRowFields(f *store.Codec, n *types.Namespace, r *NamespaceRow) {
	command.NamespaceSettingsFields(f, &r.NamespaceSettings)
	store.Num(f, 20, &r.Number)
	store.Signed(f, 21, &r.Created)
	store.Num(f, 22, &r.Generation)
	if store.Signed(f, 23, &r.DeletedAt); f.Reading() {
		*n = r.Number
	}
}

// NamespaceRow returns the row of a namespace, and reports whether that namespace exists.
func (s *State) NamespaceRow(n types.Namespace) (NamespaceRow, bool) {
	r, ok := s.Namespaces.Get(n)
	if n == types.DefaultNamespace {
		r.Name, ok = types.DefaultNamespaceName, true
	}
	return r, ok && r.DeletedAt == 0
}

// WorkSecret returns the secret from which the identities of work derive in the current namespace. It depends on the
// namespace's name and not on its number, because a restored cluster may assign another number.
func (s *State) WorkSecret() string {
	if s.Namespace == types.DefaultNamespace {
		return s.ValueSecret
	}
	r, _ := s.NamespaceRow(s.Namespace)
	return command.Join("/", r.Name, "/", command.Itoa(int64(r.Generation)), "/", s.ValueSecret)
}

// NewState returns an empty State in the default namespace.
func NewState() *State {
	s := &State{Log: &store.Log{}}
	s.NamespaceData = newNamespaceData(types.DefaultNamespace, s.Log)
	s.ClusterTables.enter(s.Set)
	s.namespaces = []*NamespaceData{s.NamespaceData}
	return s
}

func newNamespaceData(n types.Namespace, log *store.Log) *NamespaceData {
	return &NamespaceData{Namespace: n, Tables: newTables(log), log: log,
		QueueIDs: map[command.Queue]QueueID{}, PlanIDs: map[store.Digest]PlanID{}, PublishedIDs: map[store.Digest]uint64{}}
}

// SyncNamespaces creates and drops tables until they match the table Namespaces. It calls configure in each new
// namespace. No savepoint may be open.
func (s *State) SyncNamespaces(configure func(*State)) {
	root := s.namespaces[0]
	next := []*NamespaceData{root}
	for n, r := range s.Namespaces.From(types.FirstNamespace) {
		if r.DeletedAt != 0 {
			continue
		}
		if s.NamespaceData = s.find(n); s.NamespaceData == nil {
			s.NamespaceData = newNamespaceData(n, &store.Log{})
			s.SchedulesFull = root.SchedulesFull
			configure(s)
		}
		next = append(next, s.NamespaceData)
	}
	s.NamespaceData, s.namespaces = root, next
	s.ActivateAll()
}

func (s *State) position(n types.Namespace) (int, bool) {
	return slices.BinarySearchFunc(s.namespaces, n, func(x *NamespaceData, n types.Namespace) int { return cmp.Compare(x.Namespace, n) })
}

// HasNamespace reports whether a namespace has tables.
func (s *State) HasNamespace(n types.Namespace) bool { return s.find(n) != nil }

func (s *State) find(n types.Namespace) *NamespaceData {
	i, found := s.position(n)
	if !found {
		return nil
	}
	return s.namespaces[i]
}

// Enter activates a namespace, makes it the current one, and reports whether it has tables. No savepoint may be open.
// Between entries, State is in the default namespace.
func (s *State) Enter(n types.Namespace) bool {
	if n == s.Namespace {
		return true
	}
	s.Activate(n)
	x := s.find(n)
	s.NamespaceData = cmp.Or(x, s.NamespaceData)
	return x != nil
}

// EnterEach activates, enters and yields every namespace that may be changed, and then returns to the current one. The
// first one changes with each entry, so that none is always last when the work budget runs out.
func (s *State) EnterEach(yield func(types.Namespace) bool) {
	s.ActivateAll()
	s.EnterActive(yield)
}

// AllNamespaces returns the data of every namespace, ordered by number. A savepoint covers only the current one.
func (s *State) AllNamespaces() []*NamespaceData { return s.namespaces }

// noData is what a reader sees of a namespace that does not exist.
var noData = newNamespaceData(0, &store.Log{}).view()

// In returns a State for reading a namespace. It does not change s, so it is safe for a View.
func (s *State) In(n types.Namespace) *State {
	if n == s.Namespace {
		return s
	}
	r := s.Reader()
	if r.NamespaceData = s.find(n); r.NamespaceData == nil {
		empty := *noData
		empty.Namespace, r.NamespaceData = n, &empty
	}
	return r
}

// Reader returns a State that reads the same rows as s, with its own scalars and scratch space.
func (s *State) Reader() *State {
	return &State{ClusterTables: s.ClusterTables, NamespaceData: s.NamespaceData, Scalars: s.Scalars, Log: s.Log, Callbacks: s.Callbacks, namespaces: s.namespaces}
}

func (x *NamespaceData) view() *NamespaceData {
	if x.isView { // A fork shares the other namespaces with its View.
		return x
	}
	if v := x.viewed; v == nil || x.viewedAt != x.log.Changes() || v.NamespaceScalars != x.NamespaceScalars {
		x.viewed = &NamespaceData{Namespace: x.Namespace, Tables: x.Tables.view(), NamespaceScalars: x.NamespaceScalars, log: x.log.View(), isView: true}
		x.viewedAt = x.log.Changes()
	}
	return x.viewed
}

func (x *NamespaceData) fork() *NamespaceData {
	log := x.log.View()
	return &NamespaceData{Namespace: x.Namespace, Tables: x.Tables.fork(log), NamespaceScalars: x.NamespaceScalars, log: log,
		PlanIDs: map[store.Digest]PlanID{}, PublishedIDs: map[store.Digest]uint64{}}
}

// Commit forgets how to undo the changes so far. No savepoint may be open.
func (s *State) Commit() {
	if s.Set.Commit(); s.Namespace != types.DefaultNamespace {
		s.namespaces[0].Commit()
	}
}

// EachSet calls f in every namespace with its tables, and reports whether any call returned true. f may change how rows
// are stored, but not their contents.
func (s *State) EachSet(f func(*store.Set) bool) (some bool) {
	for range s.EnterEach {
		s.viewed = nil // It would keep the old form of the rows in memory.
		some = f(s.Set) || some
	}
	return some
}

// NamespaceRows returns the scalars and tables of the current namespace, and for the default one those of the cluster.
func (s *State) NamespaceRows(form store.Form) iter.Seq[Table] {
	return func(yield func(Table) bool) {
		if !yield(Table{TableMeta, slices.Values([][]byte{s.metaRow(s.NamespaceData)})}) {
			return
		}
		for id, rows := range s.Rows(form) {
			if id >= tableZones && bare(rows) {
				continue
			}
			if !yield(Table{id, rows}) {
				return
			}
		}
	}
}

// RowDigest returns the sum of the rows that NamespaceRows returns, without the scalars.
func (s *State) RowDigest() store.Digest { return s.log.Digest() }

// EncodedTables returns the rows of all tables in one of their encodings. The last table is TableOfNamespaces, unless
// only the default namespace exists.
func (s *State) EncodedTables(form store.Form) iter.Seq[Table] {
	return func(yield func(Table) bool) {
		for t := range s.In(types.DefaultNamespace).NamespaceRows(form) {
			if !yield(t) {
				return
			}
		}
		if len(s.namespaces) > 1 {
			yield(Table{TableOfNamespaces, func(yield func([]byte) bool) { s.wrapRows(form, yield) }})
		}
	}
}

// WrapperSize is the number of bytes before the wrapped row in a row of TableOfNamespaces.
const WrapperSize = 3

func wrapper(n types.Namespace) []byte {
	return binary.BigEndian.AppendUint16([]byte{byte(TableOfNamespaces)}, uint16(n))
}

func (s *State) wrapRows(form store.Form, yield func([]byte) bool) {
	for _, x := range s.namespaces[1:] {
		b := wrapper(x.Namespace)
		for t := range s.In(x.Namespace).NamespaceRows(form) {
			for row := range t.Rows {
				if b = append(b[:WrapperSize], row...); !yield(b) {
					return
				}
			}
		}
	}
}

// metaRow encodes the scalars of a namespace. The row of the default namespace also has those of the cluster.
func (s *State) metaRow(x *NamespaceData) []byte {
	f, cluster := store.Write([]byte{byte(TableMeta)}), &s.Scalars
	if x.Namespace != types.DefaultNamespace {
		cluster = &Scalars{}
	}
	ScalarFields(&f, cluster, &x.NamespaceScalars)
	return f.Written()
}

// Digest sums up State as of the last entry. It hashes the sum of each further namespace with its number, so that a row
// in the wrong namespace changes the result.
func (s *State) Digest() store.Digest {
	sum := s.Log.Digest().Add(store.HashRow(s.metaRow(s.namespaces[0])))
	for _, x := range s.namespaces[1:] {
		own := x.log.Digest().Add(store.HashRow(s.metaRow(x)))
		sum = sum.Add(store.HashRow(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(wrapper(x.Namespace), own.Hi), own.Lo)))
	}
	return sum
}

// HasSecrets reports whether a namespace has a current or an earlier secret, or a key for references to one.
func (x *NamespaceData) HasSecrets() bool {
	return x.Secrets.Len()+x.OldSecrets.Len()+x.ReferenceKeys.Len() > 0
}

// NoteSecrets updates WithSecrets for the current namespace.
func (s *State) NoteSecrets() {
	switch i, listed := slices.BinarySearch(s.WithSecrets, s.Namespace); {
	case s.HasSecrets() == listed:
	case listed:
		s.WithSecrets = slices.Concat(s.WithSecrets[:i], s.WithSecrets[i+1:])
	default:
		s.WithSecrets = slices.Concat(s.WithSecrets[:i], []types.Namespace{s.Namespace}, s.WithSecrets[i:])
	}
}

// OpenExecutions returns the number of executions in the current namespace that have not ended.
func (s *State) OpenExecutions() int {
	return s.ByStatus.Rank(StatusKey{Status: types.Completed, Created: 1<<63 - 1, Exec: NewestExec})
}
