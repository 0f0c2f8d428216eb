package repair

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// The plan of a repair predicts the work of its revivals, before the repair changes any task. This file selects the
// tasks for each operation, and plan_tree.go follows them into children and parents.

const (
	// MaxEntryPlanRows is the number of rows after which an entry starts no further plan. The rejection is retryable,
	// so a digest never depends on the other commands of an entry.
	MaxEntryPlanRows = 2 * state.MaxPlanRows
	// planRowBytes is the size of a request that counts as one row. A command.Bulk hashes its input for each execution.
	planRowBytes = 128
)

// Planner computes one plan. It changes no table.
type Planner struct {
	effects.Plan
	S    *state.State
	Left int // of state.MaxPlanRows
	// mayApprove lets the plan include children that continue only after a confirmation. approved lists them.
	mayApprove bool
	approved   []types.ExecID
	resumed    state.BuildChange
	// lost and keptLater are the subjects of warnings. keptLater counts the calls that AllLater would repeat.
	lost      lostMessages
	keptLater int
	keyed     *keyedPlan // nil unless the plan decides the outcomes of keyed children
	// refusal is set if the plan repeats forward-only work. aboveForwardOnly is a planned execution with such descendants.
	refusal          *command.Rejection
	aboveForwardOnly *state.Execution
}

// ComputePlan computes the plan, and records its decisions for the revivals that follow. ApplyCommand checks the
// confirmation after the last rule, so that nobody is asked to confirm a repair that is then refused.
func ComputePlan(s *state.State, c *state.Change) *command.Rejection {
	if !s.Since(command.Repairs) {
		return nil
	}
	if s.Scratch.PlanRows > MaxEntryPlanRows {
		return command.Reject(command.Busy, "too many large executions are being repaired at once; try again shortly")
	}
	p := Planner{S: s, Left: state.MaxPlanRows}
	p.hashRequest(c)
	p.operation(c)
	p.finishKeyed(c)
	rej := p.checkResumedBuilds(c)
	if c.Op != state.OpUpgrade { // An upgrade repeats no task.
		rej = command.FirstRejection(withReferral(p.forwardOnlyRefusal(), c.ID), rej)
	}
	c.Move = p.resumed
	p.addWarnings(c)
	c.Result.Plan = p.Finish(c.Op.String(), c.ID)
	s.Scratch.PlanRows += state.MaxPlanRows - p.Left
	if rej != nil {
		return rej
	}
	for _, id := range p.approved {
		child, _ := s.Find(id)
		s.Link(s.Executions.Mut(s.Changing(child)), func(l *state.Links) { l.RepairApproved = true })
		s.Spend(1)
	}
	return nil
}

// hashRequest adds the command and the target version to the digest. It uses the payloads as they were sent, without the
// hidden values that they keep. The secret prevents guessing a payload from a digest.
func (p *Planner) hashRequest(c *state.Change) {
	var f store.Codec
	command.BodyFields(command.WithPayloads(WithoutConfirmation(c.Body), command.ComparablePayload))(&f)
	p.Hash(p.S.ValueSecret)
	p.Hash(string(f.Written()))
	p.S.Scratch.PlanRows += len(f.Written()) / planRowBytes
	if c.Plan != 0 {
		p.Hash(string(c.NewPlan(p.S).Source))
	}
}

// hashProgress makes the digest depend on the state of a running execution. The suspension of a function does not change it.
func (p *Planner) hashProgress(e *state.Execution) {
	p.Note(build.DrainWarning)
	p.Unsafe = true
	p.Hash(command.Join(e.UsedBuilds()...), uint64(e.Plan), uint64(e.Status), uint64(e.NextSerial), uint64(e.OpenAll), uint64(e.Received))
	p.Hash(string(e.Trace.Bytes()))
	if x := e.Function; x != nil {
		p.Hash("", uint64(x.Entries), uint64(x.Acted))
	}
}

func (p *Planner) hashCall(e *state.Execution, t *state.Task) {
	if e.IsCall(t) {
		c := &p.S.CallOf(t).Call
		p.Hash("", uint64(t.ID.Serial), uint64(t.Entry), uint64(state.OutcomeOf(e, c, t)), uint64(c.DeliverAt))
	}
}

