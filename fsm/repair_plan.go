package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// The plan of a repair predicts the work of its revivals, before the repair changes any task. This file selects the
// tasks for each operation, and repair_tree.go follows them into children and parents.

const (
	// maxPlanRows limits the tasks that one plan reads. It covers 10,000 items with 25 attempts each.
	maxPlanRows = 1 << 18
	// maxEntryPlanRows is the number of rows after which an entry starts no further plan. The rejection is retryable,
	// so a digest never depends on the other commands of an entry.
	maxEntryPlanRows = 2 * maxPlanRows
	// planRowBytes is the size of a request that counts as one row. A Bulk hashes its input for each execution.
	planRowBytes = 128
)

// repairPlanner computes one plan. It changes no table.
type repairPlanner struct {
	effects.Plan
	s    *State
	left int // of maxPlanRows
	// mayApprove lets the plan include children that continue only after a confirmation. approved lists them.
	mayApprove bool
	approved   []ExecID
	resumed    buildChange
}

// planRepair computes the plan, and records its decisions for the revivals that follow. applyCommand checks the
// confirmation after the last rule, so that nobody is asked to confirm a repair that is then refused.
func planRepair(s *State, c *change) *Rejection {
	if !s.since(Repairs) {
		return nil
	}
	if s.scratch.planRows > maxEntryPlanRows {
		return reject(Busy, "too many large executions are being repaired at once; try again shortly")
	}
	p := repairPlanner{s: s, left: maxPlanRows}
	p.hashRequest(c)
	p.operation(c)
	rej := p.checkResumedBuilds(c)
	c.result.Plan, c.move = p.Finish(c.op.String(), c.id), p.resumed
	s.scratch.planRows += maxPlanRows - p.left
	if rej != nil {
		return rej
	}
	for _, id := range p.approved {
		child, _ := s.find(id)
		s.link(s.executions.Mut(s.changing(child)), func(l *links) { l.repairApproved = true })
		s.spend(1)
	}
	return nil
}

// hashRequest adds the command and the target version to the digest. It uses the payloads as they were sent, without the
// hidden values that they keep. The secret prevents guessing a payload from a digest.
func (p *repairPlanner) hashRequest(c *change) {
	var f store.Codec
	bodyFields(withPayloads(withoutConfirmation(c.body), alike))(&f)
	p.Hash(p.s.valueSecret)
	p.Hash(string(f.Written()))
	p.s.scratch.planRows += len(f.Written()) / planRowBytes
	if c.plan != 0 {
		p.Hash(string(c.newPlan(p.s).Source))
	}
}

func (p *repairPlanner) operation(c *change) {
	s, e := p.s, c.e
	if len(c.input) > 0 { // Comparing it with the old input would let a dry run guess masked values.
		p.discardKeptSignals(e, "")
		p.repeatEarlierRounds(e, "the new input can repeat them, or skip a round that was undone")
	}
	if c.from != nil {
		e = s.execOf(c.from)
		p.resumed.relatives = append(p.resumed.relatives, e.id)
	}
	if c.drains() {
		p.hashProgress(e)
	} else if c.build != "" {
		p.Note(join("the execution moves to build ", c.build, " without a replay check"))
	}
	p.mayApprove = c.op == opRetry || e.function != nil
	switch {
	case c.op == opUpgrade:
		p.upgrade(e, len(c.input) > 0, c.drains())
		return
	case c.op == opRetry && e.function != nil:
		r := s.analyzeRetry(e, c.retry)
		c.retry.marks, p.Strict = &r.Marks, len(c.retry.selected) > 0
		p.retryFunction(e, r)
	case c.op == opRetry:
		p.eachTask(e, func(t *task) { p.continueStep(e, t, reviveRetry) })
	case c.from == nil || e.isFunctionTask(c.from):
		p.repeatEarlierRuns(e)
		if e.linked().hasContinued() && len(s.earlierRoundRows(e)) > 0 {
			p.Note("the compensations of earlier rounds stay listed, but a later failure does not run them")
		}
		p.repeatAll(e)
	case s.isUndoTask(e, c.from):
		p.rerunCompensation(e, c)
		return
	case e.function != nil:
		p.repeatEarlierRuns(e)
		p.rerunFunction(e, c)
	case !e.compensated(): // Otherwise a later rule refuses the rerun. State.follows must not receive a compensation.
		p.rerunWorkflow(e, c)
	}
	p.ancestors(e, c.ancestor.completedToo)
}

