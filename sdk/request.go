package pawl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
	"github.com/pawlhq/pawl/sdk/internal/schema"
)

// maxRequests is the cluster's limit for one function.
const maxRequests = 100

var errInvalidName = errors.New("the name is invalid; use 1 to 64 letters, digits, underscores and hyphens")

// Request is a message that a running function receives and answers. In is the type of its payload, and Out is the
// type of its reply. It is safe for concurrent use.
//
// Every request that the cluster has acknowledged gets a reply or fails. Besides the function's own rejections, the
// error types are:
//   - NotRunning: no execution with the key or id is open.
//   - BadRequest: the payload does not fit In. The function never sees it.
//   - Unanswered: the function ended without a reply. The field "read" of the data reports whether it read the request.
//   - Exhausted: the inbox is full. A client gets ErrOverloaded instead.
type Request[In, Out any] struct {
	options  *requestOptions
	delivery *replay.Options
}

type requestOptions struct {
	function, name string
	location       string // of the declaration, as FILE:LINE
	starts         bool
	payload, reply reflect.Type
	tool           *apiv1.ToolDeclaration // nil unless the request is a tool
}

// NoReply is the reply type of a request without a result. The SDK replies when the function reads the request.
type NoReply struct{}

// RequestOption configures a Request.
type RequestOption func(*requestOptions)

// Starts allows the request to start its function; see Target.OrStart. The permission to send the request then
// includes that start.
func Starts() RequestOption { return func(o *requestOptions) { o.starts = true } }

// NewRequest declares a request of the function with the given name, typically as a package variable. Declare it
// before the worker runs, because the worker registers it with the function, as the definition FUNCTION.NAME.
//
// name has 1 to 64 letters, digits, underscores and hyphens. NewRequest panics with the file and line of the
// declaration if a name is invalid, or if the function has more than 100 requests.
func NewRequest[In, Out any](function, name string, opts ...RequestOption) *Request[In, Out] {
	o := &requestOptions{function: function, name: name, location: declarationLocation(), payload: reflect.TypeFor[In](), reply: reflect.TypeFor[Out]()}
	for _, opt := range opts {
		opt(o)
	}
	prepareTool[In, Out](o.tool, function+"."+name, schema.Payload)
	if err := declared.addRequest(o); err != nil {
		panic(fmt.Sprintf("pawl: %s: request %q of function %q: %v", o.location, name, function, err))
	}
	r := &Request[In, Out]{options: o, delivery: &replay.Options{
		AutoReply: reflect.TypeFor[Out]() == reflect.TypeFor[NoReply](),
		Validate:  func(output string) error { return validate(decodePayload[In], output) },
		Renamed:   renamedPayload[In],
	}}
	declared.addRemote(remoteName{name: r.Name(), function: true})
	return r
}

// Name returns FUNCTION.NAME, which is the name of the request's definition.
func (r *Request[In, Out]) Name() string { return r.options.function + "." + r.options.name }

// Wait returns the oldest unread request, including one that arrived before the call. It returns ErrTimedOut after a
// Timeout or Deadline, and ErrCanceled if the execution is canceled. Waiting for a request of another function stalls
// the execution.
func (r *Request[In, Out]) Wait(c *Context, opts ...WaitOption) (*Received[In, Out], error) {
	return r.Receive(c, opts...).Get()
}

// Receive is like Wait, but does not wait for the request. Use it with Select to receive several kinds of requests.
func (r *Request[In, Out]) Receive(c *Context, opts ...WaitOption) *Future[*Received[In, Out]] {
	if o := r.options; o.function != c.code.name && c.machine.Enter() == nil {
		c.machine.Stall(fmt.Sprintf("the function %s waits for %s, which is a request of another function; pass %q to NewRequest at %s",
			c.code.name, r.Name(), c.code.name, o.location))
	}
	return waitForMessage[*Received[In, Out]](c, &apiv1.NewCall{Kind: apiv1.CallKind_CALL_KIND_REQUEST, Name: r.options.name}, r.delivery, opts)
}

// ToKey addresses the request to the function's open execution with this execution key.
func (r *Request[In, Out]) ToKey(key string) Target[In, Out] { return r.to(&envelope{Key: key}) }

// ToID addresses the request to an execution of the function.
func (r *Request[In, Out]) ToID(id string) Target[In, Out] { return r.to(&envelope{ID: id}) }

func (r *Request[In, Out]) to(address *envelope) Target[In, Out] {
	return Target[In, Out]{callee: callee{
		name: r.Name(), code: declared.function(r.options.function), request: address, scope: cmp.Or(address.Key, address.ID),
	}}
}

// OrStart makes a request from Request.ToKey start its function with this input if no execution with the key is open.
// The request must be declared with Starts. With any other Target, a client gets an error and a function stalls.
func (t Target[In, Out]) OrStart(input any) Target[In, Out] {
	if t.request == nil || t.request.ID != "" {
		t.err = errors.New("the option OrStart works only with Request.ToKey")
		return t
	}
	start, err := encodeValue(input, true)
	if err == nil && t.code != nil {
		err = t.code.checkInput(start)
	}
	if err != nil {
		t.err = fmt.Errorf("input of OrStart: %w", err)
	}
	t.request = &envelope{Key: t.request.Key, Start: json.RawMessage(start)}
	return t
}

