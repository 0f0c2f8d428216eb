package fsm_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/jepsen/model"
)

// step applies one random operation to both sides, and describes it.
func (p *functionPair) step() (string, error) {
	p.refused = false
	p.wait(1 + p.r.Int64N(50))
	if err := p.compare(); err != nil {
		return "wait a moment", err
	}
	root := p.model.All[0]
	due, timed := p.model.NextDue()
	held := slices.DeleteFunc(slices.Clone(p.grants), func(g *grant) bool { return !g.Valid() })
	queues := slices.Sorted(maps.Keys(functionPolicies))
	ready := slices.DeleteFunc(slices.Clone(queues), func(q string) bool { return len(p.model.Ready(q)) == 0 })
	switch x := p.r.IntN(100); {
	case root.Ended() && x < 70:
		return p.revive(root)
	case x < 5 && timed:
		p.wait(due - p.now())
		return "wait for a timer", nil
	case x < 10 && len(p.grants) > 0:
		return p.report(oneOf(p.r, p.grants...))
	case x < 13:
		return p.poll(oneOf(p.r, queues...))
	case x < 45 && len(ready) > 0:
		return p.poll(oneOf(p.r, ready...))
	case x < 85 && len(held) > 0:
		return p.report(oneOf(p.r, held...))
	case x < 85 && len(ready) > 0:
		return p.poll(oneOf(p.r, ready...))
	}
	return p.operate(oneOf(p.r, root, oneOf(p.r, p.model.All...)))
}

func (p *functionPair) payload() string {
	p.calls++
	return fmt.Sprintf(`{"n":%d}`, p.calls)
}

func (p *functionPair) operate(f *model.Function) (what string, err error) {
	id := p.ids[f]
	switch x := p.r.IntN(20); {
	case f.Status == "PAUSED" && x < 9:
		what = "resume"
		_, err = p.agree(f.Resume(), &fsm.ResumeExecution{Exec: id})
	case x < 13:
		name, payload := oneOf(p.r, "x", "y"), p.payload()
		what = "signal " + name + payload
		_, err = p.agree(f.Signal(name, payload), &fsm.Signal{Exec: id, Ref: name, Output: []byte(payload)})
	case x < 16:
		what = "cancel"
		_, err = p.agree(f.Cancel(), &fsm.CancelExecution{Exec: id})
	case x < 19 || f.Ended():
		what = "pause"
		_, err = p.agree(f.Pause(), &fsm.PauseExecution{Exec: id})
	default:
		what = "terminate"
		_, err = p.agree(f.Terminate(), &fsm.TerminateExecution{Exec: id})
	}
	return fmt.Sprint(what, " function ", slices.Index(p.model.All, f)), err
}

// revive retries, reruns or restarts a function that has ended, sometimes after it was archived.
func (p *functionPair) revive(f *model.Function) (what string, err error) {
	id := p.ids[f]
	if p.r.IntN(4) == 0 {
		p.wait(2 * int64(fsm.MinStay))
	}
	switch x := p.r.IntN(10); {
	case x < 5:
		what = "retry"
		_, err = p.agree(f.Retry(), &fsm.RetryExecution{Exec: id})
	case x < 9 && len(f.Calls) > 0:
		c, input := oneOf(p.r, f.Calls...), oneOf(p.r, "", p.payload())
		if c.Compensation && c.Newest.Result != "COMPLETED" { // the model has no compensations that the server runs
			return "no rerun", nil
		}
		what = "rerun " + c.Ref + input
		_, err = p.agree(f.Rerun(c, input), &fsm.RerunExecution{Exec: id, Task: p.tasks[c.Newest], TaskInput: []byte(input)})
	default:
		what = "restart"
		_, err = p.agree(f.Restart(), &fsm.RestartExecution{Exec: id})
	}
	return what, err
}

// randomLeaseRequest returns the same request for the model and for the state machine.
func randomLeaseRequest(r *rand.Rand) (model.LeaseRequest, fsm.LeaseRequest) {
	x := fsm.LeaseRequest{Millis: oneOf[uint32](r, 0, 0, 1777, 15_001), Overrides: r.IntN(2) == 0}
	return model.LeaseRequest{Millis: int64(x.Millis), Overrides: x.Overrides}, x
}

