package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A rerun of a function deletes some calls and keeps others. A step that declares its compensation says which effect
// that compensation undoes. A registration does not, so the rules in this file assume that it may undo any effect.

// rerunFunctionAt hides a call and the calls that may depend on its result. A rerun from the function's own task
// hides everything.
func rerunFunctionAt(s *state.State, e *state.Execution, t *state.Task, rerun *command.RerunExecution) *state.Execution {
	if e.IsFunctionTask(t) {
		return repeatFromStart(s, e)
	}
	f, input := s.CallOf(t), rerun.TaskInput
	x, _ := SelectRerun(s, e, t, rerun)
	if s.PendingCompensations(e) > 0 {
		p := effectsOfRerun(s, e, x)
		x.KeepsUnregistered, x.FirstEffect = p.KeepsUnregistered.Possible(), p.FirstDeleted
	}
	if c := f.Call; len(input) > 0 && !x.Completes {
		x.Again = &command.Call{Ref: t.Ref, Kind: c.Kind, Name: c.Name, Digest: c.Digest, Compensation: c.Compensation, Version: c.Version}
		x.Again.Shielded, x.Again.CompensatedBy = c.Shielded, c.CompensatedBy
		x.Again.Key, x.Again.Domain, x.Again.Millis = c.Options().Key, c.Options().Domain, s.RemainingDelay(e, t)
		x.Again.Branch, x.Again.Strict, x.Again.Conflict = c.Branch, c.Strict, c.Options().Conflict
		x.Again.Own, x.Again.OwnCompensation = c.Own, c.OwnCompensation
		x.Signal = c.Signal
		if c.Repeat().Prevented() {
			x.Again.MayRepeat = c.Repeat().Of
		}
	}
	e = revive(s, e, state.ReviveRerun, state.PhaseDelete)
	traceDiscardedApprovals(s, e, x)
	e.Revival.Call, e.Revival.Input = x, state.RawData(input)
	e.HideFrom, e.HideTo = f.ID.Serial, e.NextSerial
	return e
}

// refuseByKeptChildren applies the rules of a retry to the unfinished children that a rerun from t keeps.
func refuseByKeptChildren(s *state.State, e *state.Execution, from *state.Task) *command.Rejection {
	if !e.IsCall(from) {
		return nil
	}
	x, left := newCallRerun(s, e, from, false), state.MaxRetryScan
	return refuseByChildren(s, e, &left, func(t *state.Task) bool {
		c := &s.CallOf(t).Call
		kept := t.Node.Fragment < x.ID || t.Node.Fragment > x.ID && c.After < x.Entry && !c.Compensation
		return kept && (state.IsPendingFailure(t) || c.Interrupted && t.Status == types.TaskStatusCanceled && t.Entry > x.KeptEntries)
	})
}

// prepareFunctionRerun rejects a rerun from t that would keep undone work, and records the compensations that an
// allowed rerun deletes.
func prepareFunctionRerun(s *state.State, e *state.Execution, t *state.Task, withResult bool, newInput []byte) *command.Rejection {
	if !s.Since(state.UndoneWorkIsGuarded) {
		return nil
	}
	if !s.Since(flow.EarlierRoundsNeedAChoice) {
		newInput = nil
	}
	if e = s.Executions.Mut(e); e.IsFunctionTask(t) {
		return flow.PrepareRestart(s, e, newInput)
	}
	if e.Linked().UndidEarlier {
		return flow.RefuseLastRound(s, e)
	}
	undone, rej := flow.FindUndoTasks(s, e)
	if rej != nil {
		return rej
	}
	if len(undone) > 0 {
		if why := undoneWorkKept(s, e, newCallRerun(s, e, t, withResult), undone); why != "" {
			return command.Reject(command.Conflict, "cannot rerun from task ", t.ID.String(), ": ", why)
		}
	}
	if flow.TraceCompensations(s, e); e.Saga != nil {
		e.Saga.First, e.Saga.Failed = 0, 0
	}
	return nil
}

