package fsm_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func costRate(limit, seconds, reserve int) string {
	return fmt.Sprintf(`"rate":{"limit":%d,"seconds":%d,"cost":"${output.n}","reserve":%d}`, limit, seconds, reserve)
}

func (w policyRig) wantUnits(key string, want int64) {
	w.t.Helper()
	if got := w.key(key).UnitsUsed; got != want {
		w.t.Fatalf("key %q has used %d units, want %d", key, got, want)
	}
}

func TestSurplusReleasesWaitingTasksAndExcessHoldsThem(t *testing.T) {
	w := newPolicyRig(t, keyedA+costRate(1000, 60, 400))
	w.startMany("a", "x", 3, 0)
	last := w.startKey("a", "x")
	running := w.wantLeases("a", 2)
	w.wantWhy(last, state.WhyRate, "800 of 1000 units per 60 s are used or reserved, and a task reserves 400")
	w.tick(10_000)
	w.complete(running[0], `{"n":150}`)
	w.complete(running[0], `{"n":150}`) // a repeated report is not settled again
	w.wantUnits("x", 550)
	w.fail(running[1])
	third := w.wantLeases("a", 1)[0]
	w.restart()
	w.must(&command.BeginTerm{Node: types.NodeID{2}, Boot: 1, Gap: 500})
	w.tick(10_000)
	w.complete(third, `{"n":1400}`)
	w.wantUnits("x", 1950)
	w.tick(59_000)
	w.wantLeases("a", 0)
	w.tick(1000)
	for _, l := range w.wantLeases("a", 2) {
		w.complete(l, `{"n":0}`)
	}
	w.wantNoLimits()
}

func TestInvalidCostKeepsTheReservation(t *testing.T) {
	for value, want := range map[string]int64{
		"null": 10, `"5"`: 10, "-0.5": 10, "[1]": 10, "true": 10, "0": 0, "2.1": 3, "2e1": 20, "1e999": math.MaxUint32,
	} {
		w := newPolicyRig(t, keyedA+costRate(100, 60, 10))
		w.startKey("a", "x")
		l := w.mustPoll("a")
		out := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.CompleteTask{Task: l.Task, Lease: l.Lease, Output: []byte(`{"n":` + value + `}`)}}}})
		invalid := slices.ContainsFunc(out.Events, func(e command.Event) bool { return e.Kind == command.PolicyCostInvalid && e.Ref == "p" })
		if got := w.key("x").UnitsUsed; got != want || invalid != (want == 10) {
			t.Errorf("the cost %s counts as %d (invalid: %t), want %d", value, got, invalid, want)
		}
	}
}

func TestExpiredReservationRefundsNothing(t *testing.T) {
	w := newPolicyRig(t, keyedA+costRate(100, 1, 100))
	w.startMany("a", "x", 2, 0)
	slow := w.mustPoll("a")
	w.tick(1000)
	w.mustPoll("a")
	w.policy(keyedA + costRate(100, 60, 100)) // the first lease is within the window again
	w.complete(slow, `{"n":0}`)
	w.wantUnits("x", 100)
}

func TestPostponedTaskHoldsOneReservation(t *testing.T) {
	w := newPolicyRig(t, keyedA+costRate(100, 3600, 40))
	w.startKey("a", "x")
	var l command.Leased
	for range 5 {
		w.tick(100_000)
		l = w.mustPoll("a")
		w.must(&command.ProgressTask{Task: l.Task, Lease: l.Lease, CallbackSeconds: 5})
		w.wantUnits("x", 40)
	}
	w.must(&command.HashIdleKeys{})
	w.must(&command.UpdateTask{Task: l.Task, Status: types.TaskStatusCompleted, Output: []byte(`{"n":7}`)})
	w.wantUnits("x", 7)
}

func TestLocalStepSettlesEachOfItsPolicies(t *testing.T) {
	f := newFunctionRun(t)
	w := policyRig{f.twin}
	w.policy(`"taskTypes":["ask"],` + costRate(100, 60, 60))
	w.policy(`"policy":"bytes","taskTypes":["ask"],"rate":{"limit":100,"seconds":60,"cost":"${input.size}"}`)
	ask := func(ref string) command.Call {
		return command.Call{Ref: ref, Kind: def.CallStep, Name: "ask", Local: true, Input: []byte(`{"size":9}`)}
	}
	first := f.call(ask("one"))[0]
	next := f.advance(command.AdvanceFunction{Done: f.done(first, `{"n":30}`), Calls: []command.Call{ask("two"), ask("three")}}).Receipts
	if next[0].Lease == 0 || next[1].Lease != 0 {
		t.Errorf("got the receipts %+v, want a lease only for the first", next)
	}
	w.wantUnits("", 90)
	if k, _ := view.Snapshot(w.a).PolicyKey("bytes", ""); k.UnitsUsed != 10 {
		t.Errorf("the second policy has used %d units, want 10", k.UnitsUsed)
	}
}

