package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Admit is the only function that lets an execution begin or resume under a policy or a rateLimitConfig. The table in
// docs/internals/policies.md lists every path to it.
//
// Queues, revivals and the deadlock search work with any state.LimitKey that counts executions. A new kind of limit
// needs a key in evalStartLimit, a rule in StartRule, and a decision in LenderOf on whether its permits can be
// borrowed.

// UniformAdmission is the State version from which Admit decides every start and revival.
const UniformAdmission = command.Version14

// Admit gives an execution a permit for its current key, or queues it, and reports whether it may run now.
func Admit(s *state.State, e *state.Execution) bool {
	if !s.Since(UniformAdmission) {
		return acquireQuota(s, e)
	}
	k := evalStartLimit(s, e)
	if k == e.Quota && e.QuotaState == state.QuotaHolds { // a function continues under the same key
		if renewPermit(s, e) {
			return true
		}
		if int(LimitOrUnused(s, k).Inflight) == StartRule(s, k, e).Concurrency { // no later start may take its permit
			RequeueExecution(s, e)
			return false
		}
	}
	releaseQuota(s, e)
	if e.Quota = k; k == "" {
		return true
	}
	s.NextTie++
	parkAt(s, e, s.NextTie)
	l, r := MutLimit(s, k), StartRule(s, k, e)
	if KeyIsMissing(k, r.Policy) {
		s.Emit(command.Event{Kind: command.PolicyKeyMissing, Ref: r.Policy.Name})
	}
	if next, _ := FirstParked(s, k); e.NeverQueues() || next == e.ID && StartPermits(s, l, r, e.ID).Free != 0 {
		GrantPermit(s, e)
		return true
	}
	awaitPermit(s, e)
	return false
}

// renewPermit reports whether a holder may begin its next round now, and counts that round against the rate.
func renewPermit(s *state.State, e *state.Execution) bool {
	l, r := MutLimit(s, e.Quota), StartRule(s, e.Quota, e)
	aboveLimit := r.Concurrency >= 0 && int(l.Inflight) > r.Concurrency && !e.Borrows()
	if !e.NeverQueues() && (aboveLimit || StartPermits(s, l, r.withOwnPermit(), e.ID).Free == 0) {
		return false
	}
	noteGrant(s, l, r)
	touchLimit(s, e.Quota)
	return true
}

// RequeueExecution returns an execution to the position that it had when it joined the queue.
func RequeueExecution(s *state.State, e *state.Execution) {
	turn, lender := e.QuotaTurn, e.Linked().Permit.Lender
	leaveLimit(s, e)
	parkAt(s, e, turn)
	lend(s, lender)
	awaitPermit(s, e)
}

// awaitPermit schedules the background work for an execution that has joined a queue.
func awaitPermit(s *state.State, e *state.Execution) {
	AdmitLater(s, e.Quota)
	if !e.Parent.IsZero() || len(e.Joiners) > 0 {
		SuspectDeadlock(s, e.Quota)
	}
}

// AdmitResumed returns a resumed execution to its old position in the queue, if it was waiting for a permit.
func AdmitResumed(s *state.State, e *state.Execution) {
	if e.QuotaState != state.QuotaWaits || !s.Since(UniformAdmission) {
		WakeRevival(s, e)
		return
	}
	RequeueExecution(s, e)
}

// AdmitStopping lets a queued execution stop and compensate without waiting for its turn.
func AdmitStopping(s *state.State, e *state.Execution) {
	if e.QuotaState == state.QuotaWaits && e.ParkedTask == 0 {
		GrantPermit(s, e)
		AdmitLater(s, e.Quota)
	}
	WakeRevival(s, e)
}

// UnparkToCompensate removes the placeholder task of a function that ends between two rounds, so that it runs the
// compensations that it has kept.
func UnparkToCompensate(s *state.State, e *state.Execution) {
	if e.ParkedTask != 0 && s.Since(UniformAdmission) && s.PendingCompensations(e) > 0 {
		s.Held.Drop(state.HeldKey{Exec: e.ID, List: state.HeldBatch, Serial: e.ParkedTask})
		DropParked(s, e)
	}
}

// LimitBeforeUpgrade returns the argument for AdmitUpgraded.
func LimitBeforeUpgrade(s *state.State, e *state.Execution) state.LimitKey {
	if !s.Since(UniformAdmission) {
		return ""
	}
	return evalStartLimit(s, e)
}

// AdmitUpgraded moves an execution to its new key if an upgrade has changed it. Running tasks cannot wait in a
// queue, so the upgrade is rejected if that key has no permit.
func AdmitUpgraded(s *state.State, id types.ExecID, before state.LimitKey) *command.Rejection {
	e, _ := s.Executions.Get(id)
	if !s.Since(UniformAdmission) || e.Status.Terminal() || beforeAdmission(e) || evalStartLimit(s, e) == before {
		return nil
	}
	if e = s.Executions.Mut(e); Admit(s, e) {
		return nil
	}
	return command.Reject(command.Exhausted, "cannot upgrade execution ", id.String(), ": the upgrade moves it to ", e.Quota.String(),
		", which has no free permit; try again later")
}

