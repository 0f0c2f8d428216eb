package verify

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

func verifyExecution(s *state.State, e *state.Execution) error {
	name := command.Join("execution ", e.ID.String(), ": ")
	if err := cmp.Or(verifyTrace(s, e), verifySampling(s, e), verifyStartDelay(s, e), verifyPin(s, e)); err != nil {
		return state.InvariantError(name, err.Error())
	}
	if e.Sweep == state.SweepComing { // the steps of its records may come with a later part
		return verifyLife(s, e)
	}
	c := recounted{loops: map[uint32]uint32{}, byStep: map[stepKey]uint32{}}
	var prior *state.Task
	for id, t := range s.Tasks.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID {
			break
		}
		if s.Hides(e, id.Serial) {
			continue
		}
		if err := cmp.Or(verifyTask(s, e, t, &c), verifySharedPayloads(s, t)); err != nil {
			return state.InvariantError(name, err.Error())
		}
		if prior != nil && (t.Seq <= prior.Seq || t.ID.Serial <= prior.ID.Serial) {
			return state.InvariantError(name, "serials and seqs do not ascend together at ", id.String())
		}
		prior = t
	}
	if e.Sweep == state.SweepPurging || e.Uncounted() { // its counters do not stand
		if err := verifyLife(s, e); err != nil {
			return state.InvariantError(name, err.Error())
		}
		return nil
	}
	switch {
	case c.open != e.Open:
		return state.InvariantError(name, "open is ", command.Itoa(int64(e.Open)), ", recounted ", command.Itoa(int64(c.open)))
	case c.openAll != e.OpenAll:
		return state.InvariantError(name, "openAll is ", command.Itoa(int64(e.OpenAll)), ", recounted ", command.Itoa(int64(c.openAll)))
	case c.permBad != e.PermBad && e.Status == types.Running && !flow.HasHeldRows(s, e):
		return state.InvariantError(name, "permBad is ", command.Itoa(int64(e.PermBad)), ", recounted ", command.Itoa(int64(c.permBad)))
	}
	if c.jobs != e.Jobs {
		return state.InvariantError(name, "jobs is ", command.Itoa(int64(e.Jobs)), ", recounted ", command.Itoa(int64(c.jobs)))
	}
	if err := cmp.Or(verifyStructure(s, e, &c), verifyFunction(s, e), verifySaga(s, e), verifyMethod(s, e)); err != nil {
		return state.InvariantError(name, err.Error())
	}
	if err := verifyLife(s, e); err != nil {
		return state.InvariantError(name, err.Error())
	}
	return nil
}

// recounted is what the records of an execution add up to.
type recounted struct {
	open, openAll, permBad, jobs uint32
	loops                        map[uint32]uint32 // open records by DO_WHILE record
	byStep                       map[stepKey]uint32
}

type stepKey struct {
	ref             string
	loop, iteration uint32
}

// verifyLife checks that something will wake what is not over.
func verifyLife(s *state.State, e *state.Execution) error {
	items, closing, reviving := 0, false, false
	for _, i := range s.Agenda.All() {
		if i.Exec == e.ID {
			items++
			closing = closing || i.Kind == state.ItemClose
			reviving = reviving || i.Kind == state.ItemRevive
		}
	}
	switch {
	case e.Status == types.Running && e.Sweep == state.SweepNone && e.Open == 0 && (e.OpenAll == 0 && e.LiveChildren == 0 && e.Due.At == 0 && !e.WaitsForEntity() || !e.Compensating()) && items == 0 && !registry.AwaitsSchemaCheck(s, e) && !e.Delayed():
		return state.InvariantError("runs and nothing will move it")
	case e.Faulted && e.Status == types.Running || heldFault(s, e) && !e.Faulted:
		return state.InvariantError("is at fault, and nobody can resume it")
	case e.Status == types.Running && e.Sweep == state.SweepNone && flow.HasHeldRun(s, e) && !e.Advancing && !registry.AwaitsSchemaCheck(s, e) && !((e.Compensating() || e.Stopping()) && hasItem(s, e, state.ItemCancel)):
		return state.InvariantError("holds records back without an item to take them up")
	case e.Status.Terminal() && e.OpenAll > 0 && !closing && e.Sweep != state.SweepReviving && !e.Faulted:
		return state.InvariantError("has ended with open records and no sweep")
	case e.Sweep == state.SweepReviving && !reviving && !e.Faulted && !e.RevivalQueued():
		return state.InvariantError("is being revived without an item")
	case e.RevivalQueued() && (e.Status.Terminal() || e.NeverQueues() || e.Status == types.Running && e.QuotaState != state.QuotaWaits && items == 0 && !dispatch.AwaitsParent(s, e)):
		return state.InvariantError("is queued to run again, and nothing will admit it")
	case e.Sweep != state.SweepReviving && e.HideTo > 0:
		return state.InvariantError("hides records for ever")
	case e.Sweep == state.SweepNone && (e.Ending > 0 || e.Status.Terminal() && e.OpenAll > 0):
		return state.InvariantError("is said to be swept and is not")
	case e.Status.Terminal() && e.Due.At != 0:
		return state.InvariantError("has ended and has a timer")
	}
	if e.Due.At != 0 {
		if o, ok := s.Due.Get(e.Due); !ok || o.Task.Exec != e.ID {
			return state.InvariantError("timer row does not match")
		}
	}
	return nil
}

// heldFault says whether an item waits for a person to resume the execution.
func heldFault(s *state.State, e *state.Execution) bool {
	return len(flow.HeldRows(s, e, state.HeldItem, state.HeldAside, 1)) > 0
}

func hasItem(s *state.State, e *state.Execution, kind state.ItemKind) bool {
	for _, i := range s.Agenda.All() {
		if i.Exec == e.ID && i.Kind == kind {
			return true
		}
	}
	return false
}

// verifyTrace checks that a trace is within its limits and in time order.
func verifyTrace(s *state.State, e *state.Execution) error {
	list := e.Trace.List()
	if e.Trace != nil && (len(list) == 0 || len(list) > state.MaxInterventions || !s.Since(state.InterventionsRecorded)) {
		return state.InvariantError("has a trace that is empty, too long, or of a later version")
	}
	for n, i := range list {
		if i.Verb == "" || len(i.Reason) > state.MaxInterventionReason || n > 0 && i.At < list[n-1].At {
			return state.InvariantError("has an intervention without a verb, with too long a reason, or out of order")
		}
	}
	return nil
}

func verifyStartDelay(s *state.State, e *state.Execution) error {
	if e.Delayed() && (e.NextSerial != 1 || e.QuotaState != state.QuotaNone || e.Status == types.Running && e.Due.At == 0 && !e.IsStaged()) {
		return state.InvariantError("is delayed, but has a task, a permit or no timer")
	}
	return verifyStaged(s, e)
}
