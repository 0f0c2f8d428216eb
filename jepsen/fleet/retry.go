package fleet

import (
	"context"
	"errors"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// retryPause is the delay between two attempts of a call that the SDK does not retry.
	retryPause = 100 * time.Millisecond
	// maxAttempts bounds the attempts, because the caller's context may have no deadline.
	maxAttempts = 200
)

// retry repeats a call while its error is transient. After maxAttempts, or when ctx ends, it returns the last error.
func retry[T any](ctx context.Context, transient func(error) bool, call func() (T, error)) (T, error) {
	for attempt := 1; ; attempt++ {
		result, err := call()
		if !transient(err) || attempt == maxAttempts || pause(ctx, retryPause) != nil {
			return result, err
		}
	}
}

// unknownOutcome reports whether a write may or may not have been applied, as after an election.
func unknownOutcome(err error) bool {
	failed, ok := errors.AsType[*pawl.Error](err)
	return ok && !failed.Definite
}
