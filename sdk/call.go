package pawl

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
)

const (
	// maxCallTime bounds the repetition of a call whose context has no end. The
	// cluster remembers request ids for ten minutes: a repetition must come well
	// before, or it could happen twice.
	maxCallTime = 5 * time.Minute
	// tryTime bounds one try: as long as a node holds a call while there is no leader. A call
	// that may be repeated gets less at first, from firstTry on, so that one node or message
	// that fails it costs little.
	tryTime  = 10 * time.Second
	firstTry = 2500 * time.Millisecond
	// longTry bounds one try of a call whose duration grows with the data. A node allows no more.
	longTry = time.Minute
	// lookTime is the same for a question that a node answers from what it knows.
	lookTime = 2 * time.Second
	// waitSlack is added to the time that a long poll asks for.
	waitSlack = 5 * time.Second
	// pauseFirst and pauseMost bound the pauses between tries.
	pauseFirst = 5 * time.Millisecond
	pauseMost  = time.Second
)

// leaderHeader names the client address of the leading node in every answer.
const leaderHeader = "Pawl-Leader"

// targetKey is the context key of the node that a request goes to, or of the *Error that says why
// there is none.
type targetKey struct{}

// router sends each request to the node that its context names.
type router struct {
	credentials *credentials
	nodes       *nodes
	log         *slog.Logger
	namespace   string                 // empty if the client selects none
	reported    atomic.Pointer[string] // see Client.ReportedNamespace
}

// Do sends the request.
func (r *router) Do(req *http.Request) (*http.Response, error) {
	id, refusal := r.nodes.expectedCluster(req.Context())
	noTarget, _ := req.Context().Value(targetKey{}).(*Error)
	var unconfirmed *Error
	if r.needsConfirmation(req.URL.Path) { // The client has adopted another cluster since the caller's own check.
		unconfirmed = &Error{Code: codeUnreachable, Message: "the development server has restarted", Definite: true}
	}
	if e := cmp.Or(refusal, noTarget, unconfirmed); e != nil {
		if req.Body != nil {
			_ = req.Body.Close() // unblocks the sender of a stream
		}
		return nil, e
	}
	n, ok := req.Context().Value(targetKey{}).(*node)
	if !ok {
		return nil, errors.New("request without a node")
	}
	u := *req.URL
	u.Scheme, u.Host = n.scheme, n.host
	req.URL, req.Host = &u, n.host
	if id != "" {
		req.Header.Set(clusterHeader, id)
	}
	if r.namespace != "" {
		req.Header.Set(namespaceHeader, r.namespace)
	} else {
		req.Header.Set(namespaceAwareHeader, "true")
	}
	sendWhole(req)
	resp, err := r.sendWithHeaderTimeout(req, n)
	if err != nil || resp.Header.Get(clusterHeader) == "" {
		return resp, err
	}
	if e := r.checkCluster(n, id, resp.Header); e != nil {
		_ = resp.Body.Close() // it holds the refusal
		// A request without the id was sent before the client was pinned, and the node has served it.
		e.Definite = id != ""
		return nil, e
	}
	if names := resp.Header[namespaceHeader]; len(names) > 0 {
		r.reported.Store(&names[0])
	}
	return resp, nil
}

// caller is the interceptor around every call: it picks the node, repeats what may be
// repeated and learns who leads.
type caller struct {
	client *Client
	nodes  *nodes
	look   apiv1client.ClusterServiceClient // sends to the node that its context names
	outage *outageLog
}

// traits says how a call may be treated.
type traits struct {
	change     bool          // it changes something, so that its outcome matters
	repeatable bool          // a second try cannot make it happen twice
	optional   bool          // an older node may lack the call, which is not a reason to retry
	limit      time.Duration // of one try
	id         protoreflect.FieldDescriptor
}

