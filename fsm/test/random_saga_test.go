package fsm_test

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomSagaHistories is TestRandomHistories with options in most steps, and with workers that make progress. It
// also checks the explanations, and that a failed execution has undone every leased step, newest first.
func TestRandomSagaHistories(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 20)
	met := &coverage{done: map[string]int{}, refused: map[command.Code]int{}}
	seen := map[string]int{}
	for i := range runs {
		sagaHistory(t, first+i, met, seen)
	}
	t.Logf("%d runs: seen %v, ended %v", runs, seen, met.ended)
	for _, what := range []string{"undone", "in order", explain.WhyCompensating, explain.WhyKeptSignals} {
		if seen[what] == 0 && runs >= 20 {
			t.Errorf("no history had %q", what)
		}
	}
}

func sagaHistory(t *testing.T, seed uint64, met *coverage, seen map[string]int) {
	c := newChaos(t, seed, met)
	defer func() {
		if v := recover(); v != nil || t.Failed() {
			t.Logf("PAWL_SEED=%d PAWL_RUNS=1, index %d", seed, c.index)
			if v != nil {
				panic(v)
			}
		}
	}()
	if c.a.Version < command.Newest {
		c.must(&command.RaiseVersion{To: command.Newest})
	}
	c.optionShare, c.acyclic, c.restoreEvery = 80, true, 41
	c.setUp()
	c.names = c.names[:4] // the random definitions
	for n := range 100 {
		c.step()
		c.workOnSagas()
		if n%10 == 0 {
			c.checkSagas(seen)
		}
		if n%25 == 24 {
			(&prober{chaos: c, v: view.Snapshot(c.a), met: seen}).probe()
		}
	}
	c.checkSagas(seen)
	c.rest()
}

// withOptions adds the member "pawl" to some steps of a definition.
func (c *chaos) withOptions(source []byte) []byte {
	if c.optionShare == 0 {
		return source
	}
	var document map[string]any
	decoder := json.NewDecoder(strings.NewReader(string(source)))
	decoder.UseNumber()
	if err := decoder.Decode(&document); err != nil {
		c.t.Fatal(err)
	}
	c.addOptions(document["tasks"])
	source, _ = json.Marshal(document)
	return source
}

func (c *chaos) addOptions(value any) {
	switch x := value.(type) {
	case []any:
		for _, element := range x {
			c.addOptions(element)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(x)) {
			if key != "inputParameters" {
				c.addOptions(x[key])
			}
		}
		if ref, ok := x["taskReferenceName"].(string); ok && c.r.IntN(100) < c.optionShare {
			c.addOptionsToStep(x, ref)
		}
	}
}

func (c *chaos) addOptionsToStep(step map[string]any, ref string) {
	typ, _ := step["type"].(string)
	if slices.Contains([]string{"SWITCH", "DECISION", "FORK_JOIN", "JOIN", "EXCLUSIVE_JOIN", "DO_WHILE", "TERMINATE"}, typ) {
		return
	}
	undo := map[string]any{"name": "hot", "onlyIfCompleted": c.r.IntN(4) == 0, "inputParameters": map[string]any{"ended": "${" + ref + ".endTime}"}}
	switch c.r.IntN(10) {
	case 0:
		undo["type"], undo["subWorkflowParam"] = "SUB_WORKFLOW", map[string]any{"name": []string{"wait", "fn", "nobody"}[c.r.IntN(3)]}
	case 1:
		undo["type"], undo["sink"] = "EVENT", "conductor:undone"
	case 2:
		undo["name"], undo["startDelay"] = "s1", 1
	}
	step["pawl"] = map[string]any{"compensation": undo, "keepSignals": typ == "WAIT" || typ == "YIELD"}
}

