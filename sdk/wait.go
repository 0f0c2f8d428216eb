package pawl

import (
	"reflect"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// Sleep waits for d, rounded up to milliseconds, without holding a worker. Its only error is the
// cancellation of the execution.
func Sleep(c *Context, d time.Duration) error {
	_, err := After(c, d).Get()
	return err
}

// SleepUntil is like Sleep, but waits until t on the cluster's clock.
func SleepUntil(c *Context, t time.Time) error {
	_, err := wait[struct{}](c, &apiv1.NewCall{
		Kind: apiv1.CallKind_CALL_KIND_SLEEP, Name: "sleep", Until: deadline(t), Digest: digest("@" + strconv.FormatInt(t.UnixMilli(), 10)),
	}, nil).Get()
	return err
}

// After starts a timer like Sleep, but does not wait for it.
func After(c *Context, d time.Duration) *Future[struct{}] {
	millis := ceilMillis(d)
	return wait[struct{}](c, &apiv1.NewCall{
		Kind: apiv1.CallKind_CALL_KIND_SLEEP, Name: "sleep", Millis: millis, Digest: digest(strconv.FormatInt(millis, 10)),
	}, nil)
}

// WaitOption configures a wait for a signal, a request or a callback.
type WaitOption func(*apiv1.NewCall)

// Timeout ends a wait with ErrTimedOut after d. If d is not positive, the wait gets only a signal that
// has already arrived.
func Timeout(d time.Duration) WaitOption {
	return func(call *apiv1.NewCall) { call.Millis, call.Until = max(ceilMillis(d), 1), nil }
}

// Deadline ends a wait with ErrTimedOut at t.
func Deadline(t time.Time) WaitOption {
	return func(call *apiv1.NewCall) { call.Millis, call.Until = 0, deadline(t) }
}

// WaitFor returns the payload of the oldest unread signal with this name, including a signal that
// arrived before the call. If the payload does not fit T, the error is a *SignalError. With T =
// struct{}, the payload is ignored. By default, the wait has no timeout. It returns ErrTimedOut after a Timeout
// or Deadline, and ErrCanceled if the execution is canceled. See also NewSignal.
func WaitFor[T any](c *Context, name string, opts ...WaitOption) (T, error) {
	return Receive[T](c, name, opts...).Get()
}

// Receive is like WaitFor, but does not wait for the signal.
func Receive[T any](c *Context, name string, opts ...WaitOption) *Future[T] {
	return waitForMessage[T](c, &apiv1.NewCall{Kind: apiv1.CallKind_CALL_KIND_SIGNAL, Name: name}, nil, opts)
}

func waitForMessage[T any](c *Context, call *apiv1.NewCall, delivery *replay.Options, opts []WaitOption) *Future[T] {
	for _, opt := range opts {
		opt(call)
	}
	if call.Kind != apiv1.CallKind_CALL_KIND_REQUEST && c.forwardOnly() {
		if p := payloadTypeOf(reflect.TypeFor[T]()); len(p.paths) > 0 {
			call.Fields = p.result
		}
	}
	return wait[T](c, call, delivery)
}

func wait[T any](c *Context, call *apiv1.NewCall, delivery *replay.Options) *Future[T] {
	f := &Future[T]{c: c}
	if c.machine.Enter() == nil {
		f.inner = c.machine.Call(call, delivery)
	}
	return f
}

// deadline converts t for a call. The cluster accepts only times after the start of 1970.
func deadline(t time.Time) *timestamppb.Timestamp {
	if earliest := time.UnixMilli(1); t.Before(earliest) {
		t = earliest
	}
	return timestamppb.New(t)
}

func ceilMillis(d time.Duration) int64 {
	millis := max(d, 0).Milliseconds()
	if d%time.Millisecond > 0 {
		millis++
	}
	return millis
}
