package command

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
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
	Task  types.TaskID
	Lines []LogLine // 1 to MaxLogLines
}

func (c *AppendLogs) tasks() taskRefs     { return taskRefs{ID: c.Task} }
func (c *AppendLogs) masks() MaskedFields { return MaskedFields{Lines: c.Lines} }

func (c *AppendLogs) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.List(f, 2, &c.Lines, (*LogLine).fields)
}

func (c *AppendLogs) validate() *Rejection {
	if len(c.Lines) == 0 || len(c.Lines) > MaxLogLines {
		return BadField("lines", "needs 1 to ", Itoa(MaxLogLines), " entries")
	}
	for _, l := range c.Lines {
		if len(l.Text) > MaxLogLine {
			return BadField("lines", "a line has ", Itoa(int64(len(l.Text))), " bytes; at most ", Itoa(MaxLogLine), " are allowed")
		}
		if rej := checkText("lines", l.Text); rej != nil {
			return rej
		}
	}
	return checkTask("task", c.Task)
}

// LogLine is a line that somebody wrote about a task.
type LogLine struct {
	At   types.Millis // as its writer says; 0 in a command means now
	Text string
	// N numbers the lines of a task from 1. Commands have none.
	N uint32
}

func (l *LogLine) fields(f *store.Codec) {
	store.Signed(f, 1, &l.At)
	store.Str(f, 2, &l.Text)
}
