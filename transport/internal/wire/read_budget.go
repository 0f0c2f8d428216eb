package wire

import (
	"context"
	"errors"
	"math"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// Bounds of the memory that all reads share, which is a quarter of the process's limit.
	minReadBudget = 64 << 20
	maxReadBudget = 1 << 30
	// minLargestRead fits a page of tasks with the largest payloads. One read may otherwise use half of the process's limit.
	minLargestRead = 384 << 20
	// ReadCopies is how many copies of a payload a read holds: loaded, masked, encoded and compressed.
	ReadCopies = 4
	// FreeRead is the memory that a read may use without being counted, so that small reads never wait.
	FreeRead = 512 << 10
	// HistoryRead is reserved while the history is read. The size of an archived execution is unknown
	// until it is loaded, and a scan also holds blocks.
	HistoryRead = 24 << 20
	// readWait bounds the wait for memory. It is below the deadline of a call.
	readWait = 5 * time.Second
	// retryRead is the Retry-After of a read that got no memory.
	retryRead fsm.Millis = 1000
)

// ReadBudget bounds the memory of all reads of a node. One read at a time may exceed the budget, so
// reads that wait for each other always make progress.
type ReadBudget struct {
	limit   int
	largest int // bounds one read, unless it is below minLargestRead
	after   func(time.Duration) <-chan time.Time

	mu       sync.Mutex
	used     int           // by all reads except oversize
	oversize *reservation  // the read that does not fit, or nil
	freed    chan struct{} // closed when memory is returned; nil while no read waits
}

// NewReadBudget returns a budget that is derived from the process's memory limit. after is time.After, or a test's
// replacement.
func NewReadBudget(after func(time.Duration) <-chan time.Time) *ReadBudget {
	heap := debug.SetMemoryLimit(-1)
	return &ReadBudget{limit: int(min(max(heap/4, minReadBudget), maxReadBudget)), largest: int(min(heap/2, math.MaxInt)), after: after}
}

// Exhaust takes all memory of the budget until release is called. It is for tests.
func (b *ReadBudget) Exhaust() (release func(), err error) {
	within, beyond := &reservation{budget: b}, &reservation{budget: b}
	return func() { within.shrink(0); beyond.shrink(0) }, errors.Join(within.grow(b.limit), beyond.grow(b.limit))
}

// reservation is the memory of one request. Only the request's goroutine may use it.
type reservation struct {
	budget *ReadBudget
	gone   <-chan struct{} // closed when the client has left
	peak   int             // kept until the request ends
	extra  int             // kept until hold's release
	held   int             // counted by the budget
}

type reservationKey struct{}

// Metered gives each request a reservation, and returns its memory after the response has been written.
func (b *ReadBudget) Metered(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		res := &reservation{budget: b, gone: r.Context().Done()}
		defer res.shrink(0)
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), reservationKey{}, res)))
	})
}

// Reserve ensures that the request has memory for payloads of this size until it ends. Calls do not add
// up: the largest one counts. The error is an *fsm.OverloadedError, an *fsm.Rejection or context.Canceled.
func Reserve(ctx context.Context, payloadBytes int) error {
	r, ok := ctx.Value(reservationKey{}).(*reservation)
	n := payloadBytes * ReadCopies
	if !ok || n <= r.peak {
		return nil
	}
	if err := r.grow(n + r.extra); err != nil {
		return err
	}
	r.peak = n
	return nil
}

// Reserver is Reserve for fsm.Query.
func Reserver(ctx context.Context) func(int) error {
	return func(payloadBytes int) error { return Reserve(ctx, payloadBytes) }
}

// Hold reserves additional memory until release is called. It fails like Reserve.
func Hold(ctx context.Context, bytes int) (release func(), err error) {
	r, ok := ctx.Value(reservationKey{}).(*reservation)
	if !ok {
		return func() {}, nil
	}
	if err := r.grow(r.peak + r.extra + bytes); err != nil {
		return nil, err
	}
	r.extra += bytes
	return func() {
		r.extra -= bytes
		r.shrink(r.peak + r.extra)
	}, nil
}

func (r *reservation) grow(total int) error {
	if total <= max(r.held, FreeRead) {
		return nil
	}
	if total > max(r.budget.largest, minLargestRead) {
		return &fsm.Rejection{Code: fsm.TooLarge, Message: "the response would exhaust the memory of this node; request fewer tasks with pageBySize or taskLimit, or give the node more memory"}
	}
	var late <-chan time.Time
	for {
		freed := r.budget.resize(r, total)
		if freed == nil {
			return nil
		}
		if late == nil {
			late = r.budget.after(readWait)
		}
		select {
		case <-freed:
		case <-r.gone:
			return context.Canceled
		case <-late:
			return &fsm.OverloadedError{Reason: "other reads are using all the memory for reads on this node", RetryAfter: retryRead}
		}
	}
}

func (r *reservation) shrink(total int) {
	if total <= FreeRead {
		total = 0
	}
	if total < r.held {
		r.budget.resize(r, total) // a smaller size always fits
	}
}

// resize sets the memory of a read and returns nil, or returns a channel to wait on before a retry.
func (b *ReadBudget) resize(r *reservation, total int) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	before, wasOversize := b.used, b.oversize == r
	others := b.used
	if !wasOversize {
		others -= r.held
	}
	switch {
	case others+total <= b.limit:
		if b.used = others + total; wasOversize {
			b.oversize = nil
		}
	case b.oversize == nil || wasOversize:
		b.used, b.oversize = others, r
	default:
		if b.freed == nil {
			b.freed = make(chan struct{})
		}
		return b.freed
	}
	r.held = total
	if b.freed != nil && (b.used < before || wasOversize && b.oversize == nil) {
		close(b.freed)
		b.freed = nil
	}
	return nil
}

// MeterPast returns a history whose reads are charged to the request of ctx. It returns nil if past is nil.
func MeterPast(ctx context.Context, past fsm.Past) fsm.Past {
	if past == nil {
		return nil
	}
	return meteredHistory{past, Reserver(ctx), func() (func(), error) { return Hold(ctx, HistoryRead) }}
}

type meteredHistory struct {
	fsm.Past
	reserve func(payloadBytes int) error
	hold    func() (release func(), err error)
}

// Kept loads one execution and reserves memory for decoding it.
func (h meteredHistory) Kept(id fsm.ExecID) (*fsm.Kept, error) {
	release, err := h.hold()
	if err != nil {
		return nil, err
	}
	defer release()
	return h.loaded(h.Past.Kept(id))
}

func (h meteredHistory) loaded(k *fsm.Kept, err error) (*fsm.Kept, error) {
	if k != nil && err == nil {
		if err := h.reserve(fsm.ReadSize(k)); err != nil {
			return nil, err
		}
	}
	return k, err
}

// Scan holds memory until the cursor is closed.
func (h meteredHistory) Scan(q fsm.PastQuery) fsm.PastCursor {
	c := &meteredCursor{history: h}
	if c.release, c.err = h.hold(); c.err == nil {
		c.cursor = h.Past.Scan(q)
	}
	return c
}

type meteredCursor struct {
	history meteredHistory
	cursor  fsm.PastCursor // nil after Close, and when err is set
	release func()
	err     error
}

// Next returns the next execution.
func (c *meteredCursor) Next() (*fsm.Kept, error) {
	if c.cursor == nil {
		return nil, c.err
	}
	return c.history.loaded(c.cursor.Next())
}

// Close ends the scan.
func (c *meteredCursor) Close() {
	if c.cursor != nil {
		c.cursor.Close()
		c.release()
		c.cursor = nil
	}
}
