package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestEveryOpenTaskHasATrueReason lets random commands loose and demands after each
// entry that every open task of every execution that has not ended says what it waits
// for, and that it is so: what a reason promises is tried on a copy of the machine.
func TestEveryOpenTaskHasATrueReason(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 3)
	met := map[string]int{}
	for i := range runs {
		explainedHistory(t, first+i, met)
	}
	t.Logf("%d runs: %v", runs, met)
	if runs < 40 {
		return
	}
	// WhySweep is not among them: what a verb does to an execution of this size fits its
	// own entry. TestSweepBehindAVerbIsExplained has a larger one.
	for _, kind := range []string{explain.WhyEnded, explain.WhyClosing, explain.WhyPaused, state.WhyAgenda, explain.WhyDue, explain.WhyHeld, explain.WhySchema, explain.WhyQuota, explain.WhyDelayed,
		explain.WhyBackoff, explain.WhyCallback, explain.WhyQueuePaused, state.WhyRate, state.WhyLimit, explain.WhyBehind, explain.WhyNoWorker, explain.WhyLeased, explain.WhyJob, explain.WhyMembers,
		explain.WhyIteration, explain.WhyChild, explain.WhyTimer, explain.WhySignal, explain.WhyUpdate, explain.WhyWebhook} {
		if met[kind] == 0 {
			t.Errorf("%s was never said", kind)
		}
	}
}

