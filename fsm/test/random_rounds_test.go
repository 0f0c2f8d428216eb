package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomRepairsOfRounds runs a subscription that charges one month in each round, and interrupts and repairs it at
// random. It checks three rules against a ledger of charges:
//
//   - A month is charged twice only after a plan that needed confirmation. Until its refund, each restart needs one.
//   - A finished month is refunded only by KeepCompensations, after a warning, or if an operator has selected it.
//   - Unless it was selected, only a repair with new input runs the function again after such a refund.
func TestRandomRepairsOfRounds(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 120)
	seen := map[string]int{}
	for n := first; n < first+runs; n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) { newBilling(t, n, seen).run() })
	}
	t.Logf("%d runs: seen %v", runs, seen)
	for _, event := range []string{"discard", "selected refund", "dismissal", "refused restart", "refund of a finished month", "confirmed repeat"} {
		if seen[event] == 0 && runs >= 120 {
			t.Errorf("no history had a %s", event)
		}
	}
}

// monthlyCharge is one entry of the ledger.
type monthlyCharge struct {
	month int
	// finished means that the function has moved on, so the charge may be valid.
	finished bool
	// selected means that an operator has asked for this refund.
	selected bool
	// old means that the charge precedes the upgrade, so State may not know that the function has continued.
	old bool
	// mayRepeat means that an operator has confirmed a plan while the charge was in effect.
	mayRepeat bool
	// pending means that no restart has followed the charge, and listed that a restart has kept its compensation.
	pending, listed bool
	// dismissed means that an operator has accepted the charge, so the next continuation finishes its month.
	dismissed bool
	refunded  bool
}

// billing plays the worker, the bank and the operator of one subscription.
type billing struct {
	scriptedSaga
	r       *rand.Rand
	seen    map[string]int
	choice  command.OnContinue
	charges []*monthlyCharge
	// hasGap means that the refund of a finished month has started since the function last got new input.
	hasGap bool
	// continued means that the function has continued since the upgrade.
	continued bool
}

func newBilling(t *testing.T, n uint64, seen map[string]int) *billing {
	choices := []command.OnContinue{command.HoldCompensations, command.KeepCompensations, command.HoldCompensations, command.DiscardCompensations}
	return &billing{scriptedSaga: newScriptedSaga(t), r: rand.New(rand.NewPCG(n, 0)), seen: seen, choice: choices[n%4]}
}

func (b *billing) run() {
	if b.r.IntN(4) == 0 {
		b.runBeforeUpgrade()
	}
	for range 4 {
		b.chargeMonths()
		if b.interrupt(); b.r.IntN(4) == 0 {
			b.archiveAndLoad()
		}
		for n := 0; !b.operate(n >= 8); n++ {
		}
		b.resume()
	}
}

func (b *billing) runBeforeUpgrade() {
	b.a.Version, b.b.Version = command.Version17, command.Version17
	b.chargeMonths()
	if b.r.IntN(2) == 0 {
		b.must(&command.TerminateExecution{Exec: b.id})
		b.must(&command.RestartExecution{Exec: b.id})
	} else {
		b.continueWithNextMonth()
	}
	for _, c := range b.charges {
		c.old, c.mayRepeat = true, true // this version has no plans
	}
	b.a.Version, b.b.Version, b.continued = command.Newest, command.Newest, false
	b.resume()
}

func (b *billing) month() int {
	text, _ := expr.Get(b.lease.Input, "n")
	month, _ := strconv.Atoi(string(text))
	return month
}

func monthInput(month int) []byte { return fmt.Appendf(nil, `{"n":%d}`, month) }

func chargeIndex(input []byte) int {
	id, _ := expr.Get(input, "id")
	index, _ := strconv.Atoi(strings.TrimPrefix(strings.Trim(string(id), `"`), "charge"))
	return index
}

// chargeMonths charges up to three months, and stays in the round of the last one.
func (b *billing) chargeMonths() {
	for left := b.r.IntN(3); ; left-- {
		if page, _ := view.Snapshot(b.a).Calls(view.CallQuery{Exec: b.id}); len(page.Calls) == 0 { // otherwise the replay has the charge
			b.charge(b.month())
		}
		if left == 0 {
			return
		}
		b.continueWithNextMonth()
		b.resume()
	}
}

