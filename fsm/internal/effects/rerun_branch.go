package effects

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
)

// Selection is the result of Rerun.Select.
type Selection struct {
	// Marks has Deleted for the calls that depend on the rerun's target, and RunsAgain for the failures that it withdraws.
	Marks
	// Compensated means that a compensation has started. The other fields are then incomplete.
	Compensated bool
	// MayHaveUndone means that an error handler outside the target's branch has started an effect after an independent one.
	MayHaveUndone bool

	deletesValue bool // a time, a UUID or a random number is deleted
	keepsLater   bool // a call after the target is kept
}

// Select finds the calls that depend on target, either directly or through another deleted call. It withdraws each of the
// unhandled failures on which no kept call depends. With allMessages, a signal or a request is independent only in
// another item of the target's batch, because a background branch can pass on an approval through a shared variable.
//
// A replay needs exact marks, so the analysis has no row limit.
func (x Rerun) Select(h History, target Call, unhandled []Failure, allMessages bool) Selection {
	a := rerunAnalysis{h: h, rerun: x, target: target, allMessages: allMessages, early: map[replayKey]bool{}}
	a.From, a.early[replayKeyOf(target)] = target.ID, !x.KeepsCall
	a.replaced.add(target.Branch, x.Entry)
	for _, f := range unhandled {
		a.From = min(a.From, f.ID)
		a.failures.add(f.Branch, cmp.Or(f.FirstFailure, f.Entry))
	}
	for c := range h.Ascend(a.From) {
		if a.Compensated = c.Compensation; c.ID == 0 || c.Compensation {
			break
		}
		a.visit(c)
	}
	for _, f := range unhandled {
		withoutName := Failure{Call: Call{Branch: f.Branch}, Entry: cmp.Or(f.FirstFailure, f.Entry)}
		if f.ID != target.ID && !a.Has(f.ID, Deleted) && !a.failures.calledAgain(withoutName) {
			a.set(f.ID, RunsAgain)
		}
	}
	return a.Selection
}

type rerunAnalysis struct {
	Selection
	h           History
	rerun       Rerun
	target      Call
	allMessages bool
	keepsEffect bool

	replaced failureIndex // the results of the target and of the deleted calls
	failures failureIndex // the unhandled failures; the kept calls are noted without their names
	// early holds the deleted calls that the replay can make before the target's new result. Such a call would take the
	// record of a later, equal call.
	early map[replayKey]bool
}

// replayKey is equal for calls that a replay cannot distinguish.
type replayKey struct {
	kind      def.CallKind
	name, key string
	digest    uint64
}

func replayKeyOf(c Call) replayKey {
	if c.Kind == def.CallSleep {
		return replayKey{kind: c.Kind}
	}
	return replayKey{c.Kind, c.Name, c.Key, c.Digest}
}

func (a *rerunAnalysis) visit(c Call) {
	follows := a.rerun.follows(c)
	if !follows || !a.depends(c) {
		a.keepsEffect = a.keepsEffect || follows && c.startedEffect()
		a.keepsLater = a.keepsLater || c.ID > a.target.ID
		if !c.Unstarted {
			a.failures.noteCall(Call{After: c.After, Branch: c.Branch})
		}
		return
	}
	a.set(c.ID, Deleted)
	a.replaced.add(c.Branch, cmp.Or(a.h.Attempt(c.ID).Entry, a.rerun.Entry))
	a.deletesValue = a.deletesValue || isOrderedValue(c)
	b := c.Branch
	if a.keepsEffect && c.startedEffect() && (b.Joined || b.SeenFailure != 0) && !a.inTargetBranch(c) {
		a.MayHaveUndone = true
	}
	if b.Joined = false; !c.Unstarted && !c.Kind.Immediate() && b.IndependentOf(a.target.Branch, a.rerun.Entry) {
		a.early[replayKeyOf(c)] = true
	}
}

func (a *rerunAnalysis) depends(c Call) bool {
	return a.replaced.affects(c) || a.early[replayKeyOf(c)] || c.Repeats == a.target.ID || a.Has(c.Repeats, Deleted) ||
		a.allMessages && c.Received && !a.inOtherItem(c)
}

// sharedLevels returns the length of the common prefix of the paths of c and the target.
func (a *rerunAnalysis) sharedLevels(c Call) (n int) {
	p, q := c.Branch.Path, a.target.Branch.Path
	for n < min(len(p), len(q)) && p[n].ID == q[n].ID && p[n].Item == q[n].Item {
		n++
	}
	return n
}

// inTargetBranch is false if the target is in the main branch, which encloses the independent calls too.
func (a *rerunAnalysis) inTargetBranch(c Call) bool {
	n := a.sharedLevels(c)
	return n > 0 && n == len(a.target.Branch.Path)
}

func (a *rerunAnalysis) inOtherItem(c Call) bool {
	p, q, n := c.Branch.Path, a.target.Branch.Path, a.sharedLevels(c)
	return n < min(len(p), len(q)) && p[n].ID == q[n].ID
}
