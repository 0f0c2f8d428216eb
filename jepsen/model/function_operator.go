package model

import (
	"fmt"
	"slices"
)

// operate applies an operation if the execution's state allows it.
func (f *Function) operate(allowed bool, apply func()) error {
	if !allowed {
		return fmt.Errorf("the execution is %s: %w", f.Status, ErrRefused)
	}
	apply()
	f.world.settle()
	return nil
}

// Signal sends a signal, which the function keeps until a call waits for its name.
func (f *Function) Signal(name, payload string) error {
	return f.operate(!f.Ended(), func() {
		f.signals++
		f.Inbox = append(f.Inbox, Signal{Name: name, Payload: payload, number: f.signals})
		f.deliver()
	})
}

// Cancel asks the function to stop.
func (f *Function) Cancel() error { return f.operate(!f.Ended() || f.Status == "TERMINATED", f.cancel) }

func (f *Function) cancel() {
	if f.Ended() || f.canceled {
		return
	}
	f.canceled = true
	for _, c := range f.Calls {
		c.interruptible = !c.Compensation
		switch a := c.Newest; {
		case c.Compensation || a.Result != "" || a.Lease != nil:
		case a.Child != nil:
			a.Child.cancel()
		default:
			a.end("CANCELED", "")
		}
	}
}

// Pause pauses the execution.
func (f *Function) Pause() error { return f.operate(!f.Ended(), func() { f.Status = "PAUSED" }) }

// Resume resumes a paused execution.
func (f *Function) Resume() error {
	return f.operate(f.Status == "PAUSED", func() {
		if f.Status = "RUNNING"; f.wakeOnResume {
			f.wakeOnResume = false
			f.wake()
		}
	})
}

// Terminate ends an execution that has not ended, without a compensation.
func (f *Function) Terminate() error { return f.operate(!f.Ended(), func() { f.end("TERMINATED") }) }

// Restart deletes all calls of an execution that has ended, and runs it again.
func (f *Function) Restart() error {
	return f.operate(f.Ended(), func() {
		f.State, f.canceled, f.interrupted = "", false, false
		f.begin()
	})
}

// Retry continues an unsuccessful execution, unless it may have undone earlier steps.
func (f *Function) Retry() error {
	undone := f.interrupted || slices.ContainsFunc(f.Calls, func(c *Call) bool {
		return c.Compensation || f.cause != nil && (c.Kind == "STEP" || c.Kind == "CHILD") && c.after >= f.cause.Newest.Entry
	})
	return f.operate(f.Ended() && f.Status != "COMPLETED" && !undone, f.revive)
}

// Rerun deletes a call and the calls that may depend on its result, and continues the execution.
func (f *Function) Rerun(from *Call) error {
	return f.operate(f.Ended() && !from.immediate(), func() {
		entry, at := from.Newest.Entry, slices.Index(f.Calls, from)
		if entry == 0 {
			entry = from.after + 1
		}
		kept := slices.Clone(f.Calls[:at])
		for _, c := range f.Calls[at:] {
			if c != from && c.after < entry {
				kept = append(kept, c)
			} else {
				f.returnSignal(c)
				c.abandonChild()
			}
		}
		f.Calls, f.cause = kept, nil
		f.revive()
	})
}

// revive gives a new attempt to the function, to the cause of its failure, and to the calls that its end has stopped.
func (f *Function) revive() {
	for _, c := range f.Calls {
		c.interruptible = false
	}
	for _, old := range f.Attempts() {
		if old.Call != nil && old.Call != f.cause && (old.final || old.Result == "COMPLETED") {
			continue
		}
		a := f.newAttempt(old.Call, old.Retry+1)
		if a.lostBefore, a.deadline = old.lost, old.deadline; old.deadline != 0 && old.Result == "TIMED_OUT" {
			a.deadline = f.world.Now + max(1, old.deadline-old.created)
		}
	}
	f.Status, f.retryBase, f.cause = "RUNNING", f.Own.Retry, nil
	f.canceled, f.interrupted, f.wakeOnResume = false, false, false
	f.deliver()
}