func (b *billing) charge(month int) {
	for _, c := range b.charges {
		if c.month == month && !c.refunded {
			if b.seen["confirmed repeat"]++; !c.mayRepeat {
				b.t.Fatalf("month %d is charged again, although no plan has needed confirmation", month)
			}
		}
	}
	b.t.Logf("charge%d pays month %d", len(b.charges), month)
	b.play(fmt.Sprintf("charge%d!", len(b.charges)))
	b.charges = append(b.charges, &monthlyCharge{month: month, pending: true})
}

func (b *billing) continueWithNextMonth() {
	for _, c := range b.charges {
		c.finished = c.finished || c.pending || c.dismissed
	}
	b.continued = true
	b.report(command.AdvanceFunction{Then: command.ThenContinue, OnContinue: b.choice, Payload: monthInput(b.month() + 1)})
}

// interrupt ends the execution after the charge of its current round.
func (b *billing) interrupt() {
	switch b.r.IntN(5) {
	case 0:
		b.t.Log("complete")
		b.report(command.AdvanceFunction{Then: command.ThenReturn})
	case 1, 2:
		b.t.Log("terminate")
		b.must(&command.TerminateExecution{Exec: b.id})
	default:
		b.t.Log("fail")
		b.report(command.AdvanceFunction{Then: command.ThenFail})
		b.refund(func(*monthlyCharge) bool { return b.choice == command.KeepCompensations })
	}
}

// refund runs the compensations until the execution ends. allowed reports whether a finished month may be refunded.
func (b *billing) refund(allowed func(*monthlyCharge) bool) {
	for l, ok := b.poll("undo"); ok; l, ok = b.poll("undo") {
		index := chargeIndex(l.Input)
		c := b.charges[index]
		if c.finished && !c.selected {
			if b.seen["refund of a finished month"]++; !allowed(c) {
				b.t.Fatalf("charge%d is refunded without a warning, although month %d was finished", index, c.month)
			}
			b.hasGap = b.hasGap || !c.old && b.continued
		}
		switch b.r.IntN(8) {
		case 0:
			b.t.Logf("the refund of charge%d fails", index)
			b.failLease(l, true)
		case 1:
			b.t.Logf("the refund of charge%d is terminated", index)
			b.must(&command.TerminateExecution{Exec: b.id})
		default:
			b.t.Logf("charge%d is refunded", index)
			b.complete(l, `{}`)
			c.refunded = true
		}
	}
}

// operate tries one operation on the finished execution, and reports whether the function runs again. With mustRun, it
// uses the repair that is always allowed.
func (b *billing) operate(mustRun bool) bool {
	input := monthInput(1 + b.r.IntN(b.month()+1))
	if mustRun {
		if !b.repair(&command.RerunExecution{Exec: b.id, WorkflowInput: input}, true) {
			b.t.Fatal("a rerun with new input was refused")
		}
		return true
	}
	fromCall := b.rerunFrom(fmt.Sprint("charge", len(b.charges)-1))
	switch b.r.IntN(12) {
	case 0, 1:
		return b.repair(&command.RestartExecution{Exec: b.id}, false)
	case 2:
		return b.repair(&command.RerunExecution{Exec: b.id}, false)
	case 3:
		return b.repair(&command.RetryExecution{Exec: b.id}, false)
	case 4:
		return b.repair(fromCall, false)
	case 5:
		fromCall.WorkflowInput = input
		return b.repair(fromCall, true)
	case 6:
		return b.repair(&command.RerunExecution{Exec: b.id, WorkflowInput: input}, true)
	case 7, 8:
		b.compensateLeft(true)
	case 9:
		b.resolveSome()
	default:
		b.compensateLeft(false)
	}
	return false
}

