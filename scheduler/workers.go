package scheduler

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// pollerKept is how long a worker is remembered after its last poll: it may be busy with a task.
	pollerKept = 10 * time.Minute
	// maxPollers bounds what is remembered so. From half of it on, which takes names that change all
	// the time, pollerKeptLeast holds; beyond it a worker shows only while its poll is parked.
	maxPollers      = 16_384
	pollerKeptLeast = 30 * time.Second
	// speedSeconds is the time that the rate of a worker is of.
	speedSeconds = 10
)

// Worker is all streams and polls of one name at a node.
type Worker struct {
	Name   string
	Queues []fsm.Queue   // ascending
	Polls  bool          // it has no stream
	Free   int           // slots
	Rate   float64       // tasks a second that it was handed lately
	Silent time.Duration // since its last poll ended; 0 while a stream or poll is open
}

type pollerKey struct {
	worker string
	queue  fsm.Queue
}

// poller is what stays of the polls of one worker for one queue.
type poller struct {
	seen   time.Time
	handed speed
}

// Workers gives those that ask this node for tasks, but for the server's own, in no order.
func (s *Scheduler) Workers() []Worker {
	var all []Worker
	for name, w := range s.host.workers(time.Now()) {
		if !strings.HasPrefix(name, "$") {
			slices.Sort(w.Queues)
			w.Queues = slices.Compact(w.Queues)
			all = append(all, *w)
		}
	}
	return all
}

func (h *host) workers(now time.Time) map[string]*Worker {
	all := map[string]*Worker{}
	named := func(name string) *Worker {
		if all[name] == nil {
			all[name] = &Worker{Name: name, Polls: true, Silent: pollerKept}
		}
		return all[name]
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for k, p := range h.pollers {
		w := named(k.worker)
		w.Queues, w.Rate, w.Silent = append(w.Queues, k.queue), w.Rate+p.handed.rate(now), min(w.Silent, max(0, now.Sub(p.seen)))
	}
	for _, st := range h.streams {
		w := named(st.worker)
		w.Queues, w.Silent = append(w.Queues, st.queues...), 0
		if !st.closing {
			w.Free += len(st.open)
		}
		if !st.once {
			w.Polls, w.Rate = false, w.Rate+st.handed.rate(now)
		}
	}
	return all
}

// seeLocked notes that a poll is there, and gives where its tasks, or those of a stream, are counted.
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
				// The texts may be parts of a long request.
				h.pollers[pollerKey{strings.Clone(st.worker), fsm.Queue(strings.Clone(string(q)))}] = p
			}
		}
		p.seen, handed = now, &p.handed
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

// speed counts what happened in each of the last seconds, and in the one that is not over.
type speed [speedSeconds + 1]struct{ second, count uint32 }

func (s *speed) add(now time.Time) {
	second := uint32(now.Unix())
	at := &s[second%uint32(len(s))]
	if at.second != second {
		at.second, at.count = second, 0
	}
	at.count++
}

// rate is of the seconds that are over.
func (s *speed) rate(now time.Time) (sum float64) {
	for _, at := range s {
		if ago := uint32(now.Unix()) - at.second; ago >= 1 && ago <= speedSeconds {
			sum += float64(at.count)
		}
	}
	return sum / speedSeconds
}
