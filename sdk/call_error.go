package pawl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// Errors of the calls in a function. Test for them with errors.Is.
var (
	// ErrStepFailed matches a *CallError of a step, task or child that has no attempt left.
	ErrStepFailed = errors.New("step failed")
	// ErrTimedOut matches a *CallError of a signal wait, request wait or callback that timed out. If the last attempt of another
	// call timed out, its error matches both ErrTimedOut and ErrStepFailed.
	ErrTimedOut = errors.New("timed out")
	// ErrCanceled matches a *CallError of a call that the cancellation of the execution interrupted.
	ErrCanceled = errors.New("canceled")
	// ErrDropped is the error of a Future after its Cancel.
	ErrDropped = errors.New("the future was canceled")
)

// CallError is the recorded failure of a call. It is the same in the first run and in every replay,
// and does not wrap the step's original error. A function that returns it, wrapped or not, runs its
// compensations and ends.
type CallError struct {
	// Ref is the reference name of the call, and Name is its step, task type, workflow or signal.
	Ref, Name string
	// Type, Message and Data describe the error; see Failure. Data is nil if the error has none.
	Type, Message string
	Data          json.RawMessage

	kind    apiv1.CallKind
	outcome apiv1.RecordedCall_Outcome
	entry   uint32
	// unhandled lists the failed calls whose errors Each has discarded in favour of this one.
	unhandled []*CallError
}

func newCallError(r *apiv1.RecordedCall) *CallError {
	e := &CallError{Ref: r.Ref, Name: r.Name, Message: r.Reason, kind: r.Kind, outcome: r.Outcome, entry: r.Entry}
	switch r.Outcome {
	case apiv1.RecordedCall_TIMED_OUT:
		e.Type = "TimedOut"
	case apiv1.RecordedCall_CANCELED:
		e.Type = "Canceled"
	default:
		var output errorOutput
		_ = json.Unmarshal([]byte(r.Output), &output) // Other workers report any output.
		e.Type, e.Message, e.Data = cmp.Or(output.Error.Type, untyped), cmp.Or(output.Error.Message, r.Reason), output.Error.Data
	}
	return e
}

// Error returns the call's reference name, its outcome and the message.
func (e *CallError) Error() string {
	text := e.Ref + " failed"
	switch e.outcome {
	case apiv1.RecordedCall_TIMED_OUT:
		text = e.Ref + " timed out"
	case apiv1.RecordedCall_CANCELED:
		text = e.Ref + " was canceled"
	}
	if e.Message == "" {
		return text
	}
	return text + ": " + e.Message
}

// Is reports whether e matches ErrStepFailed, ErrTimedOut or ErrCanceled.
func (e *CallError) Is(target error) bool {
	switch target {
	case ErrStepFailed:
		return e.outcome != apiv1.RecordedCall_CANCELED && (e.outcome != apiv1.RecordedCall_TIMED_OUT || !replay.WaitsForMessage(e.kind))
	case ErrTimedOut:
		return e.outcome == apiv1.RecordedCall_TIMED_OUT
	case ErrCanceled:
		return e.outcome == apiv1.RecordedCall_CANCELED
	}
	return false
}

// ErrorType returns e.Type, so that a parent function sees the type of the original error.
func (e *CallError) ErrorType() string { return e.Type }

// ErrorData returns e.Data.
func (e *CallError) ErrorData() any { return e.Data }

// maxUnhandled is the cluster's limit for FailFunction.unhandled.
const maxUnhandled = 1000

// addUnhandled adds the failed calls behind err, so that a retry repeats them if e ends the function.
func (e *CallError) addUnhandled(err error) {
	if other, ok := errors.AsType[*CallError](err); ok && other.Ref != e.Ref && !errors.Is(other, ErrCanceled) {
		all := append(append(e.unhandled, other), other.unhandled...)
		e.unhandled = all[:min(len(all), maxUnhandled)]
	}
}

// failedCalls returns the reference names of the calls that a retry must repeat. The cause is the call that failed
// first, because the server ignores failures before the cause. With nested batches, that call may not be e.
func (e *CallError) failedCalls() (cause string, others []string) {
	all := append([]*CallError{e}, e.unhandled...)
	slices.SortStableFunc(all, func(a, b *CallError) int { return cmp.Compare(a.entry, b.entry) })
	for _, other := range all[1:] {
		others = append(others, other.Ref)
	}
	return all[0].Ref, others
}

// SignalError is the error of a wait whose signal does not fit the requested type. The signal is
// consumed, so the function can wait for the next one. If the function returns the error, the server
// marks the signal as rejected and the call waits again. A function that has called a step since the error fails instead.
type SignalError struct {
	Name    string
	Payload json.RawMessage // as it was sent
	Err     error

	wait *replay.Future
}

// Error returns the signal's name and the problem, without the payload.
func (e *SignalError) Error() string { return fmt.Sprintf("signal %s: %v", e.Name, e.Err) }

// Unwrap returns the decoder's error.
func (e *SignalError) Unwrap() error { return e.Err }

// Failure is an error with a type and data, which the caller of a step or function finds in its
// CallError. Wrap it with Terminal to prevent retries.
//
// Any other error can provide the same details with the methods ErrorType and ErrorData. Without
// them, the type is the name of the error's exported Go type, or else "Error", and there is no data.
type Failure struct {
	Type, Message string
	// Data is omitted if it is not JSON or has more than 64 KiB.
	Data any
}

// Error returns the message, or the type if there is no message.
func (f *Failure) Error() string { return cmp.Or(f.Message, f.Type) }

// ErrorType returns f.Type.
func (f *Failure) ErrorType() string { return f.Type }

// ErrorData returns f.Data.
func (f *Failure) ErrorData() any { return f.Data }

// mismatchError means that this worker's code does not fit a task. It stalls a function's execution until another
// worker succeeds. Elsewhere it is a terminal failure.
type mismatchError struct{ error }

func (e *mismatchError) Unwrap() error { return e.error }

// describedError is the error of a step, with the details to report.
type describedError struct {
	error
	details *errorDetails
}

func (e *describedError) Unwrap() error { return e.error }
