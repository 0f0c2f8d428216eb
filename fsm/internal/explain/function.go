package explain

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// functionTasks explains the task of a function and up to most of its open calls.
func (x *Explainer) functionTasks(e *state.Execution, most int) (open int, more bool) {
	if fn, ok := x.S.FunctionTask(e); ok && fn.Open() {
		x.Task(e, fn)
		open++
	}
	if int(e.OpenAll) > open || e.Uncounted() {
		calls := x.openCalls(e, most)
		if stalled, ok := x.S.StalledTask(e); ok && e.IsCall(stalled) { // first, so that many open calls cannot hide it
			calls = slices.Insert(slices.DeleteFunc(calls, func(t *state.Task) bool { return t.ID == stalled.ID }), 0, stalled)
		}
		for _, t := range calls {
			x.Task(e, t)
			open++
		}
	}
	return open, open < int(e.OpenAll) && !e.Uncounted()
}

// suspended explains a function that waits for its calls without a worker.
func (x *Explainer) suspended(e *state.Execution) {
	r := Reason{Kind: WhyCalls, Count: int(e.Open) - 1}
	if r.Count == 0 { // the results are held until the execution continues
		x.lost(e)
		return
	}
	var list names
	for _, t := range x.openCalls(e, MaxNamed+1) {
		if list.add(t.Ref) {
			r.Of, r.Names = append(r.Of, t.ID), append(r.Names, t.Ref)
		}
	}
	r.Text = command.Join("The function is suspended and uses no worker. It continues when one of its open calls ends: ", list.text, ".")
	x.add(r)
}

// openCalls returns up to most open calls, oldest first. It searches from the end, where they usually are.
func (x *Explainer) openCalls(e *state.Execution, most int) (open []*state.Task) {
	left := int(e.OpenAll)
	for id, t := range x.S.Tasks.Before(types.TaskID{Exec: e.ID, Serial: 1<<32 - 1}) {
		if id.Exec != e.ID || len(open) == most || !x.spend() {
			break
		}
		if t.Open() && e.IsCall(t) && !x.S.Hides(e, id.Serial) {
			open = append([]*state.Task{t}, open...)
			if left--; left == 1 && !e.Uncounted() && x.functionIsOpen(e) {
				break
			}
		}
	}
	return open
}

func (x *Explainer) functionIsOpen(e *state.Execution) bool {
	fn, ok := x.S.FunctionTask(e)
	return ok && fn.Open()
}

// earlierCall explains a call that waits in CallOrder, and reports whether t is one.
func (x *Explainer) earlierCall(t *state.Task) bool {
	k, progress := flow.CallOrderOf(x.S, t)
	if progress == state.CallQueued {
		first, _ := x.S.FirstCallTo(k)
		x.add(Reason{Kind: WhyCalls, Count: 1, Of: []types.TaskID{first.Task}, Text: "The call starts when the earlier calls to the same target have been delivered."})
	}
	return progress == state.CallQueued
}

// calledWait explains a sleep, or a wait for a signal, of a function.
func (x *Explainer) calledWait(t *state.Task, signal string) {
	if signal != "" {
		x.addTimedWait(t, Reason{Kind: WhySignal, Names: []string{signal},
			Text: command.Join("The function is waiting for the signal ", command.Quote(signal), ". Send it with `pawl execution signal`.")})
		return
	}
	x.add(Reason{Kind: WhyTimer, Until: t.Ready, Text: command.Join("The function sleeps. The timer fires", x.in(t.Ready), ".")})
	if t.Ready != 0 {
		x.due(t.Ready)
	}
}

// addTimedWait adds the reason of a wait for data, with its timeout if it has one.
func (x *Explainer) addTimedWait(t *state.Task, r Reason) {
	switch at, sender := dispatch.WaitDeadline(x.S, t); {
	case sender != nil:
		r.Text = command.Join(r.Text, " Its timeout stands still until ", command.Quote(sender.Ref), " can send the URL.")
	case at != 0:
		r.Until, r.Text = at, command.Join(r.Text, " The wait times out", x.in(at), ".")
	}
	if x.add(r); r.Until != 0 {
		x.due(r.Until)
	}
}

// reception explains a function's wait for a request or a callback.
func (x *Explainer) reception(t *state.Task, n *def.Node) {
	r := Reason{Kind: WhyRequest, Names: []string{n.Name},
		Text: command.Join("The function is waiting for the request ", command.Quote(n.Name), ". Send it with `pawl execution request`.")}
	if c := x.S.CallOf(t).Call.Reception; n.Called == def.CallCallback {
		r.Kind, r.Names, r.Count = WhyCallbackURL, []string{t.Ref}, len(c.Tokens)
		r.Text = command.Join("The function is waiting for a POST to a callback URL; ", state.Plural(r.Count, "URL was", "URLs were"),
			" issued. To complete it manually, use `pawl execution signal --ref ", t.Ref, "`.")
		if last := len(c.Rejections) - 1; last >= 0 {
			r.Text = command.Join(r.Text, " The last body was rejected: ", c.Rejections[last].Reason, ".")
		}
	}
	x.addTimedWait(t, r)
}