// workOnSagas leases and completes some tasks, and sometimes cancels an execution or signals one of its steps.
func (c *chaos) workOnSagas() {
	e := &command.Entry{Work: [...]uint32{0, 3, command.MaxWork}[c.r.IntN(3)]}
	for range min(3, len(c.leased)) {
		t, l := c.held()
		e.Commands = append(e.Commands, c.prove(&command.Command{Body: &command.CompleteTask{Task: t, Lease: l, Output: c.output()}}))
	}
	id := c.pick(func(e *state.Execution) bool { return !e.Status.Terminal() })
	if c.r.IntN(8) == 0 {
		e.Commands = append(e.Commands, &command.Command{Body: &command.CancelExecution{Exec: id}})
	}
	if c.r.IntN(8) == 0 {
		e.Commands = append(e.Commands, &command.Command{Body: c.compensateCommand()})
	}
	if x, ok := c.a.Find(id); ok {
		for _, n := range c.a.PlanOf(x).Nodes {
			if n.KeepSignals && c.r.IntN(4) == 0 {
				e.Commands = append(e.Commands, &command.Command{Body: &command.Signal{Exec: id, Ref: n.Ref, Output: c.output()}})
			}
		}
	}
	for _, q := range c.a.Queues.All() {
		if q.Ready > 0 && len(e.Offers) < 3 && c.r.IntN(2) == 0 {
			c.slot++
			e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: testNode, Boot: 1 + c.boot, N: c.slot}, Queue: q.Name, Worker: "w"})
		}
	}
	c.note(e, c.apply(e))
}

// startFailingSaga starts an execution that ends with a failed compensation, which random commands rarely produce.
func (c *chaos) startFailingSaga() {
	source := workflow("failing_saga", `{"name":"n","taskReferenceName":"n","type":"NOOP","pawl":{"compensation":{"name":"unregistered","type":"OWN"}}}`,
		`{"name":"t","taskReferenceName":"t","type":"TERMINATE","inputParameters":{"terminationStatus":"FAILED"}}`)
	e := &command.Entry{Work: command.MaxWork, Commands: []*command.Command{{Body: &command.StartExecution{Definition: []byte(source)}}}}
	c.note(e, c.apply(e))
}

func (c *chaos) compensateCommand() command.Body {
	body := &command.CompensateExecution{Exec: c.pick(func(e *state.Execution) bool { return e.Status.Terminal() && e.FailedCompensations() > 0 })}
	if listed := view.Snapshot(c.a).RemainingCompensations(body.Exec); c.index%3 == 0 && len(listed) > 0 && c.a.Since(command.CompensationSelection) {
		body.Run = []uint32{listed[len(listed)-1].Number}
		if len(listed) > 1 {
			body.Dismiss = []uint32{listed[0].Number}
		}
		return body
	}
	body.DiscardEarlierRounds = c.index%2 == 0 && c.a.Since(flow.EarlierRoundsNeedAChoice)
	return body
}

// checkSagas compares the compensations of each failed execution with the tasks that readers see.
func (c *chaos) checkSagas(seen map[string]int) {
	for id, e := range c.a.Executions.All() {
		if p, _ := c.a.Plans.Get(e.Plan); c.a.Hidden(e) || e.Status != types.Failed && e.Status != types.TimedOut || p.Over != 0 {
			continue
		}
		owed, ended := map[string]bool{}, int64(1<<62)
		repaired := slices.ContainsFunc(e.Trace.List(), func(i state.Intervention) bool { return i.Verb == "compensate" }) // it has a second sequence
		for t := range view.Snapshot(c.a).Tasks(id, 0) {
			if !t.Compensation {
				x, _ := c.a.CompensationOf(e, c.a.TaskAt(e, t.ID.Serial))
				if x != nil && t.Polls > 0 && (!x.OnlyIfCompleted || t.Status == types.TaskStatusCompleted) {
					owed[t.Ref] = true
				}
				continue
			}
			seen["undone"]++
			delete(owed, strings.TrimSuffix(t.Ref, "_compensation"))
			value, _ := expr.Get(t.Input, "ended")
			if at, ok := command.Atoi(value); ok && at > ended && !repaired {
				c.t.Fatalf("index %d: %s of %s is out of order: %q", c.index, t.Ref, id, c.table(id))
			} else if ok {
				ended = at
				seen["in order"]++
			}
		}
		if len(owed) > 0 || c.a.PendingCompensations(e) > 0 {
			c.t.Fatalf("index %d: %s is %s and has not undone %v: %q", c.index, id, e.Status, owed, c.table(id))
		}
	}
}
