package testwait

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// failureRecorder panics with a fatal message instead of failing the test.
type failureRecorder struct{ testing.TB }

func (r failureRecorder) Fatalf(format string, args ...any) {
	panic(fmt.Sprintf(format, args...))
}

func TestUntilReturnsSoonAfterTheConditionHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, delay := range []time.Duration{0, time.Second, Timeout} {
			start := time.Now()
			Until(t, "the delay", func() bool { return time.Since(start) >= delay })
			if got, limit := time.Since(start), delay+min(delay/10, maxInterval); got < delay || got > limit {
				t.Errorf("waited %s, want %s to %s", got, delay, limit)
			}
		}
	})
}

func TestTimeoutReportsTheLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer func() {
			if got, want := recover(), `timed out after 2m0s waiting for "a leader": none after 2m0s`; got != want {
				t.Errorf("got %v, want %q", got, want)
			}
		}()
		start := time.Now()
		NoError(failureRecorder{t}, "a leader", func() error { return fmt.Errorf("none after %s", time.Since(start).Truncate(time.Second)) })
	})
}
