package fleet

import (
	"errors"
	"testing"
	"testing/synctest"

	pawl "github.com/pawlhq/pawl/sdk"
)

func TestRetryRepeatsUnknownOutcomesUpToItsBound(t *testing.T) {
	for name, c := range map[string]struct {
		err      error
		attempts int
	}{
		"success":         {nil, 1},
		"refusal":         {&pawl.Error{Definite: true}, 1},
		"unknown outcome": {&pawl.Error{}, maxAttempts},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			attempts, err := retry(t.Context(), unknownOutcome, func() (int, error) { calls++; return calls, c.err })
			if attempts != c.attempts || !errors.Is(err, c.err) {
				t.Errorf("%s: got %d attempts and error %v, want %d and the last error", name, attempts, err, c.attempts)
			}
		})
	}
}