// eachTask visits the newest attempt of each call or step. If there are too many, it visits only the newest ones.
func (p *repairPlanner) eachTask(e *execution, visit func(*task)) {
	p.Hash("", e.id.Hi, e.id.Lo, uint64(e.lineage().revivals))
	p.Strict = p.Strict || e.function != nil && e.function.strict
	from := TaskID{Exec: e.id}
	if int(e.nextSeq) > p.left {
		from.Serial, p.Incomplete = e.nextSerial-min(e.nextSerial, uint32(p.left/2)), true
	}
	for id, t := range p.s.tasks.From(from) {
		if id.Exec != e.id {
			return
		}
		if p.left == 0 {
			p.Incomplete = true
			return
		}
		if p.left--; !e.isFunctionTask(t) && !p.s.hasLaterAttempt(e, t) {
			visit(t)
		}
	}
}

// hasLaterAttempt differs from task.retried, which a jump also sets for the tasks that it cancels.
func (s *State) hasLaterAttempt(e *execution, t *task) bool {
	if !t.retried || t.id.Serial >= e.jumped {
		return t.retried
	}
	newest, ok := s.recordOf(e, t.ref, t.loop, t.iteration)
	return ok && newest.id != t.id
}

func (p *repairPlanner) add(action types.RepairAction, e *execution, t *task, confirm bool) {
	s := p.s
	p.Add(action, effects.Subject{
		PlannedCall: types.PlannedCall{Ref: visibleRef(s, t), Task: t.id, Outcome: s.plannedOutcome(e, t)},
		Name:        s.nodeOf(e, t.node).Name, Definition: s.planOf(e).Name, Strict: e.isCall(t) && s.callOf(t).facts().Strict,
	}, confirm)
}

func (s *State) plannedOutcome(e *execution, t *task) types.PlannedOutcome {
	switch {
	case s.receivedMessage(e, t):
		return 0
	case t.status == TaskStatusCompleted:
		return types.PlannedCompleted
	}
	t = s.attemptBeforeHold(e, t)
	switch d := s.dispatchFacts(e, t); {
	case !d.Started && (t.open() || t.status == TaskStatusCanceled || s.isEffect(e, t)):
		return types.PlannedNotStarted
	case t.open(), t.status == TaskStatusCanceled, e.isCall(t) && s.callOf(t).call.isUncertain(UnknownOutcome):
		return types.PlannedUnknown
	case !d.Started, d.Pure, d.HasChild, t.status == TaskStatusFailedTerminal && !s.followsUnansweredAttempt(e, t):
		return types.PlannedFailed
	}
	return types.PlannedUnknown
}

// keep lists a task that the repair does not change. It omits values, waits and control flow.
func (p *repairPlanner) keep(e *execution, t *task) {
	if p.s.isEffect(e, t) {
		p.add(types.RepairKeep, e, t, false)
	}
}

// isEffect reports whether t is a call or a step that can change something outside its execution.
func (s *State) isEffect(e *execution, t *task) bool {
	n := s.nodeOf(e, t.node)
	if e.isCall(t) && (!n.Called.HasEffect() || s.callOf(t).facts().Unstarted) || t.status == TaskStatusSkipped {
		return false
	}
	return n.Called == def.CallSend ||
		slices.Contains([]def.Kind{def.Worker, def.Call, def.SubWorkflow, def.StartWorkflow, def.TerminateWorkflow, def.UpdateTask}, n.Kind)
}

// receivedMessage reports whether t is a wait that a signal, a request, a callback or a person has completed.
func (s *State) receivedMessage(e *execution, t *task) bool {
	switch n := s.nodeOf(e, t.node); {
	case t.status != TaskStatusCompleted:
		return false
	case n.Kind == def.Wait && !e.isCall(t):
		return t.ready == 0
	default:
		return n.Called.Receives() || slices.Contains([]def.Kind{def.Yield, def.Human, def.PullMessages, def.AwaitWebhook}, n.Kind)
	}
}

