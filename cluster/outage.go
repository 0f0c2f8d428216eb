package cluster

import (
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/clock"
	"github.com/pawlhq/pawl/fsm"
)

// stallLimit is the delay from which a frozen process or a slow commit counts as an outage. It is the length of
// the shortest lease.
const stallLimit = fsm.MinShortLease * time.Millisecond

// outageDetector records the periods in which this node could not accept reports from workers. An election does
// not reveal all of them: a single node keeps its term through a freeze or a disk stall, and a frozen follower
// finds old heartbeats in its socket when it resumes. It is safe for concurrent use.
type outageDetector struct {
	clock *clock.Clock

	mu       sync.Mutex
	lastBeat time.Time // zero until the node runs
	latest   fsm.Outage
	reported bool // an entry has included latest
}

// beat records that the process is running, and reports whether it was frozen. Call it several times within stallLimit.
func (d *outageDetector) beat() (frozen bool) {
	d.mu.Lock()
	last := d.lastBeat
	d.mu.Unlock()
	now := time.Now()
	if !last.IsZero() {
		frozen = now.Sub(last) > stallLimit
		d.waited(now.Sub(last))
	}
	d.mu.Lock()
	d.lastBeat = now // only now, so that a concurrent call sees either the gap or its outage
	d.mu.Unlock()
	return frozen
}

// waited records an outage that lasted until now, if the delay exceeds stallLimit.
func (d *outageDetector) waited(delay time.Duration) {
	if delay > stallLimit {
		d.record(delay)
	}
}

// record records an outage that lasted until now. It never shortens a grace period that no entry has reported.
func (d *outageDetector) record(length time.Duration) {
	now := d.clock.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	millis := fsm.Millis(length.Milliseconds())
	if !d.reported {
		millis = max(millis, d.latest.End+d.latest.Length-now)
	}
	d.latest, d.reported = fsm.Outage{End: now, Length: min(fsm.MaxGap, millis)}, false
}

// termBegan deletes an outage that the first entry of a term has reported. State limits that report to the time
// without entries, and a repeat would undo the limit.
func (d *outageDetector) termBegan() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reported {
		d.latest = fsm.Outage{}
	}
}

// at returns the outage whose grace period covers the time of a new entry, or the zero value. Every such entry
// reports it, because an earlier one may not reach the log.
func (d *outageDetector) at(entry fsm.Millis) fsm.Outage {
	d.beat()
	d.mu.Lock()
	defer d.mu.Unlock()
	if entry >= d.latest.GraceEnd() {
		return fsm.Outage{}
	}
	d.reported = true
	return d.latest
}

// appendOutage completes the encoding of an entry that already has its time, so a freeze cannot fall between the
// check and that time.
func (p *Proposer) appendOutage(entry []byte, at fsm.Millis) []byte {
	if !p.since(fsm.OutagesSpareWorkers) {
		return entry
	}
	p.outages.waited(p.longestFlight())
	if o := p.outages.at(at); o.End != 0 {
		return (&fsm.Entry{Outage: o}).AppendTo(entry)
	}
	return entry
}

// longestFlight returns the age of the oldest entry of this term that is not applied yet.
func (p *Proposer) longestFlight() (age time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.flights {
		if f.counted {
			age = max(age, time.Since(f.begun))
		}
	}
	return age
}
