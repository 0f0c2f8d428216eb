package model

import (
	"cmp"
	"slices"
)

// Functions models the executions of durable functions. The caller acts as the workers and as the operator.
// The model does not run code, so it accepts any sequence of calls.
type Functions struct {
	Now      int64             // milliseconds
	Policies map[string]Policy // by queue
	All      []*Function       // in the order of creation
	// Ties counts the times that two timers of one function expired at the same instant. Their order is unspecified.
	Ties int

	attempts int
}

// Policy is the task type of a step or a function. Times are in milliseconds.
type Policy struct {
	Retries         int
	Delay, Response int64
	SetsResponse    bool // Response is not a default
	Limit           int  // concurrent leases; 0 means no limit
}

// Function is one execution.
type Function struct {
	Status  string
	Entries int      // the highest journal number
	Own     *Attempt // the newest attempt of the function itself
	Calls   []*Call  // in the order in which they were made
	Inbox   []Signal // oldest first
	State   string   // the input of the last state change

	world        *Functions
	queue        string
	signals      int // received so far
	retryBase    int // the attempts before the last new call
	cause        *Call
	canceled     bool
	interrupted  bool // the cancellation has interrupted a call
	parent       *Function
	beforeRepeat bool // it was started before a restart or a rerun of its parent
	rounds       int  // 1, plus the restarts, reruns and continuations
	wakeOnResume bool
	stop         *functionStop // nil unless it is stopping
}

// Signal is a signal that a function has received.
type Signal struct {
	Name, Payload string
	number        int
}

// Call is a recorded call.
type Call struct {
	NewCall
	Newest *Attempt

	after         int   // the journal's length when the call was made
	interruptible bool  // it was made before the cancellation, and is no compensation
	stopped       bool  // a stop has canceled it
	unstarted     bool  // it was made during a stop
	firstDeadline int64 // of a wait's first attempt
	signal        *Signal
	children      []*Function // of all attempts
}

// NewCall is a call as a worker reports it.
type NewCall struct {
	Ref, Name, Input    string
	Kind                string // STEP, CHILD, SLEEP, SIGNAL, VALUE or STATE
	Millis              int64  // of a sleep or a timeout
	Local, Compensation bool
}

// Attempt is one attempt of a function or a call.
type Attempt struct {
	Function  *Function
	Call      *Call // nil for the function itself
	Retry     int
	Result    string // empty while open; then COMPLETED, FAILED, FAILED_WITH_TERMINAL_ERROR, TIMED_OUT or CANCELED
	Output    string
	Entry     int
	Lease     *Lease // nil unless a worker has it
	Suspended bool
	Child     *Function

	number           int
	queue            string // empty unless a worker runs it
	created, readyAt int64
	deadline         int64 // of a wait; 0 means none
	dispatched       bool
	final            bool // the result has taken effect
	lost, lostBefore bool // this attempt, or the previous one, lost its worker
}

// Lease is one grant of an attempt to a worker.
type Lease struct {
	Attempt *Attempt
	Millis  int64 // the time within which the worker must renew it

	short    bool
	renewed  int64
	function *Lease // of a local step: the lease that made the call
	reported bool   // its worker has finished the attempt
}

// Start starts a function whose task has the given queue.
func (w *Functions) Start(queue string) *Function {
	f := &Function{world: w, queue: queue}
	w.All = append(w.All, f)
	f.begin()
	return f
}

func (f *Function) begin() {
	f.rounds++
	for _, c := range f.Calls {
		c.abandonChildren()
	}
	f.Status, f.Calls, f.Entries, f.retryBase, f.cause, f.wakeOnResume = "RUNNING", nil, 0, 0, nil, false
	f.newAttempt(nil, 0)
}

// Ended reports whether the execution is neither running nor paused.
func (f *Function) Ended() bool { return f.Status != "RUNNING" && f.Status != "PAUSED" }

// Find returns the call with a reference name, or nil.
func (f *Function) Find(ref string) *Call {
	if i := slices.IndexFunc(f.Calls, func(c *Call) bool { return c.Ref == ref }); i >= 0 {
		return f.Calls[i]
	}
	return nil
}

