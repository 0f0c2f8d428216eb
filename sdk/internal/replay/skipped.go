package replay

import (
	"errors"
	"fmt"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// This file detects edits that skip a record, and would then repeat its effect or fail at a point that the execution has passed.

// isProtected reports whether the code must use an effect's record, even if it still declares the step.
func (m *Machine) isProtected(r *record) bool {
	return m.config.Strict || r.Strict || r.Kind == kindStep && m.config.StrictStep != nil && m.config.StrictStep(r.Name)
}

// verifyNotSkipped checks that a new effect does not replace a protected record.
func (m *Machine) verifyNotSkipped(site callSite) string {
	call := site.future.call
	for _, class := range [...]apiv1.CallKind{kindStep, kindTask, kindChild, kindSend} {
		// A child can contain any step, so the position of the record does not matter for it.
		anywhere := m.config.Strict || classOf(call.Kind) == kindChild || class == kindChild && call.Strict
		if !anywhere && class != kindStep && class != call.Kind {
			continue
		}
		list := &m.protected[class]
		for i := len(*list) - 1; i >= 0 && (anywhere || (*list)[i].rank() > site.position); i-- {
			if r := (*list)[i]; r.future != nil {
				*list = slices.Delete(*list, i, i+1)
			} else if !m.mayReach(r, site.future.scope) {
				return m.skippedCall(site, r)
			}
		}
	}
	return ""
}

func (m *Machine) skippedCall(site callSite, r *record) string {
	call := site.future.call
	if m.forwardOnly() && r.rank() > site.position {
		return m.replacedCall(call, r, false)
	}
	return fmt.Sprintf("the function makes the new call %s, but has skipped the recorded call %s, which is strict or belongs to a strict function; "+
		"guard the change with Since, or add Dropped(%q) to the function if %s", call.Ref, r.Ref, r.Name,
		m.advice("both calls should run", "that call was removed and no other call does its work"))
}

// verifyNotMovedInto checks that no effect is skipped before a held call or an open child, which may now do its work.
func (m *Machine) verifyNotMovedInto(sites []callSite) string {
	var f *Future
	for _, site := range sites {
		r := site.future.record
		if m.config.Strict && (r.Held || r.Kind == kindChild) && m.IsOpen(r.Ref) && r.place > 0 && (f == nil || r.place > f.record.place) {
			f = site.future
		}
	}
	for i := 0; f != nil && i < len(m.effects) && m.effects[i].place < f.record.place; i++ {
		if r := m.effects[i]; r.future == nil && !r.group.removed && r.Outcome != apiv1.RecordedCall_DROPPED && !m.mayReach(r, f.scope) {
			return fmt.Sprintf("the strict function continues the unfinished call %s, but has skipped the recorded call %s, whose work may have moved into it; "+
				"give the changed child a new name and guard its call with Since, or add Dropped(%q) to the function if the call was removed", f.record.Ref, r.Ref, r.Name)
		}
	}
	return ""
}

// mayReach reports whether a branch that runs in parallel with the caller's scope may still use r.
func (m *Machine) mayReach(r *record, caller *scope) bool {
	if m.waiting == nil {
		m.waiting = make(map[string]*branch)
		for b := m.newestBranch; b != nil; b = b.older {
			if key := pathKey(b.scope.path); m.waiting[key] == nil {
				m.waiting[key] = b
			}
		}
	}
	key := pathKey(r.Branch)
	for depth := len(r.Branch); depth >= 0; depth-- {
		b := m.waiting[key[:depth*levelBytes]]
		if b == nil {
			continue
		}
		if b.batch != nil && depth < len(r.Branch) && r.Branch[depth].Id == b.scope.opened {
			return int(r.Branch[depth].Item) > b.batch.next
		}
		return b.scope.commonAncestor(caller) != b.scope && b.scope.highest < r.place
	}
	return false
}

// failurePoint is the progress of the replay at the time when a branch ended with an error.
type failurePoint struct {
	branch   *Future
	highest  int
	received uint32
}

// noteFailure remembers where a branch has failed, if the run has so far delivered only loaded results.
func (m *Machine) noteFailure(f *Future) {
	if len(m.loaded) > 0 && m.received <= m.loadedEntries {
		m.failures = append(m.failures, failurePoint{f, m.highest, m.received})
	}
}

// Fail is like Settle for a body whose error fails the function. The run has a mismatch if earlier code went past the
// point at which that error first ended a branch.
func (m *Machine) Fail(body *Future) {
	if i := slices.IndexFunc(m.failures, func(p failurePoint) bool { return p.branch == body || errors.Is(body.Err, p.branch.Err) }); i >= 0 {
		m.failing = &m.failures[i]
	}
	m.Settle()
}

// verifyFailure runs once, when the other branches have used the records that they made while the function settled.
func (m *Machine) verifyFailure() string {
	p := m.failing
	if m.failing = nil; p == nil || m.paused() {
		return ""
	}
	for _, r := range m.loaded[p.highest:] {
		optional := r.group.removed || r.Cleanup || r.Outcome == apiv1.RecordedCall_DROPPED
		if r.future == nil && !optional && showsProgress(r.Kind) && r.rank() > p.received && !p.isParallel(r) {
			return fmt.Sprintf("the function now fails before the recorded call %s, although earlier code went past that point; guard the change with Since, "+
				"add Dropped(%q) to the function if the call was removed, or run `pawl execution cancel --force` to end it on purpose", r.Ref, r.Name)
		}
	}
	return ""
}

// isParallel reports whether r belongs to another branch or item, which had started before the failure.
func (p *failurePoint) isParallel(r *record) bool {
	n := sharedLevels(r.Branch, p.branch.scope.path)
	return n < len(r.Branch) && max(r.Branch[n].OpenedAfter, r.Branch[n].StartedAfter) < p.received
}
