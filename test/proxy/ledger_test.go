package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
)

// ledger records the effects of the programs outside Pawl. An entry is a path that starts with its phase.
type ledger struct {
	begun, injected map[string]chan struct{} // by phase; the test closes them

	mu      sync.Mutex
	entries map[string][]string
	failure error
}

func newLedger(phases ...string) *ledger {
	l := &ledger{begun: map[string]chan struct{}{}, injected: map[string]chan struct{}{}, entries: map[string][]string{}}
	for _, phase := range phases {
		l.begun[phase], l.injected[phase] = make(chan struct{}), make(chan struct{})
	}
	return l
}

func (l *ledger) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	value, err := io.ReadAll(r.Body)
	l.fail("ledger", err)
	l.record(r.Context(), r.URL.Path[1:], string(value))
}

// record appends a value to an entry. Some entries then block until the test releases them.
func (l *ledger) record(ctx context.Context, entry, value string) {
	l.mu.Lock()
	l.entries[entry] = append(l.entries[entry], value)
	l.mu.Unlock()
	phase, _, _ := strings.Cut(entry, "/")
	barriers := map[string]chan struct{}{"begin": l.begun[phase], "ready": l.injected[phase], "debit": l.injected[phase]}
	if barrier := barriers[path.Base(entry)]; barrier != nil {
		select {
		case <-barrier:
		case <-ctx.Done():
		}
	}
}

// fail makes the next await fail the test, unless err is nil.
func (l *ledger) fail(source string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failure = errors.Join(l.failure, fmt.Errorf("%s: %w", source, err))
	}
}

// await waits until an entry exists, and returns its values.
func (l *ledger) await(t *testing.T, parts ...string) (values []string) {
	t.Helper()
	entry := path.Join(parts...)
	testwait.Until(t, "the ledger entry "+entry, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		check(t, l.failure)
		values = slices.Clone(l.entries[entry])
		return len(values) > 0
	})
	return values
}

// verify checks the transfers of one program in one phase.
func (l *ledger) verify(t *testing.T, phase, language string) {
	if got := l.await(t, phase, language, "polled"); phase != "restart" && got[0] != "1" {
		t.Errorf("%s/%s: the long poll got %s tasks, want 1", phase, language, got[0])
	}
	for i := range transfers {
		order := fmt.Sprint(phase, "/", language, "/", i)
		if got := l.await(t, order, "result"); got[0] != order {
			t.Errorf("got the result %q, want %q", got[0], order)
		}
		for _, step := range []string{"debit", "credit"} {
			keys := l.await(t, order, step)
			if phase == "restart" { // An outage may repeat a step, but only with the same idempotency key.
				keys = slices.Compact(keys)
			}
			if len(keys) != 1 || keys[0] == "" {
				t.Errorf("%s/%s: got bookings with the keys %q, want one booking", order, step, keys)
			}
		}
	}
}
