package state

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Queue is an interned queue name with its counts.
type Queue struct {
	store.Meta
	ID       QueueID
	Name     command.Queue
	Limit    string // task type whose limit its tasks count against
	Shared   bool   // its tasks count against the limits of several types
	Lanes    []Lane // types with ready tasks that have a policy, a caller, a stall, or a limit in a shared queue
	NextLane uint32 // the lowest lane number that is served next while the lanes take turns
	Ready    uint32
	Delayed  uint32
	Leased   uint32
	Paused   bool
	Seen     types.Millis // last time a worker is known to have asked, kept for domains
	Polled   types.Millis // the time of the latest command.Poll
	// PausedWithAll means that PauseDispatch has paused the queue, and will resume it.
	PausedWithAll bool
	// PausedWithPlain means that the queue of a build is paused because its plain name is.
	PausedWithPlain bool
	Build           string       // the build whose workers poll it, or ""
	Orphaned        types.Millis // the time since which it has had neither a registered build nor work, or 0; unused from State version 19
	// CallerPolls is like Polled for the lanes of callers. It is never changed in place.
	CallerPolls []CallerPoll
	// UnrestrictedAt is when a worker with functions last received a task that any worker may run.
	UnrestrictedAt types.Millis
	Used           types.Millis // roughly when it was last polled or given a task; see dispatch.MarkQueueUsed
	// ReturnedBy lists the workers that have returned a task with a poll timeout, oldest return first. It is never changed in place.
	ReturnedBy []ReturningWorker
	// Owner runs the tasks that have no caller. It is 0 unless a named application declares the queue's name.
	Owner command.CallerID
}

// ReturningWorker is a worker that has returned an unstarted task to a queue.
type ReturningWorker struct {
	Name         string
	BlockedUntil types.Millis // the expiry of the last command.RecordBlockedWorker, or 0
}

func (w *ReturningWorker) fields(f *store.Codec) {
	store.Str(f, 1, &w.Name)
	store.Signed(f, 2, &w.BlockedUntil)
}

// ReturnIndex returns the index of a worker in ReturnedBy, or -1.
func (q *Queue) ReturnIndex(worker string) int {
	return slices.IndexFunc(q.ReturnedBy, func(w ReturningWorker) bool { return w.Name == worker })
}

// QueueID is the number of an interned queue name.
type QueueID uint32

// Key returns the queue's id.
func (q *Queue) Key() QueueID { return q.ID }

// Fields encodes or decodes the queue.
func (q *Queue) Fields(f *store.Codec) {
	store.Num(f, 1, &q.ID)
	store.Str(f, 2, &q.Name)
	store.Str(f, 3, &q.Limit)
	store.Num(f, 4, &q.Ready)
	store.Num(f, 5, &q.Delayed)
	store.Num(f, 6, &q.Leased)
	f.Flag(7, &q.Paused)
	store.Signed(f, 8, &q.Seen)
	f.Flag(9, &q.Shared)
	store.List(f, 10, &q.Lanes, (*Lane).fields)
	store.Num(f, 11, &q.NextLane)
	store.Signed(f, 12, &q.Polled)
	f.Flag(30, &q.PausedWithAll)
	store.Str(f, 150, &q.Build)
	f.Flag(151, &q.PausedWithPlain)
	store.Signed(f, 152, &q.Orphaned)
	store.List(f, 160, &q.CallerPolls, (*CallerPoll).fields)
	store.Signed(f, 161, &q.UnrestrictedAt)
	store.Signed(f, 320, &q.Used)
	store.List(f, 330, &q.ReturnedBy, (*ReturningWorker).fields)
	store.Num(f, 340, &q.Owner)
}

// detach gives a copy of a queue its own lanes.
func (q *Queue) detach() { q.Lanes = slices.Clone(q.Lanes) }

// PlainName returns the name of a build's queue without the build.
func (q *Queue) PlainName() command.Queue { return q.Name[len(q.Build)+1:] }

// HasTasks reports whether the queue has a ready, delayed or leased task.
func (q *Queue) HasTasks() bool { return q.Ready > 0 || q.Delayed > 0 || q.Leased > 0 }

// LastUsed returns the last time at which the queue is known to have been in use.
func (q *Queue) LastUsed() types.Millis { return max(q.Used, q.Seen) }

// FindQueue gives the number of a queue that is known.
func (s *State) FindQueue(name command.Queue) (*Queue, bool) {
	if s.QueueIDs == nil { // a view
		for _, q := range s.Queues.All() {
			if q.Name == name {
				return q, true
			}
		}
		return nil, false
	}
	q, ok := s.Queues.Get(s.QueueIDs[name])
	return q, ok && q.Name == name
}

// ActiveFor is how long after a worker asked its queue counts as served.
const ActiveFor types.Millis = 10_000

// RecentlyPolled reports whether a worker is known to have polled the queue within ActiveFor.
func (s *State) RecentlyPolled(q *Queue) bool { return q.Seen != 0 && s.Now-q.Seen <= ActiveFor }

// ReadyKey is the position of a ready task in its queue.
type ReadyKey struct {
	Queue QueueID
	Lane  uint32
	Rank  int64
	Task  types.TaskID
}

