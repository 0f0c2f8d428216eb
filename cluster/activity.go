package cluster

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/meter"
)

const (
	// sampleEvery is the interval that a Sample covers. samplesShown samples cover five minutes.
	sampleEvery  = 2 * time.Second
	samplesShown = 150
	sampleStep   = fsm.Millis(sampleEvery / time.Millisecond)
	// maxPulses allows for intervals with two leaders.
	maxPulses = 2 * samplesShown
	// pulseGrace is how late a pulse may arrive before its interval is shown as idle.
	pulseGrace = time.Second
)

// Activity records the cluster's recent throughput and latency. Every sampleEvery, a node reads the event counters
// of the entries that it proposed and sends the result to its peers. All nodes therefore show the same samples, a
// log replay is not counted, and the samples survive a failover. Samples may be called from any goroutine.
type Activity struct {
	self          fsm.NodeID
	links         links
	members       *Members
	lead          *Leadership
	eventCounters *eventCounters
	log           *slog.Logger
	missed        chan struct{} // capacity 1: there is a gap before the newest pulse

	// The counter values at the previous read. Only run uses them.
	events           [len(eventCounters{}.events)]int64
	commit, dispatch meter.Counts

	mu     sync.Mutex
	pulses []pulse
	newest fsm.Millis // end of the most recently recorded pulse
	came   time.Time  // when that pulse arrived
}

// Sample holds the cluster's throughput and latency for one interval of sampleEvery. Rates are per second.
type Sample struct {
	End                                      fsm.Millis
	Started, Completed, Failed, Tasks        float64
	CommitP50, CommitP99, QueueP50, QueueP99 time.Duration
}

// pulse is one node's contribution to a Sample.
type pulse struct {
	Node   fsm.NodeID
	Sample Sample
}

// Samples returns the newest samples, oldest first and without gaps. Their end times follow the clock of the node
// that reported last, which may differ from the local clock.
func (a *Activity) Samples() []Sample {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.pulses) == 0 {
		return nil
	}
	last := a.newest + sampleStep*fsm.Millis(max(0, time.Since(a.came)-pulseGrace)/sampleEvery)
	first := last
	for _, p := range a.pulses {
		first = max(min(first, p.Sample.End), last-(samplesShown-1)*sampleStep)
	}
	var all []Sample
	for end := first; end <= last; end += sampleStep {
		all = append(all, Sample{End: end})
	}
	for _, p := range a.pulses {
		if end := p.Sample.End; end >= first && end <= last {
			all[(end-first)/sampleStep].add(p.Sample)
		}
	}
	return all
}

// add merges the contribution of one node. If there were two leaders, the higher latencies count.
func (s *Sample) add(o Sample) {
	s.Started, s.Completed, s.Failed, s.Tasks = s.Started+o.Started, s.Completed+o.Completed, s.Failed+o.Failed, s.Tasks+o.Tasks
	s.CommitP50, s.CommitP99 = max(s.CommitP50, o.CommitP50), max(s.CommitP99, o.CommitP99)
	s.QueueP50, s.QueueP99 = max(s.QueueP50, o.QueueP50), max(s.QueueP99, o.QueueP99)
}

// run records and broadcasts pulses until ctx ends.
func (a *Activity) run(ctx context.Context) {
	var end time.Time
	for {
		next := time.Now().Truncate(sampleEvery).Add(sampleEvery)
		if next.Equal(end) { // the timer fired slightly before the wall clock reached end
			next = next.Add(sampleEvery)
		}
		end = next
		if !syncx.Sleep(ctx, time.Until(end)) {
			return
		}
		s := a.read()
		if _, leads := a.lead.Current(); leads || s != (Sample{}) {
			s.End = fsm.Millis(end.UnixMilli())
			a.note(pulse{a.self, s})
			a.broadcast(pulse{a.self, s})
		}
	}
}

// read returns the counts since the previous call.
func (a *Activity) read() Sample {
	rate := func(kinds ...fsm.EventKind) (sum float64) {
		for _, k := range kinds {
			now := a.eventCounters.events[k].Load()
			sum, a.events[k] = sum+float64(now-a.events[k]), now
		}
		return sum / sampleEvery.Seconds()
	}
	commit, dispatch := a.eventCounters.commit.Since(&a.commit), a.eventCounters.dispatch.Since(&a.dispatch)
	return Sample{
		Started: rate(fsm.ExecutionStarted), Completed: rate(fsm.ExecutionCompleted), Failed: rate(fsm.ExecutionFailed, fsm.ExecutionTimedOut),
		Tasks:     rate(fsm.TaskCompleted, fsm.TaskCompletedWithErrors, fsm.TaskFailed, fsm.TaskTimedOut, fsm.TaskCanceled, fsm.TaskSkipped),
		CommitP50: commit.Quantile(0.5), CommitP99: commit.Quantile(0.99), QueueP50: dispatch.Quantile(0.5), QueueP99: dispatch.Quantile(0.99),
	}
}

// broadcast sends a new pulse to the peers. A peer that misses it fetches it in backfill.
func (a *Activity) broadcast(p pulse) {
	b, err := wire.Marshal(p)
	if err != nil {
		a.log.Error("failed to report worker activity", "err", err)
		return
	}
	for _, id := range a.members.others() {
		if err := a.links.Cast(id, peer.Pulse, b); err != nil {
			a.log.Debug("failed to report worker activity", "peer", id, "err", err)
		}
	}
}

// receive records a new pulse from a peer. It runs on the goroutine of the link.
func (a *Activity) receive(_ context.Context, _ fsm.NodeID, b []byte) ([]byte, error) {
	var p pulse
	if err := wire.Unmarshal(b, &p); err != nil {
		return nil, err
	}
	a.note(p)
	return nil, nil
}

// note records a new pulse, and triggers a backfill if earlier pulses are missing.
func (a *Activity) note(p pulse) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if p.Sample.End-a.newest > sampleStep {
		syncx.Notify(a.missed)
	}
	a.newest, a.came = p.Sample.End, time.Now()
	a.keepLocked(p)
}

// keepLocked stores pulses without duplicates. It evicts those that are furthest from the newest in either
// direction, because a clock may have been ahead.
func (a *Activity) keepLocked(pulses ...pulse) {
	far := func(p pulse) fsm.Millis { return max(p.Sample.End-a.newest, a.newest-p.Sample.End) }
	a.pulses = append(a.pulses, pulses...)
	slices.SortFunc(a.pulses, func(p, q pulse) int {
		return cmp.Or(cmp.Compare(far(p), far(q)), cmp.Compare(p.Sample.End, q.Sample.End), bytes.Compare(p.Node[:], q.Node[:]))
	})
	a.pulses = slices.Compact(a.pulses)
	a.pulses = a.pulses[:min(len(a.pulses), maxPulses)]
}

// backfill fetches the peers' pulses whenever this node has missed some, until ctx ends.
func (a *Activity) backfill(ctx context.Context) {
	for {
		select {
		case <-a.missed:
		case <-ctx.Done():
			return
		}
		for _, id := range a.members.others() {
			var pulses []pulse
			b, err := a.links.Call(ctx, id, peer.Pulses, nil)
			if err == nil {
				err = wire.Unmarshal(b, &pulses)
			}
			if err != nil {
				a.log.Debug("failed to load worker activity", "peer", id, "err", err)
				continue
			}
			a.mu.Lock()
			a.keepLocked(pulses...)
			a.mu.Unlock()
		}
	}
}

// serve returns all pulses to a peer.
func (a *Activity) serve(context.Context, fsm.NodeID, []byte) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return wire.Marshal(a.pulses)
}
