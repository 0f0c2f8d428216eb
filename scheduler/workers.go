package scheduler

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

const (
	// pollerKept is how long a worker is remembered after its last poll: it may be busy with a task.
	pollerKept = 10 * time.Minute
	// maxPollers bounds the remembered pollers. Above half of it, which happens only if worker names keep
	// changing, pollerKeptLeast applies. Above the limit, a worker is listed only while its poll is parked.
	maxPollers      = 16_384
	pollerKeptLeast = 30 * time.Second
	// speedSeconds is the window for a worker's task rate.
	speedSeconds = 10
)

// Worker summarizes the streams and polls of one worker name in one namespace on a node. Its names are plain.
type Worker struct {
	Namespace fsm.Namespace `json:",omitempty"`
	Name      string
	Queues    []fsm.Queue   // ascending
	Polls     bool          // the worker has no stream
	Free      int           // free slots
	Rate      float64       // tasks per second that were recently dispatched to the worker
	Silent    time.Duration // since its last poll ended, or its suspended stream last sent data; otherwise 0
	// Blocked is how long the worker has been unable to start the tasks of BlockedQueues; 0 if it can start all tasks.
	Blocked       time.Duration
	BlockedQueues []fsm.Queue
	// Overdue is the number of tasks that the worker still holds although their leases have ended.
	Overdue int
	// Functions and Shared are as in fsm.SlotSpec.
	Functions []fsm.CallerID
	Shared    []fsm.Queue
	// NamespaceUnaware is as in fsm.SlotSpec.
	NamespaceUnaware *access.Caller `json:",omitempty"`
}

type pollerKey struct {
	worker string
	queue  fsm.Queue
}

// poller records the past polls of one worker for one queue.
type poller struct {
	seen    time.Time
	handed  speed
	unaware *access.Caller // of the last poll
}

// Workers returns the workers that request tasks from this node, unordered. It omits the built-in workers.
func (s *Scheduler) Workers() []Worker {
	var all []Worker
	for _, w := range s.host.workers(time.Now()) {
		if !strings.HasPrefix(w.Name, "$") {
			w.Queues, w.BlockedQueues = fsm.UnscopeAll(w.Namespace, w.Queues), fsm.UnscopeAll(w.Namespace, w.BlockedQueues)
			slices.Sort(w.Queues)
			w.Queues = slices.Compact(w.Queues)
			all = append(all, *w)
		}
	}
	return all
}

func (h *host) workers(now time.Time) map[string]*Worker {
	all := map[string]*Worker{}
	named := func(n fsm.Namespace, name string) *Worker {
		key := fsm.Scope(n, name)
		if all[key] == nil {
			all[key] = &Worker{Namespace: n, Name: name, Polls: true, Silent: math.MaxInt64}
		}
		return all[key]
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for k, p := range h.pollers {
		n, _ := fsm.Unscope(k.queue)
		w := named(n, k.worker)
		w.Queues, w.Rate, w.Silent = append(w.Queues, k.queue), w.Rate+p.handed.rate(now), min(w.Silent, pollerKept, max(0, now.Sub(p.seen)))
		w.NamespaceUnaware = cmp.Or(w.NamespaceUnaware, p.unaware)
	}
	for _, st := range h.streams {
		w := named(st.namespace(), st.worker)
		var silent time.Duration
		if st.suspended != nil {
			silent = max(0, now.Sub(st.suspended.seen))
		}
		w.Queues, w.Silent = append(w.Queues, st.queues...), min(w.Silent, silent)
		w.Functions, w.Shared = append(w.Functions, st.functions...), append(w.Shared, st.shared...)
		w.NamespaceUnaware = cmp.Or(w.NamespaceUnaware, st.unaware)
		if c := st.condition; len(c.blocked) > 0 {
			w.Blocked, w.BlockedQueues = max(w.Blocked, now.Sub(c.since), time.Millisecond), append(w.BlockedQueues, c.blocked...)
		}
		w.Overdue = max(w.Overdue, st.condition.overdue) // An earlier stream of the worker lists the same tasks.
		if !st.closing && !st.halted {
			w.Free += len(st.open)
		}
		if !st.once {
			w.Polls, w.Rate = false, w.Rate+st.handed.rate(now)
		}
	}
	return all
}

// seeLocked records a poll, and returns the counter for the tasks of the poll or stream.
func (h *host) seeLocked(st *stream) (handed *speed) {
	if !st.once {
		return &speed{}
	}
	now := time.Now()
	for _, q := range st.queues {
		k := pollerKey{st.worker, q}
		p := h.pollers[k]
		if p == nil {
			if p = (&poller{}); len(h.pollers) < maxPollers {
				// Clone the strings, because they may be slices of a large request.
				h.pollers[pollerKey{strings.Clone(st.worker), fsm.Queue(strings.Clone(string(q)))}] = p
			}
		}
		p.seen, p.unaware, handed = now, st.unaware, &p.handed
	}
	return handed
}

func (h *host) forgetPollersLocked(now time.Time) {
	kept := pollerKept
	if len(h.pollers) >= maxPollers/2 {
		kept = pollerKeptLeast
	}
	maps.DeleteFunc(h.pollers, func(_ pollerKey, p *poller) bool { return now.Sub(p.seen) > kept })
}

// speed counts events in each of the last speedSeconds seconds and in the current second.
type speed [speedSeconds + 1]struct{ second, count uint32 }

func (s *speed) add(now time.Time) {
	second := uint32(now.Unix())
	at := &s[second%uint32(len(s))]
	if at.second != second {
		at.second, at.count = second, 0
	}
	at.count++
}

// rate returns the events per second, excluding the current second.
func (s *speed) rate(now time.Time) (sum float64) {
	for _, at := range s {
		if ago := uint32(now.Unix()) - at.second; ago >= 1 && ago <= speedSeconds {
			sum += float64(at.count)
		}
	}
	return sum / speedSeconds
}