// poll offers a slot. The model accepts any ready attempt, because it does not specify the order of a queue.
func (p *functionPair) poll(queue string) (string, error) {
	p.slots++
	request, lease := randomLeaseRequest(p.r)
	granted := p.entry(&fsm.Entry{Time: fsm.Millis(p.now()), Work: fsm.MaxWork, Offers: []fsm.Offer{
		{Slot: fsm.Slot{Node: fsm.NodeID{1}, Boot: 1, N: p.slots}, Queue: fsm.Queue(queue), Worker: "w", Lease: lease},
	}}).Grants
	what, ready := fmt.Sprint("poll ", queue, request), p.model.Ready(queue)
	if p.refused = len(granted) == 0; p.refused {
		if len(ready) > 0 && p.model.HasPermit(queue) {
			return what, errors.New("nothing was leased, but an attempt is ready")
		}
		return what, nil
	}
	l := granted[0]
	i := slices.IndexFunc(ready, func(a *model.Attempt) bool { return p.tasks[a] == l.Task })
	if i < 0 {
		return what, fmt.Errorf("%s was leased, but it is not ready", l.Ref)
	}
	own, err := p.model.Poll(ready[i], request)
	if err != nil {
		return what, err
	}
	if a := own.Attempt; a.Call == nil && len(a.Function.Calls) > 0 && !l.Replay {
		return what, errors.New("the function has calls, but its lease does not ask for a replay")
	}
	return what + " leases " + l.Ref, p.addGrant(&grant{Lease: own, task: l.Task, lease: l.Lease}, l.ResponseMillis, l.Key.String())
}

func (p *functionPair) addGrant(g *grant, response fsm.Millis, key string) error {
	if int64(response) != g.Millis {
		return fmt.Errorf("got a lease of %d ms, want %d", response, g.Millis)
	}
	if !slices.ContainsFunc(p.grants, func(known *grant) bool { return known.Lease == g.Lease }) {
		p.grants = append(p.grants, g)
	}
	if c := g.Attempt.Call; c != nil {
		return p.checkKey(c, key)
	}
	return nil
}

// report sends a report under a lease, which may be stale.
func (p *functionPair) report(g *grant) (what string, err error) {
	name, output := "the function", p.payload()
	if c := g.Attempt.Call; c != nil {
		name = c.Ref
	}
	switch x := p.r.IntN(100); {
	case x < 5:
		what = "renew"
		_, err = p.agree(g.Renew(), &fsm.ExtendLeases{Items: []fsm.Extension{{Task: g.task, Lease: g.lease}}})
	case x < 10:
		what = "release"
		_, err = p.agree(g.Release(), oneOf[fsm.Body](p.r, &fsm.ProgressTask{Task: g.task, Lease: g.lease}, &fsm.ReturnLease{Task: g.task, Lease: g.lease}))
	case x < 90 && g.Attempt.Call == nil:
		if g.last == nil || p.r.IntN(8) > 0 { // otherwise the response to the last report was lost
			g.last = p.randomAdvance(g.Attempt.Function)
		}
		what = fmt.Sprintf("advance %+v", g.last.Progress)
		err = p.advance(g, g.last)
	case x < 65:
		what = "complete"
		_, err = p.agree(g.Report("COMPLETED", output), &fsm.CompleteTask{Task: g.task, Lease: g.lease, Output: []byte(output)})
	default:
		result := oneOf(p.r, "FAILED", "FAILED", "FAILED", "FAILED_WITH_TERMINAL_ERROR")
		what = result
		_, err = p.agree(g.Report(result, ""), &fsm.FailTask{Task: g.task, Lease: g.lease, Terminal: result != "FAILED"})
	}
	return fmt.Sprintf("%s for %s of function %d", what, name, slices.Index(p.model.All, g.Attempt.Function)), err
}

// advance is a function's report, with the parts that only the state machine needs.
type advance struct {
	model.Progress
	done      *grant
	stepLease fsm.LeaseRequest
}

func (p *functionPair) randomAdvance(f *model.Function) *advance {
	a := &advance{Progress: model.Progress{Known: f.Entries, Output: p.payload()}}
	a.StepLease, a.stepLease = randomLeaseRequest(p.r)
	if p.r.IntN(6) == 0 {
		a.Known = max(0, f.Entries-1-p.r.IntN(2))
	}
	anyLease := p.r.IntN(10) == 0
	steps := slices.DeleteFunc(slices.Clone(p.grants), func(g *grant) bool {
		return g.Attempt.Function != f || g.Attempt.Call == nil || !g.Valid() && !anyLease
	})
	if len(steps) > 0 && p.r.IntN(2) == 0 {
		a.done = oneOf(p.r, steps...)
		a.Done, a.DoneOutput = a.done.Lease, p.payload()
	}
	if x := p.r.IntN(100); x < 50 {
		a.Then = oneOf(p.r, "SUSPEND", "SUSPEND", "SUSPEND", "SUSPEND", "SUSPEND", "SUSPEND", "SUSPEND", "RETURN", "FAIL", "FAIL", "CANCELED", "CONTINUE")
	}
	if a.Then == "CONTINUE" { // an SDK drops all open calls, and makes no new one
		for _, c := range f.Calls {
			if c.Outcome() == "OPEN" && a.Known == f.Entries {
				a.Drops = append(a.Drops, c.Ref)
			}
		}
		return a
	}
	for range p.r.IntN(3) {
		a.Calls = append(a.Calls, p.randomCall(f, a.Then == ""))
	}
	if len(f.Calls) > 0 {
		recent := f.Calls[max(0, len(f.Calls)-4):]
		if a.Cause = oneOf(p.r, recent...).Ref; p.r.IntN(5) == 0 {
			a.Drops = []string{oneOf(p.r, recent...).Ref}
		}
	}
	if len(a.Calls) > 0 && !a.Calls[0].Local && p.r.IntN(10) == 0 {
		a.Drops = append(a.Drops, a.Calls[0].Ref)
	}
	return a
}

