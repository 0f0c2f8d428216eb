package wire

import (
	"context"
	"runtime"
	"sync"
)

const (
	// MaxOpen bounds the unanswered calls of a stream: at some hundred bytes each, a
	// few megabytes. The server reads no further until there is room.
	MaxOpen = 10_000
	// MaxBatch bounds the calls in one message of a client.
	MaxBatch = 1000
)

// Outbox holds the answers of a stream until its writer sends them. Answers that come
// while the writer sends go out together in its next message.
type Outbox[T any] struct {
	Wake chan struct{} // has room for one token: there is something to do
	room chan struct{} // the same, for the reader that waits for fewer open calls

	mu     sync.Mutex
	items  []T
	open   int  // calls that are not fully answered
	closed bool // the client makes no more calls
}

// NewOutbox returns an empty outbox.
func NewOutbox[T any]() *Outbox[T] {
	return &Outbox[T]{Wake: make(chan struct{}, 1), room: make(chan struct{}, 1)}
}

// Begin counts n calls, after waiting until there is room for calls at all.
func (o *Outbox[T]) Begin(ctx context.Context, n int) error {
	for {
		o.mu.Lock()
		if o.open < MaxOpen {
			o.open += n
			o.mu.Unlock()
			return nil
		}
		o.mu.Unlock()
		select {
		case <-o.room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Put adds an answer; last says that its call needs no further one. Any goroutine may
// call it, and it never blocks for long.
func (o *Outbox[T]) Put(item T, last bool) {
	o.mu.Lock()
	o.items = append(o.items, item)
	if last {
		o.open--
	}
	o.mu.Unlock()
	Notify(o.Wake)
	if last {
		Notify(o.room)
	}
}

// Take moves the answers into buf, which it empties first, and reports whether the
// stream is done: closed by the client, and every call answered.
func (o *Outbox[T]) Take(buf []T) (items []T, done bool) {
	clear(buf)
	o.mu.Lock()
	defer o.mu.Unlock()
	items, o.items = o.items, buf[:0]
	return items, o.closed && o.open == 0
}

// Close notes that the client makes no more calls.
func (o *Outbox[T]) Close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	Notify(o.Wake)
}

// Gather lets others run as long as that brings more answers: the entry that woke the
// writer usually has many for one client, and a message costs far more than what is in
// it. It waits for no time.
func (o *Outbox[T]) Gather() {
	for range BatchTasks {
		before := o.Len()
		runtime.Gosched()
		if o.Len() == before {
			return
		}
	}
}

// Len is the number of answers that wait.
func (o *Outbox[T]) Len() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.items)
}

// IsClosed reports whether Close was called.
func (o *Outbox[T]) IsClosed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closed
}

// Notify sends on a channel of capacity 1 without blocking.
func Notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// TextCache remembers the last position as text: the answers of one entry share it.
type TextCache[K comparable] struct {
	key  K
	text string
}

// Get returns the text for k. It calls spell unless k is the key of the previous call.
func (s *TextCache[K]) Get(k K, spell func() string) string {
	if s.text == "" || s.key != k {
		s.key, s.text = k, spell()
	}
	return s.text
}

// Pool keeps messages that have been sent for the next batch: Send has encoded them
// when it returns.
type Pool[T any] struct{ all []*T }

// Get gives n messages. Those of an earlier get may be among them, with their content.
func (p *Pool[T]) Get(n int) []*T {
	for len(p.all) < n {
		p.all = append(p.all, new(T))
	}
	return p.all[:n]
}
