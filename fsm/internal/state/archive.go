package state

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Left is an execution that is being archived, as readers saw it at that index.
type Left struct {
	Exec  types.ExecID
	Size  int // estimated size in bytes
	Index uint64
	At    types.Micros
	Plans []*def.Plan // earlier plans that it was upgraded from, and then its current plan
	Remains
	// Unread means that Remains has only the execution record. The view.Keeper reads the other records from a View.
	Unread bool
	From   any // the *State of that View; see fsm.Machine
	// ChunkAbove is the size above which the execution is encoded in chunks.
	ChunkAbove int
}

// Remains holds all data of an execution that State cannot derive. It is a stored format.
type Remains struct {
	Execution *Execution
	Tasks     []*Task
	Fragments []*Fragment
	Latest    []LatestRow
	Logs      []LoggedLine
	Queues    []NamedQueue // queues that the tasks have been in
	Messages  []InboxRow   // unread messages
	Pages     []*StreamPage

	Compensations []CompensationRow // those that have not succeeded

	Bytes          int  // estimated size of the rows that were collected from State; not stored
	CountsProgress bool // see ProgressIsSized; not stored
}

// NamedQueue is the part of a Queue that the archive stores.
type NamedQueue struct {
	ID    QueueID
	Name  command.Queue
	Limit string
	Build string
}

// Fields encodes or decodes the queue.
func (q *NamedQueue) Fields(f *store.Codec) {
	store.Num(f, 1, &q.ID)
	store.Str(f, 2, &q.Name)
	store.Str(f, 3, &q.Limit)
	store.Str(f, 150, &q.Build)
}

// ArchivesInChunks is the State version from which all members can read chunks, and no execution is too large to
// archive.
const ArchivesInChunks = command.Version13

// RowOverhead estimates the encoded size of a row without its payloads and texts.
const RowOverhead = 128

// Overhead returns the bytes that the row adds, besides its payloads, to Remains.Bytes and to a part of
// command.RecallExecution.
func (t *Task) Overhead() (estimate, part int) {
	return RowOverhead + len(t.Reason), 256 + len(t.Reason)
}

// Overhead is like Task.Overhead.
func (*Fragment) Overhead() (estimate, part int) { return RowOverhead, 0 }

// LatestRow is the serial of the newest task of a step. The row's key is derived from that task.
type LatestRow uint32

// Overhead is like Task.Overhead.
func (*LatestRow) Overhead() (estimate, part int) { return 4, 0 }

// Overhead is like Task.Overhead.
func (*LoggedLine) Overhead() (estimate, part int) { return RowOverhead, 32 }

// Overhead is like Task.Overhead.
func (m *InboxRow) Overhead() (estimate, part int) {
	return RowOverhead + len(m.Reason), 64 + len(m.Reason)
}

// Overhead is like Task.Overhead.
func (*StreamPage) Overhead() (estimate, part int) { return RowOverhead, 64 }

// Overhead is like Task.Overhead.
func (c *CompensationRow) Overhead() (estimate, part int) {
	return RowOverhead + len(c.Failure), 64 + len(c.Ref) + len(c.Failure)
}

const (
	// LargeAreArchived is the State version from which executions with large payloads are archived, and the
	// archived bytes count as work.
	LargeAreArchived = command.Version5
	// EarlyEviction is the State version from which the stay shrinks to MinStay above archive.ManyRest executions.
	EarlyEviction = command.Version5
)

const (
	// UsualStay is the default time that a finished execution stays in State. command.SetStay overrides it.
	UsualStay types.Millis = 300_000
	// LongStay lets an operation find an execution that was loaded for it. It also keeps the archive lookup of an
	// idempotency key valid while the start waits for the log.
	LongStay types.Millis = 5_000
)

// DormantKey orders finished executions by the start of their stay in State.
type DormantKey struct {
	Since types.Millis
	Exec  types.ExecID
}

func compareDormant(a, b DormantKey) int {
	return cmp.Or(cmp.Compare(a.Since, b.Since), a.Exec.Compare(b.Exec))
}

func dormantFields(f *store.Codec, k *DormantKey, _ *None) {
	store.Signed(f, 1, &k.Since)
	command.ExecIDField(f, 2, &k.Exec)
}

// StayTime returns how long a finished execution stays in State before it is archived.
func (s *State) StayTime() types.Millis { return cmp.Or(s.Stay, UsualStay) }

// SetDormant sets the time at which the stay of a finished execution started. Zero cancels the stay.
func (s *State) SetDormant(e *Execution, since types.Millis) {
	if e.Dormant != 0 {
		s.Dormant.Drop(DormantKey{Since: e.Dormant, Exec: e.ID})
	}
	if e.Dormant = since; since != 0 {
		s.Dormant.Put(DormantKey{Since: since, Exec: e.ID}, None{})
	}
}

// LoadsAreInvisible is the State version from which loading has no visible effect. In earlier versions, loading
// unarchived an execution.
const LoadsAreInvisible = command.Version8

// Loaded reports whether an execution in State is only a cache of its archived copy.
func (e *Execution) Loaded() bool { return e.CopyIndex != 0 }

