package apply

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// fireTask decides whether a task's lease has expired, or another of its deadlines has passed. A task has one timer for
// all its deadlines, so fireTask handles the first one in the task's list that has passed.
func fireTask(s *state.State, id types.TaskID) {
	t, ok := s.Tasks.Get(id)
	if !ok {
		return
	}
	t = s.Tasks.Mut(t)
	t.Due = state.DueKey{}
	e := s.ExecOf(t)
	if e.Over(t) || function.OfferDueSignals(s, e, t) {
		return
	}
	dispatch.PausePollTimeout(s, t)
	n := s.NodeOf(e, t.Node)
	list, count := dispatch.Deadlines(s, t, n, build.TypeOfTask(s, t, n))
	for _, d := range list[:count] {
		if d.At > s.Now {
			continue
		}
		if d.What == dispatch.DueLease || (d.What == dispatch.DueResponse || d.What == dispatch.DueShortLease) && e.Status != types.Paused {
			s.Out.Expired++
		}
		switch {
		case d.What == dispatch.DueReady:
			flow.FireReady(s, e, t, n)
		case d.What == dispatch.DueRetries:
			r := flow.Enter(s, e)
			flow.ParkWaitingRetry(s, r, t)
			flow.Leave(s, r)
		case d.What == dispatch.DueLease && t.Grants < state.MaxTries:
			flow.TakeBackLease(s, t)
		case d.What == dispatch.DueLease && t.Job != state.JobNone:
			flow.LoseJob(s, e, t)
		case e.Status == types.Paused: // judged when the execution is resumed
			s.Held.Put(state.HeldKey{Exec: e.ID, List: state.HeldOverdue, Serial: t.ID.Serial}, state.None{})
		default:
			timeOut(s, e, t, n, d.What)
		}
		return
	}
	function.CheckMethodWorkers(s, e, t)
	dispatch.ArmTask(s, t)
}

// timeOut ends a record whose limit has passed, and with some policies the execution.
func timeOut(s *state.State, e *state.Execution, t *state.Task, n *def.Node, what dispatch.DeadlineKind) {
	tt := build.TypeOfTask(s, t, n)
	reason := dispatch.TimeOutReason(s, t, n, tt, what)
	if (what == dispatch.DueResponse || what == dispatch.DueShortLease || e.ForwardOnly() && what != dispatch.DueTotal) && flow.OutlastsRetries(s, e, t) {
		flow.RequeueStalled(s, e, t, state.Report{Reason: reason}, false)
		return
	}
	r := flow.Enter(s, e)
	dispatch.NoteFailure(s, t, what != dispatch.DueAttempt && what != dispatch.DueResponse && what != dispatch.DueProgress, 0)
	t = flow.EndTask(s, r, t, types.TaskStatusTimedOut, reason)
	if rare := t.RareState(); what == dispatch.DueShortLease {
		rare.Lost = true
		t.Rare = &rare
	}
	flow.EmitTask(s, command.TaskTimedOut, t)
	ends := what != dispatch.DueResponse && what != dispatch.DueShortLease && what != dispatch.DueLease && what != dispatch.DueAnswer && what != dispatch.DueProgress && tt.TimeoutPolicy == def.TimeOutWorkflow
	ends = ends && (n.Called == 0 || tt.EndsFunction()) && !r.E.Compensating() && !r.E.ForwardOnly()
	flow.TimeOutChild(s, r.E, t, reason, ends && !s.HasCompensations(r.E) && !function.StopsBeforeEnd(s, r.E) && !flow.Drains(s, r.E))
	if ends {
		r.E.FailedTask = t.ID.Serial
		flow.End(s, r, types.TimedOut, reason, state.Ending{Output: &t.Output})
	}
	flow.Leave(s, r)
}

// fireExecution ends an execution whose time is up, paused or not.
func fireExecution(s *state.State, e *state.Execution, k state.DueKey, o state.Owner) {
	e.Due = state.DueKey{}
	if e.Delayed() {
		function.EndStartDelay(s, e)
		return
	}
	if e.Stopping() {
		function.EndGrace(s, e, k, o)
		return
	}
	if e.Compensating() {
		flow.RecheckBarrier(s, e)
		return
	}
	p := s.PlanOf(e)
	if e.Status.Terminal() || p.TimeoutSeconds <= 0 {
		return
	}
	began := dispatch.ExecutionClock(s, e)
	if s.Now < command.AddSeconds(began, p.TimeoutSeconds) {
		dispatch.ArmExecution(s, e)
		return
	}
	if dispatch.PostponeTimeLimit(s, e) {
		return
	}
	r := flow.Enter(s, e)
	flow.End(s, r, types.TimedOut, command.Join("Workflow timed out after ", command.Itoa(int64(s.Now-began)/1000), " seconds. Timeout configured as ",
		command.Itoa(p.TimeoutSeconds), " seconds. Timeout policy configured to TIME_OUT_WF"), state.Ending{})
	flow.Leave(s, r)
}
