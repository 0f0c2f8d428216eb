package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	askingPeople = `{"name":"ask","version":1,"schemaVersion":2,"tasks":[{"name":"h","taskReferenceName":"h","type":"HUMAN",
 "inputParameters":{"__humanTaskDefinition":"${workflow.input.h}"}}]}`
	twoPeople   = `"assignments":[{"assignee":{"user":"ann"},"slaMinutes":1},{"assignee":{"user":"bob"},"slaMinutes":"0.5"}]`
	thenTimeOut = twoPeople + `,"assignmentCompletionStrategy":"TERMINATE"`
)

// askPeople starts a HUMAN task with these members in its definition.
func (w *twin) askPeople(members string) types.TaskID {
	w.t.Helper()
	return types.TaskID{Exec: w.must(peopleStart(members)).Exec, Serial: 1}
}

func peopleStart(members string) *command.StartExecution {
	return &command.StartExecution{Name: "ask", Definition: []byte(askingPeople), Input: []byte(`{"h":{` + members + `}}`)}
}

// assignment returns a random operation on a HUMAN task, or a start that creates such a task.
func (c *chaos) assignment() command.Body {
	open, _ := view.Snapshot(c.a).HumanTasks(view.HumanQuery{Limit: 8, Now: c.now})
	if len(open) == 0 || c.r.IntN(4) == 0 {
		return peopleStart(thenTimeOut)
	}
	id := open[c.r.IntN(len(open))].Task.ID
	if c.r.IntN(8) == 0 {
		id = c.task()
	}
	if c.r.IntN(2) == 0 {
		return &command.EscalateTask{Task: id}
	}
	return &command.AssignTask{Task: id, Assignee: "cy"}
}

func (w *twin) wantAssignee(id types.TaskID, after types.Millis, want string) {
	w.t.Helper()
	h, _ := view.Snapshot(w.a).HumanTask(id, w.now+after)
	if got := fmt.Sprintf("%s>%s due=%d overdue=%v", h.Assignee, h.Next, max(0, h.Due-w.now), h.Overdue); got != want {
		w.t.Errorf("after %d ms: got %s, want %s", after, got, want)
	}
}

func (w *twin) wantConflict(b command.Body) {
	w.t.Helper()
	if rej := w.do(b).Rejection; rej == nil || rej.Code != command.Conflict {
		w.t.Errorf("%T: got %v, want a conflict", b, rej)
	}
}

func TestAssignmentsPassOnWithTime(t *testing.T) {
	w := newTwin(t)
	id := w.askPeople(twoPeople)
	w.wantAssignee(id, 59_999, "ann>bob due=60000 overdue=false")
	w.wantAssignee(id, 60_000, "bob> due=90000 overdue=false")
	w.tick(90_000)
	w.wantAssignee(id, 0, "bob> due=0 overdue=true")
	id = w.askPeople(`"assignments":[{"assignee":{"user":"ann"},"slaMinutes":0},{"assignee":{"user":"bob"},"slaMinutes":1}],"assignmentCompletionStrategy":"TERMINATE"`)
	w.tick(1 << 30)
	w.wantAssignee(id, 0, "ann>bob due=0 overdue=false")
}

func TestAssignAndEscalateMoveTheTimeOut(t *testing.T) {
	w := newTwin(t)
	id := w.askPeople(thenTimeOut)
	w.tick(50_000)
	w.because("away", &command.AssignTask{Task: id, Assignee: "cy"})
	w.tick(50_000)
	w.wantAssignee(id, 0, "cy>bob due=10000 overdue=false")
	w.because("urgent", &command.EscalateTask{Task: id})
	w.wantConflict(&command.EscalateTask{Task: id})
	w.tick(29_999)
	w.wantAssignee(id, 0, "bob> due=1 overdue=false")
	w.tick(1)
	w.wantTable(id.Exec, "1 h TIMED_OUT")
	if got := w.execution(id.Exec).Status; got != types.TimedOut {
		t.Errorf("got %s, want TIMED_OUT", got)
	}
	w.wantConflict(&command.AssignTask{Task: id})
	wantTrace(t, view.Snapshot(w.a), id.Exec, "assign h cy away", "escalate h urgent")
	w.must(&command.RetryExecution{Exec: id.Exec})
	w.wantAssignee(types.TaskID{Exec: id.Exec, Serial: 2}, 0, "ann>bob due=60000 overdue=false")
}

func TestUnansweredTaskTimesOutAfterAPauseAndIsTriedAgain(t *testing.T) {
	w := newTwin(t)
	w.taskType(`{"name":"h","retryCount":1,"retryDelaySeconds":5,"timeoutSeconds":0}`)
	id := w.askPeople(thenTimeOut).Exec
	w.must(&command.PauseExecution{Exec: id})
	w.tick(90_000)
	w.wantTable(id, "1 h IN_PROGRESS")
	w.must(&command.ResumeExecution{Exec: id})
	w.tick(0)
	w.wantConflict(&command.AssignTask{Task: types.TaskID{Exec: id, Serial: 2}}) // within its delay
	w.tick(5000)
	w.tick(90_000)
	w.wantTable(id, "1 h TIMED_OUT", "2 h TIMED_OUT retry=1")
}

func TestEntriesOfTheThirdVersionKeepTheirMeaning(t *testing.T) {
	w := newTwin(t)
	w.alter(func(s *state.State) { s.Version = command.Version3 })
	id := w.askPeople(thenTimeOut)
	w.must(&command.ResetCallbacks{Exec: id.Exec})
	w.wantConflict(&command.EscalateTask{Task: id})
	w.must(&command.RaiseVersion{To: command.Version4})
	w.tick(100_000)
	w.wantAssignee(id, 0, "bob> due=0 overdue=true")
	wantTrace(t, view.Snapshot(w.a), id.Exec)
}
