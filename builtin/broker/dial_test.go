package broker

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
)

// lateContext has passed its deadline, but its timer has not fired yet.
type lateContext struct{ context.Context }

func (lateContext) Deadline() (time.Time, bool) { return time.Unix(1, 0), true }

func TestDialAtTheDeadlineKeepsTheEarlierReason(t *testing.T) {
	d := newDialer(web.Policy{}, nil)
	for _, ctx := range []context.Context{t.Context(), lateContext{t.Context()}} {
		if _, err := d.dial(ctx, "tcp", "127.0.0.1:1"); err == nil {
			t.Fatal("got a connection to an address that the policy forbids")
		}
	}
	if got, want := d.because(context.DeadlineExceeded).Error(), "is not allowed (loopback)"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
