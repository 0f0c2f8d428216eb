package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A child or a detached start with a key joins the execution that has this key. If that execution was started with
// another input, the join may return the result of different work. A strict call is then refused, and any other is listed.

// resolveChildKey decides whether a call with a key starts a child, joins an execution or needs an archive lookup.
// If the call must fail, it returns the error's type and message.
func resolveChildKey(s *state.State, e *state.Execution, t *state.Task, p *def.Plan, a *state.ChildArgs) (errorType, message string) {
	a.Strategy = s.OptionsOfTask(e, t).Conflict.Strategy()
	noteKeyedCall(s, e)
	holder, rej := flow.HolderOfKey(s, s.StartKeyFor(p, a.Key, t.Input.Bytes()), a.Strategy)
	x, found := s.Find(holder)
	if a.LookUp = rej != nil || !holder.IsZero() && !found; !found {
		return "", ""
	}
	a.KeyIsUsed = true
	starter, exists := s.FindTask(x.Parent)
	switch own := x.Parent.Exec == e.ID && exists && starter.Node == t.Node; {
	case replacesHolder(s, e, t, x):
		a.Replaces = x.Work()
	case own && e.ForwardOnly() && !LeftNothing(s, x):
		a.Join = holder
	case own && x.Status.Terminal(): // a retry resumes or replaces the call's own child
	case a.Strategy == command.FailOnRunning && x.Status.Terminal():
	case a.Strategy != command.ReturnExisting && !own:
		return checkJoin(s, e, t, x, t.Input.Bytes())
	case def.IsJob(p.Source) != def.IsJob(s.PlanOf(x).Source):
		return callConflict, command.Join("execution ", holder.String(), " has this key, but one of the two is a job and the other a workflow; use another key")
	case !x.Status.Terminal() && flow.WaitsFor(s, holder, e.ID):
		return state.CallDeadlock, command.Join("execution ", holder.String(), " has this key, and is the caller or waits for it")
	case isFormerChild(s, e, x, t) && FailureWasAnswered(s, e, x):
		a.Join, a.Resumes, a.KeepsFailure = holder, true, true
	case isFormerChild(s, e, x, t) && !flow.MayHaveUndone(s, x):
		a.Join, a.Resumes = holder, true
	case isFormerChild(s, e, x, t) && flow.IsReplaceableChild(s, x): // a new child takes the key
	case own:
		a.Join = holder
	default:
		replaces := false
		if a.Question, replaces = checkUndoneJoin(s, e, t, x, t.Input.Bytes()); a.Question == "" && !replaces {
			a.Join = holder
			return checkJoin(s, e, t, x, t.Input.Bytes())
		}
	}
	return "", ""
}

// noteKeyedCall sets KeysBelow in the calls that lead to e, because a plan does not read completed children.
func noteKeyedCall(s *state.State, e *state.Execution) {
	for p := s.ParentOf(e); p != nil && !p.Loaded() && s.Since(RepairsMarkChildren); e, p = p, s.ParentOf(p) {
		if t, ok := s.FindTask(e.Parent); ok && p.IsCall(t) {
			o := s.CallOf(t).Call.Options()
			if o.KeysBelow {
				return
			}
			o.KeysBelow = true
			s.Fragments.Mut(s.CallOf(t)).Call.Optional = o.OrNil()
		}
	}
}