// CompareReady orders ready tasks by queue, lane, rank and id.
func CompareReady(a, b ReadyKey) int {
	switch {
	case a.Queue != b.Queue:
		return cmp.Compare(a.Queue, b.Queue)
	case a.Lane != b.Lane:
		return cmp.Compare(a.Lane, b.Lane)
	case a.Rank != b.Rank:
		return cmp.Compare(a.Rank, b.Rank)
	}
	return a.Task.Compare(b.Task)
}

func readyFields(f *store.Codec, k *ReadyKey, _ *None) {
	store.Num(f, 1, &k.Queue)
	store.Num(f, 2, &k.Lane)
	store.Signed(f, 3, &k.Rank)
	command.TaskIDField(f, 4, &k.Task)
}

// ReadyKey returns the key of a ready task in the table Ready.
func (t *Task) ReadyKey() ReadyKey {
	return ReadyKey{Queue: t.Queue, Lane: t.Lane, Rank: t.Rank, Task: t.ID}
}

// Lane is the ready tasks of one type in a queue that several types share, as steps of
// a type that is built in do: a type that has reached its limit does not hold up the
// others behind it. Lane 0 holds the tasks that count against no limit.
// A type with a policy also has a lane in a queue of its own, and the own steps of each caller have a separate lane.
type Lane struct {
	N     uint32
	Limit string // the type
	Ready uint32
	// Keyed is the number of its ready tasks on waitlists, and Offered is the sum of Waitlist.Offered.
	Keyed, Offered uint32
	Clock          uint64 // the highest tag that was served
	// Caller is the function of own steps. It is command.UnnamedCaller for the other tasks of Application.
	// FunctionQueue is the queue of the function that has added the newest task.
	Caller        command.CallerID
	FunctionQueue QueueID
	// Application is the named application of the tasks' executions, or 0.
	Application command.CallerID
	// Successor replaces Caller if it is set. It is an application, a pool, or a function that the replaced program of
	// Caller and its newer code both serve.
	Successor command.CallerID
	// Stalled means that the tasks are retries of stalled calls.
	Stalled bool
}

// IsOpenToAll reports whether an offer accepts the lane's tasks whenever it accepts those of lane 0.
func (l *Lane) IsOpenToAll() bool { return l.Caller == 0 && !l.Stalled }

// ServedBy returns the caller that a worker must serve to run the tasks of a lane, or 0 if any worker may run them.
func (q *Queue) ServedBy(l *Lane) command.CallerID { return cmp.Or(l.Successor, l.Caller, q.Owner) }

func (l *Lane) fields(f *store.Codec) {
	store.Num(f, 1, &l.N)
	store.Str(f, 2, &l.Limit)
	store.Num(f, 3, &l.Ready)
	store.Num(f, 4, &l.Keyed)
	store.Num(f, 5, &l.Offered)
	store.Num(f, 6, &l.Clock)
	store.Num(f, 7, &l.Caller)
	store.Num(f, 8, &l.FunctionQueue)
	store.Num(f, 9, &l.Successor)
	f.Flag(10, &l.Stalled)
	store.Num(f, 11, &l.Application)
}

// Lane returns the lane with a number, which must exist.
func (q *Queue) Lane(n uint32) *Lane {
	for i := range q.Lanes {
		if q.Lanes[i].N == n {
			return &q.Lanes[i]
		}
	}
	panic("fsm: task in a lane that does not exist")
}

// HasLane reports whether the queue has a lane for a task type.
func (q *Queue) HasLane(name string) bool {
	for _, l := range q.Lanes {
		if l.Limit == name {
			return true
		}
	}
	return false
}

// LaneCaller returns ServedBy for the lane of a ready task.
func (q *Queue) LaneCaller(t *Task) command.CallerID {
	if t.Lane == 0 {
		return q.Owner
	}
	return q.ServedBy(q.Lane(t.Lane))
}

// CallerPoll is the time of the latest command.Poll for one caller.
type CallerPoll struct {
	Caller command.CallerID
	At     types.Millis
}

func (p *CallerPoll) fields(f *store.Codec) {
	store.Num(f, 1, &p.Caller)
	store.Signed(f, 2, &p.At)
}

// NoDomain says whether a name stands for the queue without a domain.
func (s *State) NoDomain(name string) bool {
	if s.Since(command.Version2) {
		return def.NoDomain(name)
	}
	return name == "NO_DOMAIN" // version 1 took all others for domains
}

// DomainFor returns the comma-separated domains for a task type. It falls back to those for "*", and then to "".
func DomainFor(ds []command.Domain, taskType string) string {
	all := ""
	for _, d := range ds {
		if d.Type == taskType && command.TrimBlanks(d.Domain) != "" {
			return d.Domain
		}
		if d.Type == "*" {
			all = d.Domain
		}
	}
	return all
}

// NextDomain takes the first domain off a comma list.
func NextDomain(list string) (first, rest string) {
	for i := 0; i < len(list); i++ {
		if list[i] == ',' {
			first, rest = list[:i], list[i+1:]
			return command.TrimBlanks(first), rest
		}
	}
	return command.TrimBlanks(list), ""
}
