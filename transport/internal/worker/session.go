package worker

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// lateRenewalPercent is the part of a lease after which the node renews it. Workers renew after a third, so a
	// punctual worker causes no additional command.
	lateRenewalPercent = 40
	// maxUnconfirmed limits how long the node renews a lease without evidence that the worker still holds it.
	maxUnconfirmed = 2 * time.Minute
	// assumedLease applies to a lease from an earlier stream if the worker does not state its length. It is the
	// default for functions and steps.
	assumedLease = 10 * time.Second
	// maxAdopted is the size of a session at which it ignores further leases that the worker names.
	maxAdopted = 4 * MaxCredit
	// A response counts as lost after deliveryTime plus its transfer time at MinLinkRate, in bytes per second.
	deliveryTime = 3 * time.Second
	// MinLinkRate is the slowest supported link to a worker, in bytes per second.
	MinLinkRate = 16 << 10
	// unsent is the response number of a lease that the writer has not sent.
	unsent = math.MaxUint64
)

// workerSession tracks the leases that the worker of one stream holds or is about to receive. It is safe for
// concurrent use.
type workerSession struct {
	heartbeats bool
	assumed    time.Duration // replaces an unknown lease length
	queues     []string

	mu       sync.Mutex
	leases   map[fsm.Extension]sessionLease
	delivery delivery
	// resumed has the functions from an earlier stream that have not advanced on this one, with their adopted local steps.
	resumed   map[fsm.Extension][]fsm.Leased
	ended     map[fsm.Lease]time.Time // when the node saw the end of a lease that the worker may still hold
	condition condition
}

type sessionLease struct {
	length    time.Duration // 0 if it is unknown
	renewed   time.Time     // the last grant or renewal; zero if a renewal is needed at once
	confirmed time.Time     // the grant, or the last renewal by the worker
	response  uint64        // the number of the response that carries the lease; 0 if an earlier stream did
	queued    time.Time     // when the lease was last seen in the scheduler's queue; zero once it is sent
	// unreceived is set for an adopted local step until a response carries its receipt.
	unreceived bool
}

// delivery tracks whether responses reach the worker.
type delivery struct {
	sent, received uint64    // responses
	largest        int       // an upper bound for the bytes of a large response in flight
	lastLarge      uint64    // the number of the last large response
	since          time.Time // when the wait for the next acknowledgement began
	stalled        bool
	downloaded     time.Time // when the large responses will have reached a worker without heartbeats
}

func newWorkerSession(h *apiv1.Hello) *workerSession {
	s := &workerSession{heartbeats: h.HeartbeatMillis > 0, assumed: assumedLease, queues: h.Queues, leases: map[fsm.Extension]sessionLease{},
		resumed: map[fsm.Extension][]fsm.Leased{}, ended: map[fsm.Lease]time.Time{}}
	if h.LeaseMillis > 0 {
		s.assumed = min(s.assumed, leaseLength(fsm.Millis(h.LeaseMillis)))
	}
	for _, held := range slices.Concat(h.Held, h.Local) {
		if x, ok := validExtension(held.TaskId, held.Lease); ok && len(s.leases) < maxAdopted {
			s.leases[x] = sessionLease{length: leaseLength(fsm.Millis(held.ResponseMillis)), confirmed: time.Now()}
		}
	}
	for _, held := range h.Held {
		if x, ok := validExtension(held.TaskId, held.Lease); ok && s.heartbeats { // Other workers do not list their local steps.
			s.resumed[x] = nil
		}
	}
	return s
}

// leaseLength converts a response timeout. The upper bound prevents an overflow.
func leaseLength(millis fsm.Millis) time.Duration {
	if millis <= 0 {
		return 0
	}
	return time.Duration(min(max(millis, fsm.MinShortLease), math.MaxInt32)) * time.Millisecond
}

// sending records a response before the writer sends it.
func (s *workerSession) sending(tasks []fsm.Leased, answers []reportAnswer, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, d := time.Now(), &s.delivery
	if d.sent == d.received {
		d.since = now
	}
	if d.sent++; bytes > MinLinkRate {
		d.largest, d.lastLarge = max(d.largest, bytes), d.sent
		d.downloaded = wire.DownloadEnd(d.downloaded, now, bytes)
	}
	for i := range tasks {
		s.trackLocked(fsm.Extension{Task: tasks[i].Task, Lease: tasks[i].Lease}, tasks[i].ResponseMillis, d.sent, now)
	}
	for i := range answers {
		s.trackLocalLocked(&answers[i], d.sent, now)
		for _, x := range answers[i].unreceived {
			if l, known := s.leases[x]; known {
				l.response = d.sent
				s.leases[x] = l
			}
		}
	}
}

func (s *workerSession) trackLocalLocked(a *reportAnswer, response uint64, now time.Time) {
	for _, r := range a.receipts {
		s.trackLocked(fsm.Extension{Task: fsm.TaskID{Exec: a.exec, Serial: r.ID}, Lease: r.Lease}, r.ResponseMillis, response, now)
	}
}

