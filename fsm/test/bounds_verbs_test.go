package fsm_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// verbAtOnce gives a command alone and wants the verb to show at once, the entry and
// each of the sweep behind it to be bounded, and nothing to be left of it.
func (w *twin) verbAtOnce(b command.Body) {
	w.t.Helper()
	n, out := w.changes(&command.Entry{Commands: []*command.Command{{Body: b}}})
	if out.Results[0].Rejection != nil {
		w.t.Fatalf("%T: %v", b, out.Results[0].Rejection)
	}
	if n > entryBound {
		w.t.Errorf("%T changed %d rows and records", b, n)
	}
	if n := w.settle(); n > entryBound {
		w.t.Errorf("an entry behind %T changed %d rows and records", b, n)
	}
	if n := w.a.Agenda.Len() + w.a.Held.Len(); n > 0 {
		w.t.Errorf("%T left %d rows of work", b, n)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		w.t.Fatalf("%T: %v", b, err)
	}
}

func (w *twin) count(id types.ExecID, status types.TaskStatus) (n int) {
	for t := range view.Snapshot(w.a).Tasks(id, 0) {
		if t.Status == status {
			n++
		}
	}
	return n
}

// envInt reads a width from the environment, so that more can be tried than is in the test.
func envInt(t testing.TB, name string, otherwise int) int {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

func TestVerbsOnAWideExecutionAreBounded(t *testing.T) {
	width := envInt(t, "PAWL_WIDTH", 3000) // at most 9,900, for the bound on steps
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(wide(width, wideTask))
	w.taskType(`{"name":"a","retryCount":0}`)
	id := w.start("wide", `{}`)
	w.settle()
	want := func(status types.TaskStatus, n int) {
		t.Helper()
		if got := w.count(id, status); got != n {
			t.Fatalf("%d records are %s, want %d", got, status, n)
		}
	}
	fail := func(serial uint32) {
		t.Helper()
		w.verbAtOnce(&command.UpdateTask{Task: types.TaskID{Exec: id, Serial: serial}, Status: types.TaskStatusFailed})
	}
	fail(5)
	want(types.TaskStatusCanceled, width) // with the join
	w.verbAtOnce(&command.RetryExecution{Exec: id})
	want(types.TaskStatusScheduled, width)
	fail(uint32(width + 5))
	w.verbAtOnce(&command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 4}})
	want(types.TaskStatusScheduled, width)
	if n := w.execution(id).Tasks; n != 2*width+1 { // the first attempts and the second ones, but for one, and the join
		t.Fatalf("%d records", n)
	}
	fail(4)
	w.verbAtOnce(&command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 1}})
	want(types.TaskStatusScheduled, width)
	w.verbAtOnce(&command.TerminateExecution{Exec: id})
	w.verbAtOnce(&command.RestartExecution{Exec: id})
	want(types.TaskStatusScheduled, width)
	w.verbAtOnce(&command.ResetCallbacks{Exec: id})
	w.verbAtOnce(&command.DeleteExecution{Exec: id, Force: true})
	if n := w.a.Tasks.Len() + w.a.Latest.Len() + w.a.Bad.Len() + w.a.Ready.Len() + w.a.OpenTasks.Len() + w.a.Executions.Len(); n > 0 {
		t.Errorf("%d rows are left of an execution that was deleted", n)
	}
}

func TestAJumpOverAWideForkIsBounded(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	source := wide(3000, wideTask)
	w.define(source[:len(source)-2] + `,{"name":"a","taskReferenceName":"after","type":"SIMPLE"}]}`)
	out := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "wide"}}}}) // and not all of it is made
	id := out.Results[0].Exec
	w.verbAtOnce(&command.JumpTo{Exec: id, Ref: "after"})
	if n := w.count(id, types.TaskStatusScheduled); n != 1 {
		t.Errorf("%d records are open", n)
	}
	w.verbAtOnce(&command.UpdateTask{Exec: id, Ref: "after", Status: types.TaskStatusCompleted})
	if e := w.execution(id); e.Status != types.Completed {
		t.Errorf("got %s", e.Status)
	}
}

