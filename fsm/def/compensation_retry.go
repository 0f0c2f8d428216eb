package def

import "github.com/pawlhq/pawl/fsm/expr"

// With these defaults, a compensation is retried for about a day.
const (
	compensationRetries         = 150
	compensationMaxDelaySeconds = 600
)

// ForCompensation returns the retry settings of a compensation of this type. A type that sets retryCount is returned
// unchanged. The result is read only.
func (t *TaskType) ForCompensation() *TaskType {
	omits := func(field string) bool {
		value, ok := expr.Get(t.Source, field)
		return !ok || expr.KindOf(value) == expr.Null
	}
	if !omits("retryCount") {
		return t
	}
	patient := *t
	patient.RetryCount = compensationRetries
	if omits("retryLogic") {
		patient.RetryLogic = Exponential
	}
	if omits("maxRetryDelaySeconds") {
		patient.MaxRetryDelay = max(compensationMaxDelaySeconds, t.RetryDelay)
	}
	return &patient
}
