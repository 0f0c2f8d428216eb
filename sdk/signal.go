package pawl

import (
	"context"
	"encoding/json"
	"reflect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Signal combines the name of a signal with its payload type, so that the compiler checks the sender and the receiver.
// It makes the same records as WaitFor, so open executions can switch between the two. It is safe for concurrent use.
type Signal[T any] struct{ name string }

// NewSignal declares a signal, typically as a package variable. T may be any type that encodes as JSON.
// NewSignal panics if name is empty.
func NewSignal[T any](name string) *Signal[T] {
	if name == "" {
		panic("pawl: " + declarationLocation() + ": the signal has no name; pass one to NewSignal")
	}
	return &Signal[T]{name}
}

// Name returns the signal's name.
func (s *Signal[T]) Name() string { return s.name }

// Wait returns the payload of the oldest unread signal. It has the same options and errors as WaitFor.
func (s *Signal[T]) Wait(c *Context, opts ...WaitOption) (T, error) {
	return WaitFor[T](c, s.name, opts...)
}

// Receive is like Wait, but does not wait for the signal.
func (s *Signal[T]) Receive(c *Context, opts ...WaitOption) *Future[T] {
	return Receive[T](c, s.name, opts...)
}

// Send sends the signal to the execution of a function, which keeps it until the function waits for it. Send returns
// ErrNotFound if the execution does not exist, and ErrConflict if it has ended. In a function, use ToID or ToKey.
func (s *Signal[T]) Send(ctx context.Context, to AnyExecution, payload T) error {
	client, id := to.address()
	return (&Execution[struct{}]{ID: id, client: client, wrapped: true}).Signal(ctx, s.name, &payload)
}

// SendWithKey is like Send, but deduplicates the signal; see Execution.SignalWithKey.
func (s *Signal[T]) SendWithKey(ctx context.Context, to AnyExecution, key string, payload T) (duplicate bool, err error) {
	client, id := to.address()
	return (&Execution[struct{}]{ID: id, client: client, wrapped: true}).SignalWithKey(ctx, s.name, key, &payload)
}

// ToID addresses the signal to an execution, so that a function can send it.
func (s *Signal[T]) ToID(id string) SignalTarget[T] { return SignalTarget[T]{name: s.name, id: id} }

// ToKey is like ToID for the open execution of a function that has this execution key.
func (s *Signal[T]) ToKey(function, key string) SignalTarget[T] {
	return SignalTarget[T]{name: s.name, function: function, key: key}
}

// SignalTarget is a signal with the address of its receiver. It is safe for concurrent use.
type SignalTarget[T any] struct {
	name, id, function, key string
	raise                   bool // see OnError
}

// Send sends the signal from a function, and returns the receiver's id. The call is recorded, so a replay does not
// repeat it. The error is a *CallError. Its type is NotRunning if the receiver is not open, and Exhausted if the
// receiver's inbox is full. A forward-only function receives these errors only with OnError.
func (t SignalTarget[T]) Send(c *Context, payload T) (string, error) {
	if err := c.machine.Enter(); err != nil {
		return "", err
	}
	encoded, err := encodeValue(&payload, true)
	if err != nil {
		c.machine.Stall("payload of the signal " + t.name + ": " + err.Error())
	}
	return detach(c, target{kind: apiv1.CallKind_CALL_KIND_SEND, name: t.name, raise: t.raise, envelope: &envelopeTypes{payload: reflect.TypeOf(payload)}},
		envelope{ID: t.id, Definition: t.function, Key: t.key, Payload: json.RawMessage(encoded)})
}

// AnyExecution is an *Execution with any output type.
type AnyExecution interface{ address() (*Client, string) }

func (e *Execution[Out]) address() (*Client, string) { return e.client, e.ID }
