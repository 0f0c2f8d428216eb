package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// NewCall inserts the fragment of a call, and returns its first attempt, which is in no table yet.
func NewCall(s *state.State, r *state.Run, c state.CallInfo, ref string, origin dispatch.CallOrigin) (*state.Task, *def.Node) {
	f := &state.Fragment{Call: c}
	f.ID, f.Compiled = types.TaskID{Exec: r.E.ID, Serial: r.E.NextSerial}, callPlan(s, &f.Call)
	identifyCall(s, r.E, f, origin)
	if c.IsModelCall() {
		NoteModelUse(s, r.E)
	}
	s.Fragments.Insert(f)
	n := &f.Compiled.Nodes[0]
	t := NewTask(s, r, state.NodeRef{Fragment: f.ID.Serial}, n, 0, 0)
	if ref != t.Ref {
		t.Ref = ref
	}
	return t, n
}

// AddCall adds an attempt whose input is set, and starts it like any other task.
func AddCall(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	r.Given = t.ID.Serial
	addTask(s, r, t, n)
	if n.Called.ReadsInbox() {
		AwaitSignal(s, r, t)
	}
}

// CompleteImmediate records a call that ends when it is made.
func CompleteImmediate(s *state.State, r *state.Run, t *state.Task, kind def.CallKind) *state.Task {
	if kind == def.CallState {
		r.E.Variables = state.RawData(expr.Merge(r.E.Variables.Bytes(), t.Input.Bytes()))
	}
	t.Status, t.Start, t.Updated, t.End = types.TaskStatusCompleted, s.Now, s.Now, s.Now
	t.PassedOn, t.Settled = true, true
	t = InsertTask(s, r, t)
	EmitTask(s, command.TaskCompleted, t)
	return t
}

// maxCallPlans limits the cache of the plans that calls share.
const maxCallPlans = 4096

// callPlan returns the plan of a call. A State shares it between calls; a View has no cache.
func callPlan(s *state.State, c *state.CallInfo) *def.Plan {
	key := state.CallPlanKey{Kind: c.Kind, Name: c.Name}
	p, ok := s.CallPlans[key]
	if !ok {
		p = def.CallPlan(c.Kind, c.Name)
		if len(s.CallPlans) == maxCallPlans {
			clear(s.CallPlans)
		}
		if s.CallPlans != nil {
			s.CallPlans[key] = p
		}
	}
	c.Name = p.Name // so that calls share one copy
	return p
}

// NoteModelUse records that the result of e may depend on a model. The caller may change e.
func NoteModelUse(s *state.State, e *state.Execution) {
	if !e.UsedModel() {
		s.Link(e, func(l *state.Links) { l.UsedModel = true })
	}
}

// NoteStrictCall marks a function and its open ancestors as having made a strict call. The caller may change e.
func NoteStrictCall(s *state.State, e *state.Execution) {
	if e.Function.StrictCalls {
		return
	}
	e.Function.StrictCalls = true
	for p := s.ParentOf(e); p != nil && !p.Status.Terminal(); e, p = p, s.ParentOf(p) {
		if t, ok := s.FindTask(e.Parent); ok && p.IsCall(t) {
			s.Fragments.Mut(s.CallOf(t)).Call.StrictChild = true
			NoteStrictCall(s, s.Executions.Mut(p))
			return
		}
	}
}

// InheritStrictCalls marks a call that has joined an execution with strict calls. The caller may change e.
func InheritStrictCalls(s *state.State, e *state.Execution, t *state.Task, child *state.Execution) {
	if child.Function == nil || !child.Function.StrictCalls || !e.IsCall(t) {
		return
	}
	if f := s.CallOf(t); f.Call.Kind == def.CallChild && !f.Call.StrictChild {
		s.Fragments.Mut(f).Call.StrictChild = true
		NoteStrictCall(s, e)
	}
}

// NewFunctionState returns the initial state for an execution of a plan, or nil if the plan is no function.
func NewFunctionState(p *def.Plan) *state.FunctionState {
	if !p.Function {
		return nil
	}
	return &state.FunctionState{}
}

// WakeFunction makes a suspended function ready again, as the same attempt. It ignores any other task.
func WakeFunction(s *state.State, r *state.Run, t *state.Task) {
	if !t.Suspended || t.Place != state.PlaceWaiting {
		return
	}
	t = s.Tasks.Mut(t)
	dispatch.LeavePlace(s, t)
	n := s.NodeOf(r.E, t.Node)
	dispatch.PlaceWorker(s, r, t, n, s.TypeOf(n), 0, 0)
	dispatch.EnterPlace(s, t)
	EmitTask(s, command.TaskReady, t)
}