// Outcome returns OPEN, COMPLETED, FAILED, TIMED_OUT, CANCELED or DROPPED.
func (c *Call) Outcome() string {
	switch a := c.Newest; {
	case !a.final && !a.Function.Ended():
		return "OPEN"
	case a.Entry == 0 && !c.immediate():
		return "DROPPED"
	case a.Result == "FAILED_WITH_TERMINAL_ERROR":
		return "FAILED"
	default:
		return a.Result
	}
}

// abandonChildren cancels the children of a call that is deleted.
func (c *Call) abandonChildren() {
	for _, child := range c.children {
		child.cancel()
	}
}

func (c *Call) immediate() bool { return c.Kind == "VALUE" || c.Kind == "STATE" }

// Attempts returns the newest attempts of the function and of its calls, in the order of their creation.
func (f *Function) Attempts() []*Attempt {
	all := []*Attempt{f.Own}
	for _, c := range f.Calls {
		all = append(all, c.Newest)
	}
	slices.SortFunc(all, func(a, b *Attempt) int { return cmp.Compare(a.number, b.number) })
	return all
}

// newAttempt makes the newest attempt of a call, or of the function if c is nil.
func (f *Function) newAttempt(c *Call, retry int) *Attempt {
	w := f.world
	w.attempts++
	a := &Attempt{Function: f, Call: c, Retry: retry, number: w.attempts, created: w.Now, readyAt: w.Now}
	if c == nil {
		f.Own, a.queue = a, f.queue
		return a
	}
	if c.Newest = a; c.Kind == "STEP" {
		a.queue = c.Name
	}
	return a
}

func (a *Attempt) end(result, output string) {
	a.Result, a.Output, a.Lease, a.Suspended = result, output, nil, false
}

// settle applies all consequences of an operation, and fires the timers that are due.
func (w *Functions) settle() {
	for slices.ContainsFunc(w.All, (*Function).step) || w.fire() {
	}
}

// step applies one consequence, and reports whether there was any.
func (f *Function) step() bool {
	if f.Ended() {
		return false
	}
	attempts := f.Attempts()
	if slices.ContainsFunc(attempts, (*Attempt).followChild) {
		return true
	}
	if f.Status == "PAUSED" {
		return f.continueStop()
	}
	for _, a := range attempts {
		if a.Result == "" && a.Call != nil && a.Call.Kind == "CHILD" && a.Child == nil {
			a.Child = f.world.Start(a.Call.Name + ".v1")
			a.Child.parent = f
			a.Call.children = append(a.Call.children, a.Child)
			return true
		}
		if a.Result == "" && a.deadline != 0 && a.deadline <= f.world.Now && a.created == f.world.Now {
			a.expire()
			return true
		}
	}
	for _, a := range attempts {
		if a.Result != "" && !a.final {
			f.finish(oldestSignalFirst(a, attempts))
			return true
		}
	}
	return f.continueStop()
}

// oldestSignalFirst returns the attempt to finish instead of a. Waits that have ended together finish in the order in
// which their signals arrived.
func oldestSignalFirst(a *Attempt, attempts []*Attempt) *Attempt {
	for _, other := range attempts {
		if !other.final && other.arrival() != 0 && other.arrival() < a.arrival() {
			a = other
		}
	}
	return a
}

// arrival returns the number of the signal that the attempt has received, or 0.
func (a *Attempt) arrival() int {
	if a.Call == nil || a.Call.signal == nil {
		return 0
	}
	return a.Call.signal.number
}

// followChild ends an attempt whose child has ended.
func (a *Attempt) followChild() bool {
	if a.Result != "" || a.Child == nil || !a.Child.Ended() {
		return false
	}
	switch status := a.Child.Status; {
	case status == "COMPLETED":
		a.end(status, a.Child.Own.Output)
	case status == "TERMINATED" && a.Call.interruptible:
		a.end("CANCELED", "")
	default:
		a.end("FAILED", "")
	}
	return true
}