func traitsOf(req connect.AnyRequest) traits {
	t := traits{change: true, limit: tryTime}
	switch m := req.Any().(type) {
	case *apiv1.ClusterStatusRequest:
		t.limit = lookTime
	case *apiv1.PollTasksRequest:
		// A lost answer costs the response timeout of its tasks, no more.
		t.change, t.repeatable = false, true
		t.limit = time.Duration(m.TimeoutMillis)*time.Millisecond + waitSlack
	case *apiv1.AppendChunksRequest:
		t.repeatable = true // The server skips the chunks that it already has.
	case *apiv1.ListFeaturesRequest, *apiv1.RegisterStepsRequest, *apiv1.ListRemovedFunctionsRequest:
		t.repeatable, t.optional = true, true
	case *apiv1.CheckpointTaskRequest, *apiv1.RegisterFunctionRequest, *apiv1.ResizeClusterRequest:
		t.repeatable = true
	case *apiv1.IssueCallbackRequest:
		t.repeatable = true // A lost response only leaves an unused token.
	case *apiv1.EraseRequest:
		t.repeatable, t.limit = true, longTry // A second erasure does no harm.
	case *apiv1.RefillHistoryRequest:
		t.repeatable, t.limit = true, longTry
	case *apiv1.DeleteExecutionTreeRequest, *apiv1.SetWakerRequest:
		t.limit = longTry
	case *apiv1.PromoteBuildRequest:
		if !m.Force {
			t.limit = longTry // The probe of a serverless build may need a cold start.
		}
	case *apiv1.ReplayOnBuildRequest:
		t.change, t.repeatable = false, true
		t.limit = max(waitTime, time.Duration(m.TimeoutSeconds)*time.Second) + waitSlack
	case *apiv1.WaitExecutionRequest:
		t.limit = waitTime + waitSlack
		if m.TimeoutMillis > 0 {
			t.limit = time.Duration(m.TimeoutMillis)*time.Millisecond + waitSlack
		}
	case *apiv1.StartAndWaitRequest:
		t.limit = waitTime + waitSlack
		if m.TimeoutMillis > 0 {
			t.limit = time.Duration(m.TimeoutMillis)*time.Millisecond + waitSlack
		}
	}
	if req.Spec().IdempotencyLevel == connect.IdempotencyNoSideEffects {
		t.change, t.repeatable = false, true
	}
	if m, ok := req.Any().(proto.Message); ok {
		name := protoreflect.Name("request_id")
		if _, ok := m.(*apiv1.PublishRequest); ok {
			name = "message_id" // handlers act once on the messages of one id
		}
		if f := m.ProtoReflect().Descriptor().Fields().ByName(name); f != nil {
			t.id, t.repeatable = f, true
		}
	}
	return t
}

// limitOf bounds a try; tries is how many were before it. What is long on its way has its
// time besides.
func (t *traits) limitOf(tries int, req connect.AnyRequest) time.Duration {
	m, ok := req.Any().(proto.Message)
	if !t.repeatable || t.limit > tryTime || tries > 2 || !ok {
		return t.limit
	}
	return min(t.limit, firstTry<<tries+time.Duration(proto.Size(m))*time.Second/leastRate)
}

// name gives the request an id unless it has one, and returns what takes it out again,
// so that the caller's message can be used for another call.
func (t *traits) name(req connect.AnyRequest) (forget func()) {
	m, ok := req.Any().(proto.Message)
	if !ok || t.id == nil {
		return func() {}
	}
	r := m.ProtoReflect()
	if r.Get(t.id).String() != "" {
		return func() {}
	}
	r.Set(t.id, protoreflect.ValueOfString(rand.Text()))
	return func() { r.Clear(t.id) }
}