// RefusedByQuota says why an execution may not be started, empty if it may.
func RefusedByQuota(s *state.State, p *state.Plan, e *state.Execution) string {
	e.Plan = p.ID
	if e.Delayed() { // function.EndStartDelay checks the limit
		return ""
	}
	if s.Since(UniformAdmission) && (e.Undoes || !e.Linked().Failed.IsZero() || s.Scratch.Committing) { // no caller could repeat the start
		return ""
	}
	if policy := StartPolicy(s, p.Compiled.Name); policy != nil {
		return refusedByPolicy(s, policy, p.Compiled, e)
	}
	if q := p.Compiled.Quota; q == nil || !q.Reject {
		return ""
	}
	k := startLimitOf(s, e)
	r := StartRule(s, k, e)
	if l, ok := s.Limits.Get(k); !ok || FreePermitsUnder(s, l, r).Free != 0 {
		return ""
	}
	key, limit := string(k[len(state.WorkflowLimit(p.Compiled.Name, "")):]), command.Itoa(int64(r.Concurrency))
	return s.Wording(command.Join("workflow ", command.Quote(p.Compiled.Name), " has reached its limit of ", limit, " running executions for key ", command.Quote(key)),
		command.Join("definition ", p.Compiled.Name, " has ", limit, " executions of the key ", key, " running, and no more are allowed"))
}

// startLimitOf returns the limit that an execution counts against, or "" if its workflow has none.
// It keeps the key of a rateLimitConfig that was already evaluated.
func startLimitOf(s *state.State, e *state.Execution) state.LimitKey {
	if p := s.PlanOf(e); p.Quota != nil && e.Quota.Kind() == state.LimitOfWorkflow && StartPolicy(s, p.Name) == nil {
		return e.Quota
	}
	return evalStartLimit(s, e)
}

// evalStartLimit returns the limit for the current definition and input of an execution, or "".
func evalStartLimit(s *state.State, e *state.Execution) state.LimitKey {
	p := s.PlanOf(e)
	switch policy := StartPolicy(s, p.Name); {
	case e.Method != nil:
		return ""
	case policy != nil:
		return PolicyStartLimit(s, policy, e)
	case p.Quota == nil:
		return ""
	}
	b := expr.Budget{Steps: expr.MaxEvalSteps}
	v, err := p.Quota.Key.Eval(expr.Composite(&render.RootEnv{S: s, E: e}), &b)
	var text []byte
	if err == nil {
		text, _ = expr.AppendText(nil, v, &b)
	}
	s.Spend((expr.MaxEvalSteps - b.Steps) / 1024)
	if len(text) > command.MaxName {
		text = []byte(command.Join("#", store.HashRow(text).String()))
	}
	return state.WorkflowLimit(p.Name, string(text))
}

// StartRule returns the rule of the limit k of an execution. A rateLimitConfig is that of the newest registered
// version, or else the execution's own.
func StartRule(s *state.State, k state.LimitKey, e *state.Execution) Rule {
	if k.OfPolicy() {
		return RuleOf(s, k)
	}
	p := s.PlanOf(e)
	if d, ok := build.LookupDefinition(s, p.Name, 0); ok {
		newest, _ := s.Plans.Get(d.Plan)
		p = newest.Compiled
	}
	if p.Quota == nil {
		return Rule{Concurrency: def.Unlimited}
	}
	return Rule{Concurrency: int(p.Quota.Limit)}
}

// ReassignStartLimit moves an execution to the limit of its workflow's current policy. A running execution takes a
// permit even above the limit, and a parked one keeps its turn.
func ReassignStartLimit(s *state.State, id types.ExecID) {
	e, ok := s.Executions.Get(id)
	if !ok || e.Status.Terminal() || beforeAdmission(e) {
		return
	}
	k := startLimitOf(s, e)
	if k == e.Quota || k == "" && !e.Quota.OfPolicy() {
		return
	}
	e = s.Executions.Mut(e)
	waited, turn := e.QuotaState == state.QuotaWaits, e.QuotaTurn
	releaseQuota(s, e)
	switch e.Quota = k; {
	case waited && k == "":
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemAdmit, Exec: id})
	case waited:
		parkAt(s, e, turn)
		if !k.OfPolicy() { // a policy wakes its keys when the recount ends
			awaitPermit(s, e)
		}
	case k != "":
		holdQuota(s, e)
	}
}

// beforeAdmission reports whether an open execution has yet to request its permit.
func beforeAdmission(e *state.Execution) bool {
	return e.QuotaState == state.QuotaNone && (e.NextSerial == 1 || e.RevivalPending())
}
