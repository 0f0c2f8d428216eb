package flow

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RecordEntityState records the committed state as the first call of a method. It ignores other executions.
func RecordEntityState(s *state.State, r *state.Run) {
	m := r.E.Method
	if m == nil || r.Stop {
		return
	}
	t, _ := NewCall(s, r, state.CallInfo{Kind: def.CallValue, Name: def.EntityRef}, def.EntityRef, dispatch.CallOrigin{})
	if x, ok := s.Entities.Get(m.Entity); ok {
		t.Output = x.State
	}
	s.Spend(t.Output.Size() / state.PayloadUnit)
	CompleteImmediate(s, r, t, def.CallValue)
	r.E.Bulky = r.E.Bulky || t.Output.Size() > state.LargePayload
	r.E.Function.Pinned = true // no protocol 1 worker supports entities
	if masked := s.EntityMasks(r.P.Entity); !containsAll(r.P.Masked, masked) {
		m.Masked = masked
	}
}

func containsAll(list, names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(list, name) })
}

// RefuseMethodRepair rejects an operation that would replay a finished call on its outdated state.
func RefuseMethodRepair(s *state.State, e *state.Execution, operation string) *command.Rejection {
	if !s.IsMethod(e) {
		return nil
	}
	return command.Reject(command.Conflict, "cannot ", operation, " execution ", e.ID.String(), ": it is a call of an entity's method, and the state may have changed since",
		SafestRepair(s, e, "; call the method again, or use `pawl execution restart`"))
}

// RefuseUnregisteredMethod rejects a method that no worker has registered, such as an inline definition.
func RefuseUnregisteredMethod(s *state.State, p *def.Plan) *command.Rejection {
	if s.EntityTypeOf(p) == "" || s.FunctionMocks {
		return nil
	}
	return command.Invalid([]def.Problem{{Path: state.EntityOptionPath, Message: "only the registration of a worker can set it; serve the entity, and call its method by name"}})
}

// strictMethodsAreAtomic is the State version from which a strict method defers its cancellation and stages its
// detached calls.
const strictMethodsAreAtomic = command.Version18

// RunsStrictMethod reports whether e is an open call of a strict method that holds its lock.
func RunsStrictMethod(s *state.State, e *state.Execution) bool {
	return e.HoldsEntity() && e.IsStrictFunction() && !e.Status.Terminal() && s.Since(strictMethodsAreAtomic)
}

// MustFinish reports whether an ordinary cancellation of e would be deferred.
func MustFinish(s *state.State, e *state.Execution) bool {
	if !RunsStrictMethod(s, e) || e.Canceling() || WaitsOnlyForEvents(s, e) || callerTimedOut(s, e) {
		return false
	}
	irreversible, cost := effects.Irreversible(HistoryOf(s, e), state.MaxRetryScan)
	s.Spend(cost)
	return irreversible.Possible()
}

// WithdrawDeferredCancel runs when a retried caller waits for its child e again.
func WithdrawDeferredCancel(s *state.State, e *state.Execution) {
	if e.HasDeferredCancel() {
		s.Executions.Mut(e).Method.DeferredCancel = ""
	}
}

// WaitsOnlyForEvents reports whether a function has processed all results, and all its open calls are unshielded waits for
// timers or messages. A timer that races a step does not satisfy this, because the step will end by itself.
func WaitsOnlyForEvents(s *state.State, e *state.Execution) bool {
	x := e.Function
	calls := int(e.OpenAll) - 1 - int(x.Dropped)
	if fn, ok := s.FunctionTask(e); !ok || !fn.Open() || calls <= 0 || x.Acted < x.Entries || len(HeldRows(s, e, state.HeldFin, state.HeldFin, 1)) > 0 {
		return false
	}
	left := state.MaxRetryScan
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		if left--; id.Exec != e.ID || left < 0 || calls == 0 {
			break
		}
		if !t.Open() || !e.IsCall(t) || s.CallOf(t).Call.Dropped {
			continue
		}
		if s.NodeOf(e, t.Node).Kind != def.Wait || s.CallOf(t).Call.Shielded {
			break
		}
		calls--
	}
	s.Spend((state.MaxRetryScan - left) / effects.RowsPerUnit)
	return calls == 0
}

// callerTimedOut reports whether the time limit of an ancestor, or of its task for the child, has expired. Such a limit does
// not apply to that ancestor's compensations.
func callerTimedOut(s *state.State, e *state.Execution) bool {
	for p := s.ParentOf(e); p != nil && p.Undoes == e.Undoes; e, p = p, s.ParentOf(p) {
		t, ok := s.FindTask(e.Parent)
		if ok && t.Status == types.TaskStatusTimedOut || p.Status == types.TimedOut || p.Compensating() && p.Saga.Status == types.TimedOut {
			return true
		}
	}
	return false
}

// SetStaged sets whether the call of t is staged in the outbox of its method.
func SetStaged(s *state.State, t *state.Task, staged bool) {
	c := &s.Fragments.Mut(s.CallOf(t)).Call
	o := c.Options()
	o.Staged = staged
	c.Optional = o.OrNil()
}

// mayBeDiscarded reports whether x is staged by a method that has not completed.
func mayBeDiscarded(s *state.State, x *state.Execution) bool {
	if !x.IsStaged() || x.Status.Terminal() {
		return false
	}
	method, _ := s.Executions.Get(x.Options().StagedBy.Exec)
	return method.Status != types.Completed
}

// ClaimStaged makes a staged execution independent of its method, because another start with the same key now relies on it.
// It ignores other executions.
func ClaimStaged(s *state.State, x *state.Execution) {
	if !mayBeDiscarded(s, x) {
		return
	}
	t, _ := s.Tasks.Get(x.Options().StagedBy)
	SetStaged(s, t, false)
	dispatch.ArmStartDelay(s, Unstage(s, x))
}

// claimStagedKey applies ClaimStaged to the holder of a start's key. A rejected start cannot change State, so a start that
// would be rejected as a duplicate gets a retryable error instead.
func claimStagedKey(s *state.State, start *state.StartChange, holder types.ExecID) *command.Rejection {
	switch x, ok := s.Find(holder); {
	case !ok, !mayBeDiscarded(s, x), start.Caller != nil && start.Caller.ID == x.Options().StagedBy.Exec:
	case start.Request.Strategy == command.ReturnExisting:
		ClaimStaged(s, x)
	default:
		return command.Reject(command.Busy, "the ", ExecutionKeyTerm(s), " is reserved until method call ", x.Options().StagedBy.Exec.String(), " ends; try again shortly")
	}
	return nil
}

// Unstage detaches x from the method that has staged it, and returns the mutable execution.
func Unstage(s *state.State, x *state.Execution) *state.Execution {
	x = s.Executions.Mut(s.Changing(x))
	ChangeOptions(s, x, func(o *state.StartOptions) { o.StagedBy = types.TaskID{} })
	return x
}