// functionsWithoutCallsWake is the State version from which wakeIfNoCallIsOpen applies.
const functionsWithoutCallsWake = command.Version18

// wakeIfNoCallIsOpen wakes a suspended function that nothing else would wake. A function may suspend while work on
// its calls is held, but the held work of a dropped call produces no result.
func wakeIfNoCallIsOpen(s *state.State, e *state.Execution) {
	if e.Function == nil || e.Open > 1 || !MayRun(s, e) || !s.Since(functionsWithoutCallsWake) {
		return
	}
	if fn, ok := s.FunctionTask(e); ok && fn.Suspended && fn.Place == state.PlaceWaiting {
		r := Enter(s, e)
		WakeFunction(s, r, fn)
		Leave(s, r)
	}
}

// finishStoppedAttempt handles an attempt of a stopping function that has ended. It is retried only if another worker
// may succeed, after a lost lease or a code mismatch.
func finishStoppedAttempt(s *state.State, r *state.Run, fn *state.Task) {
	if fn.Status == types.TaskStatusTimedOut || fn.RareState().Spared.Role == state.IsSpared {
		RetryIfAllowed(s, r, fn)
	}
}

// failUnusableResult ends an attempt whose body has returned a result that cannot be stored.
func failUnusableResult(s *state.State, t *state.Task, p state.Report) (command.Result, *command.Rejection) {
	s.ClearStall(t)
	e := s.ExecOf(t)
	t = s.Tasks.Mut(s.TaskAt(e, t.ID.Serial))
	p.Status, p.Neutral = types.TaskStatusFailedTerminal, true
	if e.Function.FollowedRules() != command.Rules03 {
		p.Status = types.TaskStatusFailed
		t.ChangeRare(func(r *state.RareState) { r.Parking = state.UnusableResult })
	}
	return ApplyReport(s, t, p)
}

// mustParkCall reports whether the call of an ended attempt is parked, given that it gets no retry.
func mustParkCall(s *state.State, e *state.Execution, t *state.Task, n *def.Node, tt *def.TaskType) bool {
	if role := t.ParkingRole(); role != state.NoParking {
		return role == state.UnusableResult
	}
	return tt.Park && !e.ForwardOnly() && s.Since(state.CallsCanBeParked) && e.IsCall(t) && RunsOnWorker(t, n) &&
		(t.Status.Retriable() || t.RefusedByBreaker()) && !s.Interruptible(e, t)
}

// parkCall adds a parked attempt after a failed one.
func parkCall(s *state.State, r *state.Run, failed *state.Task) {
	t, n := SuccessorOf(s, r, failed)
	t.Reason = failed.Reason
	shareWithRetry(s, r.E, t)
	ListParkedCall(s, r, AddInactive(s, r, t, n, state.ParkedAttempt))
}

// ParkOpenCall parks an attempt of a child or a detached start before it has reached its target.
func ParkOpenCall(s *state.State, r *state.Run, t *state.Task, reason string) {
	t = s.Tasks.Mut(t)
	t.Reason, t.Last = reason, 0 // An archive lookup may have leased the attempt.
	ListParkedCall(s, r, t)
	dispatch.DisarmTask(s, t)
	EmitTask(s, command.TaskProgressed, t)
}

// ListParkedCall marks an inactive attempt as parked and stalled. The caller must be allowed to change t.
func ListParkedCall(s *state.State, r *state.Run, t *state.Task) {
	t.ChangeRare(func(x *state.RareState) { x.Parking, x.Stalls = state.ParkedAttempt, 1 })
	s.Stalled.Put(t.ID, r.P.Name)
	s.NextTie++
	for _, k := range s.ParkedCallKeys(t) {
		s.ParkedCalls.Put(k, s.NextTie)
	}
}

// AddInactive adds an attempt whose input is set, without starting it.
func AddInactive(s *state.State, r *state.Run, t *state.Task, n *def.Node, role state.ParkingRole) *state.Task {
	if r.Given = 0; RunsOnWorker(t, n) {
		dispatch.PlaceWorker(s, r, t, n, s.TypeOf(n), 0, 0) // The queue decides which workers may read the task.
	}
	t.Status, t.Place, t.Ready = types.TaskStatusScheduled, state.PlaceWaiting, 0
	t.ChangeRare(func(x *state.RareState) { x.Parking = role })
	t = InsertTask(s, r, t)
	CountOpenTask(s, r, t, 1)
	return t
}
