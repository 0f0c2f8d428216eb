package explain

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// ready is said of a task that may be leased: all that keeps it from it.
func (x *Explainer) ready(t *state.Task) {
	q, _ := x.S.Queues.Get(t.Queue)
	if q.Paused {
		x.add(Reason{Kind: WhyQueuePaused, Queue: q.Name, Text: pausedText(q)})
	}
	blocked := x.policies(t)
	if t.Limits().HasKey() {
		blocked = x.limited(q, t, 0) || blocked
		if !x.behindKeyed(q, t, blocked) && !blocked && !q.Paused {
			x.addQueued(q, t, Reason{Kind: WhyNoWorker, Queue: q.Name}.saying(x.noWorker(q, t)))
		}
		return
	}
	own, others := x.ahead(q, t)
	blocked = x.limited(q, t, own) || blocked
	ahead := own + others
	if ahead > 0 {
		x.addQueued(q, t, Reason{Kind: WhyBehind, Queue: q.Name, Count: ahead}.saying(state.Plural(ahead, "task is", "tasks are"), " ahead of this one in queue ",
			command.Quote(string(q.Name)), ". ", running(q), x.rollbackAdvice(t), x.buildAdvice(q, t)))
	}
	if ahead > 0 || blocked || q.Paused {
		return
	}
	x.addQueued(q, t, Reason{Kind: WhyNoWorker, Queue: q.Name}.saying(x.noWorker(q, t)))
}

// addQueued adds a reason for a task that waits for a worker, with the caller of an own step.
func (x *Explainer) addQueued(q *state.Queue, t *state.Task, r Reason) {
	r.StalledRetry = dispatch.IsStalledRetry(x.S, t)
	r.Owners = x.applicationAdvice(q, t)
	if r.Caller = q.LaneCaller(t); r.Caller != 0 {
		r.Function = x.S.PlanOf(x.S.ExecOf(t)).Name
	}
	x.add(r)
}

// pausedText explains the pause of a queue, under the name that resumes it.
func pausedText(q *state.Queue) string {
	if q.PausedWithPlain {
		return command.Join("Queue ", command.Quote(string(q.PlainName())), " is paused in all builds.")
	}
	return command.Join("Queue ", command.Quote(string(q.Name)), " is paused.")
}

// noWorker explains why the first task of a queue has not been dispatched.
func (x *Explainer) noWorker(q *state.Queue, t *state.Task) advice.Text {
	name := string(q.Name)
	integration := def.IntegrationOf(name)
	text := command.Join("No worker is polling ", command.Quote(name), ".")
	switch {
	case q.Leased > 0:
		text = command.Join("The task is next in queue ", command.Quote(name), ", but no worker has a free slot. ", running(q))
	case integration != "" && !trigger.HasIntegration(x.S, integration):
		text = command.Join(text, " The server runs the task itself once an integration of type ", integration, " is enabled.")
	case integration != "" || strings.HasPrefix(name, "$"):
		text = command.Join("The task is next in queue ", command.Quote(name), ". The server runs it as soon as it has a free slot.")
	case x.buildAdvice(q, t).Words != "":
		return advice.Join(text, x.buildAdvice(q, t))
	case x.S.NodeOf(x.S.ExecOf(t), t.Node).InCode():
		text = command.Join(text, " Start ", command.ServeAdvice, ".", x.rollbackAdvice(t))
	default:
		text = command.Join(text, startHint(name))
	}
	if q.Seen != 0 {
		text = command.Join(text, " The last recorded poll was ", dispatch.DurationText(x.S.Now-q.Seen), " ago.")
	}
	return advice.Join(text, x.elsewhere(q), x.unownedStepAdvice(q, t))
}

// startHint suggests the command that serves a queue. It returns "" for a queue with a domain or a
// namespace, which that command cannot serve, and for a name that a shell would need quoted.
func startHint(queue string) string {
	if strings.ContainsFunc(queue, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("_-./", r)
	}) {
		return ""
	}
	return command.Join(" Start one with `pawl worker run --type ", queue, " --exec COMMAND`.")
}

