package apistub

import (
	"fmt"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// envelope is the type argument of Connect's generic types for all unary RPCs. Connect allocates a spare envelope
// for each call to detect a second message, so the generated message is allocated on first use.
type envelope struct {
	messageType protoreflect.MessageType
	message     proto.Message
}

// initializer returns the function with which Connect prepares an envelope to receive a message like prototype.
func initializer(prototype proto.Message) func(connect.Spec, any) error {
	messageType := prototype.ProtoReflect().Type()
	return func(_ connect.Spec, e any) error {
		e.(*envelope).messageType = messageType
		return nil
	}
}

// ProtoReflect lets a codec decode into the generated message.
func (e *envelope) ProtoReflect() protoreflect.Message { return e.open().ProtoReflect() }

func (e *envelope) open() proto.Message {
	if e.message == nil {
		e.message = e.messageType.New().Interface()
	}
	return e.message
}

// request and response return the generated message from Any. Connect encodes the result of that method.
// Each holds a single pointer, so converting it to an interface does not allocate.
type (
	request  struct{ *connect.Request[envelope] }
	response struct{ *connect.Response[envelope] }
)

func (r request) Any() any  { return r.Msg.open() }
func (r response) Any() any { return r.Msg.open() }

// newRequest allocates the request and its envelope together.
func newRequest(m proto.Message) *connect.Request[envelope] {
	both := &struct {
		request  connect.Request[envelope]
		envelope envelope
	}{envelope: envelope{message: m}}
	both.request.Msg = &both.envelope
	return &both.request
}

// newResponse allocates the response and its envelope together.
func newResponse(m proto.Message) *connect.Response[envelope] {
	both := &struct {
		response connect.Response[envelope]
		envelope envelope
	}{envelope: envelope{message: m}}
	both.response.Msg = &both.envelope
	return &both.response
}

// binaryCodec replaces Connect's protobuf codec, whose decoding errors would name the envelope instead of the
// generated type. Clients see these errors.
type binaryCodec struct{}

func (binaryCodec) Name() string   { return "proto" }
func (binaryCodec) IsBinary() bool { return true }

func (binaryCodec) Marshal(m any) ([]byte, error) { return proto.Marshal(m.(proto.Message)) }

func (binaryCodec) MarshalAppend(dst []byte, m any) ([]byte, error) {
	return proto.MarshalOptions{}.MarshalAppend(dst, m.(proto.Message))
}

func (binaryCodec) MarshalStable(m any) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(m.(proto.Message))
}

func (binaryCodec) Unmarshal(data []byte, m any) error {
	if e, ok := m.(*envelope); ok {
		m = e.open()
	}
	if err := proto.Unmarshal(data, m.(proto.Message)); err != nil {
		return fmt.Errorf("unmarshal into %T: %w", m, err)
	}
	return nil
}
