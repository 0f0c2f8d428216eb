package pawl

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxUnaryCalls limits the concurrent reports or waits of one stream. Each needs its own HTTP/1.1 connection.
	maxUnaryCalls = 32
	// pollMillis is the duration of one long poll. It is shorter than closeTime, so that a stream can wait
	// for its last poll: canceling the poll could lose a task until its response timeout.
	pollMillis = 1000
)

// unaryStream emulates a bidirectional stream with unary calls, for an address that cannot carry streams.
// The unary calls retry and fail over by themselves, so the stream outlives nodes.
type unaryStream struct {
	spec   connect.Spec
	handle func(request any) // translates one request into calls

	ctx       context.Context // of the stream
	cancel    context.CancelCauseFunc
	slots     chan struct{}      // a token for each call in flight
	responses chan proto.Message // closed after CloseRequest, when all calls have ended
	closing   chan struct{}      // closed by CloseRequest
	closeOnce sync.Once
	calls     sync.WaitGroup
}

// needsStreamKey marks the context of a worker's stream that polling cannot replace. Its value is the subject
// of the error message, in the plural.
type needsStreamKey struct{}

func (c *Client) newUnaryStream(ctx context.Context, spec connect.Spec) *unaryStream {
	s := &unaryStream{spec: spec, slots: make(chan struct{}, maxUnaryCalls), responses: make(chan proto.Message), closing: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	if subject, ok := ctx.Value(needsStreamKey{}).(string); ok {
		s.cancel(&Error{Code: codeNoStreams, Definite: true, Message: subject + " need a bidirectional HTTP/2 stream, but the path to the " +
			"node supports only HTTP/1.1 polling; connect to the nodes directly, or enable HTTP/2 on both sides of the proxy"})
	}
	if spec.Procedure == apistub.WorkerServiceWorkProcedure {
		s.handle = (&pollingWorker{stream: s, client: c, wake: make(chan struct{}, 1)}).handle
	} else {
		s.handle = (&pollingSession{stream: s, executions: c.executions}).handle
	}
	return s
}

func (s *unaryStream) Spec() connect.Spec           { return s.spec }
func (s *unaryStream) Peer() connect.Peer           { return connect.Peer{Protocol: connect.ProtocolConnect} }
func (s *unaryStream) RequestHeader() http.Header   { return http.Header{} }
func (s *unaryStream) ResponseHeader() http.Header  { return http.Header{} }
func (s *unaryStream) ResponseTrailer() http.Header { return http.Header{} }

// Send starts the calls for one request. As on a real stream, it returns io.EOF after the end.
func (s *unaryStream) Send(request any) error {
	if request == nil { // nil asks only for the headers to be sent
		return nil
	}
	if !s.isOpen() {
		return io.EOF
	}
	s.handle(request)
	return nil
}

// CloseRequest ends the stream once the calls in flight have been answered.
func (s *unaryStream) CloseRequest() error {
	s.closeOnce.Do(func() {
		close(s.closing)
		go func() {
			s.calls.Wait()
			close(s.responses)
		}()
	})
	return nil
}

// Receive waits for the next response.
func (s *unaryStream) Receive(into any) error {
	select {
	case response, ok := <-s.responses:
		if !ok {
			return io.EOF
		}
		proto.Reset(into.(proto.Message))
		proto.Merge(into.(proto.Message), response)
		return nil
	case <-s.ctx.Done():
		return fault(context.Cause(s.ctx))
	}
}

// CloseResponse cancels all calls.
func (s *unaryStream) CloseResponse() error {
	s.cancel(nil)
	return nil
}

func (s *unaryStream) isOpen() bool {
	select {
	case <-s.closing:
		return false
	default:
		return s.ctx.Err() == nil
	}
}

// respond passes a response to Receive. It drops the response of a call that ended with the stream.
func (s *unaryStream) respond(response proto.Message) {
	if s.ctx.Err() != nil {
		return
	}
	select {
	case s.responses <- response:
	case <-s.ctx.Done():
	}
}

// limited runs call when fewer than maxUnaryCalls are in flight. After the end of the stream, calls
// fail at once and free their slots.
func (s *unaryStream) limited(call func()) {
	s.slots <- struct{}{}
	defer func() { <-s.slots }()
	call()
}

// detail returns toDetail(err). Like a real stream, s ends when its credential is no longer valid.
func (s *unaryStream) detail(err error) *apiv1.ErrorDetail {
	if errors.Is(err, ErrUnauthenticated) {
		s.cancel(err)
	}
	return toDetail(err)
}

// toDetail converts the error of a unary call to the form that streams use; nil stays nil.
func toDetail(err error) *apiv1.ErrorDetail {
	if err == nil {
		return nil
	}
	e := fault(err)
	d := &apiv1.ErrorDetail{
		Code: e.Code, Message: e.Message, Field: e.Field, ExecutionId: e.ExecutionID, TaskId: e.TaskID,
		RetryAfterMillis: e.RetryAfter.Milliseconds(), Definite: e.Definite,
	}
	for _, p := range e.Problems {
		d.Problems = append(d.Problems, &apiv1.Problem{Path: p.Path, Message: p.Message})
	}
	return d
}
