package explain

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ExecutionAndTasks explains an execution and its open tasks. The parameter most limits the number of tasks, and the
// result reports whether any were omitted.
func (x *Explainer) ExecutionAndTasks(e *state.Execution, most int) (more bool) {
	from := len(x.Reasons)
	x.Execution(e)
	if e.Status.Terminal() || e.RevivalQueued() && e.OpenAll == 0 {
		return false
	}
	held := len(x.Reasons) > from
	from = len(x.Reasons)
	open, more := x.tasks(e, most)
	if more || held || !waitsForItself(x.Reasons[from:], x.depth) {
		return more
	}
	if found, all := x.forks(e); found || !all {
		return !all
	}
	x.at, x.ref = types.TaskID{Exec: e.ID}, ""
	if open == 0 {
		x.say(WhyFault, "The execution has no open task and cannot make progress. This is a bug in Pawl; please report it.")
		return false
	}
	x.add(Reason{Kind: WhyStuck, Count: open, Text: "The execution is stuck: its open tasks wait for each other or for steps that will never run. " +
		"Skip a step, jump to one, or terminate the execution."})
	return false
}

// tasks explains up to most of an execution's open tasks.
func (x *Explainer) tasks(e *state.Execution, most int) (open int, more bool) {
	if e.Function != nil {
		return x.functionTasks(e, most)
	}
	for t := range x.S.RecordsOf(e, 1) {
		if open == int(e.OpenAll) && !e.Uncounted() {
			return open, false
		}
		if len(x.Reasons) >= MaxReasons || !x.spend() {
			return open, true
		}
		if render.EffectiveStatus(e, t).Terminal() {
			continue
		}
		if open == most {
			return open, true
		}
		open++
		x.Task(e, t)
	}
	return open, false
}

// forks says which forks are still to begin branches. It reports whether there is one,
// and whether all records were looked at.
func (x *Explainer) forks(e *state.Execution) (found, all bool) {
	for t := range x.S.RecordsOf(e, 1) {
		if !x.spend() {
			return found, false
		}
		if n := x.S.NodeOf(e, t.Node); t.Status == types.TaskStatusCompleted && flow.HasUnexpandedBranches(t, n) {
			x.at, x.ref = t.ID, render.VisibleRef(x.S, t)
			x.expanding(t, n)
			found = true
		}
	}
	return found, true
}

// waitsForItself says whether all tasks of one depth wait for others of their execution.
func waitsForItself(list []Reason, depth int) bool {
	for _, r := range list {
		switch r.Kind {
		case WhyMembers, WhyNever, WhyIteration:
		default:
			if r.Depth == depth {
				return false
			}
		}
	}
	return true
}

// Execution adds the reasons that apply to an execution as a whole.
func (x *Explainer) Execution(e *state.Execution) {
	x.at, x.ref = types.TaskID{Exec: e.ID}, ""
	if e.Status.Terminal() {
		x.say(WhyEnded, "The execution is ", e.Status.String(), ".")
		if e.Sweep != state.SweepNone {
			x.add(Reason{Kind: WhyClosing, Count: int(e.OpenAll) + int(e.Ending), Text: command.Join("The server is canceling ",
				state.Plural(int(e.OpenAll), "open task", "open tasks"), " and ", state.Plural(int(e.Ending), "child execution", "child executions"), ".")})
		}
		return
	}
	switch {
	case e.Faulted:
		x.say(WhyFault, "An internal error paused the execution. Resume it to try again.")
	case e.Status == types.Paused:
		x.say(WhyPaused, "The execution is paused. Running tasks can finish, but no new task is scheduled until you resume it.")
	}
	if e.Counted {
		x.say(WhyClosing, "The parent execution has ended, so this execution is about to be terminated.")
	}
	if e.Compensating() {
		x.compensating(e)
	}
	agenda := x.S.Agenda.Len()
	switch {
	case registry.AwaitsSchemaCheck(x.S, e):
		q, _ := x.S.Questions.Get(types.TaskID{Exec: e.ID})
		x.say(WhySchema, "The execution's ", registry.PendingExecutionCheck(x.S, e, q).What, " is being validated against its schema.")
	case e.RevivalQueued():
		x.queued(e)
	case e.Sweep != state.SweepNone:
		x.add(Reason{Kind: WhySweep, Count: agenda, Text: "The server is updating the execution's tasks after an operation such as a retry. The execution continues afterwards."})
	case e.Advancing:
		x.add(Reason{Kind: state.WhyAgenda, Count: agenda, Text: command.Join("The execution is advancing in several batches. ", backlog(agenda))})
	case e.Delayed():
		x.startDelay(e)
	case e.NextSerial == 1 && !e.Ended && !e.Faulted:
		x.add(Reason{Kind: state.WhyAgenda, Count: agenda, Text: command.Join("The execution is about to start. ", backlog(agenda))})
	}
}

