package dispatch

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// KeepsPermit reports whether e must keep the permit of its policy until all work in its tree has ended.
func KeepsPermit(s *state.State, e *state.Execution) bool {
	if e.QuotaState != state.QuotaHolds || !e.Quota.OfPolicy() || !s.Since(state.CompensationsAwaitTree) {
		return false
	}
	r := RuleOf(s, e.Quota)
	return r.Policy != nil && r.Concurrency >= 0 && (r.Policy.Parsed.OnLimit == def.OnLimitCancelRunning || e.LiveChildren > 0)
}

// AtBarrier reports whether e must wait for a live child, a revoked lease or its entity's lock before it compensates or ends.
func AtBarrier(s *state.State, e *state.Execution) bool {
	busy := e.LiveChildren > 0 || e.WaitsForEntity() || LastRevoked(s, e).Expires > s.Now
	return busy && (s.PendingCompensations(e) > 0 || KeepsPermit(s, e))
}

// LastRevoked returns the revoked lease that expires last, or the zero value. An outage extends it, because the
// worker cannot learn of the revocation meanwhile.
func LastRevoked(s *state.State, e *state.Execution) state.RevokedLease {
	return LastRevokedOf(s, e, func(types.TaskID) bool { return true })
}

// LastRevokedOf is LastRevoked for the leases of the selected tasks.
func LastRevokedOf(s *state.State, e *state.Execution, selected func(types.TaskID) bool) (last state.RevokedLease) {
	if e.Saga == nil {
		return last
	}
	for _, l := range e.Saga.Revoked {
		if l.Expires = afterGrace(s, l.Expires); l.Expires > last.Expires && selected(l.Task) {
			last = l
		}
	}
	return last
}