// undoneWorkKept names a call that the rerun would keep although a compensation may have undone it, or returns "".
func undoneWorkKept(s *state.State, e *state.Execution, x *state.CallRerun, compensations []*state.Task) string {
	advice := func(alternative string) string {
		return flow.SafestRepair(s, e, command.Join("; ", alternative, "restart it to run it again from the beginning"))
	}
	p := effectsOfRerun(s, e, x)
	if p.KeepsUnregistered == effects.Unknown {
		return command.Join("the compensations of the execution have undone its steps", advice(""))
	}
	for _, t := range compensations {
		if t.Node.Fragment < x.ID {
			return command.Join("it follows the compensation ", command.Quote(t.Ref), advice("rerun the execution from an earlier call, or "))
		}
		undoes := s.CallOf(t).Call.Undoes
		source := compensationSource(s, e, undoes)
		switch keeps, effect := x.Facts().KeepsUndone(p, source); {
		case effect != 0:
			return command.Join("the compensation ", command.Quote(t.Ref), " may have undone ", command.Quote(s.NewestAttemptOf(e, effect).Ref), ", which the rerun would not repeat",
				advice("rerun the execution from a call that precedes all undone work, or "))
		case keeps.Possible(), source.ID == 0 && undoes != 0 && flow.InEarlierRound(s, e, undoes):
			return command.Join("the compensation ", command.Quote(t.Ref), " has run, and the rerun would not register it again", advice(""))
		}
	}
	return ""
}

func effectsOfRerun(s *state.State, e *state.Execution, x *state.CallRerun) effects.Partition {
	p := x.Facts().Partition(flow.HistoryOf(s, e), state.MaxRetryScan)
	s.Spend(p.Rows / effects.RowsPerUnit)
	return p
}

// compensationSource returns the call that declared or registered a compensation, or the zero value if it was deleted.
// Of several calls with one idempotency key, it returns the oldest.
func compensationSource(s *state.State, e *state.Execution, call uint32) effects.Call {
	f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: call})
	if !ok {
		return effects.Call{}
	}
	if f.Call.Kind.HasEffect() {
		f = flow.CallsSharingKey(s, f)[0]
	}
	return f.Facts()
}

// UndoCall prepares the deletion of a task by a rerun: the signal that it has received returns to the inbox, unless
// the rerun replaces or discards that signal.
func UndoCall(s *state.State, e *state.Execution, t *state.Task) {
	orphanRegistration(s, e, t)
	retireStepKey(s, e, t)
	if x := e.Revival.Call; (x.Again == nil || t.Node.Fragment != x.ID) && !discardsMessageOf(x, s.CallOf(t)) {
		function.ReturnSignal(s, e, t)
	}
}

// orphanRegistration marks the row of a registration that a rerun deletes. The row stays pending.
func orphanRegistration(s *state.State, e *state.Execution, t *state.Task) {
	x, c := e.Revival.Call, s.CallOf(t).Call
	row, ok := s.Compensations.Get(e.CompensationKey(c.Row))
	if !ok || c.Kind != def.CallCompensation || !x.KeepsUnregistered {
		return
	}
	if row.Orphan = state.OrphanOfKeptEffect; x.FirstEffect != 0 && x.FirstEffect < t.ID.Serial {
		row.Orphan = state.OrphanOfUnknownEffect
	}
	s.Compensations.Put(e.CompensationKey(c.Row), row)
	if e.Saga.FirstOrphan == 0 || c.Row < e.Saga.FirstOrphan {
		e.Saga.FirstOrphan = c.Row
	}
}

// refuseFunctionRerun rejects a task that a function cannot be rerun from.
func refuseFunctionRerun(s *state.State, t *state.Task, c *command.RerunExecution) *command.Rejection {
	e, input := s.ExecOf(t), c.TaskInput
	if e.Function == nil {
		return nil
	}
	switch kind := s.NodeOf(e, t.Node).Called; {
	case kind == def.CallCompensation, kind == def.CallCancellation:
		return command.Reject(command.Conflict, "cannot rerun from task ", t.ID.String(), ": it only records a compensation or a cancellation; choose a step, a child or a wait")
	case kind.Immediate():
		return command.Reject(command.Conflict, "cannot rerun from task ", t.ID.String(), ": it is a recorded value or a state change; choose a step, a child or a wait")
	case len(input) > 0 && (kind == 0 || kind == def.CallSleep || kind == def.CallRequest || kind == def.CallCallback):
		return command.BadField("task_input", "is not allowed for task ", t.ID.String(), ", which has no arguments of its own")
	case len(input) > 0 && !c.AsResult && s.IsInlineStep(e, t):
		return command.BadField("task_input", "is not allowed for the inline step ", command.Quote(t.Ref), ", whose closure does not read it; rerun it without an input, or with a result")
	case len(input) > 0 && !c.AsResult && joinsOnlyEqualInput(s, e, t):
		return command.BadField("task_input", "is not allowed for the strict call ", command.Quote(t.Ref), ", because its key belongs to execution ", t.Child.String(),
			"; rerun that execution from the call that needs the correction, and then retry this one")
	}
	return nil
}

