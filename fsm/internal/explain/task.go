package explain

import (
	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Task adds the reasons why a task waits.
func (x *Explainer) Task(e *state.Execution, t *state.Task) {
	x.at, x.ref = t.ID, render.VisibleRef(x.S, t)
	if st := render.EffectiveStatus(e, t); st.Terminal() {
		x.ended(e, t, st)
		return
	}
	first := len(x.Reasons)
	switch {
	case x.stalled(e, t), x.earlierCall(t):
	case t.Job != state.JobNone:
		x.job(t)
	case t.Place == state.PlaceReady:
		x.ready(t)
	case t.Place == state.PlaceDelayed:
		x.delayed(t)
	case t.Place == state.PlaceLeased:
		x.leased(e, t)
	case t.Place == state.PlaceParked:
		x.parked(e, t)
	default:
		x.waiting(e, t)
	}
	if e.IsCall(t) && first < len(x.Reasons) {
		x.Reasons[first].Location = x.S.CallOf(t).Call.Options().Forward.Location
	}
	if x.S.Questions.Has(t.ID) {
		x.say(WhySchema, "The task's output is being validated against its schema.")
	}
	if x.overdue(t.ID) {
		x.say(WhyHeld, "A timeout of the task has expired. It takes effect when the execution is resumed.")
	}
}

// ended is said of a record that is over, and of what has not come of it yet.
func (x *Explainer) ended(e *state.Execution, t *state.Task, st types.TaskStatus) {
	x.say(WhyEnded, "The task is ", st.String(), ".")
	n := x.S.NodeOf(e, t.Node)
	switch {
	case e.Status.Terminal(), e.Compensating():
	case flow.HasUnexpandedBranches(t, n):
		x.expanding(t, n)
	case !t.PassedOn && !t.Retried && t.ID.Serial >= e.Jumped:
		x.say(WhyHeld, "The next task will be scheduled when the execution continues.")
	}
}

// job is said of a record that waits for work of the server itself.
func (x *Explainer) job(t *state.Task) {
	what := "script evaluation"
	switch t.Job {
	case state.JobJq:
		what = "jq evaluation"
	case state.JobTime:
		what = "time zone lookup"
	case state.JobRecall:
		what = "archive lookup"
	}
	r := Reason{Kind: WhyJob, Queue: t.Job.Queue(), Count: int(t.Grants)}
	if t.Place != state.PlaceLeased {
		r.Text = command.Join("The task is waiting for its ", what, ".")
		x.add(r)
		x.ready(t)
		return
	}
	r.Until = dispatch.PostponeTask(x.S, t, dispatch.Deadline{At: max(t.Granted+state.OwnLease, x.S.NoExpiryBefore), What: dispatch.DueLease})
	r.Text = command.Join("Node ", t.Holder.Node.String(), " is running the ", what, " (attempt ", command.Itoa(int64(t.Grants)), " of ", command.Itoa(state.MaxTries),
		"). The attempt times out", x.in(r.Until), ".")
	x.add(r)
	x.due(r.Until)
}

// awaitsTool reports whether a CALL_MCP_TOOL task has received the handle of a tool that is still running.
func (x *Explainer) awaitsTool(t *state.Task) bool {
	if x.S.NodeOf(x.S.ExecOf(t), t.Node).Type != "CALL_MCP_TOOL" {
		return false
	}
	_, ok := expr.Get(t.Output.Bytes(), def.ToolHandleOutput)
	return ok
}

// delayed is said of a record that becomes ready, or acts, at a time.
func (x *Explainer) delayed(t *state.Task) {
	r := Reason{Kind: WhyDelayed, Until: t.Ready, Text: "The task's start delay ends"}
	switch {
	case x.S.NodeOf(x.S.ExecOf(t), t.Node).Called == def.CallSend:
		r.Text = "The receiver is busy with another operation. The signal is sent"
	case t.Callback > 0 && x.awaitsTool(t):
		r.Kind, r.Text = WhyCallback, command.Join(def.ToolWaitWarning, " The task asks for the result again")
	case t.Callback > 0 && t.Updated != 0:
		r.Kind, r.Text = WhyCallback, command.Join("The worker asked for a callback after ", command.Itoa(t.Callback), " s. The task becomes ready")
	case t.Polls == 0 && t.Retry > 0, x.S.Stalled.Has(t.ID):
		r.Kind, r.Text = WhyBackoff, command.Join("The task is waiting to be retried. Attempt ", command.Itoa(int64(t.Retry)+1), " becomes ready")
	case t.Polls > 0 || t.StartDelay == 0:
		r.Text = "The queue holds too many task types with limits. The task is checked again"
	}
	if q, ok := x.S.Queues.Get(t.Queue); ok {
		r.Queue = q.Name
	}
	r.Text = command.Join(r.Text, x.in(t.Ready), ".")
	if t.InRetryDelay() && x.S.ExecOf(t).ForwardOnly() {
		r = r.withParts(TextParts{Summary: r.Text, LastError: t.Reason, HasRun: true}, advice.Join(state.AdviseRetry(t.ID.Exec).If("the delay should end"), " ends the delay.", x.keyWarning(t)))
	} else if t.InRetryDelay() {
		r.Text = command.Join(r.Text, " `pawl execution retry-now` ends the delay.")
	}
	x.add(r)
	x.due(t.Ready)
}

// leased is said of a task that a worker is at.
func (x *Explainer) leased(e *state.Execution, t *state.Task) {
	r := Reason{Kind: WhyLeased, Text: command.Join(workerName(t.Worker), " is running the task (lease ", t.Lease.String(), ", node ", t.Holder.Node.String(), ").")}
	if q, ok := x.S.Queues.Get(t.Queue); ok {
		r.Queue = q.Name
	}
	at, what := x.limit(e, t)
	switch {
	case at != 0:
		r.Until = at
		r.Text = command.Join(r.Text, " ", what, x.in(at), ".")
	case t.Due.At == 0 && !x.overdue(t.ID):
		r.Text = command.Join(r.Text, " The task has no timeout.")
	}
	if e.ForwardOnly() && e.IsCall(t) {
		r = x.withAttemptAge(e, t, r)
	}
	x.add(r)
	if at != 0 {
		x.due(at)
	}
}

// workerName names a worker at the start of a sentence.
func workerName(name string) string {
	if name == "" {
		return "A worker"
	}
	return command.Join("Worker ", command.Quote(name))
}

// limit is when the first of a record's time limits ends it, and which; 0 for none.
func (x *Explainer) limit(e *state.Execution, t *state.Task) (at types.Millis, what string) {
	if t.Due.At == 0 {
		return 0, ""
	}
	n := x.S.NodeOf(e, t.Node)
	list, count := dispatch.Deadlines(x.S, t, n, build.TypeOfTask(x.S, t, n))
	var first dispatch.Deadline
	for _, d := range list[:count] {
		if first.At == 0 || d.At < first.At {
			first = d
		}
	}
	switch {
	case first.At == 0:
		return 0, ""
	case first.What == dispatch.DueResponse:
		what = "The response timeout expires"
	case first.What == dispatch.DueShortLease:
		what = "Without a heartbeat from that worker, the lease expires"
	case first.What == dispatch.DueProgress:
		what = "Without a checkpoint, the attempt times out"
	case first.What == dispatch.DueAttempt:
		what = "The attempt times out"
	case first.What == dispatch.DueLease:
		what = "Without a heartbeat from that node, the lease expires"
	default:
		what = "The total timeout for all attempts expires"
	}
	if first.Postponed {
		what = command.Join("An outage of the cluster has postponed the deadline. ", what)
	}
	return max(first.At, t.Due.At), what // a limit that became shorter is noticed when its timer fires
}

// due adds that a time has come, and that nothing but an entry is missing.
func (x *Explainer) due(at types.Millis) {
	if at > x.S.Now {
		return
	}
	last := &x.Reasons[len(x.Reasons)-1]
	if last.Task == x.at && last.Until == at {
		last.Until = 0
	}
	if !x.overdue(x.at) { // else it waits for more than that
		x.say(WhyDue, "The task's timer has expired and will be processed shortly.")
	}
}

// overdue says whether a time limit of a record has passed that is judged on resume.
func (x *Explainer) overdue(id types.TaskID) bool {
	return x.S.Held.Has(state.HeldKey{Exec: id.Exec, List: state.HeldOverdue, Serial: id.Serial})
}

// parked is said of the record that stands for an execution's first.
func (x *Explainer) parked(e *state.Execution, t *state.Task) {
	if !x.notBegun(e, t) {
		x.queued(e)
	}
}

// notBegun says of a record that has just been made that its execution has to go on
// first, if so.
func (x *Explainer) notBegun(e *state.Execution, t *state.Task) bool {
	if !x.S.Held.Has(state.HeldKey{Exec: e.ID, List: state.HeldBatch, Serial: t.ID.Serial}) {
		return false
	}
	x.say(WhyHeld, "The task was just scheduled. It starts when the execution continues.")
	return true
}

// waiting is said of a record that waits for something other than a worker.
func (x *Explainer) waiting(e *state.Execution, t *state.Task) {
	if x.notBegun(e, t) {
		return
	}
	n := x.S.NodeOf(e, t.Node)
	switch {
	case t.Suspended:
		x.suspended(e)
		return
	case n.Called == def.CallRequest, n.Called == def.CallCallback:
		x.reception(t, n)
		return
	case n.Called == def.CallSleep:
		x.calledWait(t, "")
		return
	case n.Called == def.CallSignal:
		x.calledWait(t, n.Name)
		return
	}
	switch n.Kind {
	case def.SubWorkflow:
		x.child(t)
	case def.Human:
		x.say(WhyUpdate, "The task is waiting for a person to complete it.")
	case def.AwaitWebhook:
		x.webhook(e, t)
	case def.Inline, def.Lambda, def.Jq:
		if !x.S.Questions.Has(t.ID) {
			x.lost(e)
		}
	case def.Call:
		x.say(WhyUpdate, "The call was made. The task is waiting for an external update (asyncComplete).")
	case def.Request:
		x.request(e, t)
	case def.PullMessages:
		x.say(WhyMessage, "The task is waiting for a message. Send one with `pawl execution message`.")
	case def.StartWorkflow, def.TerminateWorkflow, def.UpdateTask:
		if x.S.Held.Has(state.HeldKey{Exec: e.ID, List: state.HeldExpand, Serial: t.ID.Serial}) {
			x.say(WhyHeld, "The task will run when the execution is resumed.")
			return
		}
		x.say(state.WhyAgenda, "The task is about to run.")
	case def.ExclusiveJoin:
		x.exclusive(e, t, n)
	case def.Join:
		x.join(e, t, n)
	case def.DoWhile:
		x.loop(e, t)
	case def.Wait, def.Yield:
		x.wait(t)
	default:
		x.lost(e)
	}
}

// webhook is said of a WAIT_FOR_WEBHOOK.
func (x *Explainer) webhook(e *state.Execution, t *state.Task) {
	if l, _ := state.SubscriptionOf(t.Input.Bytes()); l.Paths == "" {
		x.say(WhyUpdate, "The task is waiting for an external update. No webhook can complete it, because its input has no \"matches\".")
		return
	}
	matches, _ := expr.Get(render.Masked(x.S, e, t.Input.Bytes()), "matches")
	x.say(WhyWebhook, "The task is waiting for a webhook that matches ", string(matches), ", or for an external update.")
}

// wait is said of a WAIT or YIELD.
func (x *Explainer) wait(t *state.Task) {
	switch {
	case t.Ready == 0:
		x.say(WhySignal, "The task is waiting for a signal or an external update.")
	default:
		x.add(Reason{Kind: WhyTimer, Until: t.Ready, Text: command.Join("The wait ends", x.in(t.Ready), ". A signal ends it earlier.")})
		x.due(t.Ready)
	}
}

// child is said of the record of an execution below, and then what that waits for.
func (x *Explainer) child(t *state.Task) {
	c, ok := x.S.Find(t.Child)
	of := []types.TaskID{{Exec: t.Child}}
	switch {
	case t.Child.IsZero():
		x.lost(x.S.ExecOf(t))
	case !ok:
		x.add(Reason{Kind: state.WhyAgenda, Of: of, Text: command.Join("Child execution ", t.Child.String(), " was deleted. The task is about to end.")})
	case c.Status.Terminal():
		x.add(Reason{Kind: state.WhyAgenda, Of: of, Text: command.Join("Child execution ", t.Child.String(), " is ", c.Status.String(),
			". The task is about to receive the result, or the child is about to be retried.")})
	default:
		x.add(Reason{Kind: WhyChild, Of: of, Count: int(c.OpenAll), Text: command.Join("The task is waiting for child execution ", t.Child.String(), " (",
			x.S.PlanOf(c).Name, "), which is ", c.Status.String(), ".")})
		x.below(c)
	}
}

// below says what an execution below waits for, as far as that is told.
func (x *Explainer) below(c *state.Execution) {
	if x.depth == MaxDepth {
		return
	}
	at, ref := x.at, x.ref
	x.depth++
	x.ExecutionAndTasks(c, maxBelow)
	x.depth--
	x.at, x.ref = at, ref
}

// lost is said of a record that nothing will move but what holds its execution up.
func (x *Explainer) lost(e *state.Execution) {
	if flow.MayRun(x.S, e) {
		x.say(WhyFault, "The task cannot make progress. This is a bug in Pawl; please report it.")
		return
	}
	x.say(WhyHeld, "The task will proceed when the execution continues.")
}