func (p *Planner) operation(c *state.Change) {
	s, e := p.S, c.E
	if len(c.Input) > 0 { // Comparing it with the old input would let a dry run guess masked values.
		p.discardKeptSignals(e, "")
		p.repeatEarlierRounds(e, "the new input can repeat them, or skip a round that was undone")
	}
	if c.From != nil {
		e = s.ExecOf(c.From)
		p.resumed.Relatives = append(p.resumed.Relatives, e.ID)
	}
	if c.Op == state.OpRerun && (rerunCommand(c).DiscardMessages || c.From != nil && e.IsCall(c.From)) {
		p.lost.decided = e.ID
	}
	if build.IsDrain(c) {
		p.hashProgress(e)
	} else if c.Build != "" {
		p.Note(command.Join("the execution moves to build ", c.Build, " without a replay check"))
	}
	p.mayApprove, p.keyed = c.Op == state.OpRetry || e.Function != nil, newKeyedPlan(s, e, c.From)
	switch {
	case c.Op == state.OpUpgrade:
		p.upgrade(e, len(c.Input) > 0, build.IsDrain(c))
		return
	case c.Op == state.OpRetry && e.Function != nil:
		r := analyzeRetry(s, e, c.Retry)
		c.Retry.Marks, p.Strict = &r.Marks, len(c.Retry.Selected) > 0
		p.retryFunction(e, r)
	case c.Op == state.OpRetry:
		p.eachTask(e, func(t *state.Task) { p.continueStep(e, t, state.ReviveRetry) })
	case c.From == nil || e.IsFunctionTask(c.From):
		p.repeatEarlierRuns(e)
		if e.Linked().HasContinued() && len(flow.EarlierRoundRows(s, e)) > 0 {
			p.Note("the compensations of earlier rounds stay listed, but a later failure does not run them")
		}
		p.RepeatAll(e)
	case s.IsUndoTask(e, c.From):
		p.rerunCompensation(e, c)
		return
	case e.Function != nil:
		p.repeatEarlierRuns(e)
		p.rerunFunction(e, c)
	case !e.Compensated(): // Otherwise a later rule refuses the rerun. State.Follows must not receive a compensation.
		p.rerunWorkflow(e, c)
	}
	if c.Ancestor.Alone = isStranded(s, e); c.Ancestor.Alone {
		p.runAlone(e)
		return
	}
	keyed := p.keyed
	p.keyed = nil // The new children of an ancestor do not see the marks of e.
	p.ancestors(e, c.Ancestor.CompletedToo)
	p.keyed = keyed
}

// eachTask visits the newest attempt of each call or step. If there are too many, it visits only the newest ones.
func (p *Planner) eachTask(e *state.Execution, visit func(*state.Task)) {
	p.Hash("", e.ID.Hi, e.ID.Lo, uint64(e.Lineage().Revivals))
	p.Strict = p.Strict || e.Function != nil && e.Function.Strict
	if e.Linked().ForwardOnlyBelow {
		p.aboveForwardOnly = e
	}
	from := types.TaskID{Exec: e.ID}
	if int(e.NextSeq) > p.Left {
		from.Serial, p.Incomplete = e.NextSerial-min(e.NextSerial, uint32(p.Left/2)), true
	}
	for id, t := range p.S.Tasks.From(from) {
		if id.Exec != e.ID {
			return
		}
		if p.Left == 0 {
			p.Incomplete = true
			return
		}
		if p.Left--; !e.IsFunctionTask(t) && !hasLaterAttempt(p.S, e, t) {
			visit(t)
		}
	}
}

// hasLaterAttempt differs from Task.Retried, which a jump also sets for the tasks that it cancels.
func hasLaterAttempt(s *state.State, e *state.Execution, t *state.Task) bool {
	if !t.Retried || t.ID.Serial >= e.Jumped {
		return t.Retried
	}
	newest, ok := s.RecordOf(e, t.Ref, t.Loop, t.Iteration)
	return ok && newest.ID != t.ID
}

