package scheduler

import (
	"testing"
	"testing/synctest"

	"github.com/pawlhq/pawl/fsm"
)

// Workers of several queues finish the started executions first, regardless of the backlog.
func TestWorkersOfSeveralQueuesFinishExecutionsFirst(t *testing.T) {
	const workers, backlog = 4, 200
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1)
		defer s.close()
		s.faults = false
		s.waiting = append(s.waiting, &fsm.Command{Body: &fsm.PutDefinition{Source: []byte(
			`{"name":"three","version":1,"schemaVersion":2,"tasks":[{"name":"x","taskReferenceName":"a","type":"SIMPLE"},
			 {"name":"y","taskReferenceName":"b","type":"SIMPLE"},{"name":"z","taskReferenceName":"c","type":"SIMPLE"}]}`)}})
		for range backlog {
			s.waiting = append(s.waiting, &fsm.Command{Body: &fsm.StartExecution{Name: "three"}})
		}
		s.settle(false)
		for range workers {
			s.park([]fsm.Queue{"z", "x", "y"}, false, 1)
		}
		begun, most, applied := map[fsm.ExecID]bool{}, 0, s.done
		for s.state.View().Count(fsm.Running, "") > 0 {
			s.faults = false
			s.round(true)
			for ; applied < s.done; applied++ {
				a := s.log[applied].batch.Applied
				for _, e := range a.Events {
					if e.Kind == fsm.ExecutionCompleted {
						delete(begun, e.Exec)
					}
				}
				for _, g := range a.Grants {
					begun[g.Task.Exec] = true
				}
				most = max(most, len(begun))
			}
		}
		if most > 2*workers {
			t.Errorf("%d executions had begun at a time for %d workers", most, workers)
		}
		for _, w := range s.workers {
			w.cancel()
		}
		s.settle(true)
	})
}
