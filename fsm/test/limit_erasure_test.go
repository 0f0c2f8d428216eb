package fsm_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

const (
	customerKey = "customer-42"
	// customerHash is the start of the output of `printf %s customer-42 | sha256sum`.
	customerHash = "hashed:a045eb33f8797f35ea7d5fad7c5e0d02"
)

// eraseKeys hashes the idle keys, and checks that no row of a snapshot contains customerKey.
func (w policyRig) eraseKeys() {
	w.t.Helper()
	if w.tick(0); view.Snapshot(w.a).HasIdleKeys() {
		w.must(&command.HashIdleKeys{})
	}
	w.tick(0)
	for table := range view.Snapshot(w.a).Tables() {
		for row := range table.Rows {
			if bytes.Contains(row, []byte(customerKey)) {
				w.t.Fatalf("table %d has the key in the row %q", table.ID, row)
			}
		}
	}
	w.restart()
}

func TestHashedKeyKeepsItsRateBreakerAndHold(t *testing.T) {
	const ofWorkflow, rate = `"workflows":["a"],"key":"${workflow.input.k}",`, `"rate":{"limit":1,"seconds":100}`
	for _, c := range []struct{ policy, why string }{
		{keyedA + rate, state.WhyRate}, {ofWorkflow + rate, state.WhyRate},
		{keyedA + `"concurrency":1`, state.WhyHold}, {ofWorkflow + `"concurrency":1`, state.WhyHold},
		{keyedA + `"circuitBreaker":{"failures":1,"openSeconds":100}`, state.WhyBreaker},
	} {
		w := newVersion13Rig(t, c.policy)
		id := w.startKey("a", customerKey)
		if w.fail(w.mustPoll("a")); c.why == state.WhyHold {
			w.must(&command.HoldKey{Policy: "p", Key: customerKey, Millis: 100_000})
		}
		w.must(&command.TerminateExecution{Exec: id})
		w.must(&command.DeleteExecution{Exec: id})
		w.upgrade()
		w.eraseKeys()
		if keys := view.Snapshot(w.a).PolicyKeys("p", 9); len(keys) != 1 || keys[0].Key != customerHash || keys[0].Blocked != c.why {
			t.Fatalf("got the keys %+v, want %s with %s", keys, customerHash, c.why)
		}
		w.wantWhy(w.startKey("a", customerKey), c.why, customerKey)
		w.must(&command.HashIdleKeys{}) // The key has open work again.
		w.wantLeases("a", 0)
		w.tick(100_000)
		w.wantLeases("a", 1)
	}
}

func TestHashedHoldIsReleasedByItsKeyOrItsHash(t *testing.T) {
	for _, name := range []string{customerKey, customerHash} {
		w := newPolicyRig(t, keyedA+`"concurrency":1`)
		w.must(&command.HoldKey{Policy: "p", Key: customerKey})
		if w.eraseKeys(); w.key(name).Hold == nil {
			t.Fatalf("got %+v, want a hold", w.key(name))
		}
		w.must(&command.HoldKey{Policy: "p", Key: name, Release: true})
		w.wantNoLimits()
		if rej := w.do(&command.HoldKey{Policy: "p", Key: customerHash}).Rejection; rej == nil || rej.Code != command.NotFound {
			t.Errorf("got %v for an unknown hash, want %s", rej, command.NotFound)
		}
	}
}

func TestKeysAreHashedInBatchesAndStillExpire(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"concurrency":1`)
	for batch := range 3 {
		e := &command.Entry{}
		for i := range state.Quantum / 2 {
			e.Commands = append(e.Commands, &command.Command{Body: &command.HoldKey{Policy: "p", Key: customerKey + command.Itoa(int64(batch*state.Quantum+i)), Millis: 1000}})
		}
		w.apply(e)
	}
	w.eraseKeys()
	w.tick(1000)
	w.wantNoLimits()
}

func TestAuditLogHasOnlyTheHashOfAKey(t *testing.T) {
	w := newSecureTwin(t)
	w.submit(w.admit(&command.PutPolicy{Source: []byte(`{"policy":"p",` + keyedA + `"concurrency":1}`)}), "")
	w.submit(w.admit(&command.HoldKey{Policy: "p", Key: customerKey}), "")
	if got, want := auditLines(view.Snapshot(w.a), access.ChainWork), "account:a0 policy.open p key "+customerHash; !slices.Contains(got, want) {
		t.Errorf("got the records %q, want %q", got, want)
	}
}
