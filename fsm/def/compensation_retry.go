package def

import (
	"math"

	"github.com/pawlhq/pawl/fsm/expr"
)

// With these defaults, a compensation is retried for about a day.
const (
	compensationRetries         = 150
	compensationMaxDelaySeconds = 600
)

// ForCompensation returns the retry settings of a compensation of this type. A type that sets retryCount is returned
// unchanged. The result is read only.
func (t *TaskType) ForCompensation() *TaskType {
	return t.withDefaultRetries(compensationRetries, compensationMaxDelaySeconds)
}

// waitingMaxDelaySeconds leaves workers two minutes for a backlog, so that a deployed fix takes effect within ten.
const waitingMaxDelaySeconds = 480

// ForWaitingCall is ForCompensation for a call of a forward-only function. The default number of retries is unlimited,
// so the caller must limit their duration.
func (t *TaskType) ForWaitingCall() *TaskType {
	return t.withDefaultRetries(math.MaxInt32, waitingMaxDelaySeconds)
}

func (t *TaskType) withDefaultRetries(retries, maxDelaySeconds int32) *TaskType {
	omits := func(field string) bool {
		value, ok := expr.Get(t.Source, field)
		return !ok || expr.KindOf(value) == expr.Null
	}
	if !omits("retryCount") {
		return t
	}
	patient := *t
	patient.RetryCount = retries
	if omits("retryLogic") {
		patient.RetryLogic = Exponential
	}
	if omits("maxRetryDelaySeconds") {
		patient.MaxRetryDelay = max(maxDelaySeconds, t.RetryDelay)
	}
	return &patient
}
