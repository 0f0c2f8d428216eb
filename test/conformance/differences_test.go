//go:build unix

package conformance_test

import (
	"slices"
	"testing"
)

// differences lists the cases that have another outcome under the forward-only rules, each with the reason.
// A listed case calls run.differs, and asserts both outcomes. All other cases have one expectation for both rule sets.
var differences = map[string]string{
	// An error waits, and only a decision ends work.
	"F11ErrorClass":        "A step without retries left is parked. The function gets the error only after an operator resolves the call.",
	"F27PoisonStep":        "A step that has lost its last lease is parked until an operator resolves the call.",
	"StepTimeout":          "A step that has timed out is parked. A retry skips it, because the step allows no second attempt.",
	"StepDefaults":         "The declared retries and timeouts park the calls instead of failing them.",
	"RetryAfterAndBreaker": "Retry-After also delays the call itself, and an open circuit breaker does not fail a call.",
	"InlineMisuse":         "An oversized inline result parks the call until an operator resolves it. TypeScript then reports Error instead of TooLarge, which is a known bug.",
	"Saga":                 "A failed compensation is parked, and older compensations wait for its retry.",
	"RetryAfterStall":      "A stalled function never runs out of attempts, so it neither compensates nor fails.",
	"CompleteByHand":       "An operator cannot supply the result of a step while a worker runs it.",
	"EntityDeadlock":       "A call that would deadlock waits for an operator, and its caller keeps the lock.",
	"EntityFailures":       "A method stalls if it continues or returns an oversized state. The input schema refuses a bad call before it starts.",
	"RequestFullInbox":     "A request or a signal from a function waits if the receiver's inbox is full.",
	"RequestFromFunction":  "A request from a function waits if its receiver is not running. Registering a compensation after a keyed request stalls.",
	"SendFromFunction":     "A signal from a function is parked if its receiver is not running.",

	// History is final.
	"F30Rerun":                "A completed execution cannot be rerun.",
	"RerunWithInput":          "A call cannot be rerun with another input.",
	"RerunWithResult":         "A rerun cannot replace a terminal error with a result.",
	"RequestCanceledAndRerun": "The receiver of the requests cannot be rerun.",
	"Restart":                 "A completed execution cannot be restarted.",
	"RetryArchived":           "A failed execution cannot be retried, even from the archive.",
	"RetryWithOpenBranch":     "A failed execution cannot be retried, so its dropped branch never continues.",
	"RetryOfEach":             "Items that have failed with a terminal error cannot be retried.",
	"EntityRetryOfParent":     "The failed caller of a method cannot be retried.",

	// Ambiguous code stalls.
	"F12UnstableArgument": "A replay stalls if a call has other arguments than its record.",
	"F18Deployments":      "A deployment stalls if it changes the arguments of a recorded call, or adds an unguarded call before one.",
	"InlineChangedInput":  "An inline step with a changed input stalls, even if it has the name of a model call.",
	"EntityChangedFields": "A state stalls a method if a field appears to be renamed. A terminated method cannot be restarted.",

	// A key that is repeated with another body is refused.
	"CallbackDuringStep":       "A second POST with another body gets the status 409.",
	"ClientCalls":              "The client gets an error if it repeats the key of a signal, a request or a method with another body.",
	"EntityLock":               "A method call that repeats a key with another input is refused.",
	"OptionDelay":              "A delayed start that repeats a key with another input is refused.",
	"RequestRepeatedWithStart": "A request that repeats a key with another payload is refused.",
}

// differs reports whether the case must expect its forward-only outcome.
func (r *run) differs() bool {
	r.hasDifference.Store(true)
	return r.rules == forwardOnly
}

// byRules returns the value for the run's rules. Like differs, it requires an entry in differences.
func byRules[T any](r *run, ifClassic, ifForwardOnly T) T {
	if r.differs() {
		return ifForwardOnly
	}
	return ifClassic
}

// checkDifference checks that a case is listed in differences if and only if it has called differs.
func (r *run) checkDifference() {
	switch _, listed := differences[r.name]; {
	case listed && !r.hasDifference.Load():
		r.Error("the case has the same outcome under both rule sets; remove it from differences")
	case !listed && r.hasDifference.Load():
		r.Error("the case has another outcome under the forward-only rules; add it to differences with the reason")
	}
}

func TestEachDifferenceHasACaseAndAReason(t *testing.T) {
	for name, reason := range differences {
		if !slices.ContainsFunc(cases, func(c func(*run)) bool { return caseName(c) == name }) {
			t.Errorf("differences lists %s, which is not a case", name)
		}
		if reason == "" {
			t.Errorf("differences lists %s without a reason", name)
		}
	}
}