// request explains the step of a request.
func (x *Explainer) request(e *state.Execution, t *state.Task) {
	k, p, delivered := function.PendingRequestOf(x.S, e)
	switch {
	case !delivered && x.S.Held.Has(state.HeldKey{Exec: e.ID, List: state.HeldExpand, Serial: t.ID.Serial}):
		x.say(WhyHeld, "The request will be delivered when it is resumed.")
		return
	case !delivered:
		x.say(state.WhyAgenda, "The request is about to be delivered.")
		return
	}
	target, _ := x.S.Executions.Get(k.Exec)
	name := command.Join("execution ", k.Exec.String(), " of function ", command.Quote(x.S.PlanOf(e).RequestTo), ", which is ", target.Status.String())
	r := Reason{Kind: WhyRequest, Of: []types.TaskID{{Exec: k.Exec}}, Text: command.Join("The request has been read, and is waiting for the reply of ", name, ".")}
	if p.Wait == 0 {
		r.Count = x.S.Inbox.Rank(k) - x.S.Inbox.Rank(state.MessageKey(k.Exec, 0))
		r.Text = command.Join("The request is unread at position ", command.Itoa(int64(r.Count)+1), " in the inbox of ", name, ".")
	}
	if target.Delayed() {
		r.Text = command.Join(r.Text, " That execution is waiting for the end of its start delay.")
	}
	if e.Parent.Exec == k.Exec {
		r.Text = command.Join(r.Text, " That execution has sent the request itself, so only another of its branches can answer.")
	}
	x.add(r)
}

// stalled explains a stalled task. It reports whether the task is inactive or waits for its next retry, which needs no further
// explanation. Reason.Until is set only for a retry. The quick retries after a code mismatch do not count, nor does
// a stopping function, because both may continue without a deployment.
func (x *Explainer) stalled(e *state.Execution, t *state.Task) (inBackoff bool) {
	count := t.Stalls()
	switch {
	case e.ForwardOnly() && x.S.Stalled.Has(t.ID):
		return x.forwardStall(e, t)
	case t.IsParkedCall():
		x.parkedCall(e, t)
		return true
	case t.IsHeld():
		x.say(WhyHeld, "The retry of this call is held until a worker replays the function and its code reaches the call. Otherwise the call does not run again.")
		return true
	case t.IsLinked():
		original := function.OriginalOf(x.S, e, t)
		x.add(Reason{Kind: WhyCalls, Count: 1, Of: []types.TaskID{original.ID}, Text: command.Join("The call is the same work as ", command.Quote(original.Ref), ", and waits for its outcome.")})
		return true
	case x.S.Stalled.Has(t.ID):
	case e.IsFunctionTask(t) && t.InRetryDelay() && x.S.TaskAt(e, t.RetriedOf).Status == types.TaskStatusFailed: // from before Stalls
		count = t.Retry - e.RetryBase(t)
	default:
		return false
	}
	r := Reason{Kind: WhyStalled, Count: int(count), Text: "The function is stalled"}
	if e.IsCall(t) {
		r.Text = command.Join("The function is stalled at ", command.Quote(t.Ref))
	}
	if t.Place == state.PlaceDelayed && t.Ready-t.Scheduled >= state.MinStallBackoff && !e.Stopping() {
		r.Until, r.Text = t.Ready, command.Join(r.Text, ", and is tried again", x.in(t.Ready))
	}
	r = r.saying(r.Text, ". ", x.stallAdvice(e, t), t.Reason)
	if q, ok := x.S.Queues.Get(t.Queue); ok {
		r.Queue = q.Name
	}
	x.add(r)
	if r.Until != 0 {
		x.due(t.Ready)
	}
	return r.Until != 0
}

// parkedCall explains a parked call. It is the only stall with Reason.Names, which has the call's reference name.
func (x *Explainer) parkedCall(e *state.Execution, t *state.Task) {
	if x.S.ParkedClassOf(t) != state.ParkedFailure {
		x.add(Reason{Kind: WhyStalled, Names: []string{t.Ref}, Text: command.Join("The function is stalled at a parked call. ", x.terminationCaveat(e, t), t.Reason)})
		return
	}
	selection := command.Join(" --execution ", e.ID.String(), " --call ", command.Quote(t.Ref))
	advice := command.Join("Run it again with `pawl task parked resume", selection, "`, or use `fail` or `complete`.")
	if x.S.TaskAt(e, t.RetriedOf).ParkingRole() == state.UnusableResult {
		advice = command.Join("The step has run, but its result cannot be stored. Supply it with `pawl task parked complete", selection,
			" --result JSON`; `resume` runs the step again.")
	}
	x.add(Reason{Kind: WhyStalled, Count: int(t.Retry), Names: []string{t.Ref},
		Text: command.Join("The function is stalled at ", command.Quote(t.Ref), ", which is parked. ", advice, " Last error: ", t.Reason)})
}

// forcedCancelAdvice returns advice for a canceled function whose code waits for a worker. It is empty otherwise.
func (x *Explainer) forcedCancelAdvice(e *state.Execution) advice.Text {
	if fn, ok := x.S.FunctionTask(e); !ok || !e.ForwardOnly() || e.Stopping() || fn.Place != state.PlaceReady {
		return advice.Text{}
	}
	return advice.Join(" If its code was removed, run only the compensations with ", state.AdviseForcedCancel(e.ID).If("its code was removed"), ".")
}