func TestAnUpgradeOfAWideExecutionIsBounded(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	source := wide(3000, wideTask)
	w.define(source)
	id := w.start("wide", `{}`)
	w.settle()
	var before strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&before, `{"name":"a","taskReferenceName":"before%d","type":"SIMPLE"},`, i)
	}
	source = strings.Replace(source, `"version":1`, `"version":2`, 1)
	source = strings.Replace(source, `"tasks":[`, `"tasks":[`+before.String(), 1)
	w.define(source[:len(source)-2] + `,{"name":"a","taskReferenceName":"after","type":"SIMPLE"}]}`)
	w.verbAtOnce(&command.UpgradeExecution{Exec: id})
	if n := w.count(id, types.TaskStatusSkipped); n != 3000 {
		t.Errorf("%d steps are skipped", n)
	}
}

func TestVerbsOnATreeAreBoundedAndLeaveNothingBehind(t *testing.T) {
	seed.SkipIfShort(t)
	width := envInt(t, "PAWL_WIDTH", 600)
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(`{"name":"kid","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`, wide(width, wideChild))
	w.taskType(`{"name":"a","retryCount":0}`)
	id := w.start("wide", `{}`)
	w.settle()
	running := func(n int) {
		t.Helper()
		if got := view.Snapshot(w.a).Count(types.Running, "kid"); got != n {
			t.Fatalf("%d children run, want %d", got, n)
		}
	}
	child := func(serial int) types.ExecID {
		info, _ := view.Snapshot(w.a).Task(types.TaskID{Exec: id, Serial: uint32(serial)})
		return info.Child
	}
	w.verbAtOnce(&command.UpdateTask{Exec: child(3), Ref: "t", Status: types.TaskStatusFailed})
	running(0)
	w.verbAtOnce(&command.RetryExecution{Exec: child(3)}) // its siblings go on with it
	running(width)
	if e := w.execution(id); e.Status != types.Running || w.count(id, types.TaskStatusInProgress) != width+1 {
		t.Fatalf("%s, %d in progress", e.Status, w.count(id, types.TaskStatusInProgress))
	}
	w.verbAtOnce(&command.TerminateExecution{Exec: id})
	w.verbAtOnce(&command.RetryExecution{Exec: id, ResumeSubworkflows: true})
	running(width)
	w.verbAtOnce(&command.TerminateExecution{Exec: id})
	w.verbAtOnce(&command.RetryExecution{Exec: id}) // with new ones
	running(width)
	if n := w.execution(id).Tasks; n != 2*width+2 {
		t.Fatalf("%d records", n)
	}
	w.verbAtOnce(&command.TerminateExecution{Exec: id})
	w.verbAtOnce(&command.RestartExecution{Exec: id})
	running(width)
	w.verbAtOnce(&command.DeleteExecution{Exec: id, Force: true})
	running(0)
}

func TestOneBulkOfAThousandIsBounded(t *testing.T) {
	seed.SkipIfShort(t)
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(twoSteps)
	var ids []types.ExecID
	for range command.MaxBulk {
		ids = append(ids, w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "two"}}}}).Results[0].Exec)
	}
	for _, v := range []command.BulkVerb{command.BulkPause, command.BulkResume, command.BulkSetVariables, command.BulkJump, command.BulkResetCallbacks, command.BulkDecide, command.BulkUpgrade, command.BulkTerminate,
		command.BulkRestart, command.BulkSkip, command.BulkTerminate, command.BulkRetry, command.BulkTerminate, command.BulkRerun, command.BulkTerminateDelete} {
		b := &command.Bulk{Verb: v, IDs: ids, Ref: "t2", Input: []byte(`{"v":1}`)}
		w.verbAtOnce(b)
	}
	if n := w.a.Executions.Len(); n != 0 {
		t.Errorf("%d executions are left", n)
	}
}

func TestABulkThatIsAskedForAgainGivesTheFirstAnswer(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	id, other := w.start("two", `{}`), types.ExecID{Hi: 8 << 12, Lo: 1 << 63}
	ask := func() command.Result {
		return w.apply(&command.Entry{Commands: []*command.Command{{RequestID: command.RequestID{7}, Body: &command.Bulk{Verb: command.BulkTerminate, IDs: []types.ExecID{id, other}}}}}).Results[0]
	}
	first := ask()
	restored, err := apply.LoadState(copyTables(view.Snapshot(w.a)), w.a.Digest(), store.Loading{})
	if err != nil {
		t.Fatal(err)
	}
	w.follow(restored)
	again := ask()
	if !again.Repeated || fmt.Sprint(again.Items[0].Rejection, again.Items[1].Rejection.Code, again.Items[1].Rejection.Message) !=
		fmt.Sprint(first.Items[0].Rejection, first.Items[1].Rejection.Code, first.Items[1].Rejection.Message) {
		t.Errorf("got %+v, first %+v", again, first)
	}
}
