package explain

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// limited says what limits of its type keep a task from being leased, with those of its
// type that are ahead of it.
func (x *Explainer) limited(q *state.Queue, t *state.Task, ahead int) bool {
	name := dispatch.LimitOf(x.S, t, q)
	if name == "" {
		return false
	}
	l, r := dispatch.LimitOrUnused(x.S, dispatch.TypeLimit(name)), dispatch.RuleOf(x.S, dispatch.TypeLimit(name))
	window := dispatch.RatePermits(x.S, l, r)
	most, rate, next := r.Rate, window.Free, window.Until
	all := dispatch.FreePermitsUnder(x.S, l, r).Free
	if rate == 0 {
		x.add(Reason{Kind: state.WhyRate, Type: name, Until: next, Count: most, Text: command.Join("Task type ", command.Quote(name), " has reached its rate limit of ",
			state.Plural(most, "task", "tasks"), " per window. The next task is dispatched", x.in(next), ".")})
	}
	full := r.Concurrency >= 0 && int(l.Inflight) >= r.Concurrency
	if full {
		x.holders(name, r.Concurrency)
	}
	switch {
	case rate == 0 || full:
		return true
	case all >= 0 && ahead >= all:
		x.add(Reason{Kind: state.WhyLimit, Type: name, Count: all, Text: command.Join("The limits of task type ", command.Quote(name), " allow ",
			state.Plural(all, "more task", "more tasks"), ", and at least that many are ahead of this one.")})
		return true
	}
	return false
}

// maxLeaseScan bounds the leases that are looked at for those that hold a limit.
const maxLeaseScan = 4096

// holders is said of a type that has reached its concurrency limit: who holds it.
func (x *Explainer) holders(name string, most int) {
	r := Reason{Kind: state.WhyLimit, Type: name, Count: most}
	r.Text = command.Join("Task type ", command.Quote(name), " has reached its concurrency limit of ", command.Itoa(int64(most)), ".")
	x.listHolders(&r, func(t *state.Task) bool {
		q, ok := x.S.Queues.Get(t.Queue)
		return ok && dispatch.LimitOf(x.S, t, q) == name
	})
	x.add(r)
}

// listHolders adds the leased tasks that hold a limit, and their workers, to a reason.
func (x *Explainer) listHolders(r *Reason, holds func(*state.Task) bool) {
	var list names
	scanned := 0
	for k := range x.S.Leases.All() {
		if scanned++; scanned > maxLeaseScan || list.full() || !x.spend() {
			break
		}
		if t, _ := x.S.Tasks.Get(k.Task); holds(t) && list.add(command.Join(k.Task.String(), " (worker ", command.Quote(t.Worker), ")")) {
			r.Of = append(r.Of, k.Task)
		}
	}
	if list.text != "" {
		r.Text = command.Join(r.Text, " Running: ", list.text, ".")
	}
}

// queued explains an execution that waits for a permit, and names the holders.
func (x *Explainer) queued(e *state.Execution) {
	switch {
	case e.WaitsForEntity():
		x.entityLock(e)
		return
	case dispatch.AwaitsParent(x.S, e):
		x.add(Reason{Kind: WhyQuota, Of: []types.TaskID{{Exec: e.Parent.Exec}},
			Text: command.Join("The execution continues when its parent ", e.Parent.Exec.String(), " is admitted. The parent is queued to run again.")})
		return
	case e.Linked().Permit.Skipped, e.Status == types.Paused && e.RevivalQueued():
		x.say(WhyHeld, "The execution returns to its position in the queue when you resume it.")
		return
	case e.QuotaState != state.QuotaWaits:
		x.say(state.WhyAgenda, "The execution is now within its concurrency limit and is about to start.")
		return
	}
	var holders []types.TaskID
	var list names
	for k, id := range x.S.Parked.From(state.ParkedKey{Limit: e.Quota, Holds: true}) {
		if k.Limit != e.Quota || list.full() || !x.spend() {
			break
		}
		if list.add(id.String()) {
			holders = append(holders, types.TaskID{Exec: id})
		}
	}
	ahead := dispatch.ExecutionsAhead(x.S, e)
	text := "This execution is next."
	if ahead > 0 {
		text = command.Join(state.Plural(ahead, "execution is", "executions are"), " ahead of this one.")
	}
	if list.text != "" {
		text = command.Join(text, " Running: ", list.text, ".")
	}
	if lender := e.Linked().Permit.Lender; !e.Borrows() && dispatch.BorrowerOf(x.S, lender) != nil {
		text = command.Join(text, " It can also borrow the permit of its ancestor ", lender.String(), ", which ", dispatch.BorrowerOf(x.S, lender).ID.String(), " is using.")
	}
	if e.Quota.OfPolicy() {
		x.parkedByPolicy(e, holders, text)
		return
	}
	key := x.S.QuotaKey(e)
	text = command.Join("The limit of ", command.Itoa(int64(max(0, dispatch.StartRule(x.S, e.Quota, e).Concurrency))), " for key ", command.Quote(key), " is reached. ", text)
	x.add(Reason{Kind: WhyQuota, Count: ahead, Of: holders, Names: []string{key}, Text: text})
}

// entityLock explains a call that waits for the lock of its entity.
func (x *Explainer) entityLock(e *state.Execution) {
	s, id := x.S, e.Method.Entity
	r := Reason{Kind: WhyEntity, Count: function.EntityCallsBefore(s, e.Method.QueueKey())}
	var cause string
	if holder, ok := s.LockHolder(id); ok {
		r.Of, cause = []types.TaskID{{Exec: holder.ID}}, command.Join("Execution ", holder.ID.String(), onBuild(holder), " holds the lock", holderStatus(s, holder), ".")
	} else {
		task, expires, _ := s.BlockingLease(id)
		r.Of = []types.TaskID{task}
		cause = command.Join("A worker may still be running task ", task.String(), " of an earlier call. The lock is released when the worker reports, or in ",
			dispatch.DurationText(max(0, expires-s.Now)), ".")
	}
	r.Text = command.Join("The call waits for ", function.EntityLabel(s, id), ". ", cause, " ", state.Plural(r.Count, "call is", "calls are"), " ahead of this one.")
	x.add(r)
}

func holderStatus(s *state.State, holder *state.Execution) string {
	switch _, stalled := s.StalledTask(holder); {
	case holder.Status == types.Paused:
		return " and is paused; resume or terminate it"
	case stalled && holder.ForwardOnly():
		return " and is stalled"
	case s.ParkedCallCount(holder) > 0:
		return " and has a parked call; see `pawl task parked list`"
	case stalled:
		return " and is stalled; fix its code, or cancel it with --force"
	case holder.Status.Terminal() && holder.HasStagedCalls():
		return " until its detached calls are delivered or discarded"
	case holder.Compensating():
		return " and is compensating"
	}
	return ""
}

// onBuild names the build of an execution after its id, or returns "".
func onBuild(e *state.Execution) string {
	if e.Build() == "" {
		return ""
	}
	return command.Join(" of build ", command.Quote(e.Build()))
}
