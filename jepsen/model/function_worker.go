package model

import (
	"fmt"
	"slices"
)

// LeaseRequest is a worker's request for short leases.
type LeaseRequest struct {
	Millis    int64
	Overrides bool
}

// shortens reports whether the request applies to a task type with a response timeout in milliseconds.
func (r LeaseRequest) shortens(response int64, explicit bool) bool {
	return r.Millis > 0 && (r.Overrides || !explicit) && (response == 0 || r.Millis < response)
}

// Ready returns the attempts that wait in a queue, even if its limit is reached.
func (w *Functions) Ready(queue string) []*Attempt {
	return w.inQueue(queue, func(a *Attempt) bool { return a.Lease == nil && !a.Suspended && a.readyAt <= w.Now })
}

// HasPermit reports whether the limit of a queue allows another lease.
func (w *Functions) HasPermit(queue string) bool {
	limit := w.Policies[queue].Limit
	return limit == 0 || len(w.inQueue(queue, func(a *Attempt) bool { return a.Lease != nil })) < limit
}

func (w *Functions) inQueue(queue string, matches func(*Attempt) bool) (found []*Attempt) {
	for _, f := range w.All {
		for _, a := range f.Attempts() {
			if a.Result == "" && a.queue == queue && matches(a) {
				found = append(found, a)
			}
		}
	}
	return found
}

// Poll leases a ready attempt.
func (w *Functions) Poll(a *Attempt, r LeaseRequest) (*Lease, error) {
	if !slices.Contains(w.Ready(a.queue), a) || !w.HasPermit(a.queue) {
		return nil, fmt.Errorf("the attempt may not be leased: %w", ErrRefused)
	}
	return w.grant(a, r), nil
}

func (w *Functions) grant(a *Attempt, r LeaseRequest) *Lease {
	policy := w.Policies[a.queue]
	l := &Lease{Attempt: a, Millis: policy.Response, renewed: w.Now}
	if l.short = r.shortens(policy.Response, policy.SetsResponse); l.short {
		l.Millis = r.Millis
	}
	a.Lease = l
	a.dispatched = true
	return l
}

// Valid reports whether the lease still belongs to its worker.
func (l *Lease) Valid() bool { return l.Attempt.Lease == l }

var errStale = fmt.Errorf("the lease has ended: %w", ErrRefused)

// Renew renews a lease.
func (l *Lease) Renew() error {
	if !l.Valid() {
		return errStale
	}
	l.renewed = l.Attempt.Function.world.Now
	return nil
}

// Report ends the leased attempt with a result.
func (l *Lease) Report(result, output string) error {
	if !l.Valid() {
		return errStale
	}
	if l.Attempt.Call == nil && result != "FAILED" {
		return fmt.Errorf("only its code can end a function: %w", ErrRefused)
	}
	l.reported = true
	l.Attempt.end(result, output)
	l.Attempt.Function.world.settle()
	return nil
}

// Release returns the attempt to its queue.
func (l *Lease) Release() error {
	if !l.Valid() {
		return errStale
	}
	a := l.Attempt
	if a.Lease = nil; a.Call != nil && a.Call.interruptible {
		a.end("CANCELED", "")
		a.Function.world.settle()
	}
	return nil
}

// Progress is the report of a function's worker.
type Progress struct {
	Known      int
	Done       *Lease // of a local step that has succeeded
	DoneOutput string
	Calls      []NewCall
	Drops      []string
	Then       string // empty, SUSPEND, RETURN, FAIL, CANCELED or CONTINUE
	Output     string
	Cause      string
	StepLease  LeaseRequest
}

// Advance applies a report under the function's lease. For each call, it returns the lease of the first attempt
// if that is leased locally, and otherwise nil.
func (l *Lease) Advance(p Progress) (local []*Lease, err error) {
	f := l.Attempt.Function
	if !l.Valid() {
		return nil, errStale
	}
	if why := f.refusal(p); why != "" {
		return nil, fmt.Errorf("%s: %w", why, ErrRefused)
	}
	defer f.world.settle()
	if d := p.Done; d != nil {
		if p.Known++; d.Valid() {
			d.reported = true
			d.Attempt.end("COMPLETED", p.DoneOutput)
			f.Entries++
			d.Attempt.Entry, d.Attempt.final = f.Entries, true
		}
	}
	if f.Status == "PAUSED" {
		f.Own.Lease, f.Own.Suspended, f.wakeOnResume = nil, true, true
		return nil, nil
	}
	if len(p.Drops) > 0 && f.stop == nil && !slices.ContainsFunc(f.Calls, func(c *Call) bool { return c.Outcome() == "CANCELED" && !slices.Contains(p.Drops, c.Ref) }) {
		f.interrupted = false // the function has not seen the cancellation
	}
	for _, x := range p.Calls {
		c := f.Find(x.Ref)
		if c == nil {
			c, f.retryBase = f.call(x, slices.Contains(p.Drops, x.Ref)), f.Own.Retry
			f.leaseLocally(c, p.StepLease)
		}
		if step := c.Newest.Lease; step != nil && step.function == l {
			local = append(local, step)
		} else {
			local = append(local, nil)
		}
	}
	for _, ref := range p.Drops {
		f.drop(f.Find(ref))
	}
	f.world.settle()
	if p.Known == f.Entries {
		f.fireOverdueSleeps()
	}
	f.then(p)
	return local, nil
}

