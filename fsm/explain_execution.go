package fsm

import "strings"

// ExplainExecution says what an execution waits for, and whether it is known. An
// execution that has not ended has at least one reason, unless it is too large to tell.
func (v View) ExplainExecution(id ExecID) (Explanation, bool) {
	e, ok := stateOf(v).find(id)
	if !ok {
		return Explanation{}, false
	}
	x := explainer{s: stateOf(v), left: maxExplainSteps}
	more := x.whole(e, maxReasons)
	x.notes(e)
	return Explanation{Status: e.status, Reasons: x.out, More: more}, true
}

// notes adds the unread messages and the failure workflow of an execution.
func (x *explainer) notes(e *execution) {
	x.at, x.ref = TaskID{Exec: e.id}, ""
	if n := x.s.unread(e) - x.s.keptSignals(e.id); n > 0 {
		next := "The next PULL_WORKFLOW_MESSAGES task receives unread messages."
		if e.function != nil {
			next = "The function receives each of these signals when it waits for that name."
		}
		if e.status.Terminal() {
			next = "Unread messages are kept for a retry, restart or rerun."
		}
		x.add(Reason{Kind: WhyUnreadMessages, Count: n, Text: join("The execution has ", plural(n, "unread message", "unread messages"), ". ", next)})
	}
	x.keptSignals(e)
	if e.function != nil && e.canceled() {
		x.say(WhyCanceling, "The execution was canceled. It ends after its running steps and its compensations.")
	} else if e.hasDeferredCancel() && !e.canceling() {
		x.say(WhyCanceling, "The cancellation is deferred, because this strict method has an effect without a compensation. ",
			"The method finishes unless it waits for a timer or a message. `pawl execution cancel --force` interrupts it.")
	}
	l := e.linked()
	switch {
	case l.failureError != "":
		x.say(WhyFailureWorkflow, "The failure workflow did not start: ", l.failureError, period(l.failureError))
	case !l.failureWorkflow.IsZero() && e.status.Terminal():
		x.add(Reason{Kind: WhyFailureWorkflow, Of: []TaskID{{Exec: l.failureWorkflow}},
			Text: join("Failure workflow ", quote(l.failureName), " (", l.failureWorkflow.String(), ") was started for this execution.")})
	}
	if l.truncated {
		x.add(Reason{Kind: WhyFailureWorkflow, Of: []TaskID{{Exec: l.failed}}, Text: join("Failed execution ", l.failed.String(),
			" was too large for the input of this failure workflow. Omitted values are marked with ", quote(omittedKey), ".")})
	}
}

// period returns the period that a sentence needs, unless it is a question.
func period(sentence string) string {
	if strings.HasSuffix(sentence, "?") {
		return ""
	}
	return "."
}

// NewestTask is the task that a reference name stands for in an execution: the newest
// open one, else the newest. The suffix of an iteration may be given.
func (v View) NewestTask(id ExecID, ref string) (TaskID, bool) {
	e, ok := stateOf(v).find(id)
	if !ok {
		return TaskID{}, false
	}
	if t, open := stateOf(v).openByRef(e, ref); open {
		return t.id, true
	}
	t, made := stateOf(v).byRef(e, ref, func(*task) bool { return true })
	if !made {
		return TaskID{}, false
	}
	return t.id, true
}

// whole says what an execution waits for as a whole, then up to most of its open tasks.
// It reports whether there are more.
func (x *explainer) whole(e *execution, most int) (more bool) {
	from := len(x.out)
	x.execution(e)
	if e.status.Terminal() || e.revivalQueued() && e.openAll == 0 {
		return false
	}
	held := len(x.out) > from
	from = len(x.out)
	open, more := x.tasks(e, most)
	if more || held || !waitsForItself(x.out[from:], x.depth) {
		return more
	}
	if found, all := x.forks(e); found || !all {
		return !all
	}
	x.at, x.ref = TaskID{Exec: e.id}, ""
	if open == 0 {
		x.say(WhyFault, "The execution has no open task and cannot make progress. This is a bug in Pawl; please report it.")
		return false
	}
	x.add(Reason{Kind: WhyStuck, Count: open, Text: "The execution is stuck: its open tasks wait for each other or for steps that will never run. " +
		"Skip a step, jump to one, or terminate the execution."})
	return false
}

// tasks explains up to most of an execution's open tasks.
func (x *explainer) tasks(e *execution, most int) (open int, more bool) {
	if e.function != nil {
		return x.functionTasks(e, most)
	}
	for t := range x.s.recordsOf(e, 1) {
		if open == int(e.openAll) && !e.uncounted() {
			return open, false
		}
		if len(x.out) >= maxReasons || !x.spend() {
			return open, true
		}
		if effective(e, t).Terminal() {
			continue
		}
		if open == most {
			return open, true
		}
		open++
		x.task(e, t)
	}
	return open, false
}

// forks says which forks are still to begin branches. It reports whether there is one,
// and whether all records were looked at.
func (x *explainer) forks(e *execution) (found, all bool) {
	for t := range x.s.recordsOf(e, 1) {
		if !x.spend() {
			return found, false
		}
		if n := x.s.nodeOf(e, t.node); t.status == TaskStatusCompleted && unexpanded(t, n) {
			x.at, x.ref = t.id, visibleRef(x.s, t)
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

// execution is said of an execution as a whole: what holds up all of it.
func (x *explainer) execution(e *execution) {
	x.at, x.ref = TaskID{Exec: e.id}, ""
	if e.status.Terminal() {
		x.say(WhyEnded, "The execution is ", e.status.String(), ".")
		if e.sweep != sweepNone {
			x.add(Reason{Kind: WhyClosing, Count: int(e.openAll) + int(e.ending), Text: join("The server is canceling ",
				plural(int(e.openAll), "open task", "open tasks"), " and ", plural(int(e.ending), "child execution", "child executions"), ".")})
		}
		return
	}
	switch {
	case e.faulted:
		x.say(WhyFault, "An internal error paused the execution. Resume it to try again.")
	case e.status == Paused:
		x.say(WhyPaused, "The execution is paused. Running tasks can finish, but no new task is scheduled until you resume it.")
	}
	if e.counted {
		x.say(WhyClosing, "The parent execution has ended, so this execution is about to be terminated.")
	}
	if e.compensating() {
		x.compensating(e)
	}
	agenda := x.s.agenda.Len()
	switch {
	case x.s.asked(e):
		q, _ := x.s.questions.Get(TaskID{Exec: e.id})
		x.say(WhySchema, "The execution's ", x.s.checkOf(e, q).What, " is being validated against its schema.")
	case e.revivalQueued():
		x.queued(e)
	case e.sweep != sweepNone:
		x.add(Reason{Kind: WhySweep, Count: agenda, Text: "The server is updating the execution's tasks after an operation such as a retry. The execution continues afterwards."})
	case e.advancing:
		x.add(Reason{Kind: WhyAgenda, Count: agenda, Text: join("The execution is advancing in several batches. ", backlog(agenda))})
	case e.delayed():
		x.startDelay(e)
	case e.nextSerial == 1 && !e.ended && !e.faulted:
		x.add(Reason{Kind: WhyAgenda, Count: agenda, Text: join("The execution is about to start. ", backlog(agenda))})
	}
}

func backlog(n int) string {
	return join("The server's work queue holds ", plural(n, "item", "items"), ".")
}