func (b *billing) repair(c command.Body, hasInput bool) bool {
	dry, _ := view.DryRun(view.Snapshot(b.a), nil, c)
	if dry.Rejection != nil {
		b.t.Logf("%T is refused: %s", c, dry.Rejection.Message)
		if b.hasGap {
			b.seen["refused restart"]++
		}
		return false
	}
	b.t.Logf("%T, new input %t: %s", c, hasInput, dry.Plan.Summary)
	if b.hasGap && !hasInput {
		b.t.Fatal("the function runs again after a refunded month, which stays unpaid")
	}
	rerun, _ := c.(*command.RerunExecution)
	_, restarts := c.(*command.RestartExecution)
	if restarts || rerun != nil && rerun.Task.IsZero() {
		b.restart(dry.Plan, hasInput)
	}
	for _, charge := range b.charges {
		charge.mayRepeat = charge.mayRepeat || dry.Plan.NeedsConfirmation
	}
	c.(command.Confirmable).ConfirmationOptions().Confirm = dry.Plan.Digest
	b.must(c)
	b.hasGap = false
	return true
}

// restart checks the plan of a repair that deletes all calls, and updates the ledger.
func (b *billing) restart(plan *types.RepairPlan, hasInput bool) {
	completed := b.execution(b.id).Status == types.Completed
	for _, c := range b.charges {
		if c.listed && !c.refunded && !c.finished && !c.old && !plan.NeedsConfirmation {
			b.t.Fatalf("the plan needs no confirmation, although a charge of month %d is still in effect", c.month)
		}
		c.listed, c.pending = c.listed || c.pending && !completed, false
		if hasInput && c.listed && !c.refunded { // The operator may now rely on this charge, even if its refund has failed.
			c.finished, c.selected = true, false
		}
	}
}

func (b *billing) compensateLeft(discard bool) {
	c := &command.CompensateExecution{Exec: b.id, DiscardEarlierRounds: discard}
	before := view.Snapshot(b.a).RemainingCompensations(b.id)
	for _, listed := range before {
		if discard && (listed.EarlierRound || listed.InDoubt) && b.r.IntN(4) == 0 {
			c.Undo, b.charges[chargeIndex(listed.Input)].selected = append(c.Undo, listed.Number), true
			b.seen["selected refund"]++
		}
	}
	warning, _ := view.CompensateWarning(view.Snapshot(b.a), nil, c)
	rej := b.do(c).Rejection
	b.t.Logf("compensate, discard %t: warning %q, rejection %v", discard, warning, rej)
	if rej == nil && discard {
		b.seen["discard"]++
		for _, l := range before {
			if charge := b.charges[chargeIndex(l.Input)]; charge.listed && !charge.old && !l.EarlierRound && !charge.selected {
				b.t.Fatalf("compensation %d runs although it precedes a restart, and the operator has not named it", l.Number)
			}
		}
	}
	b.refund(func(*monthlyCharge) bool { return !discard && warning != "" })
}

// resolveSome runs or dismisses random compensations, and checks that the others stay listed under their numbers.
func (b *billing) resolveSome() {
	c, kept := &command.CompensateExecution{Exec: b.id}, map[uint32]string{}
	named := map[*monthlyCharge]bool{}
	for _, l := range view.Snapshot(b.a).RemainingCompensations(b.id) {
		switch b.r.IntN(3) {
		case 0:
			c.Run, named[b.charges[chargeIndex(l.Input)]] = append(c.Run, l.Number), true
		case 1:
			c.Dismiss, b.charges[chargeIndex(l.Input)].dismissed = append(c.Dismiss, l.Number), true
			b.seen["dismissal"]++
		default:
			kept[l.Number] = string(l.Input)
		}
	}
	if !c.Selects() {
		return
	}
	b.t.Logf("run %v, dismiss %v", c.Run, c.Dismiss)
	b.must(c)
	b.refund(func(charge *monthlyCharge) bool { return named[charge] })
	for _, l := range view.Snapshot(b.a).RemainingCompensations(b.id) {
		if kept[l.Number] == string(l.Input) {
			delete(kept, l.Number)
		}
	}
	if len(kept) > 0 {
		b.t.Fatalf("the compensations %v are no longer listed, although the command has not named them", kept)
	}
}
