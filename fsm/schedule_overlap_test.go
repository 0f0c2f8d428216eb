package fsm

import "testing"

func (w *twin) putTicker(members string) {
	w.t.Helper()
	w.must(&PutSchedule{Source: []byte(`{"name":"s","cronExpression":"* * * * * *","startWorkflowRequest":{"name":"job"},` + members + `}`)})
}

// nextTime lets one time of the schedule come, and returns the number of its running executions.
func (w *twin) nextTime() int {
	w.t.Helper()
	x, _ := w.a.schedules.Get("s")
	w.must(&PlanSchedule{Name: "s", Revision: x.revision, Times: []Occurrence{{At: w.a.now + 1000}}})
	w.tick(1000)
	return len(w.runningJobs())
}

func (w *twin) runningJobs() (ids []ExecID) {
	for id, e := range w.a.executions.All() {
		if !e.status.Terminal() {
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
		"manual run": func(w *twin) { w.must(&RunSchedule{Name: "s"}) },
		"run under an earlier policy": func(w *twin) {
			w.nextTime()
			w.nextTime()
			w.must(&Signal{Exec: w.runningJobs()[1]})
		},
		"retried run": func(w *twin) {
			w.nextTime()
			first := w.runningJobs()[0]
			w.must(&TerminateExecution{Exec: first})
			w.nextTime()
			w.must(&Signal{Exec: w.runningJobs()[0]})
			w.must(&RetryExecution{Exec: first})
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
	manual := w.must(&RunSchedule{Name: "s"}).Exec
	w.must(&Signal{Exec: w.runningJobs()[0]})
	if got := w.runningJobs(); len(got) != 1 || got[0] != manual {
		t.Fatalf("got %v running, want only the manual run", got)
	}
	w.must(&Signal{Exec: manual})
	if got := w.runningJobs(); len(got) != 1 {
		t.Errorf("got %v running, want the buffered run", got)
	}
}

func TestDocumentResumesOnlyTheScheduleThatADocumentPaused(t *testing.T) {
	w := newScheduleTwin(t)
	wantPaused := func(want bool, after string) {
		t.Helper()
		if x, _ := w.a.View().Schedule("s"); x.Paused != want {
			t.Errorf("after %s: got paused %v, want %v", after, x.Paused, want)
		}
	}
	w.putTicker(`"paused":true`)
	w.putTicker(`"paused":false`)
	wantPaused(false, "true, then false")
	w.must(&PauseSchedule{Name: "s"})
	w.putTicker(`"paused":false,"description":"changed"`)
	wantPaused(true, "an operator's pause")
	w.putTicker(`"paused":true`)
	w.putTicker(`"description":"no field"`)
	wantPaused(true, "a document without the field")
}
