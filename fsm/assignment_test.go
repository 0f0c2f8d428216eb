package fsm

import (
	"fmt"
	"testing"
)

const (
	askingPeople = `{"name":"ask","version":1,"schemaVersion":2,"tasks":[{"name":"h","taskReferenceName":"h","type":"HUMAN",
 "inputParameters":{"__humanTaskDefinition":"${workflow.input.h}"}}]}`
	twoPeople   = `"assignments":[{"assignee":{"user":"ann"},"slaMinutes":1},{"assignee":{"user":"bob"},"slaMinutes":"0.5"}]`
	thenTimeOut = twoPeople + `,"assignmentCompletionStrategy":"TERMINATE"`
)

// askPeople starts a HUMAN task with these members in its definition.
func (w *twin) askPeople(members string) TaskID {
	w.t.Helper()
	return TaskID{Exec: w.must(peopleStart(members)).Exec, Serial: 1}
}

func peopleStart(members string) *StartExecution {
	return &StartExecution{Name: "ask", Definition: []byte(askingPeople), Input: []byte(`{"h":{` + members + `}}`)}
}

// assignment returns a random operation on a HUMAN task, or a start that creates such a task.
func (c *chaos) assignment() Body {
	open, _ := c.a.View().HumanTasks(HumanQuery{Limit: 8, Now: c.now})
	if len(open) == 0 || c.r.IntN(4) == 0 {
		return peopleStart(thenTimeOut)
	}
	id := open[c.r.IntN(len(open))].Task.ID
	if c.r.IntN(8) == 0 {
		id = c.task()
	}
	if c.r.IntN(2) == 0 {
		return &EscalateTask{Task: id}
	}
	return &AssignTask{Task: id, Assignee: "cy"}
}

func (w *twin) wantAssignee(id TaskID, after Millis, want string) {
	w.t.Helper()
	h, _ := w.a.View().HumanTask(id, w.now+after)
	if got := fmt.Sprintf("%s>%s due=%d overdue=%v", h.Assignee, h.Next, max(0, h.Due-w.now), h.Overdue); got != want {
		w.t.Errorf("after %d ms: got %s, want %s", after, got, want)
	}
}

func (w *twin) wantConflict(b Body) {
	w.t.Helper()
	if rej := w.do(b).Rejection; rej == nil || rej.Code != Conflict {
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
	w.because("away", &AssignTask{Task: id, Assignee: "cy"})
	w.tick(50_000)
	w.wantAssignee(id, 0, "cy>bob due=10000 overdue=false")
	w.because("urgent", &EscalateTask{Task: id})
	w.wantConflict(&EscalateTask{Task: id})
	w.tick(29_999)
	w.wantAssignee(id, 0, "bob> due=1 overdue=false")
	w.tick(1)
	w.wantTable(id.Exec, "1 h TIMED_OUT")
	if got := w.execution(id.Exec).Status; got != TimedOut {
		t.Errorf("got %s, want TIMED_OUT", got)
	}
	w.wantConflict(&AssignTask{Task: id})
	wantTrace(t, w.a.View(), id.Exec, "assign h cy away", "escalate h urgent")
	w.must(&RetryExecution{Exec: id.Exec})
	w.wantAssignee(TaskID{Exec: id.Exec, Serial: 2}, 0, "ann>bob due=60000 overdue=false")
}

func TestUnansweredTaskTimesOutAfterAPauseAndIsTriedAgain(t *testing.T) {
	w := newTwin(t)
	w.taskType(`{"name":"h","retryCount":1,"retryDelaySeconds":5,"timeoutSeconds":0}`)
	id := w.askPeople(thenTimeOut).Exec
	w.must(&PauseExecution{Exec: id})
	w.tick(90_000)
	w.wantTable(id, "1 h IN_PROGRESS")
	w.must(&ResumeExecution{Exec: id})
	w.tick(0)
	w.wantConflict(&AssignTask{Task: TaskID{Exec: id, Serial: 2}}) // within its delay
	w.tick(5000)
	w.tick(90_000)
	w.wantTable(id, "1 h TIMED_OUT", "2 h TIMED_OUT retry=1")
}

func TestEntriesOfTheThirdVersionKeepTheirMeaning(t *testing.T) {
	w := newTwin(t)
	w.alter(func(s *State) { s.version = Version3 })
	id := w.askPeople(thenTimeOut)
	w.must(&ResetCallbacks{Exec: id.Exec})
	w.wantConflict(&EscalateTask{Task: id})
	w.must(&RaiseVersion{To: Version4})
	w.tick(100_000)
	w.wantAssignee(id, 0, "bob> due=0 overdue=true")
	wantTrace(t, w.a.View(), id.Exec)
}
