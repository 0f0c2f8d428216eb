package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// steps returns a definition of n sequential tasks of one type.
func steps(name string, n int) string {
	list := ""
	for i := range n {
		if i > 0 {
			list += ","
		}
		list += `{"name":"a","taskReferenceName":"t` + command.Itoa(int64(i)) + `","type":"SIMPLE"}`
	}
	return `{"name":"` + name + `","version":1,"schemaVersion":2,"tasks":[` + list + `]}`
}

// drain runs all tasks of a queue on workers with one slot each, and returns the maximum number of executions that
// were started and unfinished at the same time.
func (w *twin) drain(workers int) (most int) {
	w.t.Helper()
	begun, held := map[types.ExecID]bool{}, []command.Leased(nil)
	for {
		e := &command.Entry{Time: w.now + 1000}
		if len(held) > 0 {
			e.Commands = []*command.Command{{Body: &command.CompleteTask{Task: held[0].Task, Lease: held[0].Lease}}}
			held = held[1:]
		}
		for i := range workers - len(held) {
			e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: types.NodeID{1}, Boot: 1, N: w.index<<8 + uint64(i)}, Queue: "a", Worker: "w"})
		}
		out := w.apply(e)
		for _, x := range out.Events {
			if x.Kind == command.ExecutionCompleted {
				delete(begun, x.Exec)
			}
		}
		for _, l := range out.Grants {
			begun[l.Task.Exec] = true
			held = append(held, l)
		}
		most = max(most, len(begun))
		if len(held) == 0 {
			return most
		}
	}
}

func TestExecutionsAreFinishedBeforeOthersBegin(t *testing.T) {
	seed.SkipIfShort(t)
	const workers, backlog = 5, 400
	w := newTwin(t)
	w.define(steps("three", 3),
		`{"name":"tree","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"},
		 {"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"three"}},
		 {"name":"a","taskReferenceName":"u","type":"SIMPLE"}]}`)
	for i := range backlog {
		w.start([]string{"three", "tree"}[i%2], `{}`)
	}
	// Each tree has two executions: the parent and its child.
	if most := w.drain(workers); most > 2*workers {
		t.Errorf("%d executions had begun at a time for %d workers, want at most two for each", most, workers)
	}
	if left := view.Snapshot(w.a).Count(types.Running, ""); left != 0 {
		t.Errorf("%d executions are left, want none", left)
	}
}

// A cluster in which some nodes support only version 2 dispatches tasks in the order of that version.
func TestSecondVersionHandsOutTasksAsTheyBecomeReady(t *testing.T) {
	w := newTwin(t)
	w.alter(func(s *state.State) { s.Version = command.Version2 })
	w.define(steps("three", 3))
	for range 40 {
		w.start("three", `{}`)
	}
	if most := w.drain(2); most != 40 {
		t.Errorf("%d executions had begun at a time, want all 40", most)
	}
}

func TestExecutionKeepsItsTurnForATime(t *testing.T) {
	const now = 100 * dispatch.AgeStep
	for _, c := range []struct {
		what string
		e    state.Execution
		t    state.Task
		want types.Millis
	}{
		{"the first task", state.Execution{}, state.Task{Ready: now}, now},
		{"the next task", state.Execution{Begun: now - 10, Turn: now - 5000}, state.Task{Ready: now}, now - 5000},
		{"a task that was put off for a time", state.Execution{Begun: now - 10, Turn: now - 5000}, state.Task{Ready: now, Polls: 1, Callback: 1}, now - 5000},
		{"a task that was put off without one", state.Execution{Begun: now - 10, Turn: now - 5000}, state.Task{Ready: now, Polls: 1}, now},
		{"hours later", state.Execution{Begun: now - 5*dispatch.AgeStep, Turn: now - 5*dispatch.AgeStep}, state.Task{Ready: now}, now - dispatch.AgeStep + 2},
		{"hours later, having waited", state.Execution{Begun: now - 5*dispatch.AgeStep, Turn: now - 7*dispatch.AgeStep}, state.Task{Ready: now}, now - 3*dispatch.AgeStep + 2},
		{"after many records", state.Execution{Begun: now - 10, Turn: now - 5000}, state.Task{ID: types.TaskID{Serial: dispatch.FreeTurns + 2}, Ready: now}, now - 3000},
		{"after very many", state.Execution{Begun: now - 10, Turn: now - 5000}, state.Task{ID: types.TaskID{Serial: dispatch.FreeTurns + 100}, Ready: now}, now},
	} {
		w := newTwin(t)
		w.define(steps("one", 1))
		id := w.start("one", `{}`)
		e, _ := w.a.Executions.Get(id)
		e.Begun, e.Turn = c.e.Begun, c.e.Turn
		c.t.ID.Exec = id
		if got := dispatch.Turn(w.a, &c.t); got != c.want {
			t.Errorf("%s: got %d before now, want %d", c.what, now-got, now-c.want)
		}
	}
}
