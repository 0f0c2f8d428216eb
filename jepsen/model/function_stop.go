package model

import "slices"

// stopGrace is the time in milliseconds that a stopped function has to end after its last call has ended.
const stopGrace = 30_000

// functionStop is the state of a function that has no attempt left, or whose ancestor has none.
type functionStop struct {
	status      string // the status that it ends with
	interrupted bool   // its open calls have been interrupted
	graceEnds   int64  // 0 unless the grace period is running
}

// beginStop fixes the outcome of a function. A function without records ends at once.
func (f *Function) beginStop(status string) {
	if len(f.Calls) == 0 && f.Entries == 0 {
		f.end(status)
		return
	}
	f.stop = &functionStop{status: status}
	for _, c := range f.Calls {
		c.interruptible = !c.Compensation
	}
}

// force stops a child and its descendants.
func (f *Function) force() {
	if f.Ended() {
		return
	}
	if f.stop == nil {
		if f.beginStop("TERMINATED"); f.stop != nil {
			f.canceled, f.interrupted = true, true
		}
	}
	for _, c := range f.Calls {
		for _, child := range c.children {
			child.force()
		}
	}
}

// continueStop applies one consequence of a stop, and reports whether there was any.
func (f *Function) continueStop() bool {
	switch stop := f.stop; {
	case stop == nil:
	case !stop.interrupted:
		stop.interrupted = true
		f.interruptForStop()
		return true
	case slices.ContainsFunc(f.Attempts(), func(a *Attempt) bool { return a.Result != "" && !a.final }):
	case slices.ContainsFunc(f.Calls, func(c *Call) bool { return c.Newest.Result == "" }):
		stop.graceEnds = 0
	case f.Own.Result != "":
		f.end(stop.status)
		return true
	case f.Status == "PAUSED":
		stop.graceEnds = 0
	case stop.graceEnds == 0:
		stop.graceEnds, f.Own.readyAt = f.world.Now+stopGrace, min(f.Own.readyAt, f.world.Now)
	case stop.graceEnds <= f.world.Now:
		f.end(stop.status)
		return true
	}
	return false
}

func (f *Function) interruptForStop() {
	for _, a := range f.Attempts() {
		switch {
		case a.Call == nil || a.Call.Compensation || a.Result != "" || a.Lease != nil:
		case a.Child != nil:
			a.Child.force()
		default:
			a.end("CANCELED", "")
			f.finish(a)
		}
	}
}

// revertStop prepares a retry or a rerun. It reopens the calls that a stop has canceled after a journal number, and
// deletes those that never started.
func (f *Function) revertStop(after int) {
	kept := func(c *Call) bool { return c.Newest.Entry != 0 && c.Newest.Entry <= after }
	f.Calls = slices.DeleteFunc(f.Calls, func(c *Call) bool { return c.unstarted && !kept(c) })
	for _, c := range f.Calls {
		if c.stopped && !kept(c) {
			c.stopped, c.Newest.final = false, false
		}
	}
}
