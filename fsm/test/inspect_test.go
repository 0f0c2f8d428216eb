package fsm_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

const fanSteps = `{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"a","forkTaskInputs":"${workflow.input.list}"}},
 {"name":"j","taskReferenceName":"j","type":"JOIN"}`

// checkInspection checks that each task is either returned or hidden in one of the outermost folds.
func checkInspection(t testing.TB, v view.View, id types.ExecID) view.Inspection {
	t.Helper()
	in, _ := v.Inspect(id)
	n := len(in.Tasks)
	for _, f := range in.Folds {
		if x, _ := view.StateOf(v).FindTask(types.TaskID{Exec: id, Serial: f.Serial}); x.Loop == 0 && x.Node.Fragment == 0 {
			n += int(f.Hidden)
		}
	}
	if n != in.Execution.Tasks {
		t.Fatalf("%d tasks are given or hidden, want %d", n, in.Execution.Tasks)
	}
	return in
}

// inspect checks that both state machines return the same inspection. One of them has packed records.
func (w *twin) inspect(id types.ExecID) view.Inspection {
	w.t.Helper()
	a, b := checkInspection(w.t, view.Snapshot(w.a), id), checkInspection(w.t, view.Snapshot(w.b), id)
	if !reflect.DeepEqual(a, b) {
		w.t.Fatalf("packed: got %+v, want %+v", b, a)
	}
	return a
}

func TestWideForkIsFoldedToItsFirstMembersAndFailures(t *testing.T) {
	w := newTwin(t)
	w.taskType(`{"name":"a","retryCount":1,"retryDelaySeconds":0}`)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[` + fanSteps + `]}`)
	id := w.start("w", `{"list":[1`+strings.Repeat(",1", 99)+`]}`)
	fail := func(serial uint32) {
		w.must(&command.UpdateTask{Task: types.TaskID{Exec: id, Serial: serial}, Status: types.TaskStatusFailed})
	}
	fail(50) // the retry has serial 103
	w.must(&command.PauseExecution{Exec: id})
	fail(103)
	in := w.inspect(id)
	if f := in.Folds[0]; len(in.Tasks) != 24 || f.Serial != 1 || f.Counts[types.TaskStatusScheduled] != 99 || f.Counts[types.TaskStatusFailed] != 1 {
		t.Fatalf("got %d tasks and %+v, want fork, join, 20 members and both attempts of one", len(in.Tasks), f)
	}
	if x := in.Tasks[21]; x.ID.Serial != 50 || x.Within != 1 || x.Input != nil || in.Tasks[22].Within != 0 {
		t.Errorf("got %+v, want the first attempt, within the fork and without payloads", x)
	}
	explained := map[uint32]bool{}
	for _, r := range in.Reasons {
		explained[r.Task.Serial] = true
	}
	if len(explained) != 22 || !explained[0] || !explained[102] {
		t.Errorf("explained are %v, want the execution, 20 members and the join", explained)
	}
	for i := range uint32(30) {
		fail(60 + i)
	}
	if in = w.inspect(id); len(in.Tasks) != 42 || in.Folds[0].Counts[types.TaskStatusFailed] != 31 {
		t.Errorf("got %d tasks and %+v, want 20 of 31 failures", len(in.Tasks), in.Folds)
	}
}

func TestStepsInsideMembersAreFoldedWithThem(t *testing.T) {
	w := newTwin(t)
	var members, inputs []string
	for i := range 25 {
		inputs = append(inputs, fmt.Sprintf(`"s%d":{"v":1}`, i))
		members = append(members, fmt.Sprintf(`{"name":"s","taskReferenceName":"s%d","type":"SWITCH","evaluatorType":"value-param","expression":"v",
 "inputParameters":{"v":1},"decisionCases":{"1":[{"name":"w","taskReferenceName":"w%[1]d","type":"WAIT"}]}}`, i))
	}
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","dynamicForkTasksParam":"t",
 "dynamicForkTasksInputParamName":"i","inputParameters":{"t":[` + strings.Join(members, ",") + `],"i":{` + strings.Join(inputs, ",") + `}}},{"name":"j","taskReferenceName":"j","type":"JOIN"}]}`)
	id := w.start("w", `{}`)
	if in := w.inspect(id); len(in.Tasks) != 42 || in.Folds[0].Hidden != 10 {
		t.Errorf("got %d tasks and %+v (%s), want 20 members with a step in each", len(in.Tasks), in.Folds, in.Execution.Reason)
	}
}

func TestLongLoopIsFoldedToItsNewestIterations(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"true","loopOver":[` + fanSteps + `]}]}`)
	id := w.start("w", `{"list":[1]}`)
	for range 24 {
		w.complete(w.mustPoll("a"), `{}`)
	}
	in := w.inspect(id)
	if f := in.Folds[0]; len(in.Folds) != 21 || f.Hidden != 15 || f.Counts[types.TaskStatusCompleted] != 73 {
		t.Errorf("got %+v, want the loop without 5 iterations, and 20 forks", in.Folds)
	}
	if f := in.Tasks[1]; f.Ref != "f__6" || f.Step != "f" || f.Within != 1 || in.Tasks[2].Within != f.ID.Serial {
		t.Errorf("got %+v, want the fork of iteration 6 and its member", in.Tasks[1:3])
	}
}

func TestInspectionIsBounded(t *testing.T) {
	s, index, now := apply.NewState(1), uint64(1), types.Millis(1000)
	id, _ := wideFork(s, &index, &now, view.MaxInspected+500, 0)
	e, _ := s.Find(id)
	f := view.TaskFolder{S: s, E: e, Groups: map[uint32]*view.TaskGroup{}}
	f.Walk(100)
	if got := f.Groups[1].Counts[types.TaskStatusScheduled]; !f.More || got != 99+view.MaxInspected-1 || len(f.Shown) != 22 {
		t.Errorf("counted %d, gave %d, more %v; want the oldest and the newest", got, len(f.Shown), f.More)
	}
	f = view.TaskFolder{S: s, E: e}
	for x := range view.StateOf(view.Snapshot(s)).RecordsOf(e, 2) { // without their fork, the tasks are not folded
		f.Take(x)
	}
	if !f.More || len(f.Shown) != view.MaxInspected {
		t.Errorf("gave %d, more %v; want %d and more", len(f.Shown), f.More, view.MaxInspected)
	}
}

// BenchmarkInspect inspects a fork of 100,000 tasks, with unpacked and with packed records.
func BenchmarkInspect(b *testing.B) {
	s, index, now := apply.NewState(1), uint64(1), types.Millis(1000)
	id, _ := wideFork(s, &index, &now, 100_000, 0)
	packed, err := apply.LoadState(copyTables(view.Snapshot(s)), s.Digest(), store.Loading{})
	if err != nil {
		b.Fatal(err)
	}
	for name, v := range map[string]view.View{"fresh": view.Snapshot(s), "packed": view.Snapshot(packed)} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				checkInspection(b, v, id)
			}
		})
	}
}