// finish retries an attempt that has ended, or makes its result final.
func (f *Function) finish(a *Attempt) {
	policy, failures := f.world.Policies[a.queue], a.Retry
	if a.Call == nil {
		failures -= f.retryBase
	}
	if (a.Result == "FAILED" && (a.Call != nil || f.stop == nil) || a.Result == "TIMED_OUT") && failures < policy.Retries {
		next := f.newAttempt(a.Call, a.Retry+1)
		if next.lostBefore = a.lost; !a.lost || a.lostBefore {
			next.readyAt += policy.Delay
		}
		if a.Call != nil && a.Call.interruptible {
			next.end("CANCELED", "")
		}
		return
	}
	if a.Call == nil && (f.stop != nil || a.Result == "FAILED" || a.Result == "TIMED_OUT") {
		if a.final = true; f.stop == nil {
			f.beginStop("FAILED")
		}
		return
	}
	if a.Call == nil {
		f.end(cmp.Or(map[string]string{"COMPLETED": "COMPLETED", "CANCELED": "TERMINATED"}[a.Result], "FAILED"))
		return
	}
	f.Entries++
	a.Entry, a.final = f.Entries, true
	f.interrupted = f.interrupted || f.canceled && f.stop == nil && a.Result == "CANCELED"
	a.Call.stopped = f.stop != nil && a.Result == "CANCELED"
	f.wake()
}

func (f *Function) wake() {
	if f.Status == "PAUSED" {
		f.wakeOnResume = f.wakeOnResume || f.Own.Lease == nil
	} else if f.Own.Suspended {
		f.Own.Suspended, f.Own.readyAt = false, f.world.Now
	}
}

// end ends the execution and its open attempts, and cancels their children.
func (f *Function) end(status string) { f.endWith(status, (*Function).cancel) }

// terminate ends the execution and all its descendants without a compensation.
func (f *Function) terminate() { f.endWith("TERMINATED", (*Function).terminate) }

func (f *Function) endWith(status string, stopChild func(*Function)) {
	f.Status, f.stop = status, nil
	for _, a := range f.Attempts() {
		if a.Result != "" {
			continue
		}
		if a.end("CANCELED", ""); a.Child != nil && !a.Child.Ended() {
			stopChild(a.Child)
		}
	}
}

// due returns the time at which an attempt ends by itself.
func (a *Attempt) due() int64 {
	switch {
	case a.Result != "":
	case a.deadline != 0:
		return a.deadline
	case a.Lease != nil && a.Function.Status == "RUNNING":
		return a.Lease.renewed + a.Lease.Millis
	}
	return never
}

// NextDue returns the next time at which a timer expires or a retry becomes ready, and whether there is one.
func (w *Functions) NextDue() (int64, bool) {
	next := never
	for _, f := range w.All {
		if f.stop != nil && f.stop.graceEnds > w.Now {
			next = min(next, f.stop.graceEnds)
		}
		for _, a := range f.Attempts() {
			if next = min(next, a.due()); a.Result == "" && a.readyAt > w.Now {
				next = min(next, a.readyAt)
			}
		}
	}
	return next, next != never
}

// fire ends the attempt with the earliest timer that is due, and reports whether there was one.
func (w *Functions) fire() bool {
	var first *Attempt
	for _, f := range w.All {
		for _, a := range f.Attempts() {
			switch {
			case a.due() > w.Now:
			case first == nil || a.due() < first.due():
				first = a
			case a.due() == first.due():
				w.Ties++
			}
		}
	}
	if first != nil {
		first.expire()
	}
	return first != nil
}

func (a *Attempt) expire() {
	if a.Call != nil && a.Call.Kind == "SLEEP" {
		a.end("COMPLETED", "")
		return
	}
	a.lost = a.Lease != nil && a.Lease.short
	a.end("TIMED_OUT", "")
}

// Advance moves the time forward.
func (w *Functions) Advance(millis int64) {
	w.Now += millis
	w.settle()
}

// deliver gives each open wait the oldest kept signal with its name. Older waits come first.
func (f *Function) deliver() {
	for _, a := range f.Attempts() {
		if a.Result != "" || a.Call == nil || a.Call.Kind != "SIGNAL" {
			continue
		}
		if i := slices.IndexFunc(f.Inbox, func(s Signal) bool { return s.Name == a.Call.Name }); i >= 0 {
			signal := f.Inbox[i]
			f.Inbox, a.Call.signal = slices.Delete(f.Inbox, i, i+1), &signal
			a.end("COMPLETED", signal.Payload)
		}
	}
}

// returnSignal puts the signal that a call has received back in its place.
func (f *Function) returnSignal(c *Call) {
	if c.signal != nil {
		f.Inbox, c.signal = append(f.Inbox, *c.signal), nil
		slices.SortStableFunc(f.Inbox, func(a, b Signal) int { return cmp.Compare(a.number, b.number) })
	}
}
