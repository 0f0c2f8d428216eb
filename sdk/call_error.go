package pawl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
	"github.com/pawlhq/pawl/sdk/internal/stepbug"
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

// CallFailed reports whether err is the error of a call that has failed or timed out. It returns false if err is or contains a
// cancellation, and for any error that does not come from a call. Use it to select a fallback, and return all other errors:
//
//	cents, err := liveRate.OnError(pawl.Raise).Call(c, address)
//	if pawl.CallFailed(err) {
//		return flatRate, nil
//	}
//	return cents, err
func CallFailed(err error) bool {
	return (errors.Is(err, ErrStepFailed) || errors.Is(err, ErrTimedOut)) && !errors.Is(err, ErrCanceled)
}

// CallError is the recorded failure of a call. It is the same in the first run and in every replay,
// and does not wrap the step's original error. A function that returns it, wrapped or not, runs its
// compensations and ends.
//
// A cancellation is also a *CallError, so a handler for all of them keeps a canceled function running. Test with CallFailed instead.
type CallError struct {
	// Ref is the reference name of the call, and Name is its step, task type, workflow or signal.
	Ref, Name string
	// Type, Message and Data describe the error; see Failure. Data is nil if the error has none.
	Type, Message string
	Data          json.RawMessage
	// EarlierError is empty unless a keyed call has received the error of an earlier execution with its key. It then names
	// that execution, and the calls that prevent a new attempt. It is not encoded, so it cannot change the arguments of a call.
	EarlierError string `json:"-"`

	kind    apiv1.CallKind
	outcome apiv1.RecordedCall_Outcome
	entry   uint32
	effects effectList
	// seenFailure is the entry of the newest failure that the code had received when it made the call.
	seenFailure uint32
	// unhandled lists the failed calls whose errors Each has discarded in favour of this one.
	unhandled []*CallError
	// keepingWait is the wait that has timed out, if it keeps a signal that the code could not read.
	keepingWait *replay.Future
	// cancelNotice is nil unless the error is a cancellation, and the function runs in the test kit.
	cancelNotice *replay.CancelNotice
}

func newCallError(f *replay.Future) *CallError {
	r := f.Result()
	e := &CallError{Ref: r.Ref, Name: r.Name, Message: r.Reason, kind: r.Kind, outcome: r.Outcome, entry: r.Entry, seenFailure: f.SeenFailure()}
	e.effects, e.EarlierError = effectsIn(r.Output), r.EarlierError
	switch r.Outcome {
	case apiv1.RecordedCall_TIMED_OUT:
		if e.Type = "TimedOut"; r.KeepsSignal {
			e.keepingWait = f
		}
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
		e.cancelNotice.NoteComparison()
		return e.outcome == apiv1.RecordedCall_CANCELED
	}
	return false
}

// ErrorType returns e.Type, so that a parent function sees the type of the original error.
func (e *CallError) ErrorType() string { return e.Type }

// ErrorData returns e.Data.
func (e *CallError) ErrorData() any { return e.Data }

// logEarlierError logs one warning for a call whose error comes from an earlier execution.
func (c *Context) logEarlierError(e *CallError) {
	if e.EarlierError == "" || c.loggedErrors[e.Ref] {
		return
	}
	if c.loggedErrors == nil {
		c.loggedErrors = make(map[string]bool)
	}
	c.loggedErrors[e.Ref] = true
	c.Logger().Warn("call has received the error of an earlier execution", "call", e.Ref, "reason", e.EarlierError)
}

// maxUnhandled is the cluster's limit for FailFunction.unhandled.
const maxUnhandled = 1000

// addUnhandled adds the failed calls behind err, so that a retry repeats them if e ends the function.
func (e *CallError) addUnhandled(err error) {
	for _, other := range parallelFailures(err) {
		if other.Ref != e.Ref {
			all := append(append(e.unhandled, other), other.unhandled...)
			e.unhandled = all[:min(len(all), maxUnhandled)]
		}
	}
}

// parallelFailures returns the failed calls that err wraps or joins. If the code made one of them after it had received
// the failure of another, it returns only the first in err. A retry of both would run a call and its fallback.
func parallelFailures(err error) (calls []*CallError) {
	earliest, seen := uint32(math.MaxUint32), uint32(0)
	visitJoined(err, func(part error) {
		if e, ok := errors.AsType[*CallError](part); ok && !errors.Is(e, ErrCanceled) && e.seenFailure < earliest && (calls == nil || e.entry > seen) {
			calls, earliest, seen = append(calls, e), min(earliest, e.entry), max(seen, e.seenFailure)
		}
	})
	return calls
}

// visitJoined calls visit for each error that err joins, or for err itself.
func visitJoined(err error, visit func(error)) {
	var joined interface{ Unwrap() []error }
	if !errors.As(err, &joined) {
		visit(err)
		return
	}
	for _, part := range joined.Unwrap() {
		visitJoined(part, visit)
	}
}

// failedCalls returns the reference names of the calls that a retry must repeat, including the failures that no code has
// read. The cause is the first failure of e's batch, because an older server ignores failures before the cause.
func (e *CallError) failedCalls(unread []*replay.Future) (cause string, others []string) {
	byEntry := func(a, b *CallError) int { return cmp.Compare(a.entry, b.entry) }
	cause = slices.MinFunc(append([]*CallError{e}, e.unhandled...), byEntry).Ref
	for _, f := range unread {
		if f.Err != nil {
			e.addUnhandled(f.Err)
		} else {
			e.addUnhandled(newCallError(f))
		}
	}
	all := append([]*CallError{e}, e.unhandled...)
	slices.SortStableFunc(all, byEntry)
	for _, other := range all {
		if other.Ref != cause {
			others = append(others, other.Ref)
		}
	}
	return cause, slices.Compact(others)
}

// SignalError is the error of a wait whose signal does not fit the requested type. The signal is
// consumed, so the function can wait for the next one. If the function returns the error, the server
// marks the signal as rejected and the call waits again. If it has called a step since the error, a classic function
// fails instead, and a forward-only function stalls.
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

// resultError means that the body of a step has returned a result that cannot be stored. The cluster parks the call of
// a function, so that the body does not run again.
type resultError struct{ error }

func (e *resultError) Unwrap() error { return e.error }

func unusableResult(err error) error { return &resultError{&mismatchError{Terminal(err)}} }

// isDecision reports whether the application, and not the SDK, has made a step's error terminal.
func isDecision(err error) bool {
	_, terminal := errors.AsType[*terminalError](err)
	_, mismatch := errors.AsType[*mismatchError](err)
	return terminal && !mismatch && stepbug.HandlingOf(err) == 0
}

// describedError is the error of a step, with the details to report.
type describedError struct {
	error
	details *errorDetails
}

func (e *describedError) Unwrap() error { return e.error }
