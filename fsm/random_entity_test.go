package fsm

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestRandomEntityCallsAreExclusiveOrderedAndFinish(t *testing.T) {
	first, runs, seen := seed.Of(t), seed.Runs(t, 20), map[string]int{}
	for i := range runs + runs/2 {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			m := &entityModel{entityRig: newEntityRig(newTwin(t)), r: rand.New(rand.NewPCG(first+i, 0)), seen: seen,
				keys: map[ExecID]string{}, queues: map[string][]ExecID{}, states: map[string]string{}, returned: map[ExecID]string{}, committed: map[ExecID]bool{}}
			m.must(&SetStay{For: MaxStay}) // The model has no archive in which to look up keys.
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
	all      []ExecID
	keys     map[ExecID]string
	queues   map[string][]ExecID
	states   map[string]string
	returned map[ExecID]string
	leases   []modelLease
	// strict methods detach calls that join the queue later than they start. model.Method predicts that order instead.
	strict bool
	// committed holds the completed calls. Such a call completes again after a repair, but does not change the state.
	committed map[ExecID]bool
}

type modelLease struct {
	Leased
	expires Millis
}

// submit applies a command, and offers a slot to each queue. Some entries have no budget for background work.
func (m *entityModel) submit(b Body) {
	e := &Entry{Work: MaxWork * uint32(min(1, m.r.IntN(4)))}
	if b != nil {
		e.Commands = []*Command{{Body: b}}
	}
	for _, q := range []Queue{"E.m.v1", "pay", "undo"} {
		m.slot++
		e.Offers = append(e.Offers, Offer{Slot: Slot{Node: testNode, Boot: 1, N: m.slot}, Queue: q, Worker: "w"})
	}
	m.apply(e)
	if err := m.a.verifyEntities(); err != nil {
		m.t.Fatal(err)
	}
	m.seen["blocked"] += m.a.entityLeases.Len()
}

func (m *entityModel) observe(out *Applied) {
	for _, e := range out.Events {
		switch key := m.keys[e.Exec]; e.Kind {
		case ExecutionStarted:
			key, _ = entityKeyOf(m.execution(e.Exec).Input)
			m.all, m.keys[e.Exec], m.queues[key] = append(m.all, e.Exec), key, append(m.queues[key], e.Exec)
		case ExecutionRestarted, ExecutionCompensating:
			if e.Kind == ExecutionRestarted {
				delete(m.committed, e.Exec)
			}
			if !slices.Contains(m.queues[key], e.Exec) {
				m.queues[key] = append(m.queues[key], e.Exec)
				m.seen["rejoin"]++
			}
		case ExecutionCompleted, ExecutionFailed, ExecutionTerminated, ExecutionTimedOut:
			m.queues[key] = slices.DeleteFunc(m.queues[key], func(id ExecID) bool { return id == e.Exec })
			if e.Kind == ExecutionCompleted && !m.committed[e.Exec] {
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

func (m *entityModel) checkLease(l Leased) {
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

func (m *entityModel) randomCommand() Body {
	switch x := m.r.IntN(100); {
	case x < 12 || len(m.all) == 0:
		return &StartExecution{Name: "E.m", Input: entityInput(m.randomKey()), Key: []string{"", fmt.Sprint(m.index / 40)}[m.r.IntN(2)]}
	case x < 70 && len(m.leases) > 0:
		return m.report(m.r.IntN(12))
	case x < 74:
		m.now += Millis(m.r.IntN(6000))
		return nil
	}
	id := m.all[m.r.IntN(len(m.all))]
	if queue := m.queues[m.randomKey()]; len(queue) > 0 && m.r.IntN(2) == 0 {
		id = queue[0]
	}
	operations := []Body{
		&CancelExecution{Exec: id}, &CancelExecution{Exec: id, Force: true}, &TerminateExecution{Exec: id}, &DeleteExecution{Exec: id, Force: true},
		&PauseExecution{Exec: id}, &ResumeExecution{Exec: id}, &ResumeExecution{Exec: id}, &RestartExecution{Exec: id},
		&CompensateExecution{Exec: id}, &RetryExecution{Exec: id}, &UpgradeExecution{Exec: id},
	}
	return operations[m.r.IntN(len(operations))]
}

// report ends a random lease. With the choice 0, a method awaits its open calls and then returns.
func (m *entityModel) report(choice int) Body {
	i := m.r.IntN(len(m.leases))
	l := m.leases[i]
	m.leases = slices.Delete(m.leases, i, i+1)
	if l.Step && choice > 8 {
		return &FailTask{Task: l.Task, Lease: l.Lease, Terminal: true}
	} else if l.Step {
		return &CompleteTask{Task: l.Task, Lease: l.Lease}
	}
	page, _ := m.a.View().Calls(CallQuery{Exec: l.Task.Exec})
	c := &AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Known: page.Entries, Strict: m.strict}
	open := slices.IndexFunc(page.Calls, func(c RecordedCall) bool { return c.Outcome == CallOpen })
	switch {
	case choice == 3:
		c.Then = ThenFail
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
		c.Calls = []Call{[]Call{child, keyed, detached, step, step}[choice-7]}
		c.Calls[0].Ref = fmt.Sprint("call", m.index)
	case open >= 0:
		c.Then = ThenSuspend
	default:
		c.Then, c.EntityState = ThenReturn, fmt.Appendf(nil, `{"n":%d}`, m.index)
		m.returned[l.Task.Exec] = string(c.EntityState)
	}
	if c.Then == ThenRun {
		m.leases = append(m.leases, l)
	}
	return c
}

// drain checks that all calls finish once the operators stop interfering.
func (m *entityModel) drain() {
	for n := 0; m.a.entityQueues.Len()+m.a.entityLeases.Len()+m.a.View().Count(Running, "") > 0; n++ {
		if n == 1000 {
			m.t.Fatalf("these calls do not finish: %v", m.queues)
		}
		for _, id := range m.all {
			if e, ok := m.a.find(id); ok && e.status == Paused {
				m.submit(&ResumeExecution{Exec: id})
			}
		}
		for len(m.leases) > 0 {
			m.submit(m.report(0))
		}
		m.now += Millis(n) * 2000
		m.submit(nil)
	}
}

// entityChange returns an operator's change of an entity, or the registration that it needs.
func (c *chaos) entityChange() Body {
	if !c.a.entityTypes.Has("E") {
		return registerMethodOfE("m")
	}
	return []Body{setEntity("a", `{"n":1}`), &DeleteEntity{EntityTarget{Type: "E", Key: "a"}}}[c.r.IntN(2)]
}
