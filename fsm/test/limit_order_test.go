package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/types"
)

// newVersion13Rig returns a policyRig whose test calls upgrade after it has built its State.
func newVersion13Rig(t *testing.T, policies ...string) policyRig {
	w := policyRig{newTwin(t)}
	w.begin(apply.BlankState(1), apply.BlankState(1))
	w.must(&command.RaiseVersion{To: command.Version13})
	return w.setUp(policies)
}

func (w policyRig) upgrade() { w.must(&command.RaiseVersion{To: command.Version14}) }

func (w policyRig) reportPolls(queues ...command.Queue) {
	for _, q := range queues {
		w.apply(&command.Entry{Polls: []command.Poll{{Queue: q, At: w.now}}})
	}
}

// eachSharedLimit runs a test for a limit of 1 over the types a and b: without a key, with a key, and with a fair key.
func eachSharedLimit(t *testing.T, test func(w policyRig)) {
	for _, key := range []string{``, `,"key":"${input.k}"`, `,"key":"${input.k}","fair":true`} {
		t.Run(key, func(t *testing.T) { test(newVersion13Rig(t, `"taskTypes":["a","b"],"concurrency":1`+key)) })
	}
}

// serveInTurn runs n tasks one at a time, always offers queue a first, and returns the queues that got the leases.
func (w policyRig) serveInTurn(n int) (order string) {
	for range n {
		w.reportPolls("a", "b")
		l, ok := w.poll("a")
		if !ok {
			l = w.mustPoll("b")
		}
		w.complete(l, "{}")
		order += string(l.Queue)
	}
	return order
}

func TestSharedLimitOrdersTasksByPriorityAndAgeAcrossQueues(t *testing.T) {
	eachSharedLimit(t, func(w policyRig) {
		for _, name := range "aabbaba" {
			w.tick(1)
			w.startKey(string(name), "x")
		}
		w.startMany("b", "x", 1, 5)
		w.upgrade()
		if got, want := w.serveInTurn(8), "baabbaba"; got != want {
			w.t.Errorf("got the order %s, want %s", got, want)
		}
		w.wantNoLimits()
	})
}

func TestQueuesTakeTurnsAtALimitThatSpansFairKeys(t *testing.T) {
	w := newVersion13Rig(t, `"taskTypes":["a","b"],"concurrency":1`, `"policy":"fair","taskTypes":["a","b"],"key":"${input.k}","fair":true`)
	w.startMany("a", "large", 20, 0)
	w.tick(1)
	w.startMany("b", "small", 2, 0)
	w.upgrade()
	if got, want := w.serveInTurn(6), "ababaa"; got != want {
		t.Errorf("got the order %s, want %s", got, want)
	}
}

func TestReservationEndsWhenItsTaskCannotRun(t *testing.T) {
	for name, end := range map[string]func(policyRig, types.ExecID){
		"worker stops":    func(w policyRig, _ types.ExecID) { w.tick(dispatch.PollLifetime) },
		"task ends":       func(w policyRig, id types.ExecID) { w.must(&command.TerminateExecution{Exec: id}) },
		"policy is gone":  func(w policyRig, _ types.ExecID) { w.must(&command.DeletePolicy{Name: "p"}) },
		"queue is paused": func(w policyRig, _ types.ExecID) { w.must(&command.PauseQueue{Queue: "b"}); w.tick(dispatch.YieldTime) },
		"another limit": func(w policyRig, _ types.ExecID) {
			w.policy(`"policy":"q","taskTypes":["b"],"key":"${input.k}","concurrency":0`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachSharedLimit(t, func(w policyRig) {
				older := w.startKey("b", "x")
				w.tick(1)
				newer := w.startKey("a", "x")
				w.upgrade()
				w.reportPolls("b")
				w.wantLeases("a", 0)
				w.restart()
				w.wantWhy(newer, explain.WhyBehind, "reserved for a task in another queue")
				if q, _ := w.a.FindQueue("a"); dispatch.ReadyReport(w.a, q).Ready != 0 {
					w.t.Error("the queue asks for a slot again after an unused offer")
				}
				end(w, older)
				w.wantLeases("a", 1)
			})
		})
	}
}

