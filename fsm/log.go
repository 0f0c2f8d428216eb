package fsm

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of what is logged about a task.
const (
	// MaxLogLines bounds the lines that are kept for a task; the oldest go first.
	MaxLogLines = 1000
	// MaxLogLine bounds one, in bytes.
	MaxLogLine = 4 << 10
)

// AppendLogs adds lines to what is logged about a task, whether it has ended or not.
type AppendLogs struct {
	Task  TaskID
	Lines []LogLine // 1 to MaxLogLines
}

// LogLine is a line that somebody wrote about a task.
type LogLine struct {
	At   Millis // as its writer says; 0 in a command means now
	Text string
	// N numbers the lines of a task from 1. Commands have none.
	N uint32
}

func (c *AppendLogs) tasks() taskRefs     { return taskRefs{id: c.Task} }
func (c *AppendLogs) masks() MaskedFields { return MaskedFields{Lines: c.Lines} }

func (c *AppendLogs) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.List(f, 2, &c.Lines, (*LogLine).fields)
}

func (l *LogLine) fields(f *store.Codec) {
	store.Signed(f, 1, &l.At)
	store.Str(f, 2, &l.Text)
}

func (c *AppendLogs) validate() *Rejection {
	if len(c.Lines) == 0 || len(c.Lines) > MaxLogLines {
		return badField("lines", "needs 1 to ", itoa(MaxLogLines), " entries")
	}
	for _, l := range c.Lines {
		if len(l.Text) > MaxLogLine {
			return badField("lines", "a line has ", itoa(int64(len(l.Text))), " bytes; at most ", itoa(MaxLogLine), " are allowed")
		}
		if rej := checkText("lines", l.Text); rej != nil {
			return rej
		}
	}
	return checkTask("task", c.Task)
}

func (s *State) doAppendLogs(c *AppendLogs) (Result, *Rejection) {
	t, ok := s.findTask(c.Task)
	if !ok {
		return Result{}, noTask(c.Task)
	}
	s.spend(len(c.Lines))
	s.changing(s.execOf(t))
	next := s.lastLine(t.id) + 1
	for _, l := range c.Lines {
		if l.At == 0 {
			l.At = s.now
		}
		s.logs.Put(logKey{task: t.id, n: next}, logged{at: l.At, text: raw([]byte(l.Text))})
		next++
	}
	for s.logLines(t.id) > MaxLogLines {
		s.dropFirstLine(t.id)
	}
	return Result{Exec: t.id.Exec, Task: t.id}, nil
}

// logKey orders the lines of a task as they came.
type logKey struct {
	task TaskID
	n    uint32
}

type logged struct {
	at   Millis
	text Data
}

func compareLog(a, b logKey) int { return cmp.Or(a.task.Compare(b.task), cmp.Compare(a.n, b.n)) }

func logFields(f *store.Codec, k *logKey, l *logged) {
	taskID(f, 1, &k.task)
	store.Num(f, 2, &k.n)
	store.Signed(f, 3, &l.at)
	text := l.text.given() // The digest covers the text itself, unlike the hash of a payload.
	if f.Bytes(4, &text); f.Reading() {
		l.text = raw(text)
	}
}

// logLines counts the lines that are kept for a task.
func (s *State) logLines(id TaskID) int {
	t := s.logs
	return t.Rank(logKey{task: id, n: 1<<32 - 1}) - t.Rank(logKey{task: id})
}

func (s *State) lastLine(id TaskID) uint32 {
	for k := range s.logs.Before(logKey{task: id, n: 1<<32 - 1}) {
		if k.task == id {
			return k.n
		}
		break
	}
	return 0
}

func (s *State) dropFirstLine(id TaskID) (some bool) {
	for k := range s.logs.From(logKey{task: id}) {
		if some = k.task == id; some {
			s.logs.Drop(k)
		}
		break
	}
	return some
}

// dropLogs forgets what is logged about a record that goes.
func (s *State) dropLogs(id TaskID) {
	for s.dropFirstLine(id) {
		s.spend(1)
	}
}

// Logs gives the lines that are kept for a task, oldest first.
//
//go:noinline
func (v View) Logs(id TaskID) iter.Seq[LogLine] {
	return func(yield func(LogLine) bool) {
		if _, ok := stateOf(v).findTask(id); !ok {
			return
		}
		for k, l := range stateOf(v).logs.From(logKey{task: id}) {
			if k.task != id || !yield(LogLine{At: l.at, Text: string(l.text.given()), N: k.n}) {
				return
			}
		}
	}
}

// verifyLogs checks that lines are of records that there are, and within bounds.
func (s *State) verifyLogs() error {
	for k := range s.logs.All() {
		if _, ok := s.tasks.Get(k.task); !ok {
			return broken("logs of ", k.task.String(), ": there is no such task")
		}
		if s.logLines(k.task) > MaxLogLines {
			return broken("logs of ", k.task.String(), ": more lines than are kept")
		}
	}
	return nil
}
