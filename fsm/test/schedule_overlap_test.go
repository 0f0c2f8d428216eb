package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func (w *twin) putTicker(members string) {
	w.t.Helper()
	w.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"* * * * * *","startWorkflowRequest":{"name":"job"},` + members + `}`)})
}

// nextTime lets one time of the schedule come, and returns the number of its running executions.
func (w *twin) nextTime() int {
	w.t.Helper()
	x, _ := w.a.Schedules.Get("s")
	w.must(&command.PlanSchedule{Name: "s", Revision: x.Revision, Times: []command.Occurrence{{At: w.a.Now + 1000}}})
	w.tick(1000)
	return len(w.runningJobs())
}

func (w *twin) runningJobs() (ids []types.ExecID) {
	for id, e := range w.a.Executions.All() {
		if !e.Status.Terminal() {
			ids = append(ids, id)
		}
	}
	return ids
}

func newScheduleTwin(t *testing.T) *twin {
	w := newTwin(t)
	w.define(`{"name":"job","tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	return w
}

func TestOverlapPolicySeesEveryRunningExecutionOfItsSchedule(t *testing.T) {
	for name, leaveOneRunning := range map[string]func(w *twin){
		"manual run": func(w *twin) { w.must(&command.RunSchedule{Name: "s"}) },
		"run under an earlier policy": func(w *twin) {
			w.nextTime()
			w.nextTime()
			w.must(&command.Signal{Exec: w.runningJobs()[1]})
		},
		"retried run": func(w *twin) {
			w.nextTime()
			first := w.runningJobs()[0]
			w.must(&command.TerminateExecution{Exec: first})
			w.nextTime()
			w.must(&command.Signal{Exec: w.runningJobs()[0]})
			w.must(&command.RetryExecution{Exec: first})
		},
	} {
		for _, policy := range []string{"SKIP", "BUFFER_ONE", "CANCEL_PREVIOUS"} {
			t.Run(name+"/"+policy, func(t *testing.T) {
				w := newScheduleTwin(t)
				w.putTicker(`"overlapPolicy":"ALLOW"`)
				leaveOneRunning(w)
				earlier := w.runningJobs()[0]
				w.putTicker(`"overlapPolicy":"` + policy + `"`)
				if n := w.nextTime(); n != 1 || (w.runningJobs()[0] != earlier) != (policy == "CANCEL_PREVIOUS") {
					t.Errorf("got %v running, after %s", w.runningJobs(), earlier)
				}
			})
		}
	}
}

func TestBufferedRunWaitsForAllRunningExecutions(t *testing.T) {
	w := newScheduleTwin(t)
	w.putTicker(`"overlapPolicy":"BUFFER_ONE"`)
	w.nextTime()
	w.nextTime()
	manual := w.must(&command.RunSchedule{Name: "s"}).Exec
	w.must(&command.Signal{Exec: w.runningJobs()[0]})
	if got := w.runningJobs(); len(got) != 1 || got[0] != manual {
		t.Fatalf("got %v running, want only the manual run", got)
	}
	w.must(&command.Signal{Exec: manual})
	if got := w.runningJobs(); len(got) != 1 {
		t.Errorf("got %v running, want the buffered run", got)
	}
}

func TestDocumentResumesOnlyTheScheduleThatADocumentPaused(t *testing.T) {
	w := newScheduleTwin(t)
	wantPaused := func(want bool, after string) {
		t.Helper()
		if x, _ := view.Snapshot(w.a).Schedule("s"); x.Paused != want {
			t.Errorf("after %s: got paused %v, want %v", after, x.Paused, want)
		}
	}
	w.putTicker(`"paused":true`)
	w.putTicker(`"paused":false`)
	wantPaused(false, "true, then false")
	w.must(&command.PauseSchedule{Name: "s"})
	w.putTicker(`"paused":false,"description":"changed"`)
	wantPaused(true, "an operator's pause")
	w.putTicker(`"paused":true`)
	w.putTicker(`"description":"no field"`)
	wantPaused(true, "a document without the field")
}
