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
	if f.Ended() || f.canceled || f.stop != nil {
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
func (f *Function) Terminate() error { return f.operate(!f.Ended(), f.terminate) }

// Restart deletes all calls of an execution that has ended, and runs it again.
func (f *Function) Restart() error {
	return f.operate(f.Ended() && !f.undoneAbove(), func() {
		f.State, f.canceled, f.interrupted = "", false, false
		f.noteRepeat()
		f.begin()
	})
}

// Retry continues an unsuccessful execution, unless it may have undone earlier steps.
func (f *Function) Retry() error {
	blocked := f.blockedByChild(func(c *Call) bool { return c == f.cause || c.stopped || !c.Newest.final || f.unhandledChild(c) })
	return f.operate(f.Ended() && f.Status != "COMPLETED" && !f.mayHaveUndone() && !f.handledFailure() && !f.undoneAbove() && !blocked, f.retry)
}

func (f *Function) retry() {
	for _, c := range f.Calls {
		c.Newest.final = c.Newest.final && !f.unhandledChild(c)
	}
	f.revertStop(0)
	f.revive(nil)
}

// Rerun deletes a call and the calls that may depend on its result, and continues the execution. With an input,
// it makes the call again; the input of a wait replaces its signal.
func (f *Function) Rerun(from *Call, input string) error {
	blocked := f.blockedByChild(func(c *Call) bool {
		return f.survivesRerun(c, from) && (!c.Newest.final || c.stopped && (from.unstarted || c.Newest.Entry > from.after))
	})
	return f.operate(f.Ended() && !blocked && !from.immediate() && (input == "" || from.Kind != "SLEEP") && !f.keepsUndoneWork(from) && !f.undoneAbove(), func() {
		f.rounds++
		f.noteRepeat()
		var again func()
		if input != "" {
			again = f.callAgain(from, input)
		}
		at := slices.Index(f.Calls, from)
		kept := slices.Clone(f.Calls[:at])
		for _, c := range f.Calls[at:] {
			if f.survivesRerun(c, from) && !c.Compensation {
				kept = append(kept, c)
			} else {
				f.returnSignal(c)
				c.abandonChildren()
			}
		}
		f.Calls, f.cause = kept, nil
		if from.unstarted {
			f.revertStop(0)
		} else {
			f.revertStop(from.after)
		}
		f.revive(again)
	})
}

// callAgain takes the signal from a call that is about to be deleted, and returns a function that repeats the call.
func (f *Function) callAgain(old *Call, input string) func() {
	replaced := old.signal
	old.signal = nil
	return func() {
		c := &Call{NewCall: old.NewCall, after: f.Entries}
		f.Calls = append(f.Calls, c)
		if a := f.newAttempt(c, 0); c.Kind == "SIGNAL" {
			if replaced == nil {
				f.signals++
				replaced = &Signal{Name: c.Name, number: f.signals}
			}
			replaced.Payload, c.signal = input, replaced
			a.end("COMPLETED", input)
		}
	}
}

// revive gives a new attempt to the function, to the cause of its failure, and to the calls that its end has stopped.
// If again is not nil, it runs after the function's attempt is made.
func (f *Function) revive(again func()) {
	for _, c := range f.Calls {
		c.interruptible = false
	}
	for _, old := range f.Attempts() {
		if old.Call != nil && old.Call != f.cause && (old.final || old.Result == "COMPLETED") {
			continue
		}
		a := f.newAttempt(old.Call, old.Retry+1)
		a.inheritChild(old.Child)
		if a.lostBefore, a.deadline = old.lost, old.deadline; old.deadline != 0 && old.Result == "TIMED_OUT" {
			a.deadline = f.world.Now + max(1, old.deadline-old.created)
		} else if a.overdue() {
			a.deadline = f.world.Now + max(1, a.Call.Millis)
		}
		if old.Call == nil && again != nil {
			again()
		}
	}
	f.Status, f.retryBase, f.cause = "RUNNING", f.Own.Retry, nil
	f.canceled, f.interrupted, f.wakeOnResume = false, false, false
	f.deliver()
	f.fireOverdueSleeps()
}

// overdue reports whether the attempt is an open sleep whose first deadline has passed.
func (a *Attempt) overdue() bool {
	return a.Result == "" && a.Call != nil && a.Call.Kind == "SLEEP" && a.Call.firstDeadline <= a.Function.world.Now
}

// fireOverdueSleeps makes the overdue sleeps due, unless a step or a child is open.
func (f *Function) fireOverdueSleeps() {
	if slices.ContainsFunc(f.Calls, func(c *Call) bool { return c.Newest.Result == "" && (c.Kind == "STEP" || c.Kind == "CHILD") }) {
		return
	}
	for _, c := range f.Calls {
		if c.Newest.overdue() {
			c.Newest.deadline = f.world.Now
		}
	}
}
