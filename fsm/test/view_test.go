package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// crowd makes many executions, several an entry and so of one time.
func crowd(w *twin, r *rand.Rand, n int) {
	for range n {
		e := &command.Entry{Work: command.MaxWork}
		for range 1 + r.IntN(5) {
			c := &command.StartExecution{Name: []string{"two", "w", "end"}[r.IntN(3)]}
			if r.IntN(2) == 0 {
				c.Correlation = fmt.Sprint("c", r.IntN(2))
			}
			e.Commands = append(e.Commands, &command.Command{Body: c})
		}
		w.now += types.Millis(r.IntN(2))
		w.apply(e)
	}
}

func TestExecutionsAreCountedByStatusAndDefinition(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps, `{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`,
		`{"name":"end","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	crowd(w, rand.New(rand.NewPCG(seed.Of(t), 2)), 60)
	v := view.Snapshot(w.a)
	for _, status := range []types.Status{0, types.Running, types.Completed, types.Failed} {
		for _, name := range []string{"", "two", "end", "nobody"} {
			want := 0
			for _, e := range w.a.Executions.All() {
				if (status == 0 || e.Status == status) && (name == "" || w.a.PlanOf(e).Name == name) {
					want++
				}
			}
			if got := v.Count(status, name); got != want {
				t.Errorf("%s of %q: got %d, want %d", status, name, got, want)
			}
		}
	}
}

func TestZeroViewIsEmpty(t *testing.T) {
	var v view.View
	if v.Index() != 0 || v.Time() != 0 || v.Digest() != (store.Digest{}) || v.More() || v.NextDue() != 0 || v.DueHints() != nil || v.Verify() != nil {
		t.Error("the zero View is not empty")
	}
	if !v.Runs(types.TaskID{Exec: types.ExecID{Hi: 1}, Serial: 1}, 7) {
		t.Error("the zero View knows that a lease is over")
	}
	for range v.Tables() {
		t.Error("the zero View has tables")
	}
	for range v.Queues() {
		t.Error("the zero View has queues")
	}
	if p, err := v.Search(view.Query{}); err != nil || len(p.Items) > 0 || v.Count(0, "") > 0 {
		t.Errorf("the zero View has executions: %v, %v", p, err)
	}
}

func TestAViewStaysAsItWas(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	v := view.Snapshot(w.a)
	digest := v.Digest()
	w.must(&command.UpdateTask{Exec: id, Ref: "t1", Status: types.TaskStatusCompleted})
	w.must(&command.TerminateExecution{Exec: id})
	if e, ok := v.Execution(id); !ok || e.Status != types.Running || e.Tasks != 1 {
		t.Errorf("the View moved: %+v", e)
	}
	if v.Digest() != digest {
		t.Error("the digest of the View moved")
	}
	if err := v.Verify(); err != nil {
		t.Error(err)
	}
}