func explainedHistory(t *testing.T, seed uint64, met map[string]int) {
	c := newChaos(t, seed, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
	defer func() {
		if v := recover(); v != nil || t.Failed() {
			t.Logf("PAWL_SEED=%d PAWL_RUNS=1, index %d", seed, c.index)
			if v != nil {
				panic(v)
			}
		}
	}()
	c.setUp()
	for range 60 + c.r.IntN(120) {
		c.step()
		p := prober{chaos: c, v: view.Snapshot(c.a), met: met}
		p.probe()
	}
}

// prober holds what is said of a View to be true.
type prober struct {
	*chaos
	v   view.View
	met map[string]int
}

func (p *prober) probe() {
	for id, e := range p.a.Executions.All() {
		if p.a.Hidden(e) {
			continue
		}
		whole, ok := p.v.ExplainExecution(id)
		if !ok || len(whole.Reasons) == 0 || len(whole.Reasons) > explain.MaxReasons || whole.More && len(whole.Reasons) < explain.MaxReasons/2 {
			p.t.Fatalf("index %d: execution %s is %s: %+v", p.index, id, e.Status, whole)
		}
		if e.Status.Terminal() {
			p.met[whole.Reasons[0].Kind]++
			p.check(whole.Reasons[len(whole.Reasons)-1])
			continue
		}
		for _, t := range p.list(id) {
			reasons := p.v.Explain(t.ID)
			own := slices.ContainsFunc(reasons, func(r explain.Reason) bool { return r.Task == t.ID && r.Ref == t.Ref && r.Depth == 0 })
			if !own || !slices.ContainsFunc(whole.Reasons, func(r explain.Reason) bool { return r.Task == t.ID }) {
				p.t.Fatalf("index %d: nothing is said of %s %s: %+v", p.index, t.ID, t.Ref, reasons)
			}
			for _, r := range reasons {
				p.check(r)
			}
		}
		for _, r := range whole.Reasons {
			p.met[r.Kind]++
			p.check(r)
		}
	}
}

// list is the open tasks of an execution.
func (p *prober) list(id types.ExecID) (out []render.TaskInfo) {
	for t := range p.v.Tasks(id, 1) {
		if !t.Status.Terminal() {
			out = append(out, t)
		}
	}
	return out
}

// wrong fails the test by a reason that is not true.
func (p *prober) wrong(r explain.Reason, what string) {
	p.t.Helper()
	t, _ := p.v.Task(r.Task)
	p.t.Fatalf("index %d, now %d: %+v: %s\n%s %s due %d, %q", p.index, p.now, r, what, t.Ref, t.Status, t.Due, p.table(r.Task.Exec))
}

// check holds a reason to what State says, and now and then to what a copy does.
func (p *prober) check(r explain.Reason) {
	if r.Text == "" || len(r.Text) > explain.MaxText || len(r.Of) > explain.MaxNamed || len(r.Names) > explain.MaxNamed {
		p.wrong(r, "is not bounded")
	}
	if r.Until != 0 && r.Until <= p.now {
		p.wrong(r, "is over already")
	}
	switch r.Kind {
	case explain.WhyFault, explain.WhyStuck:
		p.checkStuck(r)
		return
	}
	if p.r.IntN(100) > 0 {
		return
	}
	switch r.Kind {
	case explain.WhyNoWorker, explain.WhyBehind, state.WhyRate, state.WhyLimit, explain.WhyQueuePaused, state.WhyBreaker, state.WhyRetryAfter, state.WhyHold, state.WhyDebounce:
		if t, _ := p.a.Tasks.Get(r.Task); r.Task.Serial != 0 && t.Place != state.PlaceParked {
			p.checkQueue(r)
		} else if e, _ := p.v.Execution(r.Task.Exec); !e.Parked || e.Policy != r.Policy || e.Quota != r.Key {
			p.wrong(r, "does not wait for that key")
		}
	case explain.WhyDelayed, explain.WhyBackoff, explain.WhyCallback, explain.WhyTimer, explain.WhyLeased, explain.WhyJob, explain.WhyDue:
		p.checkTime(r)
	case state.WhyAgenda, explain.WhySweep, explain.WhyClosing:
		p.checkAgenda(r)
	case explain.WhyPaused, explain.WhyHeld, explain.WhySchema:
		p.checkHeld(r)
	case explain.WhySignal, explain.WhyUpdate, explain.WhyMessage, explain.WhyWebhook:
		p.checkOutside(r)
	case explain.WhyMembers, explain.WhyNever:
		p.checkMembers(r)
	case explain.WhyChild:
		if e, ok := p.v.Execution(r.Of[0].Exec); !ok || e.Status.Terminal() || e.Parent != r.Task {
			p.wrong(r, "is not waited for")
		}
	case explain.WhyQuota:
		if e, _ := p.v.Execution(r.Task.Exec); len(r.Names) == 0 && len(r.Of) == 1 && r.Of[0].Exec == e.Parent.Exec {
			if parent, ok := p.a.Find(e.Parent.Exec); !ok || !parent.RevivalPending() {
				p.wrong(r, "does not wait for the admission of its parent")
			}
		} else if !e.Parked || r.Policy == "" && e.Quota != r.Names[0] {
			p.wrong(r, "does not wait for a quota")
		}
	}
}

// copy is a machine of its own in the same State.
func (p *prober) copy() *state.State {
	s, err := apply.LoadState(copyTables(p.v), p.v.Digest(), store.Loading{})
	if err != nil {
		p.t.Fatal(err)
	}
	s.Fault = func(v any) { panic(v) }
	return s
}

// says says whether a copy gives the same kind of reason for the same task.
func says(s *state.State, r explain.Reason, same func(explain.Reason) bool) bool {
	list := view.Snapshot(s).Explain(r.Task)
	if r.Task.Serial == 0 {
		e, _ := view.Snapshot(s).ExplainExecution(r.Task.Exec)
		list = e.Reasons
	}
	return slices.ContainsFunc(list, func(x explain.Reason) bool { return x.Task == r.Task && x.Kind == r.Kind && same(x) })
}

func limits(r explain.Reason) bool { return r.Kind == state.WhyLimit || r.Kind == state.WhyRate }

func anyReason(explain.Reason) bool { return true }

// grants offers slots to a copy that does nothing else, and gives the tasks leased.
func grants(s *state.State, o command.Offer, n int) (out []types.TaskID) {
	e := &command.Entry{Time: s.Now}
	for i := range n {
		o.Slot = command.Slot{Node: testNode, Boot: 999, N: uint64(i + 1)}
		e.Offers = append(e.Offers, o)
	}
	for _, g := range apply.Entry(s, s.Index+1, e).Grants {
		out = append(out, g.Task)
	}
	return out
}

// checkQueue offers slots: a task that says that it only misses a worker is leased, one
// that is blocked is not, and one that is behind others is leased after just those.
func (p *prober) checkQueue(r explain.Reason) {
	t, _ := p.v.Task(r.Task)
	q := t.Queue
	if q == "" {
		q = p.queueOf(r.Task)
	}
	row, _ := p.a.FindQueue(q)
	if r.Kind == state.WhyLimit && r.Type != "" && dispatch.TypePermits(p.a, r.Type).Free > 0 && dispatch.LanesTakeTurns(p.a, row) {
		return // The reason says that other tasks get the free permits first, which follows from an estimated position.
	}
	if r.Kind == explain.WhyBehind || r.Kind == explain.WhyNoWorker {
		if p.a.OpenSweep != nil || slices.ContainsFunc(row.Lanes, func(l state.Lane) bool {
			return len(dispatch.TaskScope(p.a, l.Limit).Policies) > 0 || dispatch.IsFair(p.a, l.Limit)
		}) {
			return // under policies a position is an estimate; the model checks their order
		}
	}
	s, offer := p.copy(), p.offerFor(r.Task, q)
	switch r.Kind {
	case explain.WhyNoWorker:
		if got := grants(s, offer, 1); len(got) != 1 || got[0] != r.Task {
			p.wrong(r, fmt.Sprintf("is not leased by a free worker, but %v", got))
		}
	case explain.WhyBehind:
		got := grants(s, offer, r.Count)
		if slices.Contains(got, r.Task) {
			p.wrong(r, "is leased before those ahead")
		}
		if len(got) < r.Count || slices.ContainsFunc(p.v.Explain(r.Task), limits) {
			return // a limit is reached first
		}
		if got = append(got, grants(s, offer, 1)...); got[len(got)-1] != r.Task {
			p.wrong(r, fmt.Sprintf("is not the next behind %v", got))
		}
	default:
		if got := grants(s, offer, command.MaxOffers); slices.Contains(got, r.Task) {
			p.wrong(r, "is leased in spite of that")
		}
	}
}

// offerFor returns the offer of a worker that may run a task. Like the workers that an explanation assumes, it does
// not run the own steps of other callers that have no worker.
func (p *prober) offerFor(id types.TaskID, name command.Queue) command.Offer {
	t, _ := p.a.Tasks.Get(id)
	q, _ := p.a.FindQueue(name)
	unserved := dispatch.UnservedLanes(p.a, q, t)
	o := command.Offer{Queue: name, Worker: "probe", Restricted: len(unserved) > 0}
	for _, l := range q.Lanes {
		if o.Restricted && l.Caller != 0 && !slices.Contains(unserved, l) {
			o.Callers = append(o.Callers, l.Caller)
		}
	}
	return o
}

func (p *prober) queueOf(id types.TaskID) command.Queue {
	t, _ := p.a.Tasks.Get(id)
	q, _ := p.a.Queues.Get(t.Queue)
	return q.Name
}

// settleDown lets a copy do all that it has to do up to a time, with the answers that a
// leader gives.
func settleDown(s *state.State, at types.Millis) {
	for range 2000 {
		e := &command.Entry{Time: at, Work: command.MaxWork}
		for check := range view.Snapshot(s).SchemaChecks() {
			e.Commands = append(e.Commands, &command.Command{Body: &command.AnswerSchemaCheck{Exec: check.Exec, Serial: check.Serial, Proof: command.Proof{Sum: check.Sum}}})
		}
		if !apply.Entry(s, s.Index+1, e).More && len(e.Commands) == 0 {
			return
		}
	}
}

// checkTime lets the time pass: one that was told is not told any more then.
func (p *prober) checkTime(r explain.Reason) {
	s := p.copy()
	if r.Until == 0 && r.Kind != explain.WhyDue {
		return // no time was told
	}
	at := max(r.Until, p.now)
	if r.Kind != explain.WhyDue {
		settleDown(s, at-1)
		if t, ok := s.Tasks.Get(r.Task); ok && t.Open() && !says(s, r, func(x explain.Reason) bool { return x.Until == r.Until }) {
			if x, _ := p.a.Tasks.Get(r.Task); x.Place == t.Place && x.Lease == t.Lease {
				p.wrong(r, fmt.Sprintf("is not so to the end: %+v", view.Snapshot(s).Explain(r.Task)))
			}
		}
	}
	settleDown(s, at)
	if says(s, r, func(x explain.Reason) bool { return r.Kind == explain.WhyDue || x.Until != 0 && x.Until <= r.Until }) {
		p.wrong(r, "is so beyond its time")
	}
}

// checkAgenda lets the machine do what it has to do: nothing is left then that waits for
// it.
func (p *prober) checkAgenda(r explain.Reason) {
	s := p.copy()
	settleDown(s, p.now)
	if says(s, r, anyReason) {
		p.wrong(r, fmt.Sprintf("is not done by itself: %+v", view.Snapshot(s).Explain(r.Task)))
	}
}

// checkHeld resumes the execution: it is not held up any more.
func (p *prober) checkHeld(r explain.Reason) {
	s := p.copy()
	settleDown(s, p.now)
	e, ok := s.Find(r.Task.Exec)
	if !ok || r.Kind == explain.WhyPaused && e.Status != types.Paused && !e.Status.Terminal() {
		p.wrong(r, "is not paused")
	}
	if e.Status == types.Paused {
		apply.Entry(s, s.Index+1, &command.Entry{Time: p.now, Work: command.MaxWork, Commands: []*command.Command{{Body: &command.ResumeExecution{Exec: e.ID}}}})
		settleDown(s, p.now)
	}
	if says(s, r, anyReason) {
		p.wrong(r, fmt.Sprintf("is so of an execution that goes on: %+v", view.Snapshot(s).Explain(r.Task)))
	}
}

// checkOutside ends the task as the reason says that it is ended.
func (p *prober) checkOutside(r explain.Reason) {
	t, _ := p.v.Task(r.Task)
	s := p.copy()
	var b command.Body = &command.UpdateTask{Task: r.Task, Status: types.TaskStatusCompleted}
	if e, _ := s.Find(r.Task.Exec); r.Kind == explain.WhySignal && e.Sweep == state.SweepNone && e.Parent.IsZero() && e.Function == nil {
		b = &command.Signal{Exec: r.Task.Exec, Ref: t.Ref}
	}
	if r.Kind == explain.WhyWebhook {
		p.checkWebhook(s, r)
		return
	}
	res := apply.Entry(s, s.Index+1, &command.Entry{Time: p.now, Commands: []*command.Command{{Body: b}}}).Results[0]
	if res.Rejection != nil || res.Ignored || res.Task != r.Task {
		p.wrong(r, fmt.Sprintf("takes no %T: %+v", b, res))
	}
}

// checkWebhook delivers what the task waits for, which ends it.
func (p *prober) checkWebhook(s *state.State, r explain.Reason) {
	t, _ := p.v.Task(r.Task)
	n, _ := expr.Get(t.Input, "matches")
	n, _ = expr.Get(n, "$.n")
	apply.Entry(s, s.Index+1, &command.Entry{Time: p.now, Commands: []*command.Command{{Body: &command.PublishEvent{Event: "webhook:any", ID: "probe",
		Payload: fmt.Appendf(nil, `{"text":"{\"x\":1}","n":%s}`, n)}}}})
	settleDown(s, p.now)
	if now, ok := s.Tasks.Get(r.Task); ok && now.Open() {
		p.wrong(r, "is not ended by a delivery that fits")
	}
}

// checkMembers looks for the steps that are named: none has settled.
func (p *prober) checkMembers(r explain.Reason) {
	t, _ := p.a.Tasks.Get(r.Task)
	e := p.a.ExecOf(t)
	for _, ref := range r.Names {
		x, made := p.a.RecordOf(e, ref, t.Loop, t.Iteration)
		if made && x.Settled || made && r.Kind == explain.WhyNever {
			p.wrong(r, ref+" is there")
		}
	}
	if n := p.a.NodeOf(e, t.Node); r.Kind == explain.WhyMembers && n.Type == "JOIN" && uint32(r.Count) != t.Join.Pending {
		p.wrong(r, fmt.Sprintf("%d are pending", t.Join.Pending))
	}
}

// checkStuck lets everything happen that may happen by itself: nothing does. A fault of
// the machine there is none.
func (p *prober) checkStuck(r explain.Reason) {
	if r.Kind == explain.WhyFault {
		p.wrong(r, "is a fault")
	}
	s := p.copy()
	e, _ := s.Find(r.Task.Exec)
	before := e.Updated
	settleDown(s, p.now+3_600_000)
	if e, _ = s.Find(r.Task.Exec); e.Updated != before && !e.Status.Terminal() {
		p.wrong(r, "has moved")
	}
}
