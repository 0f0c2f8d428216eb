package pawl

import (
	"cmp"
	"fmt"
	"math"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Retries sets the number of attempts after the first one; 0 turns retries off. The default is 5, but the call of a
// forward-only function is retried for about a day. The declaration panics if n is negative.
func Retries(n int) StepOption {
	return func(o *stepOptions) {
		if n < 0 || n > math.MaxInt32 {
			o.err = cmp.Or(o.err, fmt.Errorf("the argument of Retries is %d; use a number from 0 to %d", n, math.MaxInt32))
		}
		o.editDefaults().Retries = new(int32(n))
	}
}

// RetryDelay sets the delay before the first retry, and the limit for later delays. The defaults are one second and
// one minute. It does not limit the number of retries. The declaration panics unless both are whole seconds, and
// limit is at least first.
func RetryDelay(first, limit time.Duration) StepOption {
	return func(o *stepOptions) {
		d := o.editDefaults()
		d.RetryDelaySeconds = o.seconds("the first argument of RetryDelay", first, 0)
		d.MaxRetryDelaySeconds = o.seconds("the limit of RetryDelay", limit, first)
	}
}

// Backoff determines how the delay grows from one retry to the next.
type Backoff apiv1.StepDefaults_Backoff

// The arguments of RetryBackoff.
const (
	ExponentialBackoff = Backoff(apiv1.StepDefaults_EXPONENTIAL) // doubles the delay
	LinearBackoff      = Backoff(apiv1.StepDefaults_LINEAR)      // adds the first delay
	FixedBackoff       = Backoff(apiv1.StepDefaults_FIXED)       // keeps the first delay
)

// RetryBackoff sets the growth of the retry delay. The default is ExponentialBackoff.
func RetryBackoff(b Backoff) StepOption {
	return func(o *stepOptions) { o.editDefaults().Backoff = apiv1.StepDefaults_Backoff(b) }
}

// StepTimeout limits the duration of one attempt. An attempt that times out is retried, and its context is canceled
// at its next lease renewal. By default, there is no limit. The declaration panics unless d is a positive number of
// whole seconds.
func StepTimeout(d time.Duration) StepOption {
	return func(o *stepOptions) { o.editDefaults().TimeoutSeconds = o.seconds("StepTimeout", d, time.Second) }
}

// TotalTimeout limits the duration of all attempts of a call, including the delays between them. By default, there is
// no limit. The declaration panics unless d is a positive number of whole seconds.
func TotalTimeout(d time.Duration) StepOption {
	return func(o *stepOptions) { o.editDefaults().TotalTimeoutSeconds = o.seconds("TotalTimeout", d, time.Second) }
}

// ProgressTimeout is like StepTimeout, but each call of Checkpoint restarts the timer. Use it to detect a long step
// that hangs. By default, there is no limit.
func ProgressTimeout(d time.Duration) StepOption {
	return func(o *stepOptions) {
		o.editDefaults().ProgressTimeoutSeconds = o.seconds("ProgressTimeout", d, time.Second)
	}
}

func (o *stepOptions) editDefaults() *apiv1.StepDefaults {
	if o.defaults == nil {
		o.defaults = new(apiv1.StepDefaults)
	}
	return o.defaults
}

// seconds converts the argument of an option, and records an error if it is invalid.
func (o *stepOptions) seconds(name string, d, minimum time.Duration) *int32 {
	n, err := wholeSeconds(name, d, minimum)
	o.err = cmp.Or(o.err, err)
	return &n
}

func wholeSeconds(name string, d, minimum time.Duration) (int32, error) {
	if d < minimum || d%time.Second != 0 || d/time.Second > math.MaxInt32 {
		return 0, fmt.Errorf("%s is %v; use whole seconds from %v to 68 years, as in 30*time.Second", name, d, minimum)
	}
	return int32(d / time.Second), nil
}
