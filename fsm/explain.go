package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// Explain says what a task waits for: first what holds its whole execution up, then the
// task itself, then what the execution below it waits for. An open task has at least one
// reason. It gives none for a task that is not known.
func (v View) Explain(id TaskID) []Reason {
	t, ok := stateOf(v).findTask(id)
	if !ok {
		return nil
	}
	x := explainer{s: stateOf(v), left: maxExplainSteps}
	e := stateOf(v).execOf(t)
	if !effective(e, t).Terminal() {
		x.execution(e)
	}
	x.task(e, t)
	return x.out
}

// explainer gathers the reasons of one question.
type explainer struct {
	s     *State
	out   []Reason
	at    TaskID // what the next reason is said of
	ref   string
	depth int
	left  int // records and rows that may be looked at
}

func (x *explainer) add(r Reason) {
	if len(x.out) >= maxReasons {
		return
	}
	r.Task, r.Ref, r.Depth = x.at, x.ref, x.depth
	r.Text = cut(r.Text)
	x.out = append(x.out, r)
}

// say adds a reason that is no more than its text.
func (x *explainer) say(kind string, parts ...string) {
	x.add(Reason{Kind: kind, Text: join(parts...)})
}

// spend takes a step and says whether there was one left.
func (x *explainer) spend() bool {
	x.left--
	return x.left >= 0
}

// task says what one record waits for.
func (x *explainer) task(e *execution, t *task) {
	x.at, x.ref = t.id, visibleRef(x.s, t)
	if st := effective(e, t); st.Terminal() {
		x.ended(e, t, st)
		return
	}
	switch {
	case x.stalled(e, t), x.earlierCall(t):
	case t.job != jobNone:
		x.job(t)
	case t.place == placeReady:
		x.ready(t)
	case t.place == placeDelayed:
		x.delayed(t)
	case t.place == placeLeased:
		x.leased(e, t)
	case t.place == placeParked:
		x.parked(e, t)
	default:
		x.waiting(e, t)
	}
	if x.s.questions.Has(t.id) {
		x.say(WhySchema, "The task's output is being validated against its schema.")
	}
	if x.overdue(t.id) {
		x.say(WhyHeld, "A timeout of the task has expired. It takes effect when the execution is resumed.")
	}
}

// ended is said of a record that is over, and of what has not come of it yet.
func (x *explainer) ended(e *execution, t *task, st TaskStatus) {
	x.say(WhyEnded, "The task is ", st.String(), ".")
	n := x.s.nodeOf(e, t.node)
	switch {
	case e.status.Terminal(), e.compensating():
	case unexpanded(t, n):
		x.expanding(t, n)
	case !t.passedOn && !t.retried && t.id.Serial >= e.jumped:
		x.say(WhyHeld, "The next task will be scheduled when the execution continues.")
	}
}

// expanding is said of a fork whose branches have not all been begun.
func (x *explainer) expanding(t *task, n *def.Node) {
	all := len(n.Heads)
	if n.Kind == def.DynamicFork {
		all = int(t.width)
	}
	x.add(Reason{Kind: WhyAgenda, Count: all - int(t.done), Text: join(
		"Fork ", quote(visibleRef(x.s, t)), " has started ", itoa(int64(t.done)), " of ", itoa(int64(all)), " branches. The others will start automatically.")})
}

// delayed is said of a record that becomes ready, or acts, at a time.
func (x *explainer) delayed(t *task) {
	r := Reason{Kind: WhyDelayed, Until: t.ready, Text: "The task's start delay ends"}
	switch {
	case x.s.nodeOf(x.s.execOf(t), t.node).Called == def.CallSend:
		r.Text = "The receiver is busy with another operation. The signal is sent"
	case t.callback > 0 && t.updated != 0:
		r.Kind, r.Text = WhyCallback, join("The worker asked for a callback after ", itoa(t.callback), " s. The task becomes ready")
	case t.polls == 0 && t.retry > 0, x.s.stalled.Has(t.id):
		r.Kind, r.Text = WhyBackoff, join("The task is waiting to be retried. Attempt ", itoa(int64(t.retry)+1), " becomes ready")
	case t.polls > 0 || t.startDelay == 0:
		r.Text = "The queue holds too many task types with limits. The task is checked again"
	}
	if q, ok := x.s.queues.Get(t.queue); ok {
		r.Queue = q.name
	}
	r.Text = join(r.Text, x.in(t.ready), ".")
	if t.inRetryDelay() {
		r.Text = join(r.Text, " `pawl execution retry-now` ends the delay.")
	}
	x.add(r)
	x.due(t.ready)
}

