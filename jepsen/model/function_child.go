package model

import "slices"

func (c *Call) hasEffect() bool { return c.Kind == "STEP" || c.Kind == "CHILD" }

// mayHaveUndone reports whether f has ended without success, and may have undone some of its work.
func (f *Function) mayHaveUndone() bool {
	return f.Ended() && f.Status != "COMPLETED" && (f.interrupted || f.compensated())
}

// handledFailure reports whether f has started an effect after its failure. Its retry then needs a confirmation, which
// the model never gives.
func (f *Function) handledFailure() bool {
	return f.cause != nil && slices.ContainsFunc(f.Calls, func(c *Call) bool {
		return !c.unstarted && c.hasEffect() && c.after >= f.cause.Newest.Entry
	})
}

// blockedByChild reports whether a call that is to be repeated has a child that can be neither resumed nor replaced.
func (f *Function) blockedByChild(repeated func(*Call) bool) bool {
	return slices.ContainsFunc(f.Calls, func(c *Call) bool {
		switch child := c.Newest.Child; {
		case child == nil || c.Compensation || c.Newest.Result == "COMPLETED" || !repeated(c):
			return false
		case !child.Ended():
			return child.canceled || child.stop != nil
		case child.mayHaveUndone():
			return child.leftEffects()
		default:
			return child.handledFailure()
		}
	})
}

// unhandledChild reports whether c is a failed child after which f has started nothing.
func (f *Function) unhandledChild(c *Call) bool {
	a := c.Newest
	return a.Child != nil && a.Entry != 0 && a.Result != "COMPLETED" && !slices.ContainsFunc(f.Calls, func(x *Call) bool {
		return x.after >= a.Entry && !x.immediate() && !x.unstarted
	})
}

// inheritChild gives a new attempt the child of the previous one, unless that child has undone its work.
func (a *Attempt) inheritChild(child *Function) {
	if child == nil || child.mayHaveUndone() {
		return
	}
	if a.Child = child; child.Ended() && child.Status != "COMPLETED" {
		child.retry()
	}
}

// leftEffects reports whether f, which has no children, may have an effect that is not undone.
func (f *Function) leftEffects() bool {
	return f.rounds > 1 || slices.ContainsFunc(f.Calls, func(c *Call) bool {
		if c.Compensation {
			return c.Newest.Result != "" && c.Newest.Result != "COMPLETED"
		}
		return !f.compensated() && c.hasEffect() && c.Newest.Result == "COMPLETED"
	})
}

// noteRepeat marks the children that a restart or a rerun replaces, if it deletes their calls.
func (f *Function) noteRepeat() {
	for _, child := range f.world.All {
		child.beforeRepeat = child.beforeRepeat || child.parent == f
	}
}
