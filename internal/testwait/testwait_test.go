package testwait

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// failureRecorder sends a fatal message to a channel instead of failing the test.
type failureRecorder struct {
	testing.TB
	message chan string
}

func (r failureRecorder) Fatalf(format string, args ...any) {
	r.message <- fmt.Sprintf(format, args...)
	runtime.Goexit()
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
		r, start := failureRecorder{t, make(chan string)}, time.Now()
		go NoError(r, "a leader", func() error { return fmt.Errorf("none after %s", time.Since(start).Truncate(time.Second)) })
		if got, want := <-r.message, `timed out after 2m0s waiting for "a leader": none after 2m0s`; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