// Changing must be called before a finished execution is changed. It returns the record to use, even if an earlier
// call has replaced e.
func (s *State) Changing(e *Execution) *Execution {
	if e.Loaded() {
		e, _ = s.Executions.Get(e.ID)
		e = s.Executions.Mut(e)
		s.Callbacks.Unarchive(s, e)
	}
	return e
}

// copyIsGone reports whether the copy of a loaded execution has expired or is lost.
func (s *State) copyIsGone(e *Execution) bool {
	return !s.InManifest(e.CopyIndex) || e.RetainFrom <= s.GoneUntil(s.PlanOf(e).Name, e.Status)
}

// Segment is a row of the manifest. Its key is From. Groups is replaced, never changed in place.
type Segment struct {
	types.Segment
	Opened  types.Millis
	Records uint32 // executions and tombstones written so far
}

func segmentFields(f *store.Codec, from *uint64, x *Segment) {
	store.Num(f, 1, from)
	store.Num(f, 2, &x.To)
	store.Num(f, 3, &x.Changed)
	f.Flag(4, &x.Unverified)
	f.Flag(5, &x.Lost)
	store.List(f, 6, &x.Groups, groupFields)
	store.Signed(f, 7, &x.Opened)
	store.Num(f, 8, &x.Records)
	if f.Reading() {
		x.From = *from
	}
}

func groupFields(g *types.Group, f *store.Codec) {
	store.Str(f, 1, &g.Definition)
	store.Num(f, 2, &g.Status)
	store.Num(f, 3, &g.Live)
	store.Num(f, 4, &g.Checksum)
	store.Num(f, 5, &g.Tombstones)
	store.Signed(f, 6, &g.First)
	store.Signed(f, 7, &g.Last)
}

// SegmentAt returns the segment that contains a log index.
func (s *State) SegmentAt(index uint64) (Segment, bool) {
	for _, x := range s.Manifest.Before(index) {
		return x, index <= x.To
	}
	return Segment{}, false
}

// InManifest implements View.InManifest.
func (s *State) InManifest(index uint64) bool {
	x, ok := s.SegmentAt(index)
	return ok && !x.Lost || !s.Since(command.HistoryManifest)
}

// EvidenceBuckets is the number of buckets for keys, and again for executions. With 4,000 changes a
// second and 50 ms from lookup to commit, 3 lookups in 1,000 are repeated.
const EvidenceBuckets = 1 << 16

func archiveChangeFields(f *store.Codec, bucket *uint32, index *uint64) {
	store.Num(f, 1, bucket)
	store.Num(f, 2, index)
}

// UsualRetention is the retention of executions that no rule covers: 30 days.
const UsualRetention types.Millis = 30 * 86_400_000

// RetentionKey is the scope of a row. The empty definition and status 0 mean all.
type RetentionKey struct {
	Definition string
	Status     types.Status
}

func compareRetention(a, b RetentionKey) int {
	return cmp.Or(strings.Compare(a.Definition, b.Definition), cmp.Compare(a.Status, b.Status))
}

// Retention is a row with an optional rule and, if the key has a status, the expiry cutoff.
type Retention struct {
	command.Retain
	Rule bool
	Gone types.Micros // executions with a Kept.LeftAt up to this time have expired
}

func retentionFields(f *store.Codec, k *RetentionKey, r *Retention) {
	store.Str(f, 1, &k.Definition)
	store.Num(f, 2, &k.Status)
	store.Signed(f, 3, &r.Age)
	store.Num(f, 4, &r.Number)
	store.Num(f, 5, &r.Bytes)
	f.Flag(6, &r.Rule)
	store.Signed(f, 7, &r.Gone)
}

// RetentionRule is a retention rule with its scope.
type RetentionRule struct {
	Definition string       // empty: all
	Status     types.Status // 0: all
	command.Retain
}

// RetentionOf implements View.RetentionOf.
func (s *State) RetentionOf(definition string, status types.Status) RetentionRule {
	k := s.RetentionKeyOf(definition, status)
	if r, _ := s.Retention.Get(k); r.Rule {
		return RetentionRule{Definition: k.Definition, Status: k.Status, Retain: r.Retain}
	}
	return RetentionRule{Retain: command.Retain{Age: UsualRetention}}
}

// RetentionKeyOf returns the key of the most specific rule. The fallback is the key for all executions, which may have no
// rule.
func (s *State) RetentionKeyOf(definition string, status types.Status) RetentionKey {
	for _, k := range [...]RetentionKey{{definition, status}, {definition, 0}, {"", status}} {
		if r, _ := s.Retention.Get(k); r.Rule {
			return k
		}
	}
	return RetentionKey{}
}

// GoneUntil returns the expiry cutoff: archived executions with a Kept.LeftAt up to this time have expired.
func (s *State) GoneUntil(definition string, status types.Status) types.Micros {
	r, own := s.Retention.Get(RetentionKey{definition, status})
	if !own {
		r, _ = s.Retention.Get(RetentionKey{"", status})
	}
	if age := s.RetentionOf(definition, status).Age; age != 0 {
		return max(r.Gone, (s.Now - age).Micros())
	}
	return r.Gone
}