func TestInvalidCostRulesAreRejected(t *testing.T) {
	w := newTwin(t)
	for members, want := range map[string]string{
		keyedA + costRate(10, 1, 11): "rate.reserve is 11, so no task could start",
		keyedA + costRate(10, 1, 0):  "rate.reserve found",
		keyedA + costRate(10, 1, 5) + `,"overrides":{"x":{"rate":{"limit":4,"seconds":1}}}`: "overrides.x.rate.reserve is 5",
		keyedA + `"rate":{"limit":1,"seconds":1,"reserve":1}`:                               "rate.reserve needs a cost",
		keyedA + `"rate":{"limit":1,"seconds":1,"cost":5}`:                                  "rate.cost found",
		keyedA + `"rate":{"limit":1,"seconds":1,"cost":""}`:                                 "rate.cost found",
		keyedA + `"rate":{"limit":1,"seconds":1,"cost":"${output.a} * 2"}`:                  "rate.cost found",
		keyedA + `"rate":{"limit":1,"seconds":1,"cost":"${usage.total}"}`:                   "rate.cost found",
		`"workflows":["a"],` + costRate(10, 1, 1):                                           "rate.cost applies only to a policy with taskTypes",
	} {
		rej := w.do(&command.PutPolicy{Source: []byte(`{"policy":"p",` + members + "}")}).Rejection
		if rej == nil || !strings.Contains(fmt.Sprint(rej.Problems), want) {
			t.Errorf("%s: got %v, want %q", members, rej, want)
		}
	}
}

// costModel is the reference for one key. It keeps every charge, and has no slices, timers or queues.
type costModel struct{ charges []*charge }

type charge struct {
	at    types.Millis
	units int64
}

func (m *costModel) add(at types.Millis, units int64) *charge {
	m.charges = append(m.charges, &charge{at, units})
	return m.charges[len(m.charges)-1]
}

func (m *costModel) usedAfter(t types.Millis) (sum int64) {
	for _, c := range m.charges {
		if c.at > t {
			sum += c.units
		}
	}
	return sum
}

// costTrial runs one history on a State and on the model. A unit may stay in the State's window up to slack longer.
type costTrial struct {
	policyRig
	r              *rand.Rand
	limit, reserve int
	slack          types.Millis
	keys           map[string]*costModel
	running        []command.Leased
	reserved       map[types.TaskID]*charge
}

const trialWindow types.Millis = 8000

func TestRandomCostsMatchTheModel(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 20)
	for i := range runs {
		t.Run(fmt.Sprint("PAWL_SEED=", first+i), func(t *testing.T) {
			c := &costTrial{policyRig: newPolicyRig(t), r: rand.New(rand.NewPCG(first+i, 0)), slack: types.Millis((first+i)%2) * trialWindow / dispatch.MaxExact,
				keys: map[string]*costModel{"x": {}, "y": {}}, reserved: map[types.TaskID]*charge{}}
			c.changePolicy()
			for range 150 {
				c.step()
				c.dispatch()
			}
			if len(c.reserved) < 5 {
				t.Errorf("only %d tasks were leased, want at least 5", len(c.reserved))
			}
		})
	}
}

func (c *costTrial) changePolicy() {
	c.limit = 20 + c.r.IntN(200)
	c.reserve = 1 + c.r.IntN(c.limit/2)
	c.policy(keyedA + costRate(c.limit, int(trialWindow/1000), c.reserve) + fmt.Sprintf(`,"fair":%t`, c.r.IntN(2) == 0))
}

func (c *costTrial) step() {
	switch n := c.r.IntN(20); {
	case n == 0:
		c.changePolicy()
	case n == 1:
		c.restart()
		c.must(&command.HashIdleKeys{})
	case n < 5:
		c.tick(types.Millis(1000 * c.r.IntN(4)))
	case n < 7 && c.slack > 0:
		c.tick(types.Millis(c.r.IntN(100)))
	case n < 14 || len(c.running) == 0:
		c.startKey("a", []string{"x", "y"}[c.r.IntN(2)])
	default:
		i := c.r.IntN(len(c.running))
		c.end(c.running[i])
		c.running = slices.Delete(c.running, i, i+1)
	}
}

func (c *costTrial) end(l command.Leased) {
	switch c.r.IntN(10) {
	case 0:
		c.fail(l)
	case 1:
		c.must(&command.TerminateExecution{Exec: l.Task.Exec})
	case 2:
		c.must(&command.ReturnLease{Task: l.Task, Lease: l.Lease})
	case 3:
		c.complete(l, `{}`)
	default:
		cost, reserved := c.r.Int64N(int64(2*c.reserve)), c.reserved[l.Task]
		c.complete(l, fmt.Sprintf(`{"n":%d}`, cost))
		c.keys[keyOfLease(l)].add(c.a.Now, max(0, cost-reserved.units))
		reserved.units = min(reserved.units, cost)
	}
}

// dispatch checks that each lease fits the budget, and that no task waits while it would fit.
func (c *costTrial) dispatch() {
	for l, ok := c.poll("a"); ok; l, ok = c.poll("a") {
		m := c.keys[keyOfLease(l)]
		c.running, c.reserved[l.Task] = append(c.running, l), m.add(c.a.Now, int64(c.reserve))
		if used := m.usedAfter(c.a.Now - trialWindow); used > int64(c.limit) {
			c.t.Fatalf("a lease brought key %s to %d units, want at most %d", keyOfLease(l), used, c.limit)
		}
	}
	for key, m := range c.keys {
		got, least, most := c.key(key), m.usedAfter(c.a.Now-trialWindow), m.usedAfter(c.a.Now-trialWindow-c.slack)
		if got.UnitsUsed < least || got.UnitsUsed > most || got.Waiting > 0 && most+int64(c.reserve) <= int64(c.limit) {
			c.t.Fatalf("got %+v, want %d to %d units, and no waiting task that fits", got, least, most)
		}
	}
}