// joinsOnlyEqualInput reports whether the key of a strict child would make the server refuse a corrected input.
func joinsOnlyEqualInput(s *state.State, e *state.Execution, t *state.Task) bool {
	o := s.OptionsOfTask(e, t)
	return o.Key != "" && o.Conflict != command.ConflictFailIfRunning && !t.Child.IsZero() && s.CallOf(t).Call.Strict
}

// retryOrRerunEarlier is the advice for a call that a rerun cannot start from. A rerun from an earlier call gives all
// later calls new idempotency keys, so the advice must state when that is safe.
const retryOrRerunEarlier = "retry the execution instead, which keeps the idempotency keys; a rerun from an earlier call, " +
	"with its old result as `--result`, is safe only if no call after that one had an effect"

// refuseResult rejects a rerun whose result cannot complete the call of t.
func refuseResult(s *state.State, c *command.RerunExecution, t *state.Task) *command.Rejection {
	if !c.AsResult {
		return nil
	}
	if !s.Since(command.RerunResults) {
		return command.FeatureRerunResults.Unavailable()
	}
	refuse := func(why string) *command.Rejection {
		return command.BadField("result", "is not allowed for ", command.Quote(t.Ref), ": ", why)
	}
	e := s.ExecOf(t)
	if !e.IsCall(t) {
		return refuse("only the steps, tasks and signal waits of a function accept a result")
	}
	f := s.CallOf(t)
	switch call, last := &f.Call, s.NewestAttempt(e, f); {
	case call.Compensation:
		return refuse("it is a compensation")
	case call.Kind != def.CallStep && call.Kind != def.CallTask && call.Kind != def.CallSignal && !isFailedMethodCall(s, call, last):
		return refuse("only steps, tasks and signal waits accept a result")
	case call.Kind == def.CallSignal:
	case wasDropped(call, last):
		return refuse("the function stopped waiting for this call, so it would ignore the result; " + retryOrRerunEarlier)
	case call.Unstarted:
		return refuse("the call was canceled before it started; " + retryOrRerunEarlier)
	}
	if rej := function.CheckPlaceholders(c.TaskInput, s.MaskedFields(e)); rej != nil { // for entries from before repairsKeepHiddenValues
		return refuse(`a masked field has the placeholder "***"; provide its real value`)
	}
	return nil
}

// wasDropped reports whether the function stopped waiting for a call whose newest attempt is last.
func wasDropped(call *state.CallInfo, last *state.Task) bool {
	return call.Dropped || last.PassedOn && last.Entry == 0
}

// isFailedMethodCall reports whether last is the failed attempt of a call of an entity's method. A method cannot resume, so
// a supplied result is the only repair that runs none of its steps again.
func isFailedMethodCall(s *state.State, call *state.CallInfo, last *state.Task) bool {
	c, found := s.Find(last.Child)
	return s.Since(command.Repairs) && call.Kind == def.CallChild && call.CompensatedBy == "" && dispatch.IsMethodName(s, call.Name) &&
		last.Status != types.TaskStatusCompleted && (!found || c.Status.Terminal() && c.Status != types.Completed)
}

// resultCheck returns the schema check of a rerun's result.
func resultCheck(s *state.State, c *command.RerunExecution) (registry.SchemaCheck, bool) {
	t, ok := s.FindTask(c.Task)
	if !ok {
		return registry.SchemaCheck{}, false
	}
	return registry.NewSchemaCheck(s, s.TypeOf(s.NodeOf(s.ExecOf(t), t.Node)).OutputSchema, "result", state.RawData(c.TaskInput))
}

// retireStepKey runs before a rerun deletes t. If t has run under the key of an earlier call, the call that replaces t
// must not get that key again, because the provider would ignore the rerun.
func retireStepKey(s *state.State, e *state.Execution, t *state.Task) {
	c := &s.CallOf(t).Call
	if earlier, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: c.Options().Repeats}); ok && (c.KeyRetired || flow.MayHaveEffect(s, e, t)) {
		s.Fragments.Mut(earlier).Call.KeyRetired = true
	}
}
