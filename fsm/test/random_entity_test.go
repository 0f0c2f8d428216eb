package fsm_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestRandomEntityCallsAreExclusiveOrderedAndFinish(t *testing.T) {
	first, runs, seen := seed.Of(t), seed.Runs(t, 20), map[string]int{}
	for i := range runs + runs/2 {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			m := &entityModel{entityRig: newEntityRig(newTwin(t)), r: rand.New(rand.NewPCG(first+i, 0)), seen: seen,
				keys: map[types.ExecID]string{}, queues: map[string][]types.ExecID{}, states: map[string]string{}, returned: map[types.ExecID]string{}, committed: map[types.ExecID]bool{}}
			m.must(&command.SetStay{For: command.MaxStay}) // The model has no archive in which to look up keys.
			m.restoreEvery, m.told = 97, m.observe
			m.strict = i >= runs
			for range 200 {
				m.submit(m.randomCommand())
			}
			m.drain()
		})
	}
	t.Log(seen)
	for _, what := range []string{"commit", "deadlock", "blocked", "rejoin"} {
		if seen[what] == 0 && runs >= 20 {
			t.Errorf("no run covered %q", what)
		}
	}
}

// entityModel predicts the order of calls and their states from the events of each entry.
type entityModel struct {
	entityRig
	r        *rand.Rand
	seen     map[string]int
	all      []types.ExecID
	keys     map[types.ExecID]string
	queues   map[string][]types.ExecID
	states   map[string]string
	returned map[types.ExecID]string
	leases   []modelLease
	// strict methods detach calls that join the queue later than they start. model.Method predicts that order instead.
	strict bool
	// committed holds the completed calls. Such a call completes again after a repair, but does not change the state.
	committed map[types.ExecID]bool
}

type modelLease struct {
	command.Leased
	expires types.Millis
}

// submit applies a command, and offers a slot to each queue. Some entries have no budget for background work.
func (m *entityModel) submit(b command.Body) {
	e := &command.Entry{Work: command.MaxWork * uint32(min(1, m.r.IntN(4)))}
	if b != nil {
		e.Commands = []*command.Command{{Body: b}}
	}
	for _, q := range []command.Queue{"E.m.v1", "pay", "undo"} {
		m.slot++
		e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: m.slot}, Queue: q, Worker: "w"})
	}
	m.apply(e)
	if err := verify.Entities(m.a); err != nil {
		m.t.Fatal(err)
	}
	m.seen["blocked"] += m.a.EntityLeases.Len()
}

func (m *entityModel) observe(out *state.Applied) {
	for _, e := range out.Events {
		switch key := m.keys[e.Exec]; e.Kind {
		case command.ExecutionStarted:
			key, _ = state.EntityKeyOf(m.execution(e.Exec).Input)
			m.all, m.keys[e.Exec], m.queues[key] = append(m.all, e.Exec), key, append(m.queues[key], e.Exec)
		case command.ExecutionRestarted, command.ExecutionCompensating:
			if e.Kind == command.ExecutionRestarted {
				delete(m.committed, e.Exec)
			}
			if !slices.Contains(m.queues[key], e.Exec) {
				m.queues[key] = append(m.queues[key], e.Exec)
				m.seen["rejoin"]++
			}
		case command.ExecutionCompleted, command.ExecutionFailed, command.ExecutionTerminated, command.ExecutionTimedOut:
			m.queues[key] = slices.DeleteFunc(m.queues[key], func(id types.ExecID) bool { return id == e.Exec })
			if e.Kind == command.ExecutionCompleted && !m.committed[e.Exec] {
				m.states[key], m.committed[e.Exec] = m.returned[e.Exec], true
				m.seen["commit"]++
			} else if strings.HasPrefix(e.Reason, "Deadlock") {
				m.seen["deadlock"]++
			}
			m.wantState(key, m.states[key])
		}
	}
	for _, l := range out.Grants {
		m.checkLease(l)
		m.leases = append(m.leases, modelLease{l, m.now + l.ResponseMillis})
	}
}

func (m *entityModel) checkLease(l command.Leased) {
	key := m.keys[l.Task.Exec]
	if first := m.queues[key][0]; first != l.Task.Exec && !m.strict {
		m.t.Fatalf("index %d: got a lease for %s, want the earlier call %s", m.index, l.Task, first)
	}
	if want := cmp.Or(m.states[key], `{}`); !l.Step && !l.Replay && string(l.EntityState) != want {
		m.t.Fatalf("index %d: got the state %s, want %s", m.index, l.EntityState, want)
	}
	for _, old := range m.leases {
		if old.Step && old.expires > m.now && old.Task.Exec != l.Task.Exec && m.keys[old.Task.Exec] == key {
			m.t.Fatalf("index %d: %s is leased while the step %s of another call is running", m.index, l.Task, old.Task)
		}
	}
}

