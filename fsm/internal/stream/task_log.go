package stream

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// AppendLogs adds lines to the log of a task, and deletes the oldest lines beyond command.MaxLogLines.
func AppendLogs(s *state.State, c *command.AppendLogs) (command.Result, *command.Rejection) {
	t, ok := s.FindTask(c.Task)
	if !ok {
		return command.Result{}, state.NoTask(c.Task)
	}
	s.Spend(len(c.Lines))
	s.Changing(s.ExecOf(t))
	next := lastLine(s, t.ID) + 1
	for _, l := range c.Lines {
		if l.At == 0 {
			l.At = s.Now
		}
		s.Logs.Put(state.LogKey{Task: t.ID, N: next}, state.Logged{At: l.At, Text: state.RawData([]byte(l.Text))})
		next++
	}
	for LogLines(s, t.ID) > command.MaxLogLines {
		dropFirstLine(s, t.ID)
	}
	return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
}

// LogLines counts the lines that are kept for a task.
func LogLines(s *state.State, id types.TaskID) int {
	t := s.Logs
	return t.Rank(state.LogKey{Task: id, N: 1<<32 - 1}) - t.Rank(state.LogKey{Task: id})
}

// DropLogs deletes all log lines of a task.
func DropLogs(s *state.State, id types.TaskID) {
	for dropFirstLine(s, id) {
		s.Spend(1)
	}
}

func lastLine(s *state.State, id types.TaskID) uint32 {
	for k := range s.Logs.Before(state.LogKey{Task: id, N: 1<<32 - 1}) {
		if k.Task == id {
			return k.N
		}
		break
	}
	return 0
}

func dropFirstLine(s *state.State, id types.TaskID) (some bool) {
	for k := range s.Logs.From(state.LogKey{Task: id}) {
		if some = k.Task == id; some {
			s.Logs.Drop(k)
		}
		break
	}
	return some
}

// VerifyLogs checks that each log line belongs to an existing task, and that no task has too many lines.
func VerifyLogs(s *state.State) error {
	for k := range s.Logs.All() {
		if _, ok := s.Tasks.Get(k.Task); !ok {
			return state.InvariantError("logs of ", k.Task.String(), ": there is no such task")
		}
		if LogLines(s, k.Task) > command.MaxLogLines {
			return state.InvariantError("logs of ", k.Task.String(), ": more lines than are kept")
		}
	}
	return nil
}
