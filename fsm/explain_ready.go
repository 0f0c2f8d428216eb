package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

// job is said of a record that waits for work of the server itself.
func (x *explainer) job(t *task) {
	what := "script evaluation"
	switch t.job {
	case jobJq:
		what = "jq evaluation"
	case jobTime:
		what = "time zone lookup"
	case jobRecall:
		what = "archive lookup"
	}
	r := Reason{Kind: WhyJob, Queue: t.job.queue(), Count: int(t.grants)}
	if t.place != placeLeased {
		r.Text = join("The task is waiting for its ", what, ".")
		x.add(r)
		x.ready(t)
		return
	}
	r.Until = x.s.postponeTask(t, deadline{at: max(t.granted+ownLease, x.s.noExpiryBefore), what: dueLease})
	r.Text = join("Node ", t.holder.Node.String(), " is running the ", what, " (attempt ", itoa(int64(t.grants)), " of ", itoa(maxTries),
		"). The attempt times out", x.in(r.Until), ".")
	x.add(r)
	x.due(r.Until)
}

// ready is said of a task that may be leased: all that keeps it from it.
func (x *explainer) ready(t *task) {
	q, _ := x.s.queues.Get(t.queue)
	if q.paused {
		x.add(Reason{Kind: WhyQueuePaused, Queue: q.name, Text: pausedText(q)})
	}
	blocked := x.policies(t)
	if t.limits().hasKey() {
		blocked = x.limited(q, t, 0) || blocked
		if !x.behindKeyed(q, t, blocked) && !blocked && !q.paused {
			x.addQueued(q, t, Reason{Kind: WhyNoWorker, Queue: q.name, Text: x.noWorker(q, t)})
		}
		return
	}
	own, others := x.ahead(q, t)
	blocked = x.limited(q, t, own) || blocked
	ahead := own + others
	if ahead > 0 {
		x.addQueued(q, t, Reason{Kind: WhyBehind, Queue: q.name, Count: ahead, Text: join(plural(ahead, "task is", "tasks are"), " ahead of this one in queue ",
			quote(string(q.name)), ". ", running(q), x.rollbackAdvice(t), x.buildAdvice(q, t))})
	}
	if ahead > 0 || blocked || q.paused {
		return
	}
	x.addQueued(q, t, Reason{Kind: WhyNoWorker, Queue: q.name, Text: x.noWorker(q, t)})
}

// addQueued adds a reason for a task that waits for a worker, with the caller of an own step.
func (x *explainer) addQueued(q *queue, t *task, r Reason) {
	if r.Caller = q.laneCaller(t); r.Caller != 0 {
		r.Function = x.s.planOf(x.s.execOf(t)).Name
	}
	x.add(r)
}

// noWorker explains why the first task of a queue has not been dispatched.
func (x *explainer) noWorker(q *queue, t *task) string {
	name := string(q.name)
	integration := def.IntegrationOf(name)
	text := join("No worker is polling ", quote(name), ".")
	switch {
	case q.leased > 0:
		text = join("The task is next in queue ", quote(name), ", but no worker has a free slot. ", running(q))
	case integration != "" && !x.s.integrates(integration):
		text = join(text, " The server runs the task itself once an integration of type ", integration, " is enabled.")
	case integration != "" || strings.HasPrefix(name, "$"):
		text = join("The task is next in queue ", quote(name), ". The server runs it as soon as it has a free slot.")
	case x.buildAdvice(q, t) != "":
		return join(text, x.buildAdvice(q, t))
	case x.s.nodeOf(x.s.execOf(t), t.node).InCode():
		text = join(text, " Start ", serveAdvice, ".", x.rollbackAdvice(t))
	default:
		text = join(text, startHint(name))
	}
	if q.seen != 0 {
		text = join(text, " The last recorded poll was ", spanText(x.s.now-q.seen), " ago.")
	}
	return join(text, x.elsewhere(q), x.unownedStepAdvice(q))
}

// startHint suggests the command that serves a queue. It returns "" for a queue with a domain or a
// namespace, which that command cannot serve, and for a name that a shell would need quoted.
func startHint(queue string) string {
	if strings.ContainsFunc(queue, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("_-./", r)
	}) {
		return ""
	}
	return join(" Start one with `pawl worker run --type ", queue, " --exec COMMAND`.")
}

func running(q *queue) string {
	return join("Workers are running ", plural(int(q.leased), "task", "tasks"), " from this queue.")
}

// askedLately is how long after workers asked for a queue they are taken to do so still.
const askedLately Millis = 60_000

// elsewhere names the domains in which workers ask for the type of a queue, if it is not in
// one of those. That workers ask without a domain is not known.
func (x *explainer) elsewhere(q *queue) string {
	domain, own, inDomain := strings.Cut(string(q.name), ":")
	if !inDomain {
		domain, own = "", domain
	}
	var list names
	for _, o := range x.s.queues.All() {
		if !x.spend() || list.full() {
			break
		}
		other, name, ok := strings.Cut(string(o.name), ":")
		if ok && o.build == "" && name == own && other != domain && o.seen != 0 && x.s.now-o.seen <= askedLately {
			list.add(other)
		}
	}
	switch {
	case list.text != "" && inDomain:
		return join(" The task is in domain ", quote(domain), ", but workers poll ", quote(own), " in: ", list.text, ".")
	case list.text != "":
		return join(" The task has no domain, but workers poll ", quote(own), " in: ", list.text, ".")
	case inDomain && q.seen == 0:
		return join(" Only workers that poll in domain ", quote(domain), " receive the task.")
	}
	return ""
}

