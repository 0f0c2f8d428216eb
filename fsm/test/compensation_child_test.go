package fsm_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func compensatedWithdrawal(account string, n int) command.Call {
	c := keyedCall(def.CallChild, fmt.Sprint("Account.withdraw__", n), "", accountInput(account, n))
	c.CompensatedBy = "Account.deposit"
	return c
}

// wantRefund runs the only pending deposit, and checks that the function then ends with nothing left to undo.
func (f callerRun) wantRefund() {
	f.t.Helper()
	refund := f.leased("Account.deposit")
	if got, want := string(refund.lease.Input), accountInput("a", 1); got != want {
		f.t.Fatalf("got the refund %s, want %s", got, want)
	}
	refund.returns(`{}`)
	f.wantNothingToUndo()
}

func (f callerRun) wantNothingToUndo() {
	f.t.Helper()
	f.tick(0)
	f.wantNotReady("Account.deposit")
	if x := f.execution(f.id); !x.Status.Terminal() || x.FailedCompensations != 0 {
		f.t.Fatalf("got %s with %s, want an end without failed compensations", x.Status, x.Output)
	}
}

func TestTransferIsRefundedIfAndOnlyIfItsWithdrawalCompletes(t *testing.T) {
	for name, abandon := range map[string]func(callerRun){
		"cancel": func(f callerRun) { f.cancel(); f.then(command.ThenCanceled) },
		"drop": func(f callerRun) {
			f.report(command.AdvanceFunction{Drops: []string{"Account.withdraw__1"}, Then: command.ThenFail})
		},
		"timeout": func(f callerRun) { f.tick(2000); f.raises("TimedOut") },
	} {
		for _, completes := range []bool{true, false} {
			t.Run(fmt.Sprint(name, completes), func(t *testing.T) {
				f := newCallerRun(t)
				f.taskType(`{"name":"Account.withdraw","timeoutSeconds":2,"responseTimeoutSeconds":1,"timeoutPolicy":"RETRY","retryCount":0}`)
				f.record(compensatedWithdrawal("a", 1))
				withdrawal := f.leased("Account.withdraw")
				abandon(f)
				f.wantEnd(types.Running, "")
				if completes {
					withdrawal.returns(`{}`)
					f.wantRefund()
				} else {
					withdrawal.then(command.ThenCanceled)
					f.wantNothingToUndo()
				}
				f.wantUnconfirmed()
			})
		}
	}
}

func TestRefundOfAForcedTransferWaitsForTheLockAndIsRetried(t *testing.T) {
	f := newCallerRun(t)
	f.record(compensatedWithdrawal("a", 1))
	f.leased("Account.withdraw").returns(`{}`)
	f.start("Account.withdraw", accountInput("a", 2))
	f.force()
	f.tick(function.StopGrace)
	f.wantNotReady("Account.deposit")
	f.leased("Account.withdraw").returns(`{}`)
	seeds := map[command.WorkID]bool{}
	for _, errorType := range []string{state.CallDeadlock, state.CallExhausted, "Frozen"} {
		f.tick(5000)
		refund := f.leased("Account.deposit")
		e, _ := f.a.Find(refund.id)
		seeds[e.Work()] = true
		refund.raises(errorType)
		f.wantNotReady("Account.deposit")
	}
	if f.wantEnd(types.Terminated, flow.FailedCompensationsKey); len(seeds) != 1 {
		t.Errorf("got %d work ids, want the same idempotency keys for all attempts", len(seeds))
	}
	f.archiveAll()
	f.recall(f.past.kept[f.id])
	f.must(&command.CompensateExecution{Exec: f.id})
	f.wantRefund()
}

func TestCompensateJoinsARefundThatAnOperatorHasRestarted(t *testing.T) {
	f := newCallerRun(t)
	f.then(command.ThenFail, command.Call{Kind: def.CallCompensation, Ref: "undo", Name: "Account.deposit", Child: true, Input: []byte(accountInput("a", 1))})
	refund := f.leased("Account.deposit")
	refund.raises("Frozen")
	f.must(&command.RestartExecution{Exec: refund.id})
	f.must(&command.CompensateExecution{Exec: f.id})
	f.wantRefund()
}

