package fsm

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomHeldCallsAndRepeats lets Verify see held calls and possible repeats under every operation.
func TestRandomHeldCallsAndRepeats(t *testing.T) {
	first, runs, roles := seed.Of(t), seed.Runs(t, 10), map[parkingRole]int{}
	for i := range runs {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) {
			c := newChaos(t, first+i, &coverage{done: map[string]int{}, refused: map[Code]int{}})
			if c.a.version < Newest {
				c.must(&RaiseVersion{To: Newest})
			}
			c.setUp()
			for range 200 {
				e := &Entry{Commands: []*Command{{Body: c.heldCommand(roles)}}}
				c.note(e, c.apply(e))
				c.leaseFunctions()
			}
			c.rest()
		})
	}
	if t.Log(roles); runs >= 10 && (roles[heldAttempt] == 0 || roles[parkedAttempt] == 0) {
		t.Error("no call was held, or none was parked")
	}
}

// heldCommand returns a command for a function, and counts the roles of the attempts that it reads.
func (c *chaos) heldCommand(roles map[parkingRole]int) Body {
	for _, t := range c.a.tasks.All() {
		if roles[t.parkingRole()]++; t.isParkedCall() && c.r.IntN(20) == 0 {
			b := &ResolveParked{Action: ResumeParked + ParkedAction(c.r.IntN(3)), Exec: t.id.Exec, Ref: t.ref}
			if b.NewWork = b.Action == ResumeParked; b.Action == CompleteParked {
				b.SameAs = c.a.callOf(t).call.repeat().of
			}
			return b
		}
	}
	if c.r.IntN(6) == 0 {
		b := &RetryExecution{Exec: c.pick(func(e *execution) bool { return e.function != nil && e.status.Terminal() && e.status != Completed })}
		if plan := c.a.View().Shelf().try(b).Plan; plan != nil {
			b.Confirm = plan.Digest
		}
		return b
	}
	b := c.functionBody()
	if report, ok := b.(*AdvanceFunction); ok && report.Protocol == FunctionProtocol {
		c.addRepairFields(report)
	}
	return b
}

func (c *chaos) addRepairFields(b *AdvanceFunction) {
	e, _ := c.a.executions.Get(b.Task.Exec)
	b.Rules, b.Strict = Rules04, c.r.IntN(4) > 0
	original := ""
	for t := range stateOf(c.a.View()).recordsOf(e, 1) {
		if t.isHeld() && c.r.IntN(2) == 0 {
			b.Notes = append(b.Notes, reachedNotes(t.ref)...)
		}
		if e.isCall(t) && c.a.callOf(t).call.kind.HasEffect() && (original == "" || c.a.callOf(t).call.afterFailure) {
			original = t.ref
		}
	}
	for i := range b.Calls {
		if b.Calls[i].Branch.Known = true; b.Calls[i].Kind.HasEffect() && c.r.IntN(3) == 0 {
			b.Calls[i].MayRepeat = original
		}
	}
}