func (p *Planner) add(action types.RepairAction, e *state.Execution, t *state.Task, confirm bool) {
	s := p.S
	p.Add(action, effects.Subject{
		PlannedCall: types.PlannedCall{Ref: render.VisibleRef(s, t), Task: t.ID, Outcome: plannedOutcome(s, e, t)},
		Name:        s.NodeOf(e, t.Node).Name, Definition: s.PlanOf(e).Name, Strict: e.IsCall(t) && s.CallOf(t).Facts().Strict,
	}, confirm)
}

func plannedOutcome(s *state.State, e *state.Execution, t *state.Task) types.PlannedOutcome {
	switch {
	case receivedMessage(s, e, t):
		return 0
	case t.Status == types.TaskStatusCompleted:
		return types.PlannedCompleted
	}
	t = s.AttemptBeforeHold(e, t)
	switch d := flow.DispatchFacts(s, e, t); {
	case !d.Started && (t.Open() || t.Status == types.TaskStatusCanceled || IsEffect(s, e, t)):
		return types.PlannedNotStarted
	case t.Open(), t.Status == types.TaskStatusCanceled, e.IsCall(t) && s.CallOf(t).Call.IsUncertain(state.UnknownOutcome):
		return types.PlannedUnknown
	case !d.Started, d.Pure, d.HasChild, t.Status == types.TaskStatusFailedTerminal && !flow.FollowsUnansweredAttempt(s, e, t):
		return types.PlannedFailed
	}
	return types.PlannedUnknown
}

// keep lists a task that the repair does not change. It omits values, waits and control flow.
func (p *Planner) keep(e *state.Execution, t *state.Task) {
	if IsEffect(p.S, e, t) {
		p.add(types.RepairKeep, e, t, false)
	}
}

// IsEffect reports whether t is a call or a step that can change something outside its execution.
func IsEffect(s *state.State, e *state.Execution, t *state.Task) bool {
	n := s.NodeOf(e, t.Node)
	if e.IsCall(t) && (!n.Called.HasEffect() || s.CallOf(t).Facts().Unstarted) || t.Status == types.TaskStatusSkipped {
		return false
	}
	return n.Called == def.CallSend ||
		slices.Contains([]def.Kind{def.Worker, def.Call, def.SubWorkflow, def.StartWorkflow, def.TerminateWorkflow, def.UpdateTask}, n.Kind)
}

// receivedMessage reports whether t is a wait that a signal, a request, a callback or a person has completed.
func receivedMessage(s *state.State, e *state.Execution, t *state.Task) bool {
	switch n := s.NodeOf(e, t.Node); {
	case t.Status != types.TaskStatusCompleted:
		return false
	case n.Kind == def.Wait && !e.IsCall(t):
		return t.Ready == 0
	default:
		return n.Called.Receives() || slices.Contains([]def.Kind{def.Yield, def.Human, def.PullMessages, def.AwaitWebhook}, n.Kind)
	}
}

