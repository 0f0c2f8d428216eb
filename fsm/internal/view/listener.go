package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/table"
	"github.com/pawlhq/pawl/fsm/types"
)

// ListenerInfo is a registered listener as readers see it.
type ListenerInfo struct {
	Name             string
	Sink             string
	Active           bool
	Created, Updated types.Millis
	Source           []byte // as registered
	// Waiting counts the notices of its sink that are not delivered, Oldest is when the
	// first of them came to be, and Lost how many before it were dropped for room.
	Waiting int
	Oldest  types.Millis
	Lost    int
}

// Notice is one change that a sink is to be told, as readers see it.
type Notice struct {
	ID    command.NoticeID
	Event string // STARTED, COMPLETED and so on; of a task its status, or the type of an event of its own
	At    types.Millis
	Lost  int // notices before it that were dropped for room
	Exec  types.ExecID
	Task  types.TaskID // zero when it is about the execution
	// Status and TaskStatus are as of then; what else there is to tell, as of the View.
	Status     types.Status
	TaskStatus types.TaskStatus
	Payload    []byte // of an event of the step's own
	// Dropped says that nobody is to have it any more: its listener has gone.
	Dropped bool
}

// Listener gives a registered listener.
func (v View) Listener(name string) (ListenerInfo, bool) {
	l, ok := StateOf(v).Listeners.Get(name)
	if !ok {
		return ListenerInfo{}, false
	}
	return v.listener(l), true
}

// Listeners gives all registered listeners by name.
//
//go:noinline
func (v View) Listeners() iter.Seq[ListenerInfo] {
	return infos(StateOf(v).Listeners.All(), v.listener)
}

func (v View) listener(l *state.Listener) ListenerInfo {
	i := ListenerInfo{Name: l.Parsed.Name, Sink: l.Parsed.Sink, Active: l.Parsed.Active, Created: l.Created, Updated: l.Updated,
		Source: l.Parsed.Source, Waiting: trigger.CountNotices(StateOf(v), l.Parsed.Sink)}
	if _, n, ok := trigger.FirstNotice(StateOf(v), l.Parsed.Sink); ok {
		i.Oldest, i.Lost = n.At, int(n.Lost)
	}
	return i
}

// Notices gives what a sink is to be told, oldest first.
//
//go:noinline
func (v View) Notices(sink string) iter.Seq[Notice] {
	return func(yield func(Notice) bool) {
		wanted := wanted(StateOf(v), sink)
		for k, n := range StateOf(v).Outbox.From(state.NoticeKey{Sink: sink}) {
			if k.Sink != sink || !yield(shownNotice(k, n, wanted)) {
				return
			}
		}
	}
}

// Sinks gives the sinks that have something to be told.
//
//go:noinline
func (v View) Sinks() iter.Seq[string] {
	return func(yield func(string) bool) {
		k, _, ok := StateOf(v).Outbox.Min()
		for ok && yield(k.Sink) {
			after := trigger.MaxNoticeKey(k.Sink)
			ok = false
			for k = range StateOf(v).Outbox.From(after) {
				ok = true
				break
			}
		}
	}
}

// Backlog says how many changes a sink was not told yet, and which is the newest.
func (v View) Backlog(sink string) (waiting int, newest command.NoticeID) {
	if waiting = trigger.CountNotices(StateOf(v), sink); waiting > 0 {
		k, _ := table.At(&StateOf(v).Outbox.Tree, StateOf(v).Outbox.Rank(trigger.MaxNoticeKey(sink))-1)
		newest = k.ID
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
			if !wanted(StateOf(v), sink) && !yield(v.listener(&state.Listener{Parsed: &def.Listener{Sink: sink, Active: true}})) {
				return
			}
		}
	}
}

func shownNotice(k state.NoticeKey, n state.Notice, wanted bool) Notice {
	e := command.Event{Kind: n.Kind, Task: n.Status, Told: &command.Told{Type: n.Told}}
	out := Notice{ID: k.ID, Event: trigger.NoticeName(&e), At: n.At, Lost: int(n.Lost), Exec: n.Exec, Dropped: !wanted && !n.Own}
	if n.Kind == command.TaskStateChanged {
		out.Payload = n.Body.Bytes()
	}
	if n.Serial == 0 {
		out.Status = statusAfter(n.Kind)
	} else {
		out.Task, out.TaskStatus = types.TaskID{Exec: n.Exec, Serial: n.Serial}, n.Status
	}
	return out
}

// statusAfter is what an execution is when the event has happened to it.
func statusAfter(k command.EventKind) types.Status {
	switch k {
	case command.ExecutionPaused:
		return types.Paused
	case command.ExecutionCompleted:
		return types.Completed
	case command.ExecutionFailed:
		return types.Failed
	case command.ExecutionTimedOut:
		return types.TimedOut
	case command.ExecutionTerminated:
		return types.Terminated
	}
	return types.Running
}

// wanted says whether a listener has the sink.
func wanted(s *state.State, sink string) bool {
	for _, l := range s.Listeners.All() {
		if l.Parsed.Sink == sink {
			return true
		}
	}
	return false
}