func backlog(n int) string {
	return command.Join("The server's work queue holds ", state.Plural(n, "item", "items"), ".")
}

func (x *Explainer) startDelay(e *state.Execution) {
	r := Reason{Kind: WhyStartDelay, Text: "The start delay has ended. The execution begins as soon as it can run."}
	if method := e.Options().StagedBy.Exec; e.IsStaged() {
		r.Of, r.Text = []types.TaskID{{Exec: method}}, command.Join("A strict method has detached this execution. It can begin when call ", method.String(), " completes, and is discarded otherwise.")
	} else if at := e.Options().BeginAt; at > x.S.Now {
		r.Until, r.Text = at, command.Join("The execution's start delay ends", x.in(at), ". `pawl execution reset-callbacks` ends the delay now.")
	}
	x.add(r)
}

// compensating explains an execution that will end after its compensations.
func (x *Explainer) compensating(e *state.Execution) {
	left := x.S.PendingCompensations(e)
	text := command.Join("The execution is compensating and will end as ", e.Saga.Status.String(), ". ")
	switch {
	case e.WaitsForEntity():
		x.entityLock(e)
	case e.OpenAll == 0 && dispatch.AtBarrier(x.S, e):
		text = command.Join(text, barrierText(x.S, e))
	case !x.S.HasCompensations(e):
		text = command.Join(text, "It has no compensations, but an ancestor or a policy waits for its running steps and children. ")
	case !e.Compensated() && e.OpenAll > 0:
		text = command.Join(text, "The compensations start when its running steps and children have ended. ")
	}
	if left > 0 {
		text = command.Join(text, state.Plural(left, "compensation is", "compensations are"), " pending. ")
	}
	if n := e.FailedCompensations() - int(e.Saga.Repeats) - x.S.CountCompensations(e, e.Saga.UnstartedRange(e.Status)); n > 0 {
		text = command.Join(text, state.Plural(n, "compensation has", "compensations have"), " failed. ")
	}
	if e.Saga.Reason != "" {
		text = command.Join(text, "Cause: ", e.Saga.Reason)
	}
	x.add(Reason{Kind: WhyCompensating, Count: left, Text: strings.TrimSuffix(text, " ")})
}

// barrierText names the work that an execution without open tasks waits for.
func barrierText(s *state.State, e *state.Execution) string {
	lease := dispatch.LastRevoked(s, e)
	switch wait := dispatch.DurationText(max(0, lease.Expires-s.Now)); {
	case e.LiveChildren > 0:
		return command.Join("It waits for the end of execution ", liveDescendant(s, e).String(), ", which a step has started. ")
	case lease.Task.IsZero():
		return command.Join("It waits up to ", wait, " for the leases of tasks that their workers may still be running. ")
	default:
		return command.Join("It waits up to ", wait, " for the lease of task ", lease.Task.String(), ", which its worker may still be running. ")
	}
}

// liveDescendant returns a descendant of e that has not ended.
func liveDescendant(s *state.State, e *state.Execution) types.ExecID {
	for k := range s.ByParent.From(state.ParentKey{Parent: e.ID}) {
		switch c, ok := s.Find(k.Exec); {
		case k.Parent != e.ID:
			return e.ID
		case !ok || !c.Live:
		case c.Status.Terminal():
			return liveDescendant(s, c)
		default:
			return c.ID
		}
	}
	return e.ID
}

