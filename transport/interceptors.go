package transport

import (
	"context"
	"log/slog"
	"net/http"
	"runtime/debug"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// leaderHeader names the client address of the leading node in the response of every RPC that is not public.
const leaderHeader = "Pawl-Leader"

// edge is the interceptor around every call.
type edge struct {
	gate    *gate.Gate
	cluster node.Cluster
	log     *slog.Logger
	calls   *meter.Calls
	// refusals counts by the codes of wire.Describe.
	refusals *meter.Reasons
}

// WrapUnary bounds the call, turns a panic into an error and names the leader.
func (e *edge) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (resp connect.AnyResponse, err error) {
		if req.Spec().IsClient {
			return next(ctx, req)
		}
		begun := time.Now()
		defer func() {
			if v := recover(); v != nil {
				resp, err = nil, e.recovered(req.Spec().Procedure, v)
			}
			e.counted(req.Spec().Procedure, begun, err)
			if !gate.RequestOf(ctx).Op.Public {
				e.nameLeader(resp, err)
			}
		}()
		if err := wire.DecodeFault(req.Any()); err != nil {
			return nil, wire.ChangeError(err)
		}
		limit := gate.RequestOf(ctx).Op.Timeout
		if _, given := ctx.Deadline(); given {
			limit = wire.MaxWait + wire.WaitSlack
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		resp, err = next(ctx, req)
		switch namespace := e.gate.NamespaceToSuggest(ctx); {
		case namespace == "":
		case err != nil:
			err = suggestInError(namespace, err)
		default:
			suggestInResponse(namespace, resp.Any())
		}
		return resp, err
	}
}

func (e *edge) nameLeader(resp connect.AnyResponse, err error) {
	addr := e.cluster.LeaderAddr()
	if addr == "" {
		return
	}
	if ce, ok := err.(*connect.Error); ok {
		ce.Meta().Set(leaderHeader, addr)
	} else if err == nil && resp != nil {
		resp.Header().Set(leaderHeader, addr)
	}
}

// WrapStreamingClient does nothing: the server makes no calls.
func (e *edge) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler turns a panic into an error, names the leader, and ends the stream when its caller loses
// its credential or its permission.
func (e *edge) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) (err error) {
		begun := time.Now()
		defer func() {
			if v := recover(); v != nil {
				err = e.recovered(conn.Spec().Procedure, v)
			}
			e.counted(conn.Spec().Procedure, begun, err)
		}()
		if addr := e.cluster.LeaderAddr(); addr != "" {
			conn.ResponseHeader().Set(leaderHeader, addr)
		}
		conn.ResponseHeader().Set("X-Accel-Buffering", "no") // nginx would hold back the messages
		ctx, stop := e.gate.Follow(ctx)
		defer stop()
		req := gate.RequestOf(ctx)
		if err = next(ctx, checkedConn{conn, e.gate, req}); err != nil && req.Revocation() != nil {
			f := wire.Describe(req.Revocation())
			f.Definite = !req.Op.Duplex // earlier messages of the client may have taken effect
			return f.ConnectError()
		}
		return err
	}
}

func (e *edge) recovered(procedure string, v any) error {
	if v == http.ErrAbortHandler { //nolint:errorlint // net/http compares it so
		panic(v)
	}
	if lost, ok := v.(fsm.Lost); ok { // see fsm.CatchLost
		return wire.ChangeError(lost.Err)
	}
	e.log.Error("panic in handler", "procedure", procedure, "panic", v, "stack", string(debug.Stack()))
	return wire.ChangeError(&wire.PanicError{Value: v})
}

// checkedConn refuses messages that did not decode, and checks the caller before each message.
type checkedConn struct {
	connect.StreamingHandlerConn
	gate *gate.Gate
	req  *gate.Request
}

func (c checkedConn) recheck() error { return c.gate.RecheckRequest(c.req) }

// Send sends a message, unless the caller may no longer receive it.
func (c checkedConn) Send(message any) error {
	if err := c.recheck(); err != nil {
		return err
	}
	return c.StreamingHandlerConn.Send(message)
}

// Receive gives the next message of the client.
func (c checkedConn) Receive(message any) error {
	if err := c.StreamingHandlerConn.Receive(message); err != nil {
		return err
	}
	if err := wire.DecodeFault(message); err != nil {
		return wire.ChangeError(err)
	}
	return c.recheck()
}