// stopsDetachedStart applies checkJoin to a detached start, and reports whether t has failed, is parked or waits for the
// archive. It changes the strategy of c if an operator has chosen a new execution.
func stopsDetachedStart(s *state.State, e *state.Execution, t *state.Task, c *command.StartExecution) bool {
	if !render.ChecksDetachedJoin(s, e, t) {
		return false
	}
	noteKeyedCall(s, e)
	id, _ := flow.HolderOfKey(s, render.StartKeyOf(s, c), c.Strategy) // flow.WaitsForKey has handled a missing lookup
	holder, found := s.Find(id)
	switch {
	case id.IsZero(), c.Strategy == command.FailOnRunning && (!found || holder.Status.Terminal()):
		return false
	case !found:
		flow.BeginJob(s, t, state.JobRecall)
		return true
	}
	switch question, replaces := checkUndoneJoin(s, e, t, holder, c.Input); {
	case replaces, replacesHolder(s, e, t, holder):
		c.Strategy = command.FailOnRunning
		return false
	case question != "":
		r := flow.Enter(s, s.ExecOf(t))
		flow.ParkOpenCall(s, r, t, question)
		flow.Leave(s, r)
		return true
	}
	errorType, message := checkJoin(s, e, t, holder, c.Input)
	if errorType == "" {
		return false
	}
	r := flow.Enter(s, s.ExecOf(t))
	t = s.Tasks.Mut(t)
	flow.FailInline(s, r, t, types.TaskStatusFailedTerminal, setCallError(t, errorType, message))
	flow.Leave(s, r)
	return true
}

// checkJoin applies a call's options to the execution that has its key. If the call must fail, it returns the error's
// type and message.
func checkJoin(s *state.State, e *state.Execution, t *state.Task, holder *state.Execution, input []byte) (errorType, message string) {
	f := s.CallOf(t)
	switch {
	case f.Call.Options().Conflict != command.ConflictJoin:
		if holder.Options().StagedBy.Exec != e.ID {
			flow.ClaimStaged(s, holder)
		}
		return callAlreadyExists, command.Join("an execution with this ", flow.ExecutionKeyTerm(s), " exists: ", holder.ID.String())
	case f.Call.Strict && holder.ID == e.ID && repeatsUsedTimer(s, e, t, holder):
		s.Fragments.Mut(f).Call.Refused = true
		return callConflict, "the calling execution has this key itself, so the call would start nothing; omit the key, or include a counter in it"
	case !s.Since(state.JoinsCompareInputs) || startedWith(s, holder, input):
	case e.ForwardOnly() && build.HasFirstInputButDefaults(s, holder, input):
	case f.Call.Strict && e.ForwardOnly() && s.Since(command.StallsHaveExits):
		s.Fragments.Mut(f).Call.Refused = true
		return callConflict, command.Join("execution ", holder.ID.String(), " has this key, but was started with another input; ",
			"if it is the same work, pass the same input, or turn strict off for this call to get that execution's result; ",
			"another key, or the conflict option that fails only while it is running, does the work a second time")
	case f.Call.Strict:
		s.Fragments.Mut(f).Call.Refused = true
		return callConflict, command.Join("execution ", holder.ID.String(), " has this key, but was started with another input; ",
			"use a key that identifies the work, or set the call's conflict option")
	default:
		flow.MarkUncertain(s, s.Executions.Mut(e), t, state.DifferentInput)
	}
	if repeatsUsedTimer(s, e, t, holder) {
		listUndelivered(s, t)
	}
	return "", ""
}

// startedWith is flow.HasFirstInput for a command, whose work budget it spends.
func startedWith(s *state.State, e *state.Execution, input []byte) bool {
	s.Spend((len(input) + e.Input.Size()) / state.PayloadUnit)
	return flow.HasFirstInput(s, e, input)
}

// isFormerChild reports whether c is an unsuccessful child with the input of t, whose own call a repair of e or of an
// ancestor has deleted or abandoned. The call of t takes such a child over.
func isFormerChild(s *state.State, e, c *state.Execution, t *state.Task) bool {
	if !s.Since(command.Repairs) || e.ForwardOnly() || !c.Status.Terminal() || c.Status == types.Completed || c.RequestLinks().Read {
		return false
	}
	_, called := s.FindTask(c.Parent)
	deleted := !called && c.Parent.Exec == e.ID && c.Parent.Serial < e.Linked().RepeatedBelow
	if deleted && c.Parent.Serial < e.Linked().ContinuedBelow { // The function has continued with new input after that failure.
		_, deleted = findMark(s, e, markOf(MarkAnswered, c.ID))
	}
	return (deleted || IsAbandoned(s, e, c)) && startedWith(s, c, t.Input.Bytes())
}