// Notes adds the unread messages and the failure workflow of an execution.
func (x *Explainer) Notes(e *state.Execution) {
	x.at, x.ref = types.TaskID{Exec: e.ID}, ""
	if n := x.S.Unread(e) - x.S.KeptSignals(e.ID); n > 0 {
		next := "The next PULL_WORKFLOW_MESSAGES task receives unread messages."
		if e.Function != nil {
			next = "The function receives each of these signals when it waits for that name."
		}
		if e.Status.Terminal() && e.ForwardOnly() {
			next = "A new execution does not receive them."
		} else if e.Status.Terminal() {
			next = "Unread messages are kept for a retry, restart or rerun."
		}
		x.add(Reason{Kind: WhyUnreadMessages, Count: n, Text: command.Join("The execution has ", state.Plural(n, "unread message", "unread messages"), ". ", next)})
	}
	x.keptSignals(e)
	if e.ForwardOnly() {
		x.ForwardNotes(e)
	} else {
		x.unknownOutcomes(e)
	}
	x.cancellation(e)
	x.missingCompensations(e)
	l := e.Linked()
	switch {
	case l.FailureError != "":
		x.say(WhyFailureWorkflow, "The failure workflow did not start: ", l.FailureError, period(l.FailureError))
	case !l.FailureWorkflow.IsZero() && e.Status.Terminal():
		x.add(Reason{Kind: WhyFailureWorkflow, Of: []types.TaskID{{Exec: l.FailureWorkflow}},
			Text: command.Join("Failure workflow ", command.Quote(l.FailureName), " (", l.FailureWorkflow.String(), ") was started for this execution.")})
	}
	if l.Truncated {
		x.add(Reason{Kind: WhyFailureWorkflow, Of: []types.TaskID{{Exec: l.Failed}}, Text: command.Join("Failed execution ", l.Failed.String(),
			" was too large for the input of this failure workflow. Omitted values are marked with ", command.Quote(render.OmittedKey), ".")})
	}
}

// unknownOutcomes adds the calls of earlier rounds whose outcome is unknown. A later round cannot recognize their repeats.
func (x *Explainer) unknownOutcomes(e *state.Execution) {
	r, l := Reason{Kind: WhyUnknownOutcome}, e.Linked()
	for _, c := range e.UncertainCalls().Newest {
		earlier := c.ID < l.ContinuedBelow || l.ContinuedBelow == 0 && l.HasContinued() && flow.InEarlierRound(x.S, e, c.ID)
		if c.Kind == state.UnknownOutcome && earlier {
			r.Count++
			r.Text = command.Truncate(c.Name)
		}
	}
	if r.Count > 0 {
		r.Text = command.Join("The function has continued with new input after ", state.Plural(r.Count, "call", "calls"), " with an unknown outcome, most recently ", command.Quote(r.Text),
			". A later round may have repeated that work with a new idempotency key. Ask the provider about the keys that `pawl execution get ", e.ID.String(), "` lists.")
		x.add(r)
	}
}

// keptSignals adds the signals that an execution keeps for its WAIT steps.
func (x *Explainer) keptSignals(e *state.Execution) {
	r := Reason{Kind: WhyKeptSignals, Count: x.S.KeptSignals(e.ID)}
	if r.Count == 0 {
		return
	}
	var list names
	for _, m := range function.MessagesOf(x.S, e) {
		if m.List == state.InboxSignals && !list.full() && !slices.Contains(r.Names, m.Name) && list.add(m.Name) {
			r.Names = append(r.Names, m.Name)
		}
	}
	next := "A step receives its oldest signal when it starts."
	if e.Status.Terminal() {
		next = "They are kept for a retry, restart or rerun."
	}
	r.Text = command.Join("The execution has ", state.Plural(r.Count, "early signal", "early signals"), " for ", list.text, ". ", next)
	x.add(r)
}

// period returns the period that a sentence needs, unless it is a question.
func period(sentence string) string {
	if strings.HasSuffix(sentence, "?") {
		return ""
	}
	return "."
}
