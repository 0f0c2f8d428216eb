package fsm

import (
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// steps returns a definition of n sequential tasks of one type.
func steps(name string, n int) string {
	list := ""
	for i := range n {
		if i > 0 {
			list += ","
		}
		list += `{"name":"a","taskReferenceName":"t` + itoa(int64(i)) + `","type":"SIMPLE"}`
	}
	return `{"name":"` + name + `","version":1,"schemaVersion":2,"tasks":[` + list + `]}`
}

// drain runs all tasks of a queue on workers with one slot each, and returns the maximum number of executions that
// were started and unfinished at the same time.
func (w *twin) drain(workers int) (most int) {
	w.t.Helper()
	begun, held := map[ExecID]bool{}, []Leased(nil)
	for {
		e := &Entry{Time: w.now + 1000}
		if len(held) > 0 {
			e.Commands = []*Command{{Body: &CompleteTask{Task: held[0].Task, Lease: held[0].Lease}}}
			held = held[1:]
		}
		for i := range workers - len(held) {
			e.Offers = append(e.Offers, Offer{Slot: Slot{Node: NodeID{1}, Boot: 1, N: w.index<<8 + uint64(i)}, Queue: "a", Worker: "w"})
		}
		out := w.apply(e)
		for _, x := range out.Events {
			if x.Kind == ExecutionCompleted {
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
	if left := w.a.View().Count(Running, ""); left != 0 {
		t.Errorf("%d executions are left, want none", left)
	}
}

// A cluster in which some nodes support only version 2 dispatches tasks in the order of that version.
func TestSecondVersionHandsOutTasksAsTheyBecomeReady(t *testing.T) {
	w := newTwin(t)
	w.alter(func(s *State) { s.version = Version2 })
	w.define(steps("three", 3))
	for range 40 {
		w.start("three", `{}`)
	}
	if most := w.drain(2); most != 40 {
		t.Errorf("%d executions had begun at a time, want all 40", most)
	}
}

func TestExecutionKeepsItsTurnForATime(t *testing.T) {
	const now = 100 * ageStep
	for _, c := range []struct {
		what string
		e    execution
		t    task
		want Millis
	}{
		{"the first task", execution{}, task{ready: now}, now},
		{"the next task", execution{begun: now - 10, turn: now - 5000}, task{ready: now}, now - 5000},
		{"a task that was put off for a time", execution{begun: now - 10, turn: now - 5000}, task{ready: now, polls: 1, callback: 1}, now - 5000},
		{"a task that was put off without one", execution{begun: now - 10, turn: now - 5000}, task{ready: now, polls: 1}, now},
		{"hours later", execution{begun: now - 5*ageStep, turn: now - 5*ageStep}, task{ready: now}, now - ageStep + 2},
		{"hours later, having waited", execution{begun: now - 5*ageStep, turn: now - 7*ageStep}, task{ready: now}, now - 3*ageStep + 2},
		{"after many records", execution{begun: now - 10, turn: now - 5000}, task{id: TaskID{Serial: freeTurns + 2}, ready: now}, now - 3000},
		{"after very many", execution{begun: now - 10, turn: now - 5000}, task{id: TaskID{Serial: freeTurns + 100}, ready: now}, now},
	} {
		w := newTwin(t)
		w.define(steps("one", 1))
		id := w.start("one", `{}`)
		e, _ := w.a.executions.Get(id)
		e.begun, e.turn = c.e.begun, c.e.turn
		c.t.id.Exec = id
		if got := w.a.turn(&c.t); got != c.want {
			t.Errorf("%s: got %d before now, want %d", c.what, now-got, now-c.want)
		}
	}
}
