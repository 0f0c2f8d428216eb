package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// This file replays entries from before UniformAdmission.

// acquireQuota takes a permit or queues the execution.
func acquireQuota(s *state.State, e *state.Execution) bool {
	k := startLimitOf(s, e)
	if k == "" || k != e.Quota {
		releaseQuota(s, e)
		if k != "" || e.Quota.OfPolicy() {
			e.Quota = k
		}
	}
	if k == "" {
		return true
	}
	r, l := StartRule(s, k, e), MutLimit(s, k)
	if KeyIsMissing(k, r.Policy) {
		s.Emit(command.Event{Kind: command.PolicyKeyMissing, Ref: r.Policy.Name})
	}
	_, waiting := FirstParked(s, k)
	switch {
	case e.QuotaState != state.QuotaHolds:
		if r.Policy == nil && r.Concurrency < 0 || !waiting && StartPermits(s, l, r, e.ID).Free != 0 {
			noteGrant(s, l, r)
			holdQuota(s, e)
			return true
		}
	case r.Concurrency < 0 || int(l.Inflight) <= r.Concurrency: // it was revived, and begins again
		return true
	default:
		releaseQuota(s, e)
	}
	s.NextTie++
	if parkAt(s, e, s.NextTie); k.OfPolicy() {
		AdmitLater(s, k)
	}
	return false
}

// regainQuota gives a revived execution a permit at once, even above the limit.
func regainQuota(s *state.State, e *state.Execution) {
	if e.Quota.OfPolicy() || StartPolicy(s, s.PlanOf(e).Name) != nil {
		e.Quota = startLimitOf(s, e)
	}
	if e.Quota != "" {
		holdQuota(s, e)
	}
}

// ancestorHasKey reports whether an open ancestor has the same policy and key, which exempts e from the policy.
func ancestorHasKey(s *state.State, p *state.Policy, e *state.Execution, key string) bool {
	for a, ok := s.Executions.Get(e.Parent.Exec); ok && !a.Status.Terminal(); a, ok = s.Executions.Get(a.Parent.Exec) {
		if its := StartPolicy(s, s.PlanOf(a).Name); its != nil && its.Name == p.Name && PolicyKey(s, p.Parsed, a, state.Data{}) == key {
			return true
		}
	}
	return false
}
