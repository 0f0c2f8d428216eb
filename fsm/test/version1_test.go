package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// What entries of the first version led to they lead to still: verbs take back, try again and
// refuse what they did then.
func TestEntriesOfTheFirstVersionKeepTheirMeaning(t *testing.T) {
	w := newTwin(t)
	w.alter(func(s *state.State) { s.Version = command.Version1 })
	w.taskType(`{"name":"a","retryCount":0}`)
	w.define(`{"name":"fork","version":1,"schemaVersion":2,"tasks":[
	 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[{"name":"a","taskReferenceName":"t1","type":"SIMPLE"}],[{"name":"a","taskReferenceName":"t2","type":"SIMPLE"}]]},
	 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["t1","t2"]}]}`,
		`{"name":"soft","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"p","type":"SIMPLE","permissive":true}]}`,
		`{"name":"dyn","version":1,"schemaVersion":2,"tasks":[{"name":"d","taskReferenceName":"d","type":"DYNAMIC","dynamicTaskNameParam":"t","inputParameters":{"t":"nobody"}}]}`)

	id := w.start("fork", `{}`)
	w.must(&command.UpdateTask{Exec: id, Ref: "t1", Status: types.TaskStatusCompleted})
	w.must(&command.UpdateTask{Exec: id, Ref: "t2", Status: types.TaskStatusCompleted})
	w.must(&command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 2}})
	w.wantTable(id, "1 f COMPLETED", "2 t1 SCHEDULED", "3 t2 SCHEDULED", "4 j IN_PROGRESS")

	id = w.start("soft", `{}`)
	w.must(&command.UpdateTask{Exec: id, Ref: "p", Status: types.TaskStatusFailed})
	if rej := w.do(&command.RetryExecution{Exec: id}).Rejection; rej == nil || rej.Code != command.NothingToRetry {
		t.Errorf("a retry of a permissive failure: got %v, want %s", rej, command.NothingToRetry)
	}
	if e := w.execution(w.start("dyn", `{}`)); e.Status != types.Failed {
		t.Errorf("a DYNAMIC task that nobody has registered: got %s, want FAILED", e.Status)
	}
}