func (s *workerSession) trackLocked(x fsm.Extension, millis fsm.Millis, response uint64, now time.Time) {
	if x.Lease == 0 || millis == 0 {
		return
	}
	l, known := s.leases[x]
	if !known {
		l.renewed, l.confirmed = now, now
	}
	l.length, l.response, l.queued, l.unreceived = leaseLength(millis), response, time.Time{}, false
	s.leases[x] = l
}

// received handles a message. A heartbeat removes the leases that the worker has received, but does not list. The
// result has the leases that can no longer reach the worker, and must return to their queues.
func (s *workerSession) received(msg *apiv1.WorkRequest) (unreceived []fsm.Extension) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, beat := time.Now(), msg.Heartbeat
	if len(msg.Reports) > 0 { // A heartbeat that has waited behind these reports is outdated.
		s.delivery.since = now
	}
	if beat == nil {
		return nil
	}
	s.delivery.acknowledge(beat.Received, now)
	slices.Sort(beat.Leases)
	maps.DeleteFunc(s.leases, func(x fsm.Extension, l sessionLease) bool {
		omitted := !isListed(beat, x.Lease) && l.response <= s.delivery.received
		if omitted && l.unreceived {
			unreceived = append(unreceived, x)
		}
		return omitted
	})
	s.updateConditionLocked(beat, now)
	return unreceived
}

func (d *delivery) acknowledge(received uint64, now time.Time) {
	if received = min(received, d.sent); received > d.received {
		d.received, d.since, d.stalled = received, now, false
	}
	if d.received >= d.lastLarge {
		d.largest = 0
	}
	if d.received < d.sent && now.Sub(d.since) > deliveryTime+time.Duration(d.largest)*time.Second/MinLinkRate {
		d.stalled = true
	}
}

// confirm records the worker's own renewals.
func (s *workerSession) confirm(items []fsm.Extension) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range items {
		if l, known := s.leases[x]; known || len(s.leases) < maxAdopted {
			if l.response != unsent && l.response >= s.delivery.lastLarge { // The worker has received all large responses.
				s.delivery.downloaded = time.Time{}
			}
			now := time.Now()
			l.renewed, l.confirmed, l.unreceived = now, now, false
			s.leases[x] = l
		}
	}
}

// retryRenewal makes a lease due again after its renewal has failed.
func (s *workerSession) retryRenewal(x fsm.Extension) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retryRenewalLocked(x)
}

func (s *workerSession) retryRenewalLocked(x fsm.Extension) {
	if l, known := s.leases[x]; known {
		l.renewed = time.Time{}
		s.leases[x] = l
	}
}

// takeLate returns the leases that the node must renew, and records them as renewed. queued lists the leases that
// wait for the writer.
func (s *workerSession) takeLate(now time.Time, queued []fsm.Leased) (late []fsm.Extension) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trackQueuedLocked(now, queued)
	for x, l := range s.leases {
		length := l.length
		if length == 0 {
			length = s.assumed
		}
		switch {
		case !l.queued.IsZero() && l.queued.Before(now): // It was returned, or sending is about to record it.
			delete(s.leases, x)
		case now.Sub(l.renewed) < length*lateRenewalPercent/100:
		case s.delivery.stalled && l.response > s.delivery.received:
		case (!s.heartbeats || l.unreceived) && now.Sub(l.confirmed) > maxUnconfirmed:
		default:
			l.renewed = now
			s.leases[x], late = l, append(late, x)
		}
	}
	slices.SortFunc(late, func(a, b fsm.Extension) int { return a.Task.Compare(b.Task) })
	return late
}

func (s *workerSession) trackQueuedLocked(now time.Time, queued []fsm.Leased) {
	for i := range queued {
		x := fsm.Extension{Task: queued[i].Task, Lease: queued[i].Lease}
		if _, known := s.leases[x]; !known {
			s.trackLocked(x, queued[i].ResponseMillis, unsent, now)
		}
		if l := s.leases[x]; l.response == unsent {
			l.queued = now
			s.leases[x] = l
		}
	}
}

// expiresInSilence reports whether a lease is about to expire, and the worker has been silent for half of its length.
// The node must act before the expiry, because the same log entry can dispatch the retry.
func (s *workerSession) expiresInSilence(now time.Time, silence time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leases {
		if l.length > 0 && silence >= l.length/2 && now.Sub(l.renewed) >= l.length-2*livenessTick {
			return true
		}
	}
	return false
}

// mayBeDownloading reports whether a large response may still be in flight to a worker without heartbeats. Such a worker
// is silent meanwhile, because it renews a lease only after it has received the task or the previous renewal's result.
func (s *workerSession) mayBeDownloading(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.heartbeats && now.Before(s.delivery.downloaded)
}

// isStalled reports whether the worker's heartbeats show that it no longer receives responses.
func (s *workerSession) isStalled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.delivery.stalled
}

func (s *workerSession) all() []fsm.Extension {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.leases))
}

// drop stops renewing a lease that has ended.
func (s *workerSession) drop(x fsm.Extension) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.leases, x)
	if _, noted := s.ended[x.Lease]; s.heartbeats && !noted && len(s.ended) < maxAdopted {
		s.ended[x.Lease] = time.Now()
	}
}
