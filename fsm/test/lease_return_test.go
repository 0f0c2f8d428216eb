package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
)

const fiveSecondAttempt = `,"retryCount":0,"timeoutSeconds":5,"responseTimeoutSeconds":5,"timeoutPolicy":"RETRY"`

func TestAttemptTimeoutDoesNotCountFromAReturnedLease(t *testing.T) {
	w := newTwin(t)
	id := startPayment(w, fiveSecondAttempt)
	for range 2 {
		l := w.pollShort("pay", defaultLease)
		w.tick(3_000)
		w.must(&command.ReturnLease{Task: l.Task, Lease: l.Lease})
		w.tick(60_000)
		w.wantTable(id, "1 pay SCHEDULED")
	}
	if reason := w.wantExpiryAfter(w.pollShort("pay", defaultLease), 5_000); !strings.Contains(reason, "after 5 seconds") {
		t.Errorf("got the reason %q, want a timeout after 5 seconds", reason)
	}
}

func TestReturnedLeaseDoesNotRestartTheTimeoutOfAStepThatHasBegun(t *testing.T) {
	w := newTwin(t)
	id := startPayment(w, fiveSecondAttempt)
	l := w.pollShort("pay", defaultLease)
	w.must(&command.ProgressTask{Task: l.Task, Lease: l.Lease})
	l = w.pollShort("pay", defaultLease)
	w.must(&command.ReturnLease{Task: l.Task, Lease: l.Lease})
	w.tick(5_000)
	w.wantTable(id, "1 pay TIMED_OUT")
}
