package cluster

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

const (
	// outageLogInterval is the minimum time between two log lines about outages.
	outageLogInterval = time.Minute
	// graceEntryInterval is the longest time without an entry during a grace period. After a restart, only the log
	// shows until when the cluster was available, so idle time would count as part of the outage.
	graceEntryInterval = time.Second
)

// The values of the label "cause".
const (
	causeElection = "election"
	causeStall    = "stall"
)

// outageMonitor counts and logs the outages that this node's entries have recorded in State, and tracks their grace
// period. It is safe for concurrent use.
type outageMonitor struct {
	mu                sync.Mutex
	elections, stalls outageCount
	graceEnd          fsm.Millis
	lastEntry         time.Time // when the latest entry was applied or requested
	lastLog           time.Time
}

type outageCount struct {
	count  int
	length time.Duration
}

// applied records the output of an entry that this node has proposed.
func (m *outageMonitor) applied(a *fsm.Applied, now fsm.Millis, log *slog.Logger) {
	m.mu.Lock()
	m.graceEnd, m.lastEntry = a.GraceEnd, time.Now()
	m.mu.Unlock()
	if a.Outage != nil {
		m.report(a.Outage, time.Duration(max(0, a.GraceEnd-now))*time.Millisecond, log)
	}
}

func (m *outageMonitor) report(o *fsm.OutageReport, grace time.Duration, log *slog.Logger) {
	cause, total, length := causeStall, &m.stalls, time.Duration(o.Added)*time.Millisecond
	if o.Election {
		cause, total = causeElection, &m.elections
	}
	m.mu.Lock()
	if total.length += length; o.Separate || o.Election {
		total.count++
	}
	count, logs := m.elections.count+m.stalls.count, grace > 0 && time.Since(m.lastLog) >= outageLogInterval
	if logs {
		m.lastLog = time.Now()
	}
	m.mu.Unlock()
	if logs {
		log.Warn("task timeouts are postponed after an outage", "cause", cause, "outage", length, "grace", grace, "outages_total", count)
	}
}

// needsEntry reports whether a grace period has had no entry for graceEntryInterval, and restarts that interval if so.
func (m *outageMonitor) needsEntry(now fsm.Millis) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now >= m.graceEnd || time.Since(m.lastEntry) < graceEntryInterval {
		return false
	}
	m.lastEntry = time.Now()
	return true
}

func (m *outageMonitor) metrics(now fsm.Millis) []meter.Sample {
	m.mu.Lock()
	defer m.mu.Unlock()
	return []meter.Sample{
		meter.Outages.Is(float64(m.elections.count), causeElection), meter.Outages.Is(float64(m.stalls.count), causeStall),
		meter.OutageTime.Is(m.elections.length.Seconds(), causeElection), meter.OutageTime.Is(m.stalls.length.Seconds(), causeStall),
		meter.OutageGrace.Is(float64(max(0, m.graceEnd-now)) / 1000),
	}
}

// watchOutages detects a freeze, and requests the entries from which State learns when the cluster was available.
func (p *Proposer) watchOutages(ctx context.Context) {
	if frozen := p.outages.beat(); frozen || p.outageMonitor.needsEntry(p.clock.Now()) {
		_ = p.Tick(ctx) // fails only if this node is not the leader
	}
}