func running(q *state.Queue) string {
	return command.Join("Workers are running ", state.Plural(int(q.Leased), "task", "tasks"), " from this queue.")
}

// askedLately is how long after workers asked for a queue they are taken to do so still.
const askedLately types.Millis = 60_000

// elsewhere names the domains in which workers ask for the type of a queue, if it is not in
// one of those. That workers ask without a domain is not known.
func (x *Explainer) elsewhere(q *state.Queue) string {
	domain, own, inDomain := strings.Cut(string(q.Name), ":")
	if !inDomain {
		domain, own = "", domain
	}
	var list names
	for _, o := range x.S.Queues.All() {
		if !x.spend() || list.full() {
			break
		}
		other, name, ok := strings.Cut(string(o.Name), ":")
		if ok && o.Build == "" && name == own && other != domain && o.Seen != 0 && x.S.Now-o.Seen <= askedLately {
			list.add(other)
		}
	}
	switch {
	case list.text != "" && inDomain:
		return command.Join(" The task is in domain ", command.Quote(domain), ", but workers poll ", command.Quote(own), " in: ", list.text, ".")
	case list.text != "":
		return command.Join(" The task has no domain, but workers poll ", command.Quote(own), " in: ", list.text, ".")
	case inDomain && q.Seen == 0:
		return command.Join(" Only workers that poll in domain ", command.Quote(domain), " receive the task.")
	}
	return ""
}

// buildAdvice returns the sentences that explain which build a ready task waits for. It is empty if builds are not the cause.
func (x *Explainer) buildAdvice(q *state.Queue, t *state.Task) advice.Text {
	s, e := x.S, x.S.ExecOf(t)
	move := state.AdviseMove(e.ID, "").Briefly()
	switch domain, blocked := strings.CutSuffix(q.Name.BuildPrefix(), build.BlockedDomainSuffix); {
	case q.Leased > 0:
	case blocked:
		return advice.Join(" The task's domain is the name of build ", command.Quote(domain), ", and a domain cannot select a build. Start the execution again without that domain.")
	case build.IsPending(q.Build):
		p, version := s.PlanOf(e), int32(0)
		if !e.Pin().AnyVersion {
			version = p.Version
		}
		return advice.Join(" The execution waits because ", build.NotPromotedReason(s, p, version, build.ApplicationOf(q.Build)), ", or choose a build with ", move, ".")
	case x.remoteBuildAdvice(e, t).Words != "":
		text := x.remoteBuildAdvice(e, t)
		text.Words = strings.TrimSuffix(text.Words, " ")
		return advice.Join(" ", text, " Otherwise start the workers of that build.")
	case q.Build != "":
		return advice.Join(" Only build ", command.Quote(q.Build), " may run the task. Start a worker with PAWL_BUILD=", q.Build, ", or move the execution with ", move,
			build.UncheckedMoveCaveat(s, e), ".")
	case x.applicationAdvice(q, t).Words != "":
		return x.applicationAdvice(q, t)
	case !s.HasBuilds():
	case (!e.IsCall(t) || !s.IsOwnStep(e, t)) && x.belongsToOtherProgram(q):
		return advice.Join(" A program without a build declares this step, so start its workers. A build with an equally named step may have other code.")
	case command.IsNoBuild(build.OfTask(s, e, t, s.NodeOf(e, t.Node))):
		return advice.Join(" Only workers without a build may run the task. Start one without PAWL_BUILD, or move the execution with ", move,
			build.UncheckedMoveCaveat(s, e), ".")
	}
	return advice.Text{}
}

// belongsToOtherProgram reports whether q is the plain queue of a step that a program outside the step's application declares.
func (x *Explainer) belongsToOtherProgram(q *state.Queue) bool {
	step := string(q.Name)
	return build.OtherProgramHas(x.S, x.S.OwnerOf(state.CodeName{Name: step, Step: true}), step)
}