// envelope is the input of a request, or of a signal that a function sends.
type envelope struct {
	ID         string          `json:"id,omitempty"`
	Definition string          `json:"definition,omitempty"`
	Key        string          `json:"key,omitempty"`
	Start      json.RawMessage `json:"start,omitempty"`
	Payload    any             `json:"payload"`
}

// Received is a request that a function has read. The function answers it once, from any branch. A second answer
// stalls the execution.
type Received[In, Out any] struct {
	// Value is the request's payload.
	Value In

	wait *replay.Future
}

// Reply answers the request without waiting. The reply commits together with the preceding SetState, when the function
// next waits or ends. It is discarded if the request has been canceled.
func (r *Received[In, Out]) Reply(c *Context, result Out) {
	if c.machine.Enter() != nil {
		return
	}
	input, err := encodeValue(result, true)
	if err != nil {
		c.machine.Stall(fmt.Sprintf("reply to %s: %v", r.wait.Result().Ref, err))
	}
	c.machine.Reply(r.wait, input, false)
}

// Reject is like Reply, but fails the request with err, which must not be nil. The function continues. Use a *Failure
// to set the type and the data that the sender receives.
func (r *Received[In, Out]) Reject(c *Context, err error) {
	if c.machine.Enter() != nil {
		return
	}
	if err == nil {
		c.machine.Stall("the function rejects " + r.wait.Result().Ref + " with a nil error; pass an error, or call Reply")
	}
	c.machine.Reply(r.wait, describeError(err).output(), true)
}

// requestReader lets a Future create a *Received without knowing its type arguments. The receiver may be nil.
type requestReader interface {
	read(c *Context, wait *replay.Future) any
}

func (*Received[In, Out]) read(c *Context, wait *replay.Future) any {
	r := &Received[In, Out]{wait: wait}
	if problem := renamedPayload[In](wait.Result()); problem != "" {
		c.machine.Mismatch(problem)
	}
	if err := decodePayload(wait.Result().Output, &r.Value); err != nil {
		c.noteDecodeError(wait.Result().Ref, err)
		c.machine.Mismatch(fmt.Sprintf("the recorded request %s was accepted by an earlier run, but does not fit its type: %v", wait.Result().Ref, err))
	}
	return r
}

// decodePayload decodes the result of a request wait.
func decodePayload[T any](output string, into *T) error {
	var result struct{ Payload json.RawMessage }
	if err := fit(output, &result); err != nil {
		return err
	}
	payload := cmp.Or(string(result.Payload), "null")
	if t := reflect.TypeFor[T](); payload == "null" && !acceptsNull(t) {
		return fmt.Errorf("field payload: null does not fit into %v", t)
	}
	if err := fit(payload, into); err != nil {
		return fmt.Errorf("payload: %w", err)
	}
	return nil
}

// acceptsNull reports whether null is a value of type t. For other types, encoding/json silently keeps the zero value.
func acceptsNull(t reflect.Type) bool {
	return t.Size() == 0 || decodesItself(t) || slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice}, t.Kind())
}

// validate returns the reason why text does not fit T, in a form that a report can hold. A payload that makes a custom
// decoder panic does not fit, because a sender must not be able to stall the receiver.
func validate[T any](decode func(string, *T) error, text string) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &PanicError{Value: v}
		}
		if err != nil {
			err = errors.New(validText(shorten(err.Error())))
		}
	}()
	return decode(text, new(T))
}

func validateValue[T any](text string) error { return validate(decodeReceived[T], text) }

func (d *declarations) addRequest(o *requestOptions) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	others := d.requests[o.function]
	switch i := slices.IndexFunc(others, func(other *requestOptions) bool { return other.name == o.name }); {
	case o.function == "":
		return errors.New("the function's name is empty; use the first argument of NewFunction")
	case !shortName.MatchString(o.name):
		return errInvalidName
	case i >= 0 && (others[i].starts != o.starts || !proto.Equal(others[i].tool, o.tool)):
		return fmt.Errorf("it is also declared at %s with other options; share one declaration", others[i].location)
	case i >= 0:
		others[i] = o // As for a function, the last declaration provides the types.
		return nil
	case replay.InBranch():
		return errors.New("it is declared inside a function, so the worker has not registered it; use a package variable")
	case len(others) == maxRequests:
		return fmt.Errorf("a function can have at most %d requests; combine some of them", maxRequests)
	case d.requests == nil:
		d.requests = make(map[string][]*requestOptions)
	}
	d.requests[o.function] = append(others, o)
	return nil
}

func (d *declarations) requestsOf(function string) (list []*apiv1.RequestDeclaration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, o := range d.requests[function] {
		list = append(list, &apiv1.RequestDeclaration{Name: o.name, Starts: o.starts, Tool: o.tool, Fields: payloadFields(o.payload, o.reply)})
	}
	return list
}
