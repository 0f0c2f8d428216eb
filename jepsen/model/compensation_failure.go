package model

import "slices"

const failedCompensations = "pawl.failed_compensations"

// FailedCompensations returns the number of compensations that have failed permanently or did not run.
func (e *Exec) FailedCompensations() int { return len(e.notUndone()) }

// notUndone returns these compensations in the order in which they would run again.
func (e *Exec) notUndone() []*owed {
	unstarted := slices.Clone(e.skipped)
	if e.unsuccessful() {
		unstarted = append(unstarted, e.owed...)
	}
	slices.Reverse(unstarted)
	return slices.Concat(e.failures, unstarted)
}

// finishRunning keeps the running compensation if its last attempt has not succeeded.
func (e *Exec) finishRunning() {
	if c := e.running; c != nil {
		if c.attempt = e.tasks[len(e.tasks)-1]; c.attempt.Status != "COMPLETED" {
			e.failures = append(e.failures, c)
		}
		e.running = nil
	}
}

// listFailedCompensations adds compensations to the output of an unsuccessful execution. The model has no
// idempotency keys, so it omits them.
func (e *Exec) listFailedCompensations(compensations []*owed) {
	var list []any
	for _, c := range compensations {
		element := map[string]any{"taskReferenceName": c.step.Ref, "name": c.step.Name, "reason": "not run: the execution was terminated"}
		if t := c.attempt; t != nil {
			element["taskId"], element["reason"] = t.Key(), t.Reason
		} else if slices.Contains(e.skipped, c) {
			element["reason"] = "not run: it belongs to a run before a restart"
		}
		list = append(list, element)
	}
	if list != nil && e.unsuccessful() {
		e.Output[failedCompensations] = list
	}
}

// retryPatiently gives a task type without a retryCount the defaults of a compensation.
func (t *taskType) retryPatiently() {
	if t.Retries != nil {
		return
	}
	fill(&t.Retries, 150, true)
	if t.Logic == "" {
		t.Logic = "EXPONENTIAL_BACKOFF"
	}
	if fill(&t.DelaySeconds, 60, true); t.MaxDelay == 0 {
		t.MaxDelay = max(600, *t.DelaySeconds)
	}
}

// repair is the state of a sequence that an operator has started.
type repair struct {
	queue  []*owed
	output map[string]any
}

// rerunCompensation runs all compensations that have failed or did not run, if t belongs to a failed one.
func (e *Exec) rerunCompensation(t *Task, input []byte) error {
	i := slices.IndexFunc(e.failures, func(c *owed) bool { return c.attempt.step == t.step })
	if i < 0 {
		return refuse("%s is no failed compensation", t.Key())
	}
	if len(input) > 0 {
		e.failures[i].input = object(input)
	}
	delete(e.Output, failedCompensations)
	e.outcome = &outcome{status: e.Status, reason: e.Reason, repair: &repair{e.notUndone(), e.Output}}
	e.live()
	e.later()
	e.world.settle()
	return nil
}

func (e *Exec) hasNextCompensation() bool {
	if r := e.outcome.repair; r != nil {
		return len(r.queue) > 0
	}
	return len(e.owed) > 0
}

// takeCompensation removes the next compensation of the sequence and returns it, or nil.
func (e *Exec) takeCompensation() (next *owed) {
	switch r := e.outcome.repair; {
	case !e.hasNextCompensation():
		return nil
	case r != nil:
		next, r.queue = r.queue[0], r.queue[1:]
	default:
		next = e.owed[len(e.owed)-1]
	}
	for _, list := range []*[]*owed{&e.owed, &e.skipped, &e.failures} {
		*list = slices.DeleteFunc(*list, func(c *owed) bool { return c == next })
	}
	return next
}