// WrapUnary repeats the call until it is answered or its context ends.
func (c *caller) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		t := traitsOf(req)
		if t.change {
			if err := refuseInFunction(ctx, req); err != nil {
				return nil, err
			}
		}
		defer t.name(req)()
		setTraceHeaders(ctx, req)
		ctx, cancel := context.WithTimeout(ctx, maxCallTime)
		defer cancel()
		pause := backoff{first: pauseFirst, most: pauseMost}
		unknown, renewed, began := false, false, time.Now()
		var reason retryReason
		for tries := 0; ; tries++ {
			if e := c.client.confirmNamespace(ctx, req.Spec().Procedure); e != nil {
				e.Definite = !unknown
				return nil, e
			}
			credentials := c.client.credentials.get()
			resp, e := c.try(ctx, t.limitOf(tries, req), &t, next, req)
			if e == nil {
				return resp, nil
			}
			unknown = unknown || !e.Definite
			reason.observe(e)
			if ctx.Err() != nil {
				return nil, gaveUp(ctx, reason.err, unknown)
			}
			if e.Code == codeWrongCluster || e.Code == codeTLSRequired || e.Code == codeNoNamespace || isDenial(e) { // that node cannot know the outcome of earlier tries
				e.Definite = !unknown
			}
			if e.Code == codeUnauthenticated && !renewed && c.client.credentials.renewed(credentials) {
				renewed = true
				continue
			}
			if !e.passes() || !e.Definite && !t.repeatable {
				return nil, e
			}
			c.outage.complain(began, e)
			delay := e.RetryAfter
			if errors.Is(e, ErrUnavailable) && c.nodes.spare() {
				delay = 0 // that is for those who ask the same node
			}
			if sleep(ctx, pause.next(delay)) != nil {
				return nil, gaveUp(ctx, reason.err, unknown)
			}
		}
	}
}

// try asks one node once.
func (c *caller) try(ctx context.Context, limit time.Duration, t *traits, next connect.UnaryFunc, req connect.AnyRequest) (connect.AnyResponse, *Error) {
	n := c.pick()
	if _, status := req.Any().(*apiv1.ClusterStatusRequest); !status {
		if e := c.verify(ctx, n); e != nil {
			return nil, e
		}
	}
	once, cancel := context.WithTimeout(context.WithValue(ctx, targetKey{}, n), limit)
	defer cancel()
	resp, err := next(once, req)
	if err == nil {
		leader := resp.Header().Get(leaderHeader)
		if st, ok := resp.Any().(*apiv1.ClusterStatusResponse); ok {
			if e := c.nodes.identify(n, st.ClusterId); e != nil {
				return nil, e
			}
			c.nodes.told(n, leader, st.Members)
		} else {
			c.nodes.heard(n, leader)
		}
		c.outage.answered(n)
		return resp, nil
	}
	if t.optional && connect.CodeOf(err) == connect.CodeUnimplemented {
		return nil, &Error{Code: codeUnimplemented, Message: n.host + notImplemented, Definite: true, cause: err}
	}
	e := c.note(n, err, ctx.Err() != nil)
	if dry, ok := req.Any().(interface{ GetDryRun() bool }); !t.change || ok && dry.GetDryRun() {
		e.Definite = true
	}
	return nil, e
}

// pick gives the node to ask. A node that was silent is asked for a sign of life beside.
func (c *caller) pick() *node {
	n, again := c.nodes.pick()
	if again != nil {
		go c.ask(again) // it ends within mostPatience
	}
	return n
}

func (c *caller) ask(n *node) {
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), targetKey{}, n), mostPatience)
	defer cancel()
	st, err := c.look.Status(ctx, &apiv1.ClusterStatusRequest{})
	if err != nil {
		c.nodes.failed(n)
		return
	}
	if c.nodes.identify(n, st.ClusterId) == nil {
		c.nodes.told(n, "", st.Members)
	}
}

