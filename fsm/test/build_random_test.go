package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// buildChaos deploys builds with random contents while executions run. It checks that a build receives only tasks that it
// declares, that a round has the tasks of one build, and that a drained build stays drained.
type buildChaos struct {
	buildRig
	r        *rand.Rand
	declared map[string][]string
	names    []string
	ids      []types.ExecID
	leases   []command.Leased
	rounds   map[string]string // the build of each round of a function
	drained  map[string]bool
	counts   map[string]int
}

func TestRandomDeploymentsKeepWorkOnItsBuild(t *testing.T) {
	first, counts := seed.Of(t), map[string]int{}
	for run := range seed.Runs(t, 12) {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			c := &buildChaos{
				buildRig: buildRig{newEntityRig(newTwin(t))}, r: rand.New(rand.NewPCG(first, run)), names: []string{"shop/none"},
				declared: map[string][]string{}, rounds: map[string]string{}, drained: map[string]bool{}, counts: counts,
			}
			c.restoreEvery = 50
			c.define(paySaga, workflow("order", plainStep("pay"), plainStep("ship")))
			for range 500 {
				c.step()
			}
		})
	}
	for _, event := range []string{"lease on a retired build", "drained", "pending"} {
		if counts[event] == 0 {
			t.Errorf("no run had the event %q: %v", event, counts)
		}
	}
}

func (c *buildChaos) oneOf(list ...string) string { return list[c.r.IntN(len(list))] }

func (c *buildChaos) step() {
	c.now += types.Millis(c.r.IntN(300))
	e := &command.Entry{Work: []uint32{0, 3, command.MaxWork}[c.r.IntN(3)]}
	if b := c.command(); b != nil {
		e.Commands = []*command.Command{{Body: b}}
	}
	if ready := build.QueuesWhere(c.a, func(q *state.Queue) bool { return q.Ready > 0 && !build.IsPending(q.Build) }); len(ready) > 0 && len(c.leases) < 4 {
		e.Offers = []command.Offer{{Slot: command.Slot{Node: testNode, Boot: 1, N: c.index}, Queue: ready[c.r.IntN(len(ready))].Name, Worker: "w"}}
	}
	out := c.apply(e)
	for _, event := range out.Events {
		if event.Kind == command.ExecutionStarted {
			c.ids = append(c.ids, event.Exec)
		}
	}
	for _, l := range out.Grants {
		c.checkLease(l)
		c.leases = append(c.leases, l)
	}
	for _, b := range view.Of(c.a).Builds("") {
		if c.drained[b.Name] && !b.Drained {
			c.t.Fatalf("index %d: a drained build has work again: %+v", c.index, b)
		}
		if c.counts["pending"] += b.Unassigned; b.State == build.BuildDrained && !command.IsNoBuild(b.Name) {
			c.drained[b.Name] = true
			c.counts["drained"]++
		}
	}
}

func (c *buildChaos) checkLease(l command.Leased) {
	buildName := l.Queue.BuildPrefix()
	if buildName != "" && !slices.Contains(c.declared[buildName], l.Type) {
		c.t.Fatalf("index %d: got a task in %s, but the build declares only %q", c.index, l.Queue, c.declared[buildName])
	}
	if buildName != "" && !build.IsPromoted(c.a, buildName) {
		c.counts["lease on a retired build"]++
	}
	e, _ := c.a.Find(l.Task.Exec)
	round := fmt.Sprint(e.ID, e.Lineage().Round)
	switch want, begun := c.rounds[round]; {
	case e.Function == nil:
	case !begun:
		c.rounds[round] = buildName
	case buildName != want && (l.Ref == def.FunctionRef || slices.Contains(c.declared[want], l.Type)):
		c.t.Fatalf("index %d: got a task in %s, want the build %q", c.index, l.Queue, want)
	}
}

