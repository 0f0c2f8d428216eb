package wire

import (
	"runtime/debug"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// The divisors of the heap limit for the requests of clients and for the reports of workers. Both budgets are
	// small, because reading and decoding a body copies it several times.
	UploadShare, ReportShare = 8, 16
	// leastUploads and mostUploads bound the size of each budget.
	leastUploads = 2 * maxHeld
	mostUploads  = 128 << 20
	// maxHeld is the most that any service keeps of one body, with room for what it is read by.
	maxHeld = MaxMessageBytes + 1<<20
	// slowAfter is when a body that is not whole yet counts as slow.
	slowAfter = time.Second
	// retryUpload is what a client is told to wait when there is no room for its body: those
	// that fill it are there for moments, or are slow and cut off.
	retryUpload fsm.Millis = 1000
)

// BodyBudget bounds what all requests together hold of their bodies, however many clients send
// them. Each may have as much as it leaves to others, so there is always room for small ones.
type BodyBudget struct {
	most int

	mu    sync.Mutex
	used  int
	under map[*share]struct{} // not whole yet
}

// NewBodyBudget returns a budget of the heap limit divided by divisor.
func NewBodyBudget(divisor int64) *BodyBudget {
	most := min(max(debug.SetMemoryLimit(-1)/divisor, leastUploads), mostUploads)
	return &BodyBudget{most: int(most), under: make(map[*share]struct{})}
}

// share is what one body has of the budget.
type share struct {
	of    *BodyBudget
	began time.Time
	// cut ends the wait for more of the body. It does not block, and is not called after end.
	cut func()

	// Guarded by the budget's mutex.
	held int
	lost bool // it was cut off for others
	over bool // nothing of it is held any more, whatever is still read
}

func (b *BodyBudget) begin(cut func()) *share { return &share{of: b, began: time.Now(), cut: cut} }

// take counts n bytes that have come. When there is no room it cuts off bodies that come
// slowly, the one that costs others most first.
func (s *share) take(n int) error {
	b := s.of
	b.mu.Lock()
	defer b.mu.Unlock()
	if n = min(n, maxHeld-s.held); s.over || n <= 0 && !s.lost {
		return nil
	}
	for !s.lost && s.held+n > b.most-b.used-n {
		other := b.costliest(s)
		if other == nil {
			s.lost = true
			break
		}
		other.lost = true
		other.releaseLocked()
		other.cut()
	}
	if s.lost {
		s.releaseLocked()
		return &fsm.OverloadedError{Reason: "other uploads are using all the memory for request bodies on this node", RetryAfter: retryUpload}
	}
	b.under[s] = struct{}{}
	s.held += n
	b.used += n
	return nil
}

// costliest gives the body that has kept the most room for the longest time, of those that
// are slow; nil when that is s, or when there is none.
func (b *BodyBudget) costliest(s *share) *share {
	now := time.Now()
	cost := func(s *share) time.Duration {
		if age := now.Sub(s.began); age >= slowAfter {
			return age * time.Duration(s.held)
		}
		return 0
	}
	found, most := (*share)(nil), cost(s)
	for other := range b.under {
		if c := cost(other); c > most {
			found, most = other, c
		}
	}
	return found
}

func (s *share) releaseLocked() {
	s.of.used -= s.held
	s.held = 0
	delete(s.of.under, s)
}

// whole says that all of the body is there: it is held until end, and not cut off any more.
func (s *share) whole() {
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	delete(s.of.under, s)
}

// release gives back what the body had.
func (s *share) release() {
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	s.releaseLocked()
}

// end is release for good. It may be called more than once.
func (s *share) end() {
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	s.releaseLocked()
	s.over = true
}

// renew begins the next message of a stream.
func (s *share) renew() {
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	s.releaseLocked()
	s.began, s.lost = time.Now(), false
}

// SetLimit replaces the size of the budget. It is for tests.
func (b *BodyBudget) SetLimit(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.most = bytes
}

// Usage returns the bytes that bodies hold, and the number of bodies that are still arriving. It is for tests.
func (b *BodyBudget) Usage() (bytes, incomplete int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used, len(b.under)
}

// Exhaust fills the budget with complete bodies, which are never evicted. It is for tests.
func (b *BodyBudget) Exhaust() {
	for full := false; !full; {
		waiting := b.begin(func() {})
		full = waiting.take(64<<10) != nil
		waiting.whole()
	}
}