func TestReservationTakesOnePermitOfOneKey(t *testing.T) {
	w := newVersion13Rig(t, `"taskTypes":["a","b"],"key":"${input.k}","concurrency":3`)
	w.startMany("b", "x", 5, 1)
	w.startMany("a", "x", 5, 0)
	w.startMany("a", "y", 5, 0)
	w.upgrade()
	w.reportPolls("b")
	w.wantLeases("a", 2+3)
	w.wantLeases("b", 1)
}

func TestFunctionInheritsTheFairOrderOfItsStep(t *testing.T) {
	for _, key := range []string{"${workflow.input.k}", "${input.k}"} {
		w := newVersion13Rig(t, fmt.Sprintf(`"taskTypes":["a"],"key":%q,"fair":true,"concurrency":1`, key))
		w.must(&command.RegisterFunction{Name: "f", Version: 1})
		w.startMany("f", "A", 12, 0)
		lease := w.mustPoll("f.v1")
		w.upgrade()
		f, calls := &functionRun{twin: w.twin, id: lease.Task.Exec, lease: lease}, 0
		step := func() command.CallReceipt {
			calls++
			return f.call(command.Call{Ref: fmt.Sprint("a__", calls), Kind: def.CallStep, Name: "a", Local: true, Input: lease.Input})[0]
		}
		for range 2 { // The function itself takes no permit, and a tenant that is alone keeps its steps local.
			f.finish(step(), "{}")
		}
		w.tick(1)
		w.startMany("f", "B", 2, 0)
		if step().Lease != 0 {
			t.Error("a local step kept its slot although another tenant has none")
		}
		var got strings.Builder
		for _, l := range w.leaseAll("f.v1", 5) {
			got.WriteString(keyOfLease(l))
		}
		if want := "ABABA"; got.String() != want {
			t.Errorf("got the functions %s, want %s", &got, want)
		}
		w.must(&command.DeletePolicy{Name: "p"})
		w.wantLeases("f.v1", 8)
		if err := verify.State(w.a, verify.Full); err != nil || w.a.Scopes.Len() > 0 {
			t.Errorf("got %v and %d scopes after the deletion, want none", err, w.a.Scopes.Len())
		}
	}
}

func TestLoopOfFairStepsFreesItsSlotForOtherFunctions(t *testing.T) {
	w := newVersion13Rig(t, keyedA+`"fair":true`)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	w.upgrade()
	f := w.startFunction("f")
	for i := range dispatch.MaxFairLocal + 1 {
		r := f.call(command.Call{Ref: fmt.Sprint("a__", i+1), Kind: def.CallStep, Name: "a", Local: true})[0]
		if local := r.Lease != 0; local != (i < dispatch.MaxFairLocal) {
			t.Fatalf("step %d: got local = %t", i, local)
		} else if local {
			f.finish(r, "{}")
		}
	}
}

func TestEveryRuleOfAPolicySuspendsThePollTimeout(t *testing.T) {
	for _, c := range []struct {
		name, rule string
		release    func(w policyRig, running []command.Leased)
	}{
		{"raised limit", `"concurrency":0`, func(w policyRig, _ []command.Leased) { w.policy(keyedA + `"concurrency":1`) }},
		{"deleted policy", `"concurrency":0`, func(w policyRig, _ []command.Leased) { w.must(&command.DeletePolicy{Name: "p"}) }},
		{"free permit", `"concurrency":1`, func(w policyRig, running []command.Leased) { w.complete(running[0], "{}") }},
		{"next window", `"rate":{"limit":1,"seconds":95}`, func(policyRig, []command.Leased) {}},
	} {
		for _, targets := range []string{keyedA, `"taskTypes":["a"],`} {
			t.Run(c.name, func(t *testing.T) {
				w := newVersion13Rig(t, targets+c.rule)
				w.taskType(`{"name":"a","pollTimeoutSeconds":10}`)
				w.startKey("a", "x")
				running := w.leaseAll("a", 1)
				id := w.startKey("a", "x")
				w.upgrade()
				w.tick(90_000)
				w.tick(5_000)
				c.release(w, running)
				w.tick(9_999)
				w.wantStatus(id, types.Running)
				w.tick(1)
				w.wantStatus(id, types.TimedOut)
			})
		}
	}
}