func (p *Planner) retryFunction(e *state.Execution, r effects.Retry) {
	p.Unsafe = p.Unsafe || r.PassesHandler
	if r.OmitsReaction {
		p.Note("failed calls that followed another failure do not run, because they may be its fallbacks (retry again if the function still fails, or name separate work with `--call`)")
	}
	p.eachTask(e, func(t *state.Task) {
		c := p.S.CallOf(t).Facts()
		handled := r.MayHaveHandled(c) || r.Has(c.ID, effects.AfterFailure) && receivedMessage(p.S, e, t)
		if handled {
			p.add(types.RepairAfterFailure, e, t, true)
		}
		if handled && p.S.CallOf(t).Call.IsUncertain(state.UnknownOutcome) {
			p.Note("a call that followed the failure has an unknown outcome, so it may already have done the work (see `pawl execution get`)")
		}
		if waits := c.Kind == def.CallSleep || c.Kind.Receives(); waits && t.Status == types.TaskStatusCompleted && r.Has(c.ID, effects.AfterFailure) && !r.Has(c.ID, effects.Handler) {
			p.Note("signals and expired timers are matched by position, so if the retry adds an item to a later loop or batch, it gets those of another item " +
				"(start a new execution for the failed item instead)")
		}
		if handled && !c.Branch.Known {
			p.Note("some calls have no recorded branch, so upgrade any worker with an SDK of 0.4.0 or earlier first")
		}
		if handled && c.Kind.HasEffect() && !r.Has(c.ID, effects.Handler) && p.S.OptionsOfTask(e, t).Key == "" {
			p.Note("if the function now calls one of the later steps with other arguments, that call is parked until you decide whether it is new work")
		}
		switch {
		case r.Has(c.ID, effects.Deleted), c.Kind == def.CallCancellation:
		case r.Has(c.ID, effects.RunsAgain), isUnfinishedCall(p.S, t, 0):
			if handled && c.Branch.Known {
				p.Note("a call that followed another failure runs again only if the code reaches it")
			}
			p.resume(e, t, state.ReviveRetry)
		case len(r.Bits) == 0 && c.Kind.HasEffect() && hasRetriableFailure(p.S, t):
			p.keep(e, t)
			p.Note("caught errors are retried only with `--step` or `--call`")
		case !handled && len(r.Bits) > 0 && p.S.CallOf(t).Call.IsUncertain(state.UnknownOutcome) && p.S.OptionsOfTask(e, t).RepeatedBy == 0:
			p.add(types.RepairKeep, e, t, true)
			p.Note("a kept call has an unknown outcome, so it may already have done the work of a retried fallback (select a failed one with `--call` to repeat it with its key)")
		case !handled:
			p.keep(e, t)
		}
	})
}

// continueStep plans a JSON step that the repair does not delete.
func (p *Planner) continueStep(e *state.Execution, t *state.Task, mode state.RevivalMode) {
	if flow.MayRetryTask(p.S, e, t) && p.S.NodeOf(e, t.Node).Kind.Compensable() { // the other kinds are control flow
		p.resume(e, t, mode)
	} else {
		p.keep(e, t)
	}
}

func (p *Planner) rerunFunction(e *state.Execution, c *state.Change) {
	s, undone := p.S, function.CompensatedKeys(p.S, e, &p.Left)
	x, note := SelectRerun(s, e, c.From, rerunCommand(c))
	if note != "" {
		p.Note(note)
	}
	p.warnOfMistakenCall(e, c, x)
	ambiguous := mayMeanAllLater(s, e, s.CallOf(c.From), rerunCommand(c))
	if p.keyed != nil {
		p.keyed.rerun = x
	}
	p.eachTask(e, func(t *state.Task) {
		f := s.CallOf(t)
		if ambiguous && f.ID.Serial > x.ID && f.Call.After >= x.Entry && !x.Deletes(f) && IsEffect(s, e, t) && t.Status.Successful() {
			p.keptLater++
		}
		replaced := f.ID.Serial == x.ID && len(c.TaskInput) > 0
		if f.ID.Serial == x.ID && f.Call.Dropped {
			p.Note("the call has lost a race, and loses it again if the winner is kept (" + retryOrRerunEarlier + ")")
		}
		if replaced && !x.Completes && f.Call.Strict {
			p.Note("only this call is corrected, so a fallback or a later step still gets the code's own arguments (correct the code or `--input` to change those too)")
		}
		switch {
		case f.Call.Compensation:
		case x.Deletes(f) && f.Call.Signal != 0 && !replaced && !discardsMessageOf(x, f):
			p.add(types.RepairRedeliver, e, t, true)
		case x.Deletes(f) && f.Call.Options().Corrected && !replaced:
			p.discardCorrection(e, t)
		case x.Deletes(f):
			if IsEffect(s, e, t) && f.Call.Branch.IndependentOf(s.CallOf(c.From).Call.Branch, x.Entry) {
				p.Note("the rerun also repeats calls of other batch items or branches, which a retry would keep")
			}
			p.repeat(e, t, undone)
		case !x.CompletesCallOf(t) && (isUnfinishedCall(s, t, x.KeptEntries) || e.Function.UnhandledAfter(x, t)):
			p.resume(e, t, state.ReviveRerun)
		case mayBeCleanup(x, f):
			p.add(types.RepairAfterFailure, e, t, true)
		case !x.CompletesCallOf(t) && f.Call.Kind.HasEffect() && hasRetriableFailure(s, t):
			p.keep(e, t)
			p.Note("some kept calls have failed, so the function receives their errors again and may repeat its error handling (retry or rerun them afterwards)")
		default:
			p.keep(e, t)
		}
	})
}

