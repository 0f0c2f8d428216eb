package model

import (
	"slices"
	"strings"
)

// The model covers compensations that are worker tasks, of steps that are worker tasks or calls.

// options is the member "pawl" of a step.
type options struct {
	Compensation *struct {
		step
		OnlyIfCompleted bool `json:"onlyIfCompleted"`
	} `json:"compensation"`
}

// owed is a compensation that has not succeeded.
type owed struct {
	step    step
	input   map[string]any
	ref     string // the reference name of its first task
	cached  string // the cache key of the step that it undoes, if any
	attempt *Task  // its last attempt, if it has failed
}

// outcome is the end that a compensating execution has deferred.
type outcome struct {
	status, reason string
	// blamed is the task that has failed the execution, if any. because is the task whose output it takes.
	blamed, because *Task
	rescue          bool    // the failure workflow starts afterwards
	childrenStopped bool    // the running children have been asked to stop
	awaitsLeases    bool    // the barrier waits for Exec.revokedUntil
	repair          *repair // nil unless an operator has started the sequence
}

// flowing reports whether the execution schedules its next steps.
func (e *Exec) flowing() bool { return e.Status == "RUNNING" && e.outcome == nil }

// hasCompensations reports whether a step of the execution's definition has a compensation.
func (e *Exec) hasCompensations() bool {
	return slices.ContainsFunc(e.Refs(), func(ref string) bool { return find(e.def.Tasks, ref).Options.Compensation != nil })
}

// compensated reports whether a compensation has started.
func (e *Exec) compensated() bool {
	return slices.ContainsFunc(e.tasks, func(t *Task) bool { return t.undoes })
}

// halted reports whether the flow of the execution can only continue by a restart.
func (e *Exec) halted() bool { return e.outcome != nil || e.compensated() }

// haltedAbove reports whether an ancestor is halted.
func (e *Exec) haltedAbove() bool {
	p := e.above()
	return p != nil && p.has(e.parent) && (p.halted() || p.haltedAbove())
}

// owe records the compensation of an attempt that has just ended, instead of that of an earlier attempt.
func (t *Task) owe() {
	e, c, completed := t.exec, t.step.Options.Compensation, t.Status == "COMPLETED"
	attempted := t.polled || t.step.Type == "HTTP" && len(t.own) > 0 // an output counts as a response
	if c == nil || !completed && (!attempted || c.OnlyIfCompleted) {
		return
	}
	e.owed = slices.DeleteFunc(e.owed, func(x *owed) bool { return x == t.owed })
	t.owed = &owed{step: c.step, input: map[string]any{}}
	t.owed.step.Type, t.owed.step.Ref = "SIMPLE", t.Name()+"_compensation"
	t.owed.ref, t.owed.step.patient = t.owed.step.Ref, c.Retries == nil
	if completed && t.step.Cache != nil {
		t.owed.cached = t.cacheKey()
	}
	for key, value := range c.Input {
		t.owed.input[key] = expand(text(value), func(path string) any {
			if rest, own := strings.CutPrefix(path, t.step.Ref+"."); own {
				return follow(t.document(), rest)
			}
			return e.lookup(path)
		})
	}
	e.owed = append(e.owed, t.owed)
}

// deferEnd starts to compensate, and reports whether the execution has compensations.
func (e *Exec) deferEnd(o outcome) bool {
	nothingLeft := e.outcome == nil && len(e.owed) == 0 && !slices.ContainsFunc(e.tasks, (*Task).Open)
	if o.status == "COMPLETED" || e.outcome == nil && !e.drains() || nothingLeft {
		return false
	}
	if e.outcome == nil {
		if o.because = o.blamed; o.because == nil && len(e.tasks) > 0 {
			last := *e.tasks[len(e.tasks)-1]
			last.own = copyOf(last.own).(map[string]any)
			o.because = &last
		}
		e.outcome = &o
		e.later()
	}
	return true
}

// Cancel asks an execution to stop.
func (w *World) Cancel(e *Exec, reason string) error {
	switch {
	case e.Status == "TERMINATED":
	case e.Ended():
		return refuse("execution %s is %s", e.Key(), e.Status)
	default:
		e.end("TERMINATED", reason, nil)
		w.settle()
	}
	return nil
}

// cancelChild stops an execution for its parent, without its failure workflow.
func (e *Exec) cancelChild(reason string) {
	if !e.Ended() && !e.deferEnd(outcome{status: "TERMINATED", reason: reason}) {
		e.stop("TERMINATED", reason, nil)
	}
}

// compensate replaces decide while the execution is compensating.
func (e *Exec) compensate() {
	e.stopSteps()
	if slices.ContainsFunc(e.tasks, (*Task).Open) || e.Status == "PAUSED" && (e.hasNextCompensation() || e.compensated()) {
		return
	}
	if e.running != nil {
		t := e.tasks[len(e.tasks)-1]
		total := e.world.settings(t.step).TotalTimeout
		retriable := (t.Status == "FAILED" || t.Status == "TIMED_OUT") && (total == 0 || e.world.Now < t.first+1000*total)
		if retriable && t.Retry < e.world.allowed(t.step) {
			e.tryAgain(t)
			next := e.tasks[len(e.tasks)-1]
			next.undoes, next.Input = true, t.Input
			return
		}
		t.executed = true
		e.finishRunning()
	}
	if e.atBarrier() {
		e.outcome.awaitsLeases = e.revokedUntil() > e.world.Now
		return
	}
	c := e.takeCompensation()
	if c == nil {
		o := e.outcome
		if e.stop(o.status, o.reason, o.because); o.rescue && e.def.FailureWorkflow != "" {
			e.startFailure(o.blamed)
		}
		return
	}
	delete(e.world.cached, c.cached)
	c = &owed{step: c.step, input: c.input, ref: c.ref, cached: c.cached}
	c.step.Ref, e.running = c.ref, c
	for e.latest(c.step.Ref) != nil { // a rerun has repeated the step
		c.step.Ref += "_" + text(number(e.seq+1))
	}
	t := e.record(&c.step, nil, 0, 0)
	t.undoes, t.Input = true, c.input
}

// stopSteps cancels the open steps that have neither a worker nor a running child, and asks the children to stop.
func (e *Exec) stopSteps() {
	for _, t := range e.tasks {
		switch c := t.Child; {
		case !t.Open() || t.undoes || t.Leased():
		case c != nil && e.outcome.childrenStopped: // the task waits for the result of its child
		case c != nil && !c.Ended():
			e.world.pending = append(e.world.pending, func() { c.cancelChild("~") })
		case c != nil && c.Status == "COMPLETED": // its result is on its way
		default:
			t.Status, t.Reason, t.waits = "CANCELED", "~", false
			t.owe()
		}
	}
	e.outcome.childrenStopped = true
}
