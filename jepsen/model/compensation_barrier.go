package model

import "slices"

// revokedLease is the lease of an attempt that its worker may still be running.
type revokedLease struct {
	task    *Task
	expires int64
}

// above returns the parent of the execution, or nil if it has none or that was deleted.
func (e *Exec) above() *Exec {
	if e.parent == nil || e.parent.exec.gone {
		return nil
	}
	return e.parent.exec
}

// drains reports whether the execution waits for its running attempts before it ends without success.
func (e *Exec) drains() bool {
	return e != nil && (!e.Ended() && e.hasCompensations() || e.above().drains())
}

// hasRunningDescendant reports whether an execution below e has not ended, even if no task waits for it.
func (e *Exec) hasRunningDescendant() bool {
	return slices.ContainsFunc(e.world.execs, func(c *Exec) bool {
		return c.above() == e && !c.independent && (!c.Ended() || c.hasRunningDescendant())
	})
}

// atBarrier reports whether the next compensation must wait for work that no open task stands for.
func (e *Exec) atBarrier() bool {
	return e.hasNextCompensation() && (e.revokedUntil() > e.world.Now || e.hasRunningDescendant())
}

// recheckAncestors continues the ancestors that are waiting at their barrier.
func (e *Exec) recheckAncestors() {
	for p := e.above(); p != nil; p = p.above() {
		if p.outcome != nil {
			p.later()
		}
	}
}

// revokeLease runs before an attempt ends without its worker's report. Compensations wait until its lease expires.
func (t *Task) revokeLease() {
	if !t.Leased() || t.undoes {
		return
	}
	expires := t.updated + 1000**t.exec.world.settings(t.step).ResponseTimeout
	if t.short > 0 {
		expires = min(expires, t.updated+t.short)
	}
	for e := t.exec; e != nil; e = e.above() {
		e.revoked = append(e.revoked, revokedLease{t, expires})
	}
}

// revokedUntil returns the time at which the last revoked lease expires.
func (e *Exec) revokedUntil() (at int64) {
	for _, l := range e.revoked {
		at = max(at, l.expires)
	}
	return at
}

// releaseEarlierLease ends the wait for a canceled attempt if t has completed its work.
func (t *Task) releaseEarlierLease() {
	if t.Status != "COMPLETED" || t.Of == nil || t.Of.Status != "CANCELED" {
		return
	}
	for e := t.exec; e != nil; e = e.above() {
		e.revoked = slices.DeleteFunc(e.revoked, func(l revokedLease) bool { return l.task == t.Of })
	}
}

// leasesExpired continues an execution that has waited for revoked leases.
func (e *Exec) leasesExpired() {
	e.outcome.awaitsLeases = false
	e.decide()
}
