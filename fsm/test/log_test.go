package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func texts(v view.View, id types.TaskID) (lines []string) {
	for l := range v.Logs(id) {
		lines = append(lines, l.Text)
	}
	return lines
}

func TestTheOldestLinesOfALogGoFirst(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	task := types.TaskID{Exec: w.start("two", `{}`), Serial: 1}
	many := make([]command.LogLine, command.MaxLogLines)
	for i := range many {
		many[i].Text = "old"
	}
	w.must(&command.AppendLogs{Task: task, Lines: many})
	w.must(&command.AppendLogs{Task: task, Lines: []command.LogLine{{At: 5, Text: "new"}}})
	if got := texts(view.Snapshot(w.a), task); len(got) != command.MaxLogLines || got[command.MaxLogLines-1] != "new" {
		t.Errorf("%d lines, the last %q; want %d, new", len(got), got[len(got)-1], command.MaxLogLines)
	}
	for l := range view.Snapshot(w.a).Logs(task) {
		if l.N != 2 {
			t.Errorf("the first line kept has number %d, want 2", l.N)
		}
		break
	}
}

func TestLogsGoWithTheirTask(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	task := types.TaskID{Exec: id, Serial: 1}
	w.must(&command.AppendLogs{Task: task, Lines: []command.LogLine{{Text: "a"}}})
	w.must(&command.DeleteExecution{Exec: id, Force: true})
	if got := texts(view.Snapshot(w.a), task); got != nil {
		t.Errorf("a deleted task shows lines: %v", got)
	}
	if w.settle(); w.a.Logs.Len() != 0 {
		t.Errorf("%d lines are left of a deleted execution", w.a.Logs.Len())
	}
	if r := w.do(&command.AppendLogs{Task: task, Lines: []command.LogLine{{Text: "a"}}}); r.Rejection == nil || r.Rejection.Code != command.NotFound {
		t.Errorf("lines for a task that is gone: %v, want not found", r.Rejection)
	}
}

func TestLogsGoWithAnIterationThatIsNotKept(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"true",
		"inputParameters":{"keepLastN":1},"loopOver":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}]}`)
	id := w.start("w", `{}`)
	for serial := uint32(2); serial < 5; serial++ {
		task := types.TaskID{Exec: id, Serial: serial}
		w.must(&command.AppendLogs{Task: task, Lines: []command.LogLine{{Text: "a"}}})
		w.must(&command.UpdateTask{Task: task, Status: types.TaskStatusCompleted})
		w.settle()
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Error(err)
	}
}

func TestLogsGoWithATaskThatNeverBegan(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"rateLimitConfig":{"rateLimitKey":"k","concurrentExecLimit":1},
		"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`)
	w.start("w", `{}`)
	id := w.start("w", `{}`)
	w.must(&command.AppendLogs{Task: types.TaskID{Exec: id, Serial: 1}, Lines: []command.LogLine{{Text: "a"}}})
	w.must(&command.TerminateExecution{Exec: id})
	w.settle()
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Error(err)
	}
}

func TestLogLinesAreBounded(t *testing.T) {
	task := types.TaskID{Exec: types.ExecID{Hi: 1 << 16}, Serial: 1}
	for name, lines := range map[string][]command.LogLine{
		"none": nil, "many": make([]command.LogLine, command.MaxLogLines+1), "long": {{Text: strings.Repeat("x", command.MaxLogLine+1)}}, "broken": {{Text: "\xff"}},
	} {
		if err := command.Validate(&command.Command{Body: &command.AppendLogs{Task: task, Lines: lines}}); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
}