// in says when a time comes.
func (x *explainer) in(at Millis) string {
	if at <= x.s.now {
		return " now"
	}
	return join(" in ", spanText(at-x.s.now))
}

// due adds that a time has come, and that nothing but an entry is missing.
func (x *explainer) due(at Millis) {
	if at > x.s.now {
		return
	}
	last := &x.out[len(x.out)-1]
	if last.Task == x.at && last.Until == at {
		last.Until = 0
	}
	if !x.overdue(x.at) { // else it waits for more than that
		x.say(WhyDue, "The task's timer has expired and will be processed shortly.")
	}
}

// leased is said of a task that a worker is at.
func (x *explainer) leased(e *execution, t *task) {
	r := Reason{Kind: WhyLeased, Text: join(workerName(t.worker), " is running the task (lease ", t.lease.String(), ", node ", t.holder.Node.String(), ").")}
	if q, ok := x.s.queues.Get(t.queue); ok {
		r.Queue = q.name
	}
	at, what := x.limit(e, t)
	switch {
	case at != 0:
		r.Until = at
		r.Text = join(r.Text, " ", what, x.in(at), ".")
	case t.due.at == 0 && !x.overdue(t.id):
		r.Text = join(r.Text, " The task has no timeout.")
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
	return join("Worker ", quote(name))
}

// overdue says whether a time limit of a record has passed that is judged on resume.
func (x *explainer) overdue(id TaskID) bool {
	return x.s.held.Has(heldKey{exec: id.Exec, list: heldOverdue, serial: id.Serial})
}

// limit is when the first of a record's time limits ends it, and which; 0 for none.
func (x *explainer) limit(e *execution, t *task) (at Millis, what string) {
	if t.due.at == 0 {
		return 0, ""
	}
	n := x.s.nodeOf(e, t.node)
	list, count := x.s.deadlines(t, n, x.s.typeOfTask(t, n))
	var first deadline
	for _, d := range list[:count] {
		if first.at == 0 || d.at < first.at {
			first = d
		}
	}
	switch {
	case first.at == 0:
		return 0, ""
	case first.what == dueResponse:
		what = "The response timeout expires"
	case first.what == dueShortLease:
		what = "Without a heartbeat from that worker, the lease expires"
	case first.what == dueProgress:
		what = "Without a checkpoint, the attempt times out"
	case first.what == dueAttempt:
		what = "The attempt times out"
	case first.what == dueLease:
		what = "Without a heartbeat from that node, the lease expires"
	default:
		what = "The total timeout for all attempts expires"
	}
	if first.postponed {
		what = join("An outage of the cluster has postponed the deadline. ", what)
	}
	return max(first.at, t.due.at), what // a limit that became shorter is noticed when its timer fires
}

// parked is said of the record that stands for an execution's first.
func (x *explainer) parked(e *execution, t *task) {
	if !x.notBegun(e, t) {
		x.queued(e)
	}
}

// queued explains an execution that waits for a permit, and names the holders.
func (x *explainer) queued(e *execution) {
	switch {
	case e.waitsForEntity():
		x.entityLock(e)
		return
	case x.s.awaitsParent(e):
		x.add(Reason{Kind: WhyQuota, Of: []TaskID{{Exec: e.parent.Exec}},
			Text: join("The execution continues when its parent ", e.parent.Exec.String(), " is admitted. The parent is queued to run again.")})
		return
	case e.linked().permit.skipped, e.status == Paused && e.revivalQueued():
		x.say(WhyHeld, "The execution returns to its position in the queue when you resume it.")
		return
	case e.quotaState != quotaWaits:
		x.say(WhyAgenda, "The execution is now within its concurrency limit and is about to start.")
		return
	}
	var holders []TaskID
	var list names
	for k, id := range x.s.parked.From(parkedKey{limit: e.quota, holds: true}) {
		if k.limit != e.quota || list.full() || !x.spend() {
			break
		}
		if list.add(id.String()) {
			holders = append(holders, TaskID{Exec: id})
		}
	}
	ahead := x.s.aheadOf(e)
	text := "This execution is next."
	if ahead > 0 {
		text = join(plural(ahead, "execution is", "executions are"), " ahead of this one.")
	}
	if list.text != "" {
		text = join(text, " Running: ", list.text, ".")
	}
	if lender := e.linked().permit.lender; !e.borrows() && x.s.borrowerOf(lender) != nil {
		text = join(text, " It can also borrow the permit of its ancestor ", lender.String(), ", which ", x.s.borrowerOf(lender).id.String(), " is using.")
	}
	if e.quota.ofPolicy() {
		x.parkedByPolicy(e, holders, text)
		return
	}
	key := x.s.quotaKey(e)
	text = join("The limit of ", itoa(int64(max(0, x.s.startRule(e.quota, e).concurrency))), " for key ", quote(key), " is reached. ", text)
	x.add(Reason{Kind: WhyQuota, Count: ahead, Of: holders, Names: []string{key}, Text: text})
}

// notBegun says of a record that has just been made that its execution has to go on
// first, if so.
func (x *explainer) notBegun(e *execution, t *task) bool {
	if !x.s.held.Has(heldKey{exec: e.id, list: heldBatch, serial: t.id.Serial}) {
		return false
	}
	x.say(WhyHeld, "The task was just scheduled. It starts when the execution continues.")
	return true
}

// waiting is said of a record that waits for something other than a worker.
func (x *explainer) waiting(e *execution, t *task) {
	if x.notBegun(e, t) {
		return
	}
	n := x.s.nodeOf(e, t.node)
	switch {
	case t.suspended:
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
		if !x.s.questions.Has(t.id) {
			x.lost(e)
		}
	case def.Call:
		x.say(WhyUpdate, "The call was made. The task is waiting for an external update (asyncComplete).")
	case def.Request:
		x.request(e, t)
	case def.PullMessages:
		x.say(WhyMessage, "The task is waiting for a message. Send one with `pawl execution message`.")
	case def.StartWorkflow, def.TerminateWorkflow, def.UpdateTask:
		if x.s.held.Has(heldKey{exec: e.id, list: heldExpand, serial: t.id.Serial}) {
			x.say(WhyHeld, "The task will run when the execution is resumed.")
			return
		}
		x.say(WhyAgenda, "The task is about to run.")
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
func (x *explainer) webhook(e *execution, t *task) {
	if l, _ := lookoutOf(t.input.bytes()); l.paths == "" {
		x.say(WhyUpdate, "The task is waiting for an external update. No webhook can complete it, because its input has no \"matches\".")
		return
	}
	matches, _ := expr.Get(x.s.masked(e, t.input.bytes()), "matches")
	x.say(WhyWebhook, "The task is waiting for a webhook that matches ", string(matches), ", or for an external update.")
}

// wait is said of a WAIT or YIELD.
func (x *explainer) wait(t *task) {
	switch {
	case t.ready == 0:
		x.say(WhySignal, "The task is waiting for a signal or an external update.")
	default:
		x.add(Reason{Kind: WhyTimer, Until: t.ready, Text: join("The wait ends", x.in(t.ready), ". A signal ends it earlier.")})
		x.due(t.ready)
	}
}

// lost is said of a record that nothing will move but what holds its execution up.
func (x *explainer) lost(e *execution) {
	if x.s.mayRun(e) {
		x.say(WhyFault, "The task cannot make progress. This is a bug in Pawl; please report it.")
		return
	}
	x.say(WhyHeld, "The task will proceed when the execution continues.")
}

// child is said of the record of an execution below, and then what that waits for.
func (x *explainer) child(t *task) {
	c, ok := x.s.find(t.child)
	of := []TaskID{{Exec: t.child}}
	switch {
	case t.child.IsZero():
		x.lost(x.s.execOf(t))
	case !ok:
		x.add(Reason{Kind: WhyAgenda, Of: of, Text: join("Child execution ", t.child.String(), " was deleted. The task is about to end.")})
	case c.status.Terminal():
		x.add(Reason{Kind: WhyAgenda, Of: of, Text: join("Child execution ", t.child.String(), " is ", c.status.String(),
			". The task is about to receive the result, or the child is about to be retried.")})
	default:
		x.add(Reason{Kind: WhyChild, Of: of, Count: int(c.openAll), Text: join("The task is waiting for child execution ", t.child.String(), " (",
			x.s.planOf(c).Name, "), which is ", c.status.String(), ".")})
		x.below(c)
	}
}

// below says what an execution below waits for, as far as that is told.
func (x *explainer) below(c *execution) {
	if x.depth == maxExplainDepth {
		return
	}
	at, ref := x.at, x.ref
	x.depth++
	x.whole(c, maxBelow)
	x.depth--
	x.at, x.ref = at, ref
}
