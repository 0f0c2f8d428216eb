package view

import (
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// WorkerLoad describes the step that occupies the most slots of a worker.
type WorkerLoad struct {
	Step  string // the name of the step or task type
	Tasks int    // its leases
}

// maxLoadLeases limits the scan of leases to the number of slots that a node has.
const maxLoadLeases = 65_536

// WorkerLoads returns the load of each worker that runs a step.
func (v View) WorkerLoads() map[string]WorkerLoad {
	type workerStep struct{ worker, step string }
	s, steps, loads := StateOf(v), map[workerStep]int{}, map[string]WorkerLoad{}
	scanned := 0
	for k := range s.Leases.All() {
		if scanned++; scanned > maxLoadLeases {
			break
		}
		t, _ := s.Tasks.Get(k.Task)
		if !occupiesSlot(s, t) {
			continue
		}
		key := workerStep{t.Worker, state.ShownType(s.NodeOf(s.ExecOf(t), t.Node))}
		if steps[key]++; steps[key] > loads[t.Worker].Tasks {
			loads[t.Worker] = WorkerLoad{key.step, steps[key]}
		}
	}
	return loads
}

// IsLeasedStep reports whether a task is leased to a worker, and is not a function.
func (v View) IsLeasedStep(id types.TaskID) bool {
	t, ok := StateOf(v).FindTask(id)
	return ok && occupiesSlot(StateOf(v), t)
}

// occupiesSlot excludes functions, because a worker keeps their leases without a slot while they wait.
func occupiesSlot(s *state.State, t *state.Task) bool {
	return t.Place == state.PlaceLeased && t.Job == state.JobNone && !s.ExecOf(t).IsFunctionTask(t)
}