// limited says what limits of its type keep a task from being leased, with those of its
// type that are ahead of it.
func (x *explainer) limited(q *queue, t *task, ahead int) bool {
	name := x.s.limitOf(t, q)
	if name == "" {
		return false
	}
	l, r := x.s.limitOrUnused(typeLimit(name)), x.s.ruleOf(typeLimit(name))
	window := x.s.ratePermits(l, r)
	most, rate, next := r.rate, window.free, window.until
	all := x.s.freeUnder(l, r).free
	if rate == 0 {
		x.add(Reason{Kind: WhyRate, Type: name, Until: next, Count: most, Text: join("Task type ", quote(name), " has reached its rate limit of ",
			plural(most, "task", "tasks"), " per window. The next task is dispatched", x.in(next), ".")})
	}
	full := r.concurrency >= 0 && int(l.inflight) >= r.concurrency
	if full {
		x.holders(name, r.concurrency)
	}
	switch {
	case rate == 0 || full:
		return true
	case all >= 0 && ahead >= all:
		x.add(Reason{Kind: WhyLimit, Type: name, Count: all, Text: join("The limits of task type ", quote(name), " allow ",
			plural(all, "more task", "more tasks"), ", and at least that many are ahead of this one.")})
		return true
	}
	return false
}

// maxLeaseScan bounds the leases that are looked at for those that hold a limit.
const maxLeaseScan = 4096

// holders is said of a type that has reached its concurrency limit: who holds it.
func (x *explainer) holders(name string, most int) {
	r := Reason{Kind: WhyLimit, Type: name, Count: most}
	r.Text = join("Task type ", quote(name), " has reached its concurrency limit of ", itoa(int64(most)), ".")
	x.listHolders(&r, func(t *task) bool {
		q, ok := x.s.queues.Get(t.queue)
		return ok && x.s.limitOf(t, q) == name
	})
	x.add(r)
}

// listHolders adds the leased tasks that hold a limit, and their workers, to a reason.
func (x *explainer) listHolders(r *Reason, holds func(*task) bool) {
	var list names
	scanned := 0
	for k := range x.s.leases.All() {
		if scanned++; scanned > maxLeaseScan || list.full() || !x.spend() {
			break
		}
		if t, _ := x.s.tasks.Get(k.task); holds(t) && list.add(join(k.task.String(), " (worker ", quote(t.worker), ")")) {
			r.Of = append(r.Of, k.task)
		}
	}
	if list.text != "" {
		r.Text = join(r.Text, " Running: ", list.text, ".")
	}
}

// maxAheadWalk bounds the tasks ahead in one lane that are looked at one by one; where
// there are more, those that would be passed over are counted too.
const maxAheadWalk = 256

// tally is how many tasks of one type are ahead of a task.
type tally struct {
	limit string // the type, empty for those that count against no limit
	n     int
}

// ahead counts the tasks that are leased before one: those of its own type, and others.
// Of types with a limit those count that may be leased now.
func (x *explainer) ahead(q *queue, t *task) (own, others int) {
	name := x.s.limitOf(t, q)
	lanes := append([]lane{{limit: name}}, q.lanes...)
	if q.shared {
		lanes[0].limit = ""
	}
	unserved := x.s.unservedLanes(q, t)
	lanes = slices.DeleteFunc(lanes, func(l lane) bool { return slices.Contains(unserved, l) })
	var list []tally
	for _, l := range lanes {
		list = x.before(list, q, l, t)
		if l.keyed > 0 && x.s.lanePermits(l.limit) != 0 {
			if front, ok := x.s.firstOfLane(q, l); ok && (x.s.lanesTakeTurns(q) || beforeInQueue(front, t.readyKey())) {
				others++ // an estimate, because the order of keys is decided at dispatch
			}
		}
	}
	for _, c := range list {
		if c.limit == name {
			own += c.n
		} else if free := x.s.lanePermits(c.limit); free >= 0 {
			others += min(c.n, free)
		} else {
			others += c.n
		}
	}
	return own, others
}

// before adds up the tasks of a lane that come before one.
func (x *explainer) before(list []tally, q *queue, l lane, t *task) []tally {
	count := func(limit string, n int) {
		for i := range list {
			if list[i].limit == limit {
				list[i].n += n
				return
			}
		}
		list = append(list, tally{limit: limit, n: n})
	}
	from := readyKey{queue: q.id, lane: l.n, rank: -1 << 63}
	to := readyKey{queue: q.id, lane: l.n, rank: t.rank, task: t.id}
	tree := x.s.ready
	n := tree.Rank(to) - tree.Rank(from)
	if n > maxAheadWalk {
		count(l.limit, n)
		return list
	}
	for k := range tree.From(from) {
		if n--; n < 0 || !x.spend() {
			break
		}
		if o, _ := x.s.tasks.Get(k.task); !x.s.execOf(o).over(o) {
			count(x.s.limitOf(o, q), 1)
		}
	}
	return list
}