func (c *buildChaos) command() command.Body {
	switch n := c.r.IntN(100); {
	case n < 2:
		name := fmt.Sprint("shop/", len(c.names))
		all := []string{c.oneOf("f.v1", "f.v2"), c.oneOf("g.v1", "g.v2"), c.oneOf("E.m.v1", "E.m.v2"), "E.n.v1", "undo", "ship"}
		c.declared[name] = append([]string{"pay"}, slices.DeleteFunc(all, func(string) bool { return c.r.IntN(4) == 0 })...)
		c.names = append(c.names, name)
		return withRetries(buildWith(name, c.declared[name]...), c.r.IntN(3))
	case n < 7:
		b := &command.PromoteBuild{Build: c.oneOf(c.names...), Percent: 100}
		if delete(c.drained, b.Build); !command.IsNoBuild(b.Build) && c.r.IntN(2) == 0 {
			b.Percent = 30 * c.r.Uint32N(4)
		}
		return b
	case n < 8 && len(c.names) > 1:
		return &command.DeleteBuild{Build: c.oneOf(c.names[1:]...)}
	case n < 10:
		return []command.Body{&command.PauseQueue{Queue: "ship"}, &command.ResumeQueue{Queue: "ship"}, &command.RegisterFunction{Name: "g", Version: 1}}[c.r.IntN(3)]
	case n < 12:
		return &command.StartExecution{Definition: def.JobDefinition("ship"), Delay: types.Millis(c.r.IntN(2) * 3000)}
	case n < 26:
		return &command.StartExecution{Name: c.oneOf("f", "g", "E.m", "E.n", "saga", "order"), Input: entityInput(c.oneOf("a", "b")), Delay: types.Millis(c.r.IntN(2) * 3000)}
	case n < 36 && len(c.ids) > 0:
		id := c.ids[max(0, len(c.ids)-1-c.r.IntN(12))]
		b := []command.Body{&command.PauseExecution{Exec: id}, &command.ResumeExecution{Exec: id}, &command.ResumeExecution{Exec: id}, &command.CancelExecution{Exec: id},
			&command.DeleteExecution{Exec: id, Force: true}, &command.RetryExecution{Exec: id}, &command.RestartExecution{Exec: id}}[c.r.IntN(7)]
		if _, repairs := b.(command.Reopener); repairs {
			clear(c.drained)
		}
		return b
	case len(c.leases) > 0:
		l := c.leases[0]
		c.leases = c.leases[1:]
		return c.report(l)
	}
	return nil
}

func (c *buildChaos) report(l command.Leased) command.Body {
	if l.Ref != def.FunctionRef && c.r.IntN(3) == 0 {
		return &command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: c.r.IntN(2) == 0}
	} else if l.Ref != def.FunctionRef {
		return &command.CompleteTask{Task: l.Task, Lease: l.Lease}
	}
	page, _ := view.Of(c.a).Calls(view.CallQuery{Exec: l.Task.Exec})
	b := &command.AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Known: page.Entries, Then: command.ThenSuspend}
	ref := fmt.Sprint("call", c.index)
	switch n := c.r.IntN(10); {
	case n < 3:
		b.Calls = []command.Call{{Kind: def.CallStep, Ref: ref, Name: c.oneOf("pay", "ship"), CompensatedBy: c.oneOf("", "undo")}}
	case n < 5:
		b.Calls = []command.Call{{Kind: def.CallChild + def.CallKind(n%2), Ref: ref, Name: c.oneOf("f", "g", "E.n"), Version: c.r.Int32N(2), Input: entityInput("c")}}
	case n < 6:
		b.Then, b.OnContinue = command.ThenContinue, command.OnContinue(c.r.IntN(3))
	case n < 8:
		b.Then = command.ThenFail
	default:
		b.Then = command.ThenReturn
	}
	return b
}

// replaceBuild runs the life cycle of a build on the State that a random history has left.
func (c *chaos) replaceBuild() {
	run := func(b command.Body) command.Result {
		res := c.must(b)
		if !res.Ignored {
			c.met.done[fmt.Sprintf("%T", b)]++
		}
		return res
	}
	run(programWith("shop", "pinned.v1"))
	run(buildWith("shop/1", "pinned.v1"))
	run(&command.PromoteBuild{Build: "shop/1", Percent: 100})
	id := run(&command.StartExecution{Name: "pinned"}).Exec
	run(buildWith("shop/2", "pinned.v1"))
	run(&command.SetBuildWaker{Build: "shop/2", Waker: command.BuildWaker{Sink: "webhook:shop", Max: 1}})
	run(&command.PromoteBuild{Build: "shop/2", Percent: 100})
	run(&command.StartReplay{Exec: id, Build: "shop/2", Seconds: 1})
	run(&command.UpgradeExecution{Exec: id, Build: "shop/2"})
	run(&command.TerminateExecution{Exec: id})
	e := &command.Entry{Commands: []*command.Command{{Body: &command.DeleteBuild{Build: "shop/1"}}}} // It is rejected while a sweep is running.
	c.note(e, c.apply(e))
}