func TestInterruptedRefundCanBeRestartedDuringARepair(t *testing.T) {
	f := newCallerRun(t)
	f.must(&command.SetStay{For: command.MaxStay})
	undo := func(account string) command.Call {
		return command.Call{Kind: def.CallCompensation, Ref: account, Name: "Account.deposit", Child: true, Input: []byte(accountInput(account, 1))}
	}
	f.then(command.ThenFail, undo("a"), undo("b"))
	f.leased("Account.deposit").raises("Frozen")
	interrupted := f.leased("Account.deposit")
	f.must(&command.TerminateExecution{Exec: f.id})
	f.tick(function.StopGrace)
	f.must(&command.CompensateExecution{Exec: f.id})
	repeated := f.leased("Account.deposit")
	f.must(&command.RestartExecution{Exec: interrupted.id})
	repeated.returns(`{}`)
	f.wantRefund()
}

func TestRequestCanCompensateButCannotDeclareACompensation(t *testing.T) {
	f := newCallerRun(t)
	wantRejected(t, f.tryReport(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallChild, Ref: "a", Name: "cart.add", CompensatedBy: "f"}}}), command.Malformed, "request")
	f.record(command.Call{Kind: def.CallChild, Ref: "b", Name: "cart", CompensatedBy: "missing"})
	f.wantResult("b", state.CallFailed, "could not be compensated")
	f.then(command.ThenFail, command.Call{Kind: def.CallCompensation, Ref: "undo", Name: "cart.add", Child: true, Input: []byte(`{"key":"c","start":{},"payload":1}`)})
	cart := f.leased("cart")
	cart.record(callNamed(def.CallRequest, "add"))
	cart.wantResult("add", state.CallCompleted, `{"payload":1}`)
	cart.record(command.Call{Kind: def.CallReply, Ref: "reply.add", Name: "reply.add", Request: function.RequestsTo(f.a, cart.id)[0].Task})
	f.wantNothingToUndo()
	f.wantUnconfirmed()
}

func TestRefundedWithdrawalCannotBeReused(t *testing.T) {
	f, c := newCallerRun(t), compensatedWithdrawal("a", 1)
	keyed := c
	keyed.Key = "k"
	if rej := keyed.Validate(); rej == nil || rej.Field != "calls.key" {
		t.Errorf("got %v, want the rejection of a key beside a compensation", rej)
	}
	f.record(c)
	withdrawal := f.leased("Account.withdraw")
	withdrawal.returns(`{}`)
	wantRejected(t, f.do(&command.RestartExecution{Exec: withdrawal.id}), command.Conflict, "could not compensate it")
	f.raises("Stop")
	f.wantRefund()
	f.must(&command.RestartExecution{Exec: f.id})
	f.resume()
	f.record(c)
	if again := f.leased("Account.withdraw"); again.id == withdrawal.id {
		t.Errorf("got execution %s again, want a new withdrawal", again.id)
	}
}

// transferChaos runs one function that never succeeds, so each completed withdrawal must be refunded exactly once.
type transferChaos struct {
	callerRun
	r       *rand.Rand
	calls   int
	running []callerRun
	failed  []types.ExecID
	// completed counts the completed calls of each queue by their input.
	completed map[command.Queue]map[string]int
}

func TestRandomTransfersAreRefundedExactlyOnce(t *testing.T) {
	refunds := 0
	for run := range seed.Runs(t, 20) {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			withdrawn, refunded := map[string]int{}, map[string]int{}
			c := &transferChaos{callerRun: newCallerRun(t), r: rand.New(rand.NewPCG(seed.Of(t), run)),
				completed: map[command.Queue]map[string]int{"Account.withdraw.v1": withdrawn, "Account.deposit.v1": refunded}}
			c.restoreEvery = 50
			c.must(&command.SetStay{For: 3_600_000})
			c.taskType(fmt.Sprintf(`{"name":"Account.withdraw","timeoutSeconds":3,"responseTimeoutSeconds":1,"timeoutPolicy":"RETRY","retryCount":%d,"retryDelaySeconds":1}`, run%2))
			if c.requireLookups(); run%3 == 0 {
				c.requireSchemaCheck("Account.withdraw")
			}
			for range 120 {
				if c.step(); verify.VerifyCallOrder(c.a) != nil {
					t.Fatal(verify.VerifyCallOrder(c.a))
				}
			}
			c.drain()
			if err := verify.State(c.a, verify.Full); err != nil || !maps.Equal(refunded, withdrawn) {
				t.Fatalf("got the refunds %v (%v), want %v", refunded, err, withdrawn)
			}
			refunds += len(refunded)
		})
	}
	if refunds == 0 {
		t.Error("no withdrawal has completed")
	}
}

