package fsm

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/table"
)

// Bounds of the notices that wait for their delivery. A receiver that is away holds up
// no execution: what finds no room takes the place of the oldest, and the next notice
// says how many are missing before it.
const (
	// MaxNotices bounds those of one sink.
	MaxNotices = 100_000
	// MaxForget bounds what one ForgetNotices drops.
	MaxForget = 4096
	// maxAllNotices bounds those of all sinks together.
	maxAllNotices = 1_000_000
)

// NoticeID numbers the changes that sinks are told of: the index of the entry that made
// it, and its place among the events of the entry. It is the same on every node and for
// every sink, and ascends.
type NoticeID struct {
	Index uint64
	N     uint32
}

// String is the id as receivers see it.
func (n NoticeID) String() string { return join(itoa(int64(n.Index)), "-", itoa(int64(n.N))) }

// noticeKey orders the notices of a sink as they came to be.
type noticeKey struct {
	sink string
	id   NoticeID
}

func compareNotice(a, b noticeKey) int {
	return cmp.Or(cmp.Compare(a.sink, b.sink), cmp.Compare(a.id.Index, b.id.Index), cmp.Compare(a.id.N, b.id.N))
}

// notice is one change that a sink is to be told.
type notice struct {
	at     Millis
	kind   EventKind
	exec   ExecID
	serial uint32     // of the task, 0 when it is about the execution
	status TaskStatus // of the task as of then
	own    bool       // the definition names the sink itself
	lost   uint32     // notices before it that were dropped for room
	told   string     // type of an event of onStateChange
	body   Data       // its payload
}

func noticeFields(f *store.Codec, k *noticeKey, n *notice) {
	store.Str(f, 1, &k.sink)
	store.Num(f, 2, &k.id.Index)
	store.Num(f, 3, &k.id.N)
	store.Signed(f, 4, &n.at)
	store.Num(f, 5, &n.kind)
	execID(f, 6, &n.exec)
	store.Num(f, 7, &n.serial)
	store.Num(f, 8, &n.status)
	f.Flag(9, &n.own)
	store.Num(f, 10, &n.lost)
	store.Str(f, 11, &n.told)
	data(f, 12, &n.body)
}

// note turns the events of the entry into notices, one for each sink that is to hear.
func (s *State) note() {
	if s.listeners.Len() == 0 && s.ownSinks == 0 {
		return
	}
	for i := range s.out.Events {
		e := &s.out.Events[i]
		if noticeName(e) == "" {
			continue
		}
		if x, ok := s.executions.Get(e.Exec); ok && !x.isReplayJob() {
			s.noteEvent(x, e, NoticeID{Index: s.index, N: uint32(i)})
		}
	}
}

func (s *State) noteEvent(x *execution, e *Event, id NoticeID) {
	ofTask, p := e.Serial != 0, s.planOf(x)
	if ofTask && !s.listened(x, e.Serial) || !ofTask && !p.Listened {
		return
	}
	n := notice{at: s.now, kind: e.Kind, exec: e.Exec, serial: e.Serial, status: e.Task}
	if e.Told != nil {
		n.told, n.body = e.Told.Type, raw(e.Told.Payload)
	}
	for _, l := range s.listeners.All() {
		if d := l.parsed; d.Active && d.Sink != p.ListenerSink && (ofTask && d.Tasks || !ofTask && d.Workflows) {
			s.putNotice(d.Sink, id, n)
		}
	}
	if p.ListenerSink != "" && !ofTask {
		n.own = true
		s.putNotice(p.ListenerSink, id, n)
	}
}

// listened says whether the type of a task lets listeners hear of it.
func (s *State) listened(x *execution, serial uint32) bool {
	t, ok := s.tasks.Get(TaskID{Exec: x.id, Serial: serial})
	return ok && s.typeOf(s.nodeOf(x, t.node)).Listened
}

func (s *State) putNotice(sink string, id NoticeID, n notice) {
	if s.outbox.Len() >= maxAllNotices || s.waiting(sink) >= MaxNotices {
		k, old, ok := s.firstNotice(sink)
		if !ok {
			return
		}
		s.outbox.Drop(k)
		if next, first, more := s.firstNotice(sink); more {
			first.lost = count(first.lost, int(old.lost)+1)
			s.outbox.Put(next, first)
		} else {
			n.lost = count(old.lost, 1)
		}
	}
	s.outbox.Put(noticeKey{sink: sink, id: id}, n)
	s.out.Noted = true
}

// waiting counts the notices of a sink.
func (s *State) waiting(sink string) int {
	t := s.outbox
	return t.Rank(lastNotice(sink)) - t.Rank(noticeKey{sink: sink})
}

// lastNotice is behind every notice of a sink.
func lastNotice(sink string) noticeKey {
	return noticeKey{sink: sink, id: NoticeID{Index: 1<<64 - 1, N: 1<<32 - 1}}
}

func (s *State) firstNotice(sink string) (k noticeKey, n notice, ok bool) {
	for k, n := range s.outbox.From(noticeKey{sink: sink}) {
		return k, n, k.sink == sink
	}
	return k, n, false
}