// unownedStepAdvice names the most recently promoted build that declares the step of q, if no application owns that step.
func (x *Explainer) unownedStepAdvice(q *state.Queue, t *state.Task) advice.Text {
	n, newest, promoted := state.CodeName{Name: string(q.Name), Step: true}, "", types.Millis(1)
	for name, b := range x.S.Builds.All() {
		if b.Promoted >= promoted && build.CodeOf(x.S, name).Has(n) {
			newest, promoted = name, b.Promoted
		}
	}
	switch {
	case newest == "" || x.S.OwnerOf(n) != "" || q.Leased > 0 || x.belongsToOtherProgram(q) || x.S.IsOwnStep(x.S.ExecOf(t), t):
		return advice.Text{}
	case build.IsPromoted(x.S, newest):
		return advice.Join(" Build ", command.Quote(newest), " runs this step only for its own functions. If that is the right code for this task too, run ",
			state.AdviseOnBuild("promote", newest).WithSwitch("take").If("that build has the right code for this task"), ".")
	}
	return advice.Join(" The promoted builds no longer declare this step. Promote a build that does, such as ", newest, ".")
}

// rollbackAdvice returns advice for a function's task whose version has no workers while a lower version does, or "".
func (x *Explainer) rollbackAdvice(t *state.Task) string {
	e := x.S.ExecOf(t)
	served := flow.ServedLowerVersion(x.S, e, t)
	if served == 0 {
		return ""
	}
	return command.Join(" Workers serve version ", command.Itoa(int64(served)), " of this function, but not version ", command.Itoa(int64(x.S.PlanOf(e).Version)),
		". If you have rolled back a deployment, see docs/functions.md#rolling-back.")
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
func (x *Explainer) ahead(q *state.Queue, t *state.Task) (own, others int) {
	name := dispatch.LimitOf(x.S, t, q)
	lanes := append([]state.Lane{{Limit: name}}, q.Lanes...)
	if q.Shared {
		lanes[0].Limit = ""
	}
	unserved := dispatch.UnservedLanes(x.S, q, t)
	lanes = slices.DeleteFunc(lanes, func(l state.Lane) bool { return slices.Contains(unserved, l) })
	var list []tally
	for _, l := range lanes {
		list = x.before(list, q, l, t)
		if l.Keyed > 0 && dispatch.LanePermits(x.S, l.Limit) != 0 {
			if front, ok := dispatch.FirstOfLane(x.S, q, l); ok && (dispatch.LanesTakeTurns(x.S, q) || dispatch.BeforeInQueue(front, t.ReadyKey())) {
				others++ // an estimate, because the order of keys is decided at dispatch
			}
		}
	}
	for _, c := range list {
		if c.limit == name {
			own += c.n
		} else if free := dispatch.LanePermits(x.S, c.limit); free >= 0 {
			others += min(c.n, free)
		} else {
			others += c.n
		}
	}
	return own, others
}

// before adds up the tasks of a lane that come before one.
func (x *Explainer) before(list []tally, q *state.Queue, l state.Lane, t *state.Task) []tally {
	count := func(limit string, n int) {
		for i := range list {
			if list[i].limit == limit {
				list[i].n += n
				return
			}
		}
		list = append(list, tally{limit: limit, n: n})
	}
	from := state.ReadyKey{Queue: q.ID, Lane: l.N, Rank: -1 << 63}
	to := state.ReadyKey{Queue: q.ID, Lane: l.N, Rank: t.Rank, Task: t.ID}
	tree := x.S.Ready
	n := tree.Rank(to) - tree.Rank(from)
	if n > maxAheadWalk {
		count(l.Limit, n)
		return list
	}
	for k := range tree.From(from) {
		if n--; n < 0 || !x.spend() {
			break
		}
		if o, _ := x.S.Tasks.Get(k.Task); !x.S.ExecOf(o).Over(o) {
			count(dispatch.LimitOf(x.S, o, q), 1)
		}
	}
	return list
}