// refusal returns the reason for which a report is rejected, or "".
func (f *Function) refusal(p Progress) string {
	upToDate := p.Known == f.Entries
	if d := p.Done; d != nil {
		repeated := d.reported && d.Attempt.Result == "COMPLETED" && d.Attempt.Entry == p.Known+1 && slices.Contains(f.Attempts(), d.Attempt)
		if !repeated && (!d.Valid() || d.function == nil || !upToDate) {
			return "the step's result cannot become the next entry"
		}
		upToDate = !repeated || p.Known+1 == f.Entries
	}
	if f.Status == "PAUSED" {
		return ""
	}
	open := map[string]bool{}
	for _, c := range f.Calls {
		open[c.Ref] = !c.Newest.final && (p.Done == nil || p.Done.Attempt != c.Newest)
	}
	for _, x := range p.Calls {
		if c := f.Find(x.Ref); c == nil {
			open[x.Ref] = !(&Call{NewCall: x}).immediate()
		} else if c.Kind != x.Kind || c.Name != x.Name {
			return "the reference name belongs to another call"
		}
	}
	for _, ref := range p.Drops {
		if _, known := open[ref]; !known {
			return "the dropped call does not exist"
		}
		open[ref] = false
	}
	waits := false
	for _, isOpen := range open {
		waits = waits || isOpen
	}
	switch {
	case p.Then == "SUSPEND" && upToDate && !waits:
		return "no call would wake the function"
	case p.Then == "CONTINUE" && waits && f.stop == nil:
		return "a call is open"
	}
	return ""
}

// call records a new call. dropped means that the same report drops it.
func (f *Function) call(x NewCall, dropped bool) *Call {
	c := &Call{NewCall: x, after: f.Entries}
	f.Calls = append(f.Calls, c)
	a := f.newAttempt(c, 0)
	if x.Kind == "SLEEP" || x.Kind == "SIGNAL" && x.Millis > 0 {
		a.deadline = f.world.Now + x.Millis
		c.firstDeadline = a.deadline
	}
	switch {
	case x.Kind == "VALUE":
		a.Result, a.Output, a.final = "COMPLETED", x.Input, true
	case x.Kind == "STATE":
		a.Result, f.State, a.final = "COMPLETED", x.Input, true
	case f.stop != nil && !x.Compensation:
		a.Result, c.unstarted = "CANCELED", true
	case f.canceled && !f.interrupted && !x.Compensation && !dropped:
		a.Result, f.interrupted = "CANCELED", true
	}
	f.deliver()
	return c
}

// leaseLocally leases a new step to the function's worker, unless it would exceed a limit or pass a waiting task.
func (f *Function) leaseLocally(c *Call, r LeaseRequest) {
	w, a := f.world, c.Newest
	if c.Local && c.Kind == "STEP" && a.Result == "" && w.HasPermit(a.queue) && (w.Policies[a.queue].Limit == 0 || len(w.Ready(a.queue)) == 1) {
		w.grant(a, r).function = f.Own.Lease
	}
}

func (f *Function) drop(c *Call) {
	a := c.Newest
	if a.Result == "" && a.Child != nil {
		a.Child.cancel()
	}
	if a.Result == "" || c.signal != nil {
		a.end("CANCELED", "")
		a.Entry = 0
	}
	a.final = true
	f.returnSignal(c)
	f.deliver()
}

func (f *Function) then(p Progress) {
	if f.stop != nil && (p.Then == "RETURN" || p.Then == "CONTINUE") {
		p.Then = "CANCELED"
	}
	switch p.Then {
	case "SUSPEND":
		if p.Known == f.Entries {
			f.Own.Lease, f.Own.Suspended = nil, true
		}
	case "RETURN":
		f.Own.end("COMPLETED", p.Output)
	case "FAIL":
		if c := f.Find(p.Cause); c != nil && c.Newest.Entry != 0 && c.Newest.Result != "COMPLETED" {
			f.cause = c
		}
		f.Own.end("FAILED_WITH_TERMINAL_ERROR", p.Output)
	case "CANCELED":
		f.Own.end("CANCELED", p.Output)
	case "CONTINUE":
		f.Own.end("COMPLETED", "")
		f.canceled, f.interrupted = f.canceled && !f.interrupted, false
		f.begin()
	}
}
