package serverless

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
)

// ledger records the effects of one application. Like a payment provider, it identifies them by idempotency key.
type ledger struct {
	released chan struct{} // ends the charge of the order "failover" and the work of the order "patient"

	mu       sync.Mutex
	requests map[string][]effect // by order
}

type effect struct{ name, key string }

func (l *ledger) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	order, name, _ := strings.Cut(r.URL.Path[1:], "/")
	key, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	l.mu.Lock()
	l.requests[order] = append(l.requests[order], effect{name, string(key)})
	l.mu.Unlock()
	entry := strings.TrimPrefix(r.URL.Path[1:], "durable_")
	switch first := l.count(order, name) == 1; {
	case entry == "waiting/ship" && first:
		w.WriteHeader(http.StatusServiceUnavailable)
	case entry == "killed/charge" && first:
		<-r.Context().Done()
	case entry == "failover/charge":
		select {
		case <-l.released:
		case <-r.Context().Done():
		}
	case entry == "patient/work":
		select {
		case <-l.released:
			_, _ = io.WriteString(w, "done")
		default:
		}
	}
}

func (l *ledger) of(order string) []effect {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.requests[order])
}

func (l *ledger) count(order, name string) int {
	return len(slices.DeleteFunc(l.of(order), func(e effect) bool { return e.name != name }))
}

func (l *ledger) await(t *testing.T, order, name string, count int) {
	t.Helper()
	testwait.Until(t, order+"/"+name, func() bool { return l.count(order, name) >= count })
}

// expect compares the sequence of an order's effects. Consecutive requests with the same key count once.
func (l *ledger) expect(t *testing.T, order, want string) {
	t.Helper()
	var names []string
	for _, e := range slices.Compact(l.of(order)) {
		if names = append(names, e.name); e.key == "" {
			t.Errorf("%s/%s has no idempotency key", order, e.name)
		}
	}
	if got := strings.Join(names, " "); got != want {
		t.Errorf("order %s has the effects %q, want %q", order, got, want)
	}
}
