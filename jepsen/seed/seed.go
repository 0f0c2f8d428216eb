// Package seed gives random tests their seeds and says how often they run. Every random
// test of this module takes both from here; only test code imports it.
package seed

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Of gives the seed of a random test and logs it as PAWL_SEED=n, which repeats the test.
// It is the same in every run, so that a failure is of the change at hand, unless the
// environment's PAWL_SEED is another number, or "new", which draws one for each call.
func Of(t testing.TB) uint64 {
	t.Helper()
	n := uint64(1)
	if os.Getenv("PAWL_SEED") == "new" {
		n = rand.Uint64()
	} else {
		n = number(t, "PAWL_SEED", n, `a number or "new"`)
	}
	t.Logf("PAWL_SEED=%d", n)
	return n
}

// Runs gives how many times a random test does what it does, each time with the next
// seed: n, or a tenth with -short, or the environment's PAWL_RUNS.
func Runs(t testing.TB, n uint64) uint64 {
	t.Helper()
	if Short(t) {
		n = (n + 9) / 10
	}
	return number(t, "PAWL_RUNS", n, "a number")
}

// Short reports whether the test should do less because of -short. It logs that the test was reduced.
func Short(t testing.TB) bool {
	t.Helper()
	if testing.Short() {
		t.Log("reduced by -short")
	}
	return testing.Short()
}

// SkipIfShort keeps a test out of "make test" and "make quick", which set -short. Call it in a test that takes more
// than two seconds, or that needs a cluster of processes, the compiler or another tool. The race tests of
// "make test-all" use -short too, and set PAWL_LONG to keep these tests.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() && os.Getenv("PAWL_LONG") == "" {
		t.Skip("long test; make test-all runs it")
	}
}

func number(t testing.TB, name string, otherwise uint64, want string) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s is %q, want %s", name, text, want)
	}
	return n
}
