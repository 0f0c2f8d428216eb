package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomHeldCallsAndRepeats lets Verify see held calls and possible repeats under every operation.
func TestRandomHeldCallsAndRepeats(t *testing.T) {
	first, runs, roles := seed.Of(t), seed.Runs(t, 10), map[state.ParkingRole]int{}
	for i := range runs {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) {
			c := newChaos(t, first+i, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
			if c.a.Version < command.Newest {
				c.must(&command.RaiseVersion{To: command.Newest})
			}
			c.setUp()
			for range 200 {
				e := &command.Entry{Commands: []*command.Command{{Body: c.heldCommand(roles)}}}
				c.note(e, c.apply(e))
				c.leaseFunctions()
			}
			c.rest()
		})
	}
	if t.Log(roles); runs >= 10 && (roles[state.HeldAttempt] == 0 || roles[state.ParkedAttempt] == 0) {
		t.Error("no call was held, or none was parked")
	}
}

// heldCommand returns a command for a function, and counts the roles of the attempts that it reads.
func (c *chaos) heldCommand(roles map[state.ParkingRole]int) command.Body {
	for _, t := range c.a.Tasks.All() {
		if roles[t.ParkingRole()]++; t.IsParkedCall() && c.r.IntN(20) == 0 {
			b := &command.ResolveParked{Action: command.ResumeParked + command.ParkedAction(c.r.IntN(3)), Exec: t.ID.Exec, Ref: t.Ref}
			if b.NewWork = b.Action == command.ResumeParked; b.Action == command.CompleteParked {
				b.SameAs = c.a.CallOf(t).Call.Repeat().Of
			}
			return b
		}
	}
	if c.r.IntN(6) == 0 {
		b := &command.RetryExecution{Exec: c.pick(func(e *state.Execution) bool {
			return e.Function != nil && e.Status.Terminal() && e.Status != types.Completed
		})}
		if plan := view.TryCommand(view.Snapshot(c.a).Shelf(), b).Plan; plan != nil {
			b.Confirm = plan.Digest
		}
		return b
	}
	b := c.functionBody()
	if report, ok := b.(*command.AdvanceFunction); ok && report.Protocol == command.FunctionProtocol {
		c.addRepairFields(report)
	}
	return b
}

func (c *chaos) addRepairFields(b *command.AdvanceFunction) {
	e, _ := c.a.Executions.Get(b.Task.Exec)
	b.Rules, b.Strict = command.Rules04, c.r.IntN(4) > 0
	original := ""
	for t := range view.StateOf(view.Snapshot(c.a)).RecordsOf(e, 1) {
		if t.IsHeld() && c.r.IntN(2) == 0 {
			b.Notes = append(b.Notes, reachedNotes(t.Ref)...)
		}
		if e.IsCall(t) && c.a.CallOf(t).Call.Kind.HasEffect() && (original == "" || c.a.CallOf(t).Call.AfterFailure) {
			original = t.Ref
		}
	}
	for i := range b.Calls {
		if b.Calls[i].Branch.Known = true; b.Calls[i].Kind.HasEffect() && c.r.IntN(3) == 0 {
			b.Calls[i].MayRepeat = original
		}
	}
}