func (s *State) doForgetNotices(c *ForgetNotices) (Result, *Rejection) {
	for range MaxForget {
		k, _, ok := s.firstNotice(c.Sink)
		if !ok || compareNotice(k, noticeKey{sink: c.Sink, id: c.To}) > 0 {
			break
		}
		s.outbox.Drop(k)
	}
	return Result{}, nil
}

// noticeName is what receivers call a change, as Conductor does; "" when they do not
// hear of it.
func noticeName(e *Event) string {
	switch e.Kind {
	case ExecutionStarted:
		return "STARTED"
	case ExecutionReran:
		return "RERAN"
	case ExecutionRetried:
		return "RETRIED"
	case ExecutionPaused:
		return "PAUSED"
	case ExecutionResumed:
		return "RESUMED"
	case ExecutionRestarted:
		return "RESTARTED"
	case ExecutionCompleted:
		return "COMPLETED"
	case ExecutionFailed, ExecutionTimedOut, ExecutionTerminated:
		return "TERMINATED"
	case TaskScheduled, TaskLeased, TaskCompleted, TaskCompletedWithErrors, TaskFailed, TaskTimedOut, TaskCanceled, TaskSkipped:
		return e.Task.String()
	case TaskStateChanged:
		return e.Told.Type
	}
	return ""
}

// statusAfter is what an execution is when the event has happened to it.
func statusAfter(k EventKind) Status {
	switch k {
	case ExecutionPaused:
		return Paused
	case ExecutionCompleted:
		return Completed
	case ExecutionFailed:
		return Failed
	case ExecutionTimedOut:
		return TimedOut
	case ExecutionTerminated:
		return Terminated
	}
	return Running
}

// Notice is one change that a sink is to be told, as readers see it.
type Notice struct {
	ID    NoticeID
	Event string // STARTED, COMPLETED and so on; of a task its status, or the type of an event of its own
	At    Millis
	Lost  int // notices before it that were dropped for room
	Exec  ExecID
	Task  TaskID // zero when it is about the execution
	// Status and TaskStatus are as of then; what else there is to tell, as of the View.
	Status     Status
	TaskStatus TaskStatus
	Payload    []byte // of an event of the step's own
	// Dropped says that nobody is to have it any more: its listener has gone.
	Dropped bool
}

// Notices gives what a sink is to be told, oldest first.
//
//go:noinline
func (v View) Notices(sink string) iter.Seq[Notice] {
	return func(yield func(Notice) bool) {
		wanted := stateOf(v).wanted(sink)
		for k, n := range stateOf(v).outbox.From(noticeKey{sink: sink}) {
			if k.sink != sink || !yield(shownNotice(k, n, wanted)) {
				return
			}
		}
	}
}

func shownNotice(k noticeKey, n notice, wanted bool) Notice {
	e := Event{Kind: n.kind, Task: n.status, Told: &Told{Type: n.told}}
	out := Notice{ID: k.id, Event: noticeName(&e), At: n.at, Lost: int(n.lost), Exec: n.exec, Dropped: !wanted && !n.own}
	if n.kind == TaskStateChanged {
		out.Payload = n.body.bytes()
	}
	if n.serial == 0 {
		out.Status = statusAfter(n.kind)
	} else {
		out.Task, out.TaskStatus = TaskID{Exec: n.exec, Serial: n.serial}, n.status
	}
	return out
}

// wanted says whether a listener has the sink.
func (s *State) wanted(sink string) bool {
	for _, l := range s.listeners.All() {
		if l.parsed.Sink == sink {
			return true
		}
	}
	return false
}

// Sinks gives the sinks that have something to be told.
//
//go:noinline
func (v View) Sinks() iter.Seq[string] {
	return func(yield func(string) bool) {
		k, _, ok := stateOf(v).outbox.Min()
		for ok && yield(k.sink) {
			after := lastNotice(k.sink)
			ok = false
			for k = range stateOf(v).outbox.From(after) {
				ok = true
				break
			}
		}
	}
}

// Backlog says how many changes a sink was not told yet, and which is the newest.
func (v View) Backlog(sink string) (waiting int, newest NoticeID) {
	if waiting = stateOf(v).waiting(sink); waiting > 0 {
		k, _ := table.At(&stateOf(v).outbox.Tree, stateOf(v).outbox.Rank(lastNotice(sink))-1)
		newest = k.id
	}
	return waiting, newest
}

// Unheard gives the sinks without a listener that were not told everything yet, as if
// they had one without a name.
//
//go:noinline
func (v View) Unheard() iter.Seq[ListenerInfo] {
	return func(yield func(ListenerInfo) bool) {
		for sink := range v.Sinks() {
			if !stateOf(v).wanted(sink) && !yield(v.listener(&listener{parsed: &def.Listener{Sink: sink, Active: true}})) {
				return
			}
		}
	}
}

// tuneSinks keeps the number of plans that name a sink of their own.
func (s *State) tuneSinks(p *def.Plan, by int) {
	if p.ListenerSink != "" {
		s.ownSinks = count(s.ownSinks, by)
	}
}