func (p *repairPlanner) retryFunction(e *execution, r effects.Retry) {
	p.Unsafe = p.Unsafe || r.PassesHandler
	if r.OmitsReaction {
		p.Note("failed calls that followed another failure do not run, because they may be its fallbacks (retry again if the function still fails, or name separate work with `--call`)")
	}
	p.eachTask(e, func(t *task) {
		c := p.s.callOf(t).facts()
		handled := r.MayHaveHandled(c) || r.Has(c.ID, effects.AfterFailure) && p.s.receivedMessage(e, t)
		if handled {
			p.add(types.RepairAfterFailure, e, t, true)
		}
		if handled && p.s.callOf(t).call.isUncertain(UnknownOutcome) {
			p.Note("a call that followed the failure has an unknown outcome, so it may already have done the work (see `pawl execution get`)")
		}
		if waits := c.Kind == def.CallSleep || c.Kind.Receives(); waits && t.status == TaskStatusCompleted && r.Has(c.ID, effects.AfterFailure) && !r.Has(c.ID, effects.Handler) {
			p.Note("signals and expired timers are matched by position, so if the retry adds an item to a later loop or batch, it gets those of another item " +
				"(start a new execution for the failed item instead)")
		}
		if handled && !c.Branch.Known {
			p.Note("some calls have no recorded branch, so upgrade any worker with an SDK of 0.4.0 or earlier first")
		}
		if handled && c.Kind.HasEffect() && !r.Has(c.ID, effects.Handler) && p.s.optionsOfTask(e, t).key == "" {
			p.Note("if the function now calls one of the later steps with other arguments, that call is parked until you decide whether it is new work")
		}
		switch {
		case r.Has(c.ID, effects.Deleted), c.Kind == def.CallCancellation:
		case r.Has(c.ID, effects.RunsAgain), p.s.isUnfinishedCall(t, 0):
			if handled && c.Branch.Known {
				p.Note("a call that followed another failure runs again only if the code reaches it")
			}
			p.resume(e, t, reviveRetry)
		case len(r.Bits) == 0 && c.Kind.HasEffect() && p.s.hasRetriableFailure(t):
			p.keep(e, t)
			p.Note("caught errors are retried only with `--step` or `--call`")
		case !handled && len(r.Bits) > 0 && p.s.callOf(t).call.isUncertain(UnknownOutcome) && p.s.optionsOfTask(e, t).repeatedBy == 0:
			p.add(types.RepairKeep, e, t, true)
			p.Note("a kept call has an unknown outcome, so it may already have done the work of a retried fallback (select a failed one with `--call` to repeat it with its key)")
		case !handled:
			p.keep(e, t)
		}
	})
}

// continueStep plans a JSON step that the repair does not delete.
func (p *repairPlanner) continueStep(e *execution, t *task, mode revivalMode) {
	if p.s.mayTry(e, t) && p.s.nodeOf(e, t.node).Kind.Compensable() { // the other kinds are control flow
		p.resume(e, t, mode)
	} else {
		p.keep(e, t)
	}
}

func (p *repairPlanner) rerunFunction(e *execution, c *change) {
	s, undone := p.s, p.s.compensatedKeys(e, &p.left)
	x, note := s.selectRerun(e, c.from, c.rerun())
	if note != "" {
		p.Note(note)
	}
	p.eachTask(e, func(t *task) {
		f := s.callOf(t)
		replaced := f.id.Serial == x.id && len(c.taskInput) > 0
		if f.id.Serial == x.id && f.call.dropped {
			p.Note("the call has lost a race, and loses it again if the winner is kept (rerun from the call before the race instead, with its old result as `--result`)")
		}
		if replaced && !x.completes && f.call.strict {
			p.Note("only this call is corrected, so a fallback or a later step still gets the code's own arguments (correct the code or `--input` to change those too)")
		}
		switch {
		case f.call.compensation:
		case x.deletes(f) && f.call.signal != 0 && !replaced && !x.discardsMessageOf(f):
			p.add(types.RepairRedeliver, e, t, true)
		case x.deletes(f) && f.call.options().corrected && !replaced:
			p.discardCorrection(e, t)
		case x.deletes(f):
			if s.isEffect(e, t) && f.call.branch.IndependentOf(s.callOf(c.from).call.branch, x.entry) {
				p.Note("the rerun also repeats calls of other batch items or branches, which a retry would keep")
			}
			p.repeat(e, t, undone)
		case !x.completesCallOf(t) && (s.isUnfinishedCall(t, x.keptEntries) || e.function.unhandledAfter(x, t)):
			p.resume(e, t, reviveRerun)
		case x.mayBeCleanup(f):
			p.add(types.RepairAfterFailure, e, t, true)
		case !x.completesCallOf(t) && f.call.kind.HasEffect() && s.hasRetriableFailure(t):
			p.keep(e, t)
			p.Note("some kept calls have failed, so the function receives their errors again and may repeat its error handling (retry or rerun them afterwards)")
		default:
			p.keep(e, t)
		}
	})
}

