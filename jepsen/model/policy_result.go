package model

import "slices"

// Complete ends the lease of a job with success.
func (d *Dispatcher) Complete(j *Job) {
	d.record(j, false)
	d.abandon(j)
	j.Status = "COMPLETED"
	d.settle()
}

// Fail ends the lease of a job with a failure, and retries the job without a delay if it has an attempt left.
func (d *Dispatcher) Fail(j *Job, neutral bool, retryAfter int64) {
	spared := false
	for _, p := range d.policiesOf(j.Type) {
		if s := d.state(p.keyOf(j)); retryAfter > 0 && p.MaxPause > 0 {
			s.pausedUntil, spared = max(s.pausedUntil, d.Now+min(retryAfter, p.MaxPause)), true
		}
	}
	if !spared && !neutral {
		spared = d.record(j, true)
	}
	d.abandon(j)
	j.Status = "FAILED"
	if spared || j.Attempts-j.spared <= d.Retries {
		j.Attempts++
		if j.rank = j.firstReady - 1 - int64(j.Priority)*priorityStep; spared {
			j.rank = d.Now
			j.spared++
		}
		d.enter(j)
	}
	d.settle()
}

// abandon frees the next probe if the job was the current one.
func (d *Dispatcher) abandon(j *Job) {
	for _, p := range d.policiesOf(j.Type) {
		if s := d.state(p.keyOf(j)); j.Status == "IN_PROGRESS" && s.probe == j.lease {
			s.probe, s.until = 0, d.Now
		}
	}
}

// record passes a result to the job's breakers, and reports whether the job was a probe.
func (d *Dispatcher) record(j *Job, failed bool) (probe bool) {
	for _, p := range d.policiesOf(j.Type) {
		s := d.state(p.keyOf(j))
		probe = probe || s.tripped && j.lease >= s.firstProbe
		switch {
		case p.Failures == 0 || j.lease < s.since || j.lease <= d.created[p.Name]:
		case !s.tripped:
			d.recordClosed(p, s, failed)
		case failed:
			d.open(s, min(2*s.openFor, p.MaxOpen))
		case s.successes+1 >= p.Probes:
			*s = keyState{grants: s.grants, pausedUntil: s.pausedUntil, heldUntil: s.heldUntil, since: d.leases + 1}
		default:
			s.successes, s.probe, s.until = s.successes+1, 0, d.Now
		}
	}
	return probe
}

func (d *Dispatcher) recordClosed(p *KeyedPolicy, s *keyState, failed bool) {
	if d.Now-s.lastResult >= p.MaxOpen {
		s.results = nil
	}
	s.results = s.results[max(0, len(s.results)-p.Of):]
	if !slices.Contains(s.results, true) && !failed {
		s.results = nil
		return
	}
	s.results, s.lastResult = append(s.results, failed), d.Now
	last := slices.Clone(s.results[max(0, len(s.results)-p.Of):])
	if failed && len(slices.DeleteFunc(last, func(f bool) bool { return !f })) >= p.Failures {
		s.tripped, s.firstProbe = true, d.leases+1
		d.open(s, p.Open)
	}
}

func (d *Dispatcher) open(s *keyState, duration int64) {
	s.since, s.openFor, s.until, s.lastResult = d.leases+1, duration, d.Now+duration, d.Now
	s.probe, s.successes = 0, 0
}
