// Package testwait polls for a condition in tests and test harnesses. It works in real time,
// in a testing/synctest bubble, and in cleanup functions.
//
// All waits share one timeout, which only detects a stuck test. A test that asserts a time limit must check that limit itself.
package testwait

import (
	"errors"
	"testing"
	"time"
)

// Timeout limits each wait. It is long enough for server processes to restart on an overloaded machine.
// It does not interrupt a check that blocks.
const Timeout = 2 * time.Minute

// The poll interval is a tenth of the elapsed time, within these limits.
// Short waits therefore return promptly, and long waits add little load.
const (
	minInterval = 2 * time.Millisecond
	maxInterval = 250 * time.Millisecond
)

var errFalse = errors.New("the condition is false")

// Until polls condition until it returns true. After Timeout, it calls t.Fatalf with the description.
func Until(t testing.TB, description string, condition func() bool) {
	t.Helper()
	NoError(t, description, func() error {
		if !condition() {
			return errFalse
		}
		return nil
	})
}

// NoError polls check until it returns nil. After Timeout, it calls t.Fatalf with the description and the last error.
func NoError(t testing.TB, description string, check func() error) {
	t.Helper()
	start := time.Now()
	for err := check(); err != nil; err = check() {
		elapsed := time.Since(start)
		if elapsed >= Timeout {
			t.Fatalf("timed out after %s waiting for %q: %v", Timeout, description, err)
		}
		time.Sleep(min(max(elapsed/10, minInterval), maxInterval))
	}
}