func (p *Planner) rerunWorkflow(e *state.Execution, c *state.Change) {
	s, from, draft := p.S, c.From, *e
	draft.Revival = &state.Revival{Target: from.ID.Serial, Undone: following(s, e, from)}
	newInput := len(c.Input) > 0 && e.ID == c.ID
	mixes := newInput && len(c.TaskInput) == 0 && p.mixInputs(types.RepairNewKey, e, from)
	if !newInput && len(c.TaskInput) > 0 && !from.Child.IsZero() {
		p.discardKeptSignals(e, flow.SignalPrefix(s, from))
	}
	p.eachTask(e, func(t *state.Task) {
		switch {
		case mixes && t.Ref == from.Ref && t.Loop == from.Loop && t.Iteration == from.Iteration:
		case t.ID == from.ID || s.Follows(&draft, t):
			p.repeat(e, t, nil)
		case newInput && state.IsPendingFailure(t) && p.mixInputs(types.RepairSameKey, e, t):
		default:
			p.continueStep(e, t, state.ReviveRerun)
		}
	})
}

// mixInputs lists a JSON step whose next attempt has its recorded input, while its retries read the execution's new
// input. It reports whether t is such a step.
func (p *Planner) mixInputs(action types.RepairAction, e *state.Execution, t *state.Task) bool {
	if !IsEffect(p.S, e, t) || !p.S.NodeOf(e, t.Node).Kind.Leased() {
		return false
	}
	p.add(action, e, t, true)
	p.Note("a step keeps its recorded input, but its retries read the new input, so both may be sent with one idempotency key (`rerun --task-input` changes all attempts)")
	return true
}

// rerunCompensation plans a rerun that only runs the failed and remaining compensations.
func (p *Planner) rerunCompensation(e *state.Execution, c *state.Change) {
	p.eachTask(e, func(t *state.Task) {
		switch _, failed := p.S.FailedRowOf(e, t); {
		case t.Ref == c.From.Ref && len(c.TaskInput) > 0:
			p.add(types.RepairNewKey, e, t, effects.Stands(t.Facts(), flow.DispatchFacts(p.S, e, t), false))
		case failed:
			p.add(types.RepairSameKey, e, t, false)
		default:
			p.keep(e, t)
		}
	})
}

func (p *Planner) upgrade(e *state.Execution, newInput, drains bool) {
	p.eachTask(e, func(t *state.Task) {
		if drains {
			p.hashCall(e, t)
		}
		if t.Open() || !t.PassedOn && !t.Status.Successful() { // A pause postpones the retry of a failed task.
			p.resumed.Tasks = append(p.resumed.Tasks, t.ID)
		}
		if t.Open() && t.HasEditedInput() {
			p.Note("a step has a corrected input, and its retries replace only the fields that the upgrade changes")
		}
		if mixes := newInput && e.Function == nil && t.Open() && p.mixInputs(types.RepairSameKey, e, t); !mixes {
			p.keep(e, t)
		}
	})
}

// discardKeptSignals lists the signals that function.DiscardSignals deletes if the input changes.
func (p *Planner) discardKeptSignals(e *state.Execution, prefix string) {
	for _, m := range function.MessagesOf(p.S, e) {
		if m.List == state.InboxSignals && strings.HasPrefix(m.Name, prefix) {
			p.Add(types.RepairDiscard, effects.Subject{PlannedCall: types.PlannedCall{Ref: m.Name}, Name: m.Name, Definition: p.S.PlanOf(e).Name}, false)
			p.lost.add(e, &p.lost.signals)
		}
	}
}