// note classifies err and remembers what it tells about n. own says that the caller
// ended the call, which tells nothing.
func (c *caller) note(n *node, err error, own bool) *Error {
	if noted := (*Error)(nil); errors.As(err, &noted) { // by the router
		return noted
	}
	if advice := explainTLS(err); advice != "" {
		return c.nodes.noteTLSFailure(n, advice, err)
	}
	e := fault(err)
	if e.Code == codeTLSRequired && !n.given { // A given address may still serve plain text, on loopback.
		c.nodes.failed(n)
		return &Error{Code: codeUnreachable, Message: n.host + ": " + e.Message, Definite: true, cause: err}
	}
	leader := ""
	var ce *connect.Error
	answered := errors.As(err, &ce) && connect.IsWireError(err)
	if answered {
		leader = ce.Meta().Get(leaderHeader)
		if d := detailOf(ce); d != nil && d.LeaderAddress != "" {
			leader = d.LeaderAddress
		}
	}
	switch e.Code {
	case "draining", "unavailable", "not_leader", "no_leader", codeTLSRequired, codeForeign:
		// Another node may know more. One that answers so again and again is asked less and less.
		c.nodes.learn(leader)
		c.nodes.failed(n)
	default:
		if answered && (detailOf(ce) != nil || ce.Meta().Get(clusterHeader) != "") { // by a node, and not by a proxy
			c.nodes.heard(n, leader)
		} else if answered || e.Code == codeUnauthenticated || e.Code == codeUnreachable && !own {
			c.nodes.failed(n)
		}
	}
	return e
}

// WrapStreamingClient sends a stream to one node; whoever holds it opens another.
func (c *caller) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return func(ctx context.Context, spec connect.Spec) connect.StreamingClientConn {
		n, e := c.pickVerified(ctx)
		if e == nil {
			once, cancel := context.WithTimeout(ctx, tryTime) // The holder of the stream retries.
			e = c.client.confirmNamespace(once, spec.Procedure)
			cancel()
		}
		if e == nil && spec.StreamType == connect.StreamTypeBidi && n.unaryOnly.Load() {
			if ctx.Value(needsStreamKey{}) != nil {
				c.nodes.avoid(n)
			} else if !n.warned.Swap(true) {
				c.client.log.Info("the path to the node does not support HTTP/2 streams; polling instead", "address", n.host)
			}
			return c.client.newUnaryStream(ctx, spec)
		}
		target := any(n)
		if e != nil {
			target = e
		}
		conn := next(context.WithValue(ctx, targetKey{}, target), spec)
		// The transport looks at the context only while it waits for the answer to
		// begin; after that a stream ends by closing what is read from.
		context.AfterFunc(ctx, func() { _ = conn.CloseResponse() })
		return &stream{StreamingClientConn: conn, ctx: ctx, caller: c, node: n}
	}
}

// WrapStreamingHandler does nothing: a client handles no calls.
func (c *caller) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return next
}

// stream is one stream to one node.
type stream struct {
	connect.StreamingClientConn
	ctx    context.Context // of the call: tells whether its end was the caller's wish
	caller *caller
	node   *node
	heard  bool // by the one goroutine that receives
}

// Receive gives the next message of the node.
func (s *stream) Receive(message any) error {
	err := s.StreamingClientConn.Receive(message)
	switch {
	case err == nil:
		if !s.heard {
			s.heard = true
			s.caller.outage.answered(s.node)
			s.caller.nodes.heard(s.node, s.ResponseHeader().Get(leaderHeader))
		}
		if m, ok := message.(interface{ GetGoElsewhere() *apiv1.GoElsewhere }); ok && m.GetGoElsewhere() != nil {
			s.caller.nodes.learn(m.GetGoElsewhere().LeaderAddress)
			s.caller.nodes.failed(s.node)
		}
		return nil
	case regularEnd(err):
		return io.EOF
	}
	return s.caller.note(s.node, err, s.ctx.Err() != nil)
}

// regularEnd tells the end of a stream that the node closed from a connection that
// broke.
func regularEnd(err error) bool {
	var ce *connect.Error
	return errors.Is(err, io.EOF) && (!errors.As(err, &ce) || ce.Code() == connect.CodeUnknown)
}
