package wire

import (
	"net/http"
	"sync"
)

// Tracker counts running requests and goroutines, because http.Server.Close does not wait for them. The zero value is
// ready to use.
type Tracker struct {
	mu    sync.Mutex
	ended bool // takes no more
	calls sync.WaitGroup
}

// Count tracks the requests of next. After Wait was called, it refuses them with status 503.
func (h *Tracker) Count(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !h.enter() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		defer h.calls.Done()
		next.ServeHTTP(w, r)
	})
}

// Start runs f in a goroutine that Wait waits for. It returns false, and does not run f, after Wait was called.
func (h *Tracker) Start(f func()) bool {
	if !h.enter() {
		return false
	}
	go func() {
		defer h.calls.Done()
		f()
	}()
	return true
}

func (h *Tracker) enter() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.ended {
		h.calls.Add(1)
	}
	return !h.ended
}

// Wait refuses new work, and waits for the running requests and goroutines.
func (h *Tracker) Wait() {
	h.mu.Lock()
	h.ended = true
	h.mu.Unlock()
	h.calls.Wait()
}