func (p *functionPair) randomCall(f *model.Function, keepsLease bool) model.NewCall {
	c := model.NewCall{Input: p.payload(), Kind: oneOf(p.r, "STEP", "STEP", "STEP", "STEP", "SIGNAL", "SIGNAL", "SLEEP", "VALUE", "STATE", "CHILD")}
	c.Ref, c.Name = fmt.Sprint("c", p.calls), "name"
	if c.Kind == "CHILD" && (f != p.model.All[0] || len(p.model.All) > 8) {
		c.Kind = "STEP"
	}
	switch c.Kind {
	case "STEP":
		c.Name, c.Local, c.Compensation = oneOf(p.r, "quick", "slow", "limited"), keepsLease && p.r.IntN(4) > 0, p.r.IntN(10) == 0
	case "CHILD":
		c.Name = "child"
	case "SIGNAL":
		c.Name, c.Input, c.Millis = oneOf(p.r, "x", "y"), "", oneOf(p.r, 0, 1+p.r.Int64N(3000))
	case "SLEEP":
		c.Input, c.Millis = "", oneOf(p.r, 0, p.r.Int64N(500), p.r.Int64N(20_000))
	}
	if len(f.Calls) > 0 && p.r.IntN(30) == 0 {
		c.Ref = oneOf(p.r, f.Calls...).Ref
	}
	return c
}

var (
	callKinds = map[string]def.CallKind{
		"STEP": def.CallStep, "CHILD": def.CallChild, "SLEEP": def.CallSleep, "SIGNAL": def.CallSignal, "VALUE": def.CallValue, "STATE": def.CallState,
	}
	thens = map[string]fsm.Then{
		"SUSPEND": fsm.ThenSuspend, "RETURN": fsm.ThenReturn, "FAIL": fsm.ThenFail, "CANCELED": fsm.ThenCanceled, "CONTINUE": fsm.ThenContinue,
	}
)

func (p *functionPair) advance(g *grant, a *advance) error {
	body := &fsm.AdvanceFunction{
		Task: g.task, Lease: g.lease, Known: uint32(a.Known), Drops: a.Drops, Then: thens[a.Then], Payload: []byte(a.Output), Cause: a.Cause,
		StepLease: a.stepLease, Rules: fsm.Rules03, // A report without rules would not get the arrival order.
	}
	if a.done != nil {
		body.Done = &fsm.StepResult{Task: a.done.task, Lease: a.done.lease, Output: []byte(a.DoneOutput)}
	}
	for _, c := range a.Calls {
		body.Calls = append(body.Calls, fsm.Call{
			Ref: c.Ref, Kind: callKinds[c.Kind], Name: c.Name, Input: []byte(c.Input), Millis: fsm.Millis(c.Millis), Local: c.Local, Compensation: c.Compensation,
		})
	}
	local, refused := g.Advance(a.Progress)
	res, err := p.agree(refused, body)
	if err != nil || refused != nil {
		return err
	}
	if got := res.Advance; got.Released == g.Valid() || len(got.Receipts) != len(local) {
		return fmt.Errorf("got %+v, want %d receipts and a valid lease: %t", got, len(local), g.Valid())
	}
	for i, r := range res.Advance.Receipts {
		if (r.Lease != 0) != (local[i] != nil) {
			return fmt.Errorf("call %s: got the lease %v, want a local lease: %t", a.Calls[i].Ref, r.Lease, local[i] != nil)
		}
		if r.Lease != 0 {
			step := &grant{Lease: local[i], task: fsm.TaskID{Exec: g.task.Exec, Serial: r.ID}, lease: r.Lease}
			err = errors.Join(err, p.addGrant(step, r.ResponseMillis, r.Key))
		}
	}
	return err
}
