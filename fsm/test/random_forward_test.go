package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomForwardHistories mixes forward-only functions with classic ones and JSON workflows under every operation.
// No forward-only execution may run again or change a key, and every remedy that it offers must be accepted.
func TestRandomForwardHistories(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 30)
	met := &coverage{done: map[string]int{}, refused: map[command.Code]int{}}
	for i := range runs {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) { forwardHistory(t, first+i, met) })
	}
	for action := command.ResolveResult; action <= command.ResolveNotHappened && runs >= 30; action++ {
		if met.done[action.Operation()] == 0 {
			t.Errorf("no remedy had the action %s", action.Flag())
		}
	}
}

func forwardHistory(t *testing.T, seed uint64, met *coverage) {
	c := newChaos(t, seed, met)
	if c.a.Version < command.Newest {
		c.must(&command.RaiseVersion{To: command.Newest})
	}
	c.setUp()
	c.functionShare = 80
	for version := range int32(2) {
		b := registerDurable("fn")
		b.Version += version
		c.must(b)
	}
	c.taskType(`{"name":"s1","retryDelaySeconds":0,"responseTimeoutSeconds":1}`)
	c.taskType(`{"name":"s2","retryCount":0}`)
	ended, keys := map[types.ExecID]bool{}, map[types.TaskID]string{}
	for n := range 200 {
		c.step()
		c.leaseFunctions()
		if n%5 == 0 {
			c.followRemedy()
		}
		if n%50 == 0 {
			c.must(declareStep("", "s1", []string{`{"?n":"int","=n":0}`, `{"?m":"int"}`}[n/50%2]))
		}
		c.checkFinalHistories(ended, keys)
	}
	c.rest()
}

func (c *chaos) useForwardRules(e *state.Execution, b *command.AdvanceFunction) {
	if b.Protocol == 0 {
		c.useProtocol2(e, b)
	}
	b.Rules, b.Strict = command.Rules06, true
	for i := range b.Calls {
		x := &b.Calls[i]
		x.Strict, x.RaiseErrors = x.Kind.HasEffect(), x.Kind.HasEffect() && c.r.IntN(4) == 0
		if x.Kind == def.CallStep && i%2 == 0 { // The attempts of the call then share their input.
			x.Input = expr.SetKey(x.Input, "order", []byte(orderOf1KB))
		}
		if x.Kind == def.CallSignal {
			x.Expected = objectWith(fmt.Sprint("f", i%2))
		}
		if !command.IsStepKind(x.Kind) {
			x.Location = fmt.Sprint("order.py:", i+1)
		}
		if (x.StartsExecution() || command.IsStepKind(x.Kind)) && c.r.IntN(3) == 0 {
			x.Key = fmt.Sprint("k", c.r.IntN(3))
		}
	}
}

// followRemedy checks all operations that the explanations offer, and applies one of them.
func (c *chaos) followRemedy() {
	var offered []command.Body
	v := view.Snapshot(c.a)
	for id := range c.a.Executions.All() {
		x, _ := v.ExplainExecution(id)
		for _, r := range x.Reasons {
			if r.Remedy == nil {
				continue
			}
			if r.Remedy.Retry {
				offered = append(offered, &command.RetryExecution{Exec: id})
			}
			for _, action := range r.Remedy.Actions {
				b := resolutionOf(r.Task.Exec, r.Remedy.CallID.String(), action)
				b.Confirmed = action == command.ResolveNotHappened
				if rej := view.TryCommand(v.Shelf(), b).Rejection; rej != nil && rej.Code != command.Busy {
					c.t.Fatalf("index %d: the remedy %+v was refused: %v", c.index, b, rej)
				}
				c.met.done[action.Operation()]++
				offered = append(offered, b)
			}
		}
	}
	if len(offered) > 0 {
		e := &command.Entry{Commands: []*command.Command{{Body: offered[c.r.IntN(len(offered))]}}}
		c.note(e, c.apply(e))
	}
}

func (c *chaos) checkFinalHistories(ended map[types.ExecID]bool, keys map[types.TaskID]string) {
	s := view.StateOf(view.Snapshot(c.a))
	for id, e := range s.Executions.All() {
		if ended[id] && !e.Status.Terminal() {
			c.t.Fatalf("index %d: execution %s runs again", c.index, id)
		}
		if !e.ForwardOnly() || e.Gone || e.Sweep != state.SweepNone {
			continue
		}
		ended[id] = e.Status.Terminal()
		for t := range s.RecordsOf(e, 1) {
			if !e.IsCall(t) || !command.IsStepKind(s.CallOf(t).Call.Kind) {
				continue
			}
			call, key := s.CallOf(t).ID, dispatch.IdempotencyKey(s, t).String()
			if old, seen := keys[call]; seen && old != key {
				c.t.Fatalf("index %d: got the key %s for call %s, want %s", c.index, key, call, old)
			}
			keys[call] = key
		}
	}
}

// forwardFailure returns an error with one of two stack traces for the task of a forward-only function, or else nil.
func forwardFailure(s *state.State, t *state.Task) []byte {
	if !s.ExecOf(t).ForwardOnly() {
		return nil
	}
	return []byte(failureWithStack(fmt.Sprint("frame", t.Retry/3%2), int(t.Retry)))
}
