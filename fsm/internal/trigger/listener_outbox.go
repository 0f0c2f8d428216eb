package trigger

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Bounds of the notices that wait for their delivery. A receiver that is away holds up
// no execution: what finds no room takes the place of the oldest, and the next notice
// says how many are missing before it.
const (
	// MaxNotices bounds those of one sink.
	MaxNotices = 100_000
	// MaxForget bounds what one ForgetNotices drops.
	MaxForget = 4096
	// MaxAllNotices bounds those of all sinks together.
	MaxAllNotices = 1_000_000
)

// RecordNotices adds the events of the current entry to the outbox, as one notice for each subscribed sink.
func RecordNotices(s *state.State) {
	if s.Listeners.Len() == 0 && s.OwnSinks == 0 {
		return
	}
	for i := range s.Out.Events {
		e := &s.Out.Events[i]
		if NoticeName(e) == "" {
			continue
		}
		if x, ok := s.Executions.Get(e.Exec); ok && !x.IsReplayJob() {
			noteEvent(s, x, e, command.NoticeID{Index: s.Index, N: uint32(i)})
		}
	}
}

func noteEvent(s *state.State, x *state.Execution, e *command.Event, id command.NoticeID) {
	ofTask, p := e.Serial != 0, s.PlanOf(x)
	if ofTask && !listened(s, x, e.Serial) || !ofTask && !p.Listened {
		return
	}
	n := state.Notice{At: s.Now, Kind: e.Kind, Exec: e.Exec, Serial: e.Serial, Status: e.Task}
	if e.Told != nil {
		n.Told, n.Body = e.Told.Type, state.RawData(e.Told.Payload)
	}
	for _, l := range s.Listeners.All() {
		if d := l.Parsed; d.Active && d.Sink != p.ListenerSink && (ofTask && d.Tasks || !ofTask && d.Workflows) {
			PutNotice(s, d.Sink, id, n)
		}
	}
	if p.ListenerSink != "" && !ofTask {
		n.Own = true
		PutNotice(s, p.ListenerSink, id, n)
	}
}

// listened says whether the type of a task lets listeners hear of it.
func listened(s *state.State, x *state.Execution, serial uint32) bool {
	t, ok := s.Tasks.Get(types.TaskID{Exec: x.ID, Serial: serial})
	return ok && s.TypeOf(s.NodeOf(x, t.Node)).Listened
}

// PutNotice adds a notice to the outbox. If the outbox is full, it drops the oldest notice of the sink and counts the
// loss. If the sink has none, it drops the new notice.
func PutNotice(s *state.State, sink string, id command.NoticeID, n state.Notice) {
	if s.Outbox.Len() >= MaxAllNotices || CountNotices(s, sink) >= MaxNotices {
		k, old, ok := FirstNotice(s, sink)
		if !ok {
			return
		}
		s.Outbox.Drop(k)
		if next, first, more := FirstNotice(s, sink); more {
			first.Lost = state.AddCount(first.Lost, int(old.Lost)+1)
			s.Outbox.Put(next, first)
		} else {
			n.Lost = state.AddCount(old.Lost, 1)
		}
	}
	s.Outbox.Put(state.NoticeKey{Sink: sink, ID: id}, n)
	s.Out.Noted = true
}

// CountNotices counts the notices of a sink.
func CountNotices(s *state.State, sink string) int {
	t := s.Outbox
	return t.Rank(MaxNoticeKey(sink)) - t.Rank(state.NoticeKey{Sink: sink})
}

// MaxNoticeKey returns a key that sorts after every notice of a sink.
func MaxNoticeKey(sink string) state.NoticeKey {
	return state.NoticeKey{Sink: sink, ID: command.NoticeID{Index: 1<<64 - 1, N: 1<<32 - 1}}
}

// FirstNotice returns the oldest notice of a sink.
func FirstNotice(s *state.State, sink string) (k state.NoticeKey, n state.Notice, ok bool) {
	for k, n := range s.Outbox.From(state.NoticeKey{Sink: sink}) {
		return k, n, k.Sink == sink
	}
	return k, n, false
}

// ForgetNotices deletes at most MaxForget notices of a sink, up to and including c.To.
func ForgetNotices(s *state.State, c *command.ForgetNotices) (command.Result, *command.Rejection) {
	for range MaxForget {
		k, _, ok := FirstNotice(s, c.Sink)
		if !ok || state.CompareNotice(k, state.NoticeKey{Sink: c.Sink, ID: c.To}) > 0 {
			break
		}
		s.Outbox.Drop(k)
	}
	return command.Result{}, nil
}

// NoticeName returns Conductor's name for an event, or "" if listeners do not receive that event.
func NoticeName(e *command.Event) string {
	switch e.Kind {
	case command.ExecutionStarted:
		return "STARTED"
	case command.ExecutionReran:
		return "RERAN"
	case command.ExecutionRetried:
		return "RETRIED"
	case command.ExecutionPaused:
		return "PAUSED"
	case command.ExecutionResumed:
		return "RESUMED"
	case command.ExecutionRestarted:
		return "RESTARTED"
	case command.ExecutionCompleted:
		return "COMPLETED"
	case command.ExecutionFailed, command.ExecutionTimedOut, command.ExecutionTerminated:
		return "TERMINATED"
	case command.TaskScheduled, command.TaskLeased, command.TaskCompleted, command.TaskCompletedWithErrors, command.TaskFailed, command.TaskTimedOut, command.TaskCanceled, command.TaskSkipped:
		return e.Task.String()
	case command.TaskStateChanged:
		return e.Told.Type
	}
	return ""
}
