package cluster

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

// eventCounters counts the events of the entries that this node proposed. Each entry is therefore counted on
// one node only, and not again when a restart replays the log.
type eventCounters struct {
	commit, dispatch meter.Histogram
	events           [1 << 8]atomic.Int64
	expired, lost    atomic.Int64
	namespaces       sync.Map // *namespaceCounters by fsm.Namespace
}

// namespaceCounters are the counters whose labels are names.
type namespaceCounters struct {
	policies    policyCounters
	definitions meter.Definitions
}

func (t *eventCounters) in(n fsm.Namespace) *namespaceCounters {
	x, ok := t.namespaces.Load(n)
	if !ok {
		x, _ = t.namespaces.LoadOrStore(n, new(namespaceCounters))
	}
	return x.(*namespaceCounters)
}

// count adds the events of the applied entry at index, which may be nil.
func (t *eventCounters) count(index uint64, a *fsm.Applied) {
	if a == nil {
		return
	}
	for i := range a.Events {
		e := &a.Events[i]
		if e.Internal {
			continue
		}
		if int(e.Kind) < len(t.events) {
			t.events[e.Kind].Add(1)
		}
		switch {
		case e.Kind == fsm.TaskLeased:
			t.dispatch.Observe(time.Duration(e.Waited) * time.Millisecond)
		case e.Kind == fsm.CompensationsLeft:
			t.events[fsm.CompensationFailed].Add(int64(e.Retry))
		case e.Kind == fsm.TaskTimedOut && e.Lost:
			t.lost.Add(1)
		case e.Kind >= fsm.ExecutionCompleted && e.Kind <= fsm.ExecutionTerminated:
			t.in(e.Namespace).definitions.Observe(meter.End{
				Definition: e.Ref, Registered: e.Defined, Outcome: meter.Outcome(e.Kind - fsm.ExecutionCompleted), Seconds: float64(e.Waited) / 1000, Index: index,
			})
		case concernsPolicy(e.Kind):
			t.in(e.Namespace).policies.count(e)
		}
	}
	if a.Expired > 0 {
		t.expired.Add(int64(a.Expired))
	}
}

// metrics returns the counters as metric samples.
func (t *eventCounters) metrics() []meter.Sample {
	of := func(k fsm.EventKind) float64 { return float64(t.events[k].Load()) }
	all := []meter.Sample{
		meter.Started.Is(of(fsm.ExecutionStarted)), meter.Expired.Is(float64(t.expired.Load())), meter.Lost.Is(float64(t.lost.Load())),
		meter.CompensationsFailed.Is(of(fsm.CompensationFailed)),
		meter.Commit.Took(&t.commit), meter.Dispatch.Took(&t.dispatch),
	}
	for k, s := range map[fsm.EventKind]fsm.Status{
		fsm.ExecutionCompleted: fsm.Completed, fsm.ExecutionFailed: fsm.Failed,
		fsm.ExecutionTimedOut: fsm.TimedOut, fsm.ExecutionTerminated: fsm.Terminated,
	} {
		all = append(all, meter.Ended.Is(of(k), s.String()))
	}
	for k, s := range map[fsm.EventKind]fsm.TaskStatus{
		fsm.TaskCompleted: fsm.TaskStatusCompleted, fsm.TaskCompletedWithErrors: fsm.TaskStatusCompletedWithErrors,
		fsm.TaskFailed: fsm.TaskStatusFailed, fsm.TaskTimedOut: fsm.TaskStatusTimedOut,
		fsm.TaskCanceled: fsm.TaskStatusCanceled, fsm.TaskSkipped: fsm.TaskStatusSkipped,
	} {
		all = append(all, meter.TaskEnds.Is(of(k), s.String()))
	}
	return all
}

// namespaceMetrics returns the counters of each definition and policy, and drops those that v no longer has.
func (t *eventCounters) namespaceMetrics(v fsm.View) (all []meter.Sample) {
	exists := map[fsm.Namespace]bool{}
	for own := range v.EachNamespace() {
		x := t.in(own.Namespace())
		exists[own.Namespace()] = true
		samples := x.definitions.Samples(time.Now(), own.Index(), func(name string) bool {
			_, registered := own.Definition(name, 0)
			return registered
		})
		all = append(all, meter.InNamespace(own.NamespaceInfo().Name, append(samples, x.policies.metrics(own)...))...)
	}
	for n := range t.namespaces.Range {
		if number := n.(fsm.Namespace); !exists[number] && v.In(number).NamespaceInfo().Name != "" { // It has been deleted.
			t.namespaces.Delete(n)
		}
	}
	return all
}
