package gate

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport/conductor"
)

// Request is the context of one call: its operation, its caller, and the gate's latest decision. It
// implements context.Context, so attaching it costs a single allocation. The fields that are not atomic do
// not change after admission.
type Request struct {
	context.Context //nolint:containedctx // this type is the context
	Op              *Operation
	IsREST          bool
	Route           conductor.Match // if IsREST
	writer          http.ResponseWriter
	remoteAddr      string
	userAgent       string
	header          http.Header
	caller          *access.Caller
	// prefix is the /ns/NAME that the path had, or "". namespaceName is empty for the default namespace.
	prefix, namespaceName string
	namespace             fsm.Namespace
	// jwt is the caller's JWT, which is verified again when the access rules change.
	jwt string
	// isLogin marks a caller that an identity provider has just authenticated. It may be issued its token.
	isLogin bool
	// admitted is set once the caller has passed the requirement of an operation that is not public.
	admitted bool

	// checked holds the latest access rules under which the call may continue.
	checked atomic.Pointer[access.Rules]
	// revoked holds the reason why the call may not continue. It is set once.
	revoked atomic.Pointer[error]
	// queues are the queues on which the call is parked.
	queues atomic.Pointer[[]fsm.Queue]
	// taskScope caches the patterns for the stamps of task commands.
	taskScope atomic.Pointer[taskScope]
	// caughtUp is set once the call has used its one read round before a refusal.
	caughtUp atomic.Bool
	// reported has a bit for each kind of finding that the access report has counted for this call.
	reported atomic.Uint32
}

type requestKey struct{}

// anonymous is the caller of a request without a credential.
var anonymous = &access.Caller{Subject: access.Anonymous}

// NewRequest returns the context of an HTTP request. Its caller is anonymous until the gate admits it, and the router
// must set its operation first.
func NewRequest(w http.ResponseWriter, r *http.Request) Request {
	return Request{Context: r.Context(), writer: w, remoteAddr: r.RemoteAddr, userAgent: r.UserAgent(), header: r.Header, caller: anonymous}
}

// Value implements context.Context.
func (r *Request) Value(key any) any {
	if _, ok := key.(requestKey); ok {
		return r
	}
	return r.Context.Value(key)
}

// RequestOf returns the request of a context. The node's own background work has none, and gets an
// anonymous request that is not admitted: it can read, but proposes only as an anonymous caller would.
func RequestOf(ctx context.Context) *Request {
	if req, ok := ctx.Value(requestKey{}).(*Request); ok {
		return req
	}
	return &Request{Context: ctx, Op: &Unrouted, caller: anonymous}
}

// CallerOf returns the caller of a request, which is never nil.
func CallerOf(ctx context.Context) *access.Caller { return RequestOf(ctx).caller }

// source returns the IP address of the caller.
func (r *Request) source() string {
	if host, _, err := net.SplitHostPort(r.remoteAddr); err == nil {
		return host
	}
	return r.remoteAddr
}

// IsAdmitted reports whether the caller has passed the requirement of an operation that is not public.
func (r *Request) IsAdmitted() bool { return r.admitted }

// IsAnonymous reports whether the request has no accepted credential.
func (r *Request) IsAnonymous() bool { return r.caller.Subject == access.Anonymous }

func (r *Request) isRoot() bool { return r.caller.Subject == access.Root }

// Revocation returns the reason why an admitted call may not continue, or nil.
func (r *Request) Revocation() error {
	if err := r.revoked.Load(); err != nil {
		return *err
	}
	return nil
}