func (p *repairPlanner) rerunWorkflow(e *execution, c *change) {
	s, from, draft := p.s, c.from, *e
	draft.revival = &revival{target: from.id.Serial, undone: s.following(e, from)}
	newInput := len(c.input) > 0 && e.id == c.id
	mixes := newInput && len(c.taskInput) == 0 && p.mixInputs(types.RepairNewKey, e, from)
	if !newInput && len(c.taskInput) > 0 && !from.child.IsZero() {
		p.discardKeptSignals(e, s.signalPrefix(from))
	}
	p.eachTask(e, func(t *task) {
		switch {
		case mixes && t.ref == from.ref && t.loop == from.loop && t.iteration == from.iteration:
		case t.id == from.id || s.follows(&draft, t):
			p.repeat(e, t, nil)
		case newInput && failedYet(t) && p.mixInputs(types.RepairSameKey, e, t):
		default:
			p.continueStep(e, t, reviveRerun)
		}
	})
}

// mixInputs lists a JSON step whose next attempt has its recorded input, while its retries read the execution's new
// input. It reports whether t is such a step.
func (p *repairPlanner) mixInputs(action types.RepairAction, e *execution, t *task) bool {
	if !p.s.isEffect(e, t) || !p.s.nodeOf(e, t.node).Kind.Leased() {
		return false
	}
	p.add(action, e, t, true)
	p.Note("a step keeps its recorded input, but its retries read the new input, so both may be sent with one idempotency key (`rerun --task-input` changes all attempts)")
	return true
}

// rerunCompensation plans a rerun that only runs the failed and remaining compensations.
func (p *repairPlanner) rerunCompensation(e *execution, c *change) {
	p.eachTask(e, func(t *task) {
		switch _, failed := p.s.failedRowOf(e, t); {
		case t.ref == c.from.ref && len(c.taskInput) > 0:
			p.add(types.RepairNewKey, e, t, effects.Stands(t.facts(), p.s.dispatchFacts(e, t), false))
		case failed:
			p.add(types.RepairSameKey, e, t, false)
		default:
			p.keep(e, t)
		}
	})
}

func (p *repairPlanner) upgrade(e *execution, newInput, drains bool) {
	p.eachTask(e, func(t *task) {
		if drains {
			p.hashCall(e, t)
		}
		if t.open() || !t.passedOn && !t.status.Successful() { // A pause postpones the retry of a failed task.
			p.resumed.tasks = append(p.resumed.tasks, t.id)
		}
		if t.open() && t.hasEditedInput() {
			p.Note("a step has a corrected input, and its retries replace only the fields that the upgrade changes")
		}
		if mixes := newInput && e.function == nil && t.open() && p.mixInputs(types.RepairSameKey, e, t); !mixes {
			p.keep(e, t)
		}
	})
}

// discardKeptSignals lists the signals that State.discardSignals deletes if the input changes.
func (p *repairPlanner) discardKeptSignals(e *execution, prefix string) {
	for _, m := range p.s.messagesOf(e) {
		if m.list == inboxSignals && strings.HasPrefix(m.name, prefix) {
			p.Add(types.RepairDiscard, effects.Subject{PlannedCall: types.PlannedCall{Ref: m.name}, Name: m.name, Definition: p.s.planOf(e).Name}, false)
		}
	}
}
