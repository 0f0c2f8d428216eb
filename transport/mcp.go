package transport

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/mcpserver"
)

const (
	mcpRoute              = "POST " + mcpserver.Path
	mcpStreamRoute        = "GET " + mcpserver.Path
	resourceMetadataRoute = "GET " + mcpserver.MetadataPath
)

// newMCP returns an MCP endpoint that serves the tools of a node.
func newMCP(n *Node) *mcpserver.Server {
	adapter := mcpNode{n}
	return mcpserver.New(mcpserver.Deps{
		Engine: adapter, Gate: adapter, Errors: adapter, Log: n.deps.Log, Version: n.deps.Version, MaxRequestBytes: MaxRequestBytes,
		Now: func() fsm.Millis { return fsm.Millis(n.gate.now()) },
	})
}

func (s *Server) mountMCP() {
	endpoint := newMCP(s.node)
	s.Mount(mcpRoute, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.node.serveMCP(w, r, endpoint) }))
	s.Mount(mcpStreamRoute, http.HandlerFunc(endpoint.RefuseStream))
	s.mountFunc(resourceMetadataRoute, serveResourceMetadata)
}

// serveMCP passes one message to the endpoint. It refuses a batch, which would count as one request in every limit.
func (n *Node) serveMCP(w http.ResponseWriter, r *http.Request, endpoint *mcpserver.Server) {
	p, err := parseCallParameters(r.URL.RawQuery, "wait")
	body, _ := io.ReadAll(r.Body) // limitBody has buffered it
	if bytes.HasPrefix(bytes.TrimSpace(body), []byte("[")) {
		err = badField("body", "must be one JSON-RPC message; batches are not supported")
	}
	if err != nil {
		n.refuse(w, r, err)
		return
	}
	var wait *fsm.Millis
	if r.URL.Query().Has("wait") {
		wait = &p.wait
	}
	endpoint.ServeMessage(w, r, body, wait)
}

func serveResourceMetadata(n *Node, w http.ResponseWriter, r *http.Request) {
	rules, err := n.gate.rules(r.Context())
	if err != nil {
		n.refuse(w, r, err)
		return
	}
	mcpserver.MetadataFor(r, rules, n.deps.PublicURL).Serve(w)
}

// challenge returns the WWW-Authenticate header for a request without a valid credential.
func (n *Node) challenge(r *http.Request) string {
	const bearer = `Bearer realm="pawl"`
	if r.URL.Path == mcpserver.Path {
		return bearer + mcpserver.MetadataFor(r, n.gate.currentRules(), n.deps.PublicURL).ChallengeParameters()
	}
	return bearer
}

// mcpNode implements the interfaces of mcpserver.Deps.
type mcpNode struct{ s *Node }

func (n mcpNode) View(ctx context.Context) (fsm.View, error) { return n.s.retriedView(ctx) }

func (n mcpNode) Validate(ctx context.Context, schema *def.Schema, value []byte) ([]fsm.Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, scriptsWithin)
	defer cancel()
	problems, err := n.s.deps.Schemas.Check(ctx, schema, value)
	if err != nil {
		n.s.deps.Log.Warn("failed to validate a document", "schema", schema.String(), "err", err)
		return nil, &fsm.OverloadedError{Reason: "failed to validate the arguments", RetryAfter: retrySoon}
	}
	return problems, nil
}

func (n mcpNode) Start(ctx context.Context, start *fsm.StartExecution) (fsm.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	requestID, _ := RequestID(rand.Text()) // lets the node repeat the start after a leader change
	out, err := n.s.propose(ctx, byREST, proposal{id: requestID, body: start})
	if err != nil && Describe(err).Definite {
		err = clientFields(err)
	}
	return out, err
}

func (n mcpNode) Cancel(ctx context.Context, body *fsm.CancelExecution) error {
	ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	_, err := n.s.propose(ctx, byREST, proposal{body: body})
	return err
}

func (n mcpNode) Read(ctx context.Context, id fsm.ExecID, accept func(fsm.ToolCall) bool) (_ *mcpserver.Call, err error) {
	defer fsm.CatchLost(&err)
	v, err := n.View(ctx)
	if err == nil {
		v, err = v.With(id, n.s.meteredPast(ctx, v))
	}
	if err != nil {
		return nil, err
	}
	identity, ok := v.ToolCall(id)
	if !ok || !accept(identity) {
		return nil, nil
	}
	if err := reserve(ctx, v.ExecutionSize(id, false)); err != nil {
		return nil, err
	}
	info, _ := v.Execution(id)
	sentWith := func(input []byte) (_ bool, err error) {
		defer fsm.CatchLost(&err)
		return v.SentWith(id, input), nil
	}
	return &mcpserver.Call{ID: id, Identity: identity, Wrapped: info.Function || info.RequestFunction != "",
		Execution: execution(&info), SentWith: sentWith}, info.OutputError()
}

func (n mcpNode) Await(ctx context.Context, definition string, id fsm.ExecID, wait fsm.Millis) (finished *apiv1.Execution) {
	end := time.Now().Add(within(ctx, int32(wait)))
	retrying, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	_, _ = n.s.repeat(retrying, byREST, func() (fsm.Outcome, error) {
		x, err := n.s.awaitCall(ctx, definition, id, fsm.Millis(max(1, time.Until(end).Milliseconds())))
		if err == nil && fsm.Status(x.Status).Terminal() && reserve(ctx, len(x.Output)) == nil {
			finished = x
		}
		return fsm.Outcome{}, err
	})
	return finished
}

func (mcpNode) Subject(ctx context.Context) string { return string(callerOf(ctx).Subject) }

func (n mcpNode) MayStart(ctx context.Context, definition string) bool {
	return n.s.gate.allows(ctx, access.ExecutionStart, definition)
}

func (n mcpNode) RequireStart(ctx context.Context, definition string) error {
	return n.s.gate.require(ctx, access.ExecutionStart, definition)
}

func (mcpNode) Reserve(ctx context.Context, size int) error { return reserve(ctx, size) }

func (mcpNode) Describe(err error) mcpserver.Fault {
	f := Describe(err)
	return mcpserver.Fault{Code: f.Code, HTTP: f.HTTP, Message: f.Message, Definite: f.Definite, Internal: f.Code == CodeInternal}
}

func (n mcpNode) CountRefusal(code fsm.Code) { n.s.refusals.Add(string(code)) }
