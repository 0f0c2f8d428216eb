package service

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
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/mcpserver"
)

// NewMCP returns an MCP endpoint that serves the tools of a node.
func NewMCP(n *node.Node) *mcpserver.Server {
	adapter := mcpNode{n}
	return mcpserver.New(mcpserver.Deps{
		Engine: adapter, Gate: adapter, Errors: adapter, Log: n.Deps.Log, Version: n.Deps.Version, MaxRequestBytes: wire.MaxRequestBytes,
		Now: func() fsm.Millis { return fsm.Millis(n.Gate.Now()) },
	})
}

// ServeMCP passes one message to the endpoint. It refuses a batch, which would count as one request in every limit.
func ServeMCP(n *node.Node, w http.ResponseWriter, r *http.Request, endpoint *mcpserver.Server) {
	p, err := parseCallParameters(r.URL.RawQuery, "wait")
	body, _ := io.ReadAll(r.Body) // limitBody has buffered it
	if bytes.HasPrefix(bytes.TrimSpace(body), []byte("[")) {
		err = wire.BadField("body", "must be one JSON-RPC message; batches are not supported")
	}
	if err != nil {
		n.Refuse(w, r, err)
		return
	}
	var wait *fsm.Millis
	if r.URL.Query().Has("wait") {
		wait = &p.wait
	}
	endpoint.ServeMessage(w, r, body, wait)
}

// ServeResourceMetadata serves the OAuth metadata of the MCP endpoint.
func ServeResourceMetadata(n *node.Node, w http.ResponseWriter, r *http.Request) {
	rules, err := n.Gate.Rules(r.Context())
	if err != nil {
		n.Refuse(w, r, err)
		return
	}
	mcpserver.MetadataFor(r, rules, n.Deps.PublicURL, gate.RequestOf(r.Context()).SelectedPrefix()).Serve(w)
}

// mcpNode implements the interfaces of mcpserver.Deps.
type mcpNode struct{ node *node.Node }

func (n mcpNode) View(ctx context.Context) (fsm.View, error) { return n.node.RetriedView(ctx) }

func (n mcpNode) Validate(ctx context.Context, schema *def.Schema, value []byte) ([]fsm.Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, node.ScriptsWithin)
	defer cancel()
	problems, err := n.node.Deps.Schemas.Check(ctx, schema, value)
	if err != nil {
		n.node.Deps.Log.Warn("failed to validate a document", "schema", schema.String(), "err", err)
		return nil, &fsm.OverloadedError{Reason: "failed to validate the arguments", RetryAfter: wire.RetrySoon}
	}
	return problems, nil
}

func (n mcpNode) Start(ctx context.Context, start *fsm.StartExecution) (fsm.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
	defer cancel()
	requestID, _ := wire.RequestID(rand.Text()) // lets the node repeat the start after a leader change
	out, err := n.node.Propose(ctx, node.ByREST, gate.Proposal{ID: requestID, Body: start})
	if err != nil && wire.Describe(err).Definite {
		err = wire.ClientFields(err)
	}
	return out, err
}

func (n mcpNode) Cancel(ctx context.Context, body *fsm.CancelExecution) error {
	ctx, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
	defer cancel()
	_, err := n.node.Propose(ctx, node.ByREST, gate.Proposal{Body: body})
	return err
}

func (n mcpNode) Read(ctx context.Context, id fsm.ExecID, accept func(fsm.ToolCall) bool) (_ *mcpserver.Call, err error) {
	defer fsm.CatchLost(&err)
	v, err := n.View(ctx)
	if err == nil {
		v, err = v.With(id, n.node.MeteredPast(ctx, v))
	}
	if err != nil {
		return nil, err
	}
	identity, ok := v.ToolCall(id)
	if !ok || !accept(identity) {
		return nil, nil
	}
	if err := wire.Reserve(ctx, v.ExecutionSize(id, false)); err != nil {
		return nil, err
	}
	info, _ := v.Execution(id)
	sentWith := func(input []byte) (_ bool, err error) {
		defer fsm.CatchLost(&err)
		return v.SentWith(id, input), nil
	}
	return &mcpserver.Call{ID: id, Identity: identity, Wrapped: info.Function || info.RequestFunction != "",
		Execution: wire.Execution(&info), SentWith: sentWith}, info.OutputError()
}

func (n mcpNode) Await(ctx context.Context, definition string, id fsm.ExecID, wait fsm.Millis) (finished *apiv1.Execution) {
	end := time.Now().Add(wire.PollTimeout(ctx, int32(wait)))
	retrying, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	_, _ = n.node.Repeat(retrying, node.ByREST, func() (fsm.Outcome, error) {
		x, err := awaitCall(ctx, n.node, definition, id, fsm.Millis(max(1, time.Until(end).Milliseconds())))
		if err == nil && fsm.Status(x.Status).Terminal() && wire.Reserve(ctx, len(x.Output)) == nil {
			finished = x
		}
		return fsm.Outcome{}, err
	})
	return finished
}

func (mcpNode) Subject(ctx context.Context) string { return string(gate.CallerOf(ctx).Subject) }

func (n mcpNode) MayStart(ctx context.Context, definition string) bool {
	return n.node.Gate.Allows(ctx, access.ExecutionStart, definition)
}

func (n mcpNode) RequireStart(ctx context.Context, definition string) error {
	return n.node.Gate.Require(ctx, access.ExecutionStart, definition)
}

func (mcpNode) Reserve(ctx context.Context, size int) error { return wire.Reserve(ctx, size) }

func (mcpNode) Describe(err error) mcpserver.Fault {
	f := wire.Describe(err)
	return mcpserver.Fault{Code: f.Code, HTTP: f.HTTP, Message: f.Message, Definite: f.Definite, Internal: f.Code == wire.CodeInternal}
}

func (n mcpNode) CountRefusal(code fsm.Code) { n.node.Refusals.Add(string(code)) }