func (c *transferChaos) step() {
	switch n := c.r.IntN(20); {
	case n < 5:
		c.advanceCaller()
	case n < 12:
		c.runMethods(c.r.IntN(4) == 0)
	case n < 14:
		c.serveLookups(c.past)
		c.passSchemaChecks()
	case n < 16:
		c.tick(types.Millis(c.r.IntN(2500)))
	case n == 16 && len(c.failed) > 0:
		if id := c.failed[c.r.IntN(len(c.failed))]; c.execution(id).Status != types.Completed {
			c.do(&command.RestartExecution{Exec: id})
		}
	default:
		operations := []command.Body{&command.CancelExecution{Exec: c.id, Force: c.r.IntN(2) == 0}, &command.TerminateExecution{Exec: c.id}, &command.PauseExecution{Exec: c.id},
			&command.ResumeExecution{Exec: c.id}, &command.ResumeExecution{Exec: c.id}, &command.RetryExecution{Exec: c.id}, &command.RestartExecution{Exec: c.id}, &command.CompensateExecution{Exec: c.id},
			&command.RerunExecution{Exec: c.id, Task: types.TaskID{Exec: c.id, Serial: 1 + c.r.Uint32N(8)}}}
		c.do(operations[c.r.IntN(len(operations))])
	}
}

func (c *transferChaos) advanceCaller() {
	if l, ok := c.poll("f.v1"); ok {
		c.lease = l
	}
	report := command.AdvanceFunction{Then: [...]command.Then{command.ThenFail, command.ThenContinue, 9: command.ThenRun}[c.r.IntN(10)], OnContinue: command.OnContinue(c.r.IntN(2))}
	page, _ := view.Snapshot(c.a).Calls(view.CallQuery{Exec: c.id})
	for _, call := range page.Calls {
		if call.Outcome == state.CallOpen && (report.Then == command.ThenContinue || c.r.IntN(5) == 0) {
			report.Drops = append(report.Drops, call.Ref)
		}
	}
	for n := c.r.IntN(4); n > 0 && report.Then != command.ThenContinue; n-- {
		c.calls++
		call := [...]command.Call{compensatedWithdrawal("a", c.calls), compensatedWithdrawal("a", c.calls), compensatedWithdrawal("b", c.calls), sendToCart(c.calls),
			keyedCall(def.CallStart, fmt.Sprint("cart.add__", c.calls), "", `{"key":"c","start":{}}`)}[c.r.IntN(5)]
		if call.Millis = types.Millis(c.r.IntN(4) / 3 * 700); c.r.IntN(3) == 0 && call.CompensatedBy == "" {
			call.Key = fmt.Sprint(c.r.IntN(3))
		}
		report.Calls = append(report.Calls, call)
	}
	c.tryReport(report)
}

// runMethods ends the methods that the previous call has leased, and leases the next ones.
func (c *transferChaos) runMethods(fail bool) {
	for _, m := range c.running {
		report := command.AdvanceFunction{Then: command.ThenReturn}
		if fail {
			report = command.AdvanceFunction{Then: command.ThenFail, Payload: function.CallErrorOutput([]string{state.CallDeadlock, "Frozen"}[c.r.IntN(2)], "no").Bytes()}
		}
		if m.tryReport(report).Rejection == nil && c.execution(m.id).Status == types.Completed {
			c.completed[m.lease.Queue][string(m.lease.Input)]++
		} else {
			c.failed = append(c.failed, m.id)
		}
	}
	c.running = nil
	for _, queue := range []command.Queue{"Account.withdraw.v1", "Account.deposit.v1"} {
		if l, ok := c.poll(queue); ok {
			c.running = append(c.running, c.holding(l))
		}
	}
}

// drain stops the function, and runs all its compensations.
func (c *transferChaos) drain() {
	for range 200 {
		x, v := c.execution(c.id), view.Snapshot(c.a)
		if x.Status.Terminal() && x.FailedCompensations+v.Count(types.Running, "Account.withdraw")+v.Count(types.Running, "Account.deposit") == 0 && c.a.Agenda.Len() == 0 {
			return
		}
		c.apply(&command.Entry{Commands: []*command.Command{{Body: &command.ResumeExecution{Exec: c.id}}, {Body: &command.CancelExecution{Exec: c.id, Force: true}}, {Body: &command.CompensateExecution{Exec: c.id}}}})
		if x.Jobs > 0 {
			c.serveLookups(c.past)
		}
		c.passSchemaChecks()
		c.runMethods(false)
		c.tick(4000)
	}
	why, _ := view.Snapshot(c.a).ExplainExecution(c.id)
	c.t.Fatalf("the function does not end: %+v (%v)", why, verify.State(c.a, verify.Full))
}