func (m *entityModel) randomKey() string { return string(rune('a' + m.r.IntN(3))) }

func (m *entityModel) randomCommand() command.Body {
	switch x := m.r.IntN(100); {
	case x < 12 || len(m.all) == 0:
		return &command.StartExecution{Name: "E.m", Input: entityInput(m.randomKey()), Key: []string{"", fmt.Sprint(m.index / 40)}[m.r.IntN(2)]}
	case x < 70 && len(m.leases) > 0:
		return m.report(m.r.IntN(12))
	case x < 74:
		m.now += types.Millis(m.r.IntN(6000))
		return nil
	}
	id := m.all[m.r.IntN(len(m.all))]
	if queue := m.queues[m.randomKey()]; len(queue) > 0 && m.r.IntN(2) == 0 {
		id = queue[0]
	}
	operations := []command.Body{
		&command.CancelExecution{Exec: id}, &command.CancelExecution{Exec: id, Force: true}, &command.TerminateExecution{Exec: id}, &command.DeleteExecution{Exec: id, Force: true},
		&command.PauseExecution{Exec: id}, &command.ResumeExecution{Exec: id}, &command.ResumeExecution{Exec: id}, &command.RestartExecution{Exec: id},
		&command.CompensateExecution{Exec: id}, &command.RetryExecution{Exec: id}, &command.UpgradeExecution{Exec: id},
	}
	return operations[m.r.IntN(len(operations))]
}

// report ends a random lease. With the choice 0, a method awaits its open calls and then returns.
func (m *entityModel) report(choice int) command.Body {
	i := m.r.IntN(len(m.leases))
	l := m.leases[i]
	m.leases = slices.Delete(m.leases, i, i+1)
	if l.Step && choice > 8 {
		return &command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true}
	} else if l.Step {
		return &command.CompleteTask{Task: l.Task, Lease: l.Lease}
	}
	page, _ := view.Snapshot(m.a).Calls(view.CallQuery{Exec: l.Task.Exec})
	c := &command.AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Known: page.Entries, Strict: m.strict}
	open := slices.IndexFunc(page.Calls, func(c state.RecordedCall) bool { return c.Outcome == state.CallOpen })
	switch {
	case choice == 3:
		c.Then = command.ThenFail
	case choice == 4 && open >= 0:
		c.Drops = []string{page.Calls[open].Ref}
	case choice > 6:
		child, detached, step := entityChild(m.randomKey()), entityChild(m.randomKey()), throughQueue(declaresUndo("pay"))
		detached.Kind = def.CallStart
		keyed := child
		keyed.Key = fmt.Sprint(m.index / 40)
		if m.strict && m.r.IntN(2) == 0 {
			detached.Key, step.CompensatedBy = keyed.Key, ""
		}
		if m.r.IntN(3) == 0 {
			child.CompensatedBy = "E.m"
		}
		c.Calls = []command.Call{[]command.Call{child, keyed, detached, step, step}[choice-7]}
		c.Calls[0].Ref = fmt.Sprint("call", m.index)
	case open >= 0:
		c.Then = command.ThenSuspend
	default:
		c.Then, c.EntityState = command.ThenReturn, fmt.Appendf(nil, `{"n":%d}`, m.index)
		m.returned[l.Task.Exec] = string(c.EntityState)
	}
	if c.Then == command.ThenRun {
		m.leases = append(m.leases, l)
	}
	return c
}

// drain checks that all calls finish once the operators stop interfering.
func (m *entityModel) drain() {
	for n := 0; m.a.EntityQueues.Len()+m.a.EntityLeases.Len()+view.Snapshot(m.a).Count(types.Running, "") > 0; n++ {
		if n == 1000 {
			m.t.Fatalf("these calls do not finish: %v", m.queues)
		}
		for _, id := range m.all {
			if e, ok := m.a.Find(id); ok && e.Status == types.Paused {
				m.submit(&command.ResumeExecution{Exec: id})
			}
		}
		for len(m.leases) > 0 {
			m.submit(m.report(0))
		}
		m.now += types.Millis(n) * 2000
		m.submit(nil)
	}
}

// entityChange returns an operator's change of an entity, or the registration that it needs.
func (c *chaos) entityChange() command.Body {
	if !c.a.EntityTypes.Has("E") {
		return registerMethodOfE("m")
	}
	return []command.Body{setEntity("a", `{"n":1}`), &command.DeleteEntity{EntityTarget: command.EntityTarget{Type: "E", Key: "a"}}}[c.r.IntN(2)]
}
