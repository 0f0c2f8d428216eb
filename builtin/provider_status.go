package builtin

import (
	"net/http"
	"strconv"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// maxRetryAfter is longer than any pause of a policy. A header above it is ignored as malformed.
const maxRetryAfter = 365 * 24 * time.Hour

// providerStatus is the meaning of a failed request for circuit breakers and Retry-After pauses. The zero value is an
// ordinary failure of the provider.
type providerStatus struct {
	wait    time.Duration // the provider's Retry-After, or 0
	neutral bool          // the request was at fault, and not the provider
}

// statusOfProvider interprets an unsuccessful HTTP response.
func statusOfProvider(status int, h http.Header) providerStatus {
	if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		return providerStatus{wait: retryAfter(h, time.Now())}
	}
	return providerStatus{neutral: status >= 400 && status < 500 && status != http.StatusRequestTimeout}
}

// addTo sets the status in the failure report of a task that was leased as of v, and returns the report.
func (p providerStatus) addTo(v fsm.View, report *fsm.FailTask) *fsm.FailTask {
	p = p.readableIn(v)
	report.RetryAfter, report.Neutral = p.millis(), p.neutral
	return report
}

// readableIn returns the zero value while the cluster may have nodes that cannot read the status.
func (p providerStatus) readableIn(v fsm.View) providerStatus {
	if v.Index() == 0 || v.Version() < fsm.Policies {
		return providerStatus{}
	}
	return p
}

func (p providerStatus) millis() fsm.Millis { return fsm.Millis(p.wait.Milliseconds()) }

// retryAfter returns the delay of a Retry-After header, which holds seconds or a date, rounded up to whole seconds.
// It returns 0 if the header is missing or invalid.
func retryAfter(h http.Header, now time.Time) time.Duration {
	text := h.Get("Retry-After")
	wait := time.Duration(0)
	if at, err := http.ParseTime(text); err == nil {
		wait = at.Sub(now)
	} else if s, err := strconv.ParseFloat(text, 64); err == nil && s > 0 && s <= maxRetryAfter.Seconds() {
		wait = time.Duration(s * float64(time.Second))
	}
	if wait <= 0 || wait > maxRetryAfter {
		return 0
	}
	return (wait + time.Second - 1).Truncate(time.Second)
}
