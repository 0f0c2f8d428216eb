package gate

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// MaxReconsiderations bounds how often one proposal is decided again. Each time needs another change of
	// the rules between the decision and the commit.
	MaxReconsiderations = 8
	// recordTimeout bounds the attempt to audit an operation that may continue without its record.
	recordTimeout = 3 * time.Second
)

// errRulesUnsettled is retried like any other busy rejection.
var errRulesUnsettled = &fsm.Rejection{Code: fsm.Busy, Message: "the permissions keep changing; try again shortly"}

// Proposal is a change that a handler asks for.
type Proposal struct {
	ID     fsm.RequestID
	Reason string // for the intervention, if the body has no reason of its own
	Body   fsm.Body
	// Internal marks a change on the cluster's own authority, such as the return of an undelivered lease. It is
	// neither authorised nor stamped.
	Internal bool
	// Trace is the context from the request's message. Streamed means that the HTTP headers belong to a stream of
	// unrelated requests, so they are no substitute for it.
	Trace    TraceHeaders
	Streamed bool
}

// unstamped is the only constructor of commands in the transport packages.
func (p Proposal) unstamped() *fsm.Command {
	return &fsm.Command{RequestID: p.ID, Reason: p.Reason, Body: p.Body}
}

// ValidateBody checks the shape and the size of a command. It neither authorises nor proposes it.
func ValidateBody(body fsm.Body) error { return fsm.Validate(Proposal{Body: body}.unstamped()) }

// Command authorises a proposal for the caller, and returns its stamped and validated command.
func (g *Gate) Command(ctx context.Context, p Proposal) (*fsm.Command, error) {
	c := p.unstamped()
	c.Stamp.Namespace = NamespaceOf(ctx)
	c.Caller = g.traceCaller(ctx, p)
	if !p.Internal {
		req := RequestOf(ctx)
		if err := g.Stamp(ctx, req, c); err != nil {
			return nil, err
		}
		if _, start := p.Body.(*fsm.StartExecution); start {
			if err := g.limit(req, g.limiters.starts, "starts"); err != nil {
				return nil, err
			}
		}
	}
	if err := g.CheckVersion(ctx, p.Body); err != nil {
		return nil, err
	}
	return c, fsm.Validate(c)
}

// Authorize refuses a command that the caller may not propose. It is for dry runs, and for checks that must
// precede expensive work.
func (g *Gate) Authorize(ctx context.Context, body fsm.Body) error {
	req := RequestOf(ctx)
	_, err := g.decide(ctx, req, func(rs *access.Rules) error { return g.checkCommand(req, rs, body) })
	return err
}

// Stamp authorises a command, and records the decision in it for the state machine to verify.
func (g *Gate) Stamp(ctx context.Context, req *Request, c *fsm.Command) error {
	if err := g.AwaitRules(ctx); err != nil { // the key holder is admitted earlier
		return err
	}
	state, err := g.decide(ctx, req, func(rs *access.Rules) error { return g.checkCommand(req, rs, c.Body) })
	if err == nil {
		g.applyStamp(req, state, c)
	}
	return err
}

func (g *Gate) applyStamp(req *Request, state accessState, c *fsm.Command) {
	if !g.HasKey() || state.version < fsm.AccessControl {
		return
	}
	c.Stamp = fsm.AccessStamp{Namespace: req.namespace, RulesAt: state.rules.Revision, Credential: req.caller.Token}
	if state.rules.Enforced && fsm.IsWorkerReport(c.Body) {
		c.Stamp.Queues = req.taskPatterns(state.rules)
	}
	if !fsm.NeedsPrincipal(c.Body) {
		return
	}
	c.Principal = wire.Truncate(string(req.caller.Subject), fsm.MaxName)
	if _, start := c.Body.(*fsm.StartExecution); !start { // a start has no audit record
		c.Stamp.Operation, c.Stamp.Source = req.Op.Name, req.source()
	}
}

// taskScope holds the value of Stamp.Queues for one caller under one revision of the access rules.
type taskScope struct {
	rules    *access.Rules
	patterns []string
}

// taskPatterns returns the patterns of the tasks that the caller may update, or nil for all tasks. The caller
// has passed the requirement updateTask, so a restricted list is never empty.
func (r *Request) taskPatterns(rs *access.Rules) []string {
	if scope := r.taskScope.Load(); scope != nil && scope.rules == rs {
		return scope.patterns
	}
	scope := &taskScope{rules: rs}
	if !rs.Allows(r.caller, access.ExecutionOperate) {
		scope.patterns = rs.QueuePatterns(r.caller)
		if rs.Allows(r.caller, access.ExecutionSignal) {
			scope.patterns = append(scope.patterns, fsm.WaitingTasks)
		}
	}
	r.taskScope.Store(scope)
	return scope.patterns
}

// Propose proposes a command from the method Command. If the access rules change before the commit, it decides
// the command again, so callers never see fsm.Reconsider.
func (g *Gate) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	out, err := g.proposer.Propose(ctx, c)
	if q, _ := commandRequirement(c.Body); err == nil && out.Result.Rejection == nil && q != nil && q.ManagesAccess {
		// A follower can get the outcome from the leader before it has applied the entry. Its own rules must
		// include an access change that it acknowledges.
		applied, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		_, _ = g.views.AtLeast(applied, out.Position) // The change is committed even if the wait fails.
	}
	if r := out.Result.Rejection; r != nil { // Interceptors do not see /call, /mcp and the REST routes.
		if namespace := g.NamespaceToSuggest(ctx); namespace != "" {
			scoped := *r // The state machine's rejection is shared.
			text := wire.AdviseIn(namespace, advice.Text{Words: r.Message, Commands: r.Advice})
			scoped.Message, scoped.Advice, scoped.Conductor = text.Words, text.Commands, wire.SuggestIn(namespace, r.Conductor)
			out.Result.Rejection = &scoped
		}
	}
	return out, err
}

// ProposeAsync is Propose without waiting. It calls done exactly once, possibly before it returns.
func (g *Gate) ProposeAsync(ctx context.Context, c *fsm.Command, done func(fsm.Outcome, error)) {
	if report, ok := c.Body.(*fsm.AdvanceFunction); ok {
		g.proposeAdvance(ctx, c, report, done)
		return
	}
	g.proposer.ProposeAsync(ctx, c, done)
}

// inBackground runs work in a goroutine that may outlive the call. It fails on a stopped server.
func (g *Gate) inBackground(ctx context.Context, work func(context.Context)) error {
	started := g.jobs.Start(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wire.DefaultDeadline)
		defer cancel()
		work(ctx)
	})
	if !started {
		return wire.ErrDraining
	}
	return nil
}

// Detach runs work in a goroutine that may outlive the call. On a stopped server, it passes an error to fail instead.
func (g *Gate) Detach(ctx context.Context, fail func(fsm.Outcome, error), work func(context.Context)) {
	if err := g.inBackground(ctx, work); err != nil {
		fail(fsm.Outcome{}, err)
	}
}

func rejectsStamp(r *fsm.Rejection) bool { return r.Code == fsm.Reconsider || r.Code == fsm.Forbidden }

// restamp authorises a command with an outdated stamp again. It returns nil after fsm.Forbidden, which is final.
func (g *Gate) restamp(ctx context.Context, c *fsm.Command, rejected fsm.Outcome) (*fsm.Command, error) {
	if rejected.Result.Rejection.Code == fsm.Forbidden {
		return nil, nil
	}
	if _, err := g.views.AtLeast(ctx, rejected.Position); err != nil {
		return nil, ErrRulesUnknown
	}
	again := *c // a proposed command is immutable
	return &again, g.Stamp(ctx, RequestOf(ctx), &again)
}

// convertStampRejection replaces fsm.Forbidden and fsm.Reconsider, which clients must not see.
func (g *Gate) convertStampRejection(ctx context.Context, out fsm.Outcome) (fsm.Outcome, error) {
	switch r := out.Result.Rejection; {
	case r == nil:
	case r.Code == fsm.Forbidden && r.Field == fsm.SendField:
		req := RequestOf(ctx)
		return fsm.Outcome{}, g.refused(req, fmt.Errorf("%s: %w", r.Message, g.stateOf(req).rules.Deny(req.caller, access.ExecutionSignal, "")))
	case r.Code == fsm.Forbidden:
		req := RequestOf(ctx)
		return fsm.Outcome{}, g.refused(req, forbiddenTask(g.stateOf(req).rules, req.caller, r.Task))
	case r.Code == fsm.Reconsider:
		out.Result.Rejection = errRulesUnsettled
	}
	return out, nil
}

// forbiddenTask explains why a caller may not update a task. It does not name the task's queue.
func forbiddenTask(rs *access.Rules, c *access.Caller, id fsm.TaskID) error {
	permission := access.TaskWork
	if rs.AllowsAll(c, access.TaskWork) { // the task is not for workers
		permission = access.ExecutionSignal
		if rs.Allows(c, access.ExecutionSignal) {
			permission = access.ExecutionOperate
		}
	}
	return fmt.Errorf("cannot update task %s: %w", id, rs.Deny(c, permission, ""))
}

// Record commits the audit record of an operation that has no command of its own. The commit also proves
// that the caller's permission is current.
//
// The record needs a quorum. If it fails for that or a similar reason, the key holder may continue, and so
// may anybody in the open mode, because a backup of a broken cluster must remain possible.
func (g *Gate) Record(ctx context.Context, action, target string) error {
	req := RequestOf(ctx)
	if state := g.current(); !g.HasKey() || g.isUsable(state.rules) && !state.rules.KeyRequired {
		return nil // the cluster has no audit log yet
	}
	attempt, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	c, err := g.Command(attempt, Proposal{Body: &fsm.RecordOperation{Action: action, Target: target}})
	if err == nil {
		_, err = wire.RejectionAsError(g.Propose(attempt, c))
	}
	switch {
	case err == nil || wire.IsDenied(err) || wire.IsUnauthenticated(err):
		return err
	case !req.isRoot() && g.current().rules.Enforced:
		return fmt.Errorf("%w: cannot write the audit record of this operation (%s); without a quorum, use the cluster key (--keys)",
			fsm.ErrNoLeader, wire.Describe(err).Message)
	}
	g.log.Warn("continuing without an audit record", "action", action, "subject", req.caller.Subject, "source", req.source(), "err", err)
	return nil
}

// LoginCommand proposes the token of a login for a caller that an identity provider has authenticated. A
// rejection is returned as the error.
func (g *Gate) LoginCommand(ctx context.Context, caller *access.Caller, r *http.Request, body fsm.Body) (fsm.Outcome, error) {
	issue, ok := body.(*fsm.IssueToken)
	switch {
	case !g.HasKey():
		return fsm.Outcome{}, ErrNoClusterKey
	case !ok || !issue.Token.IsLogin() || issue.Token.Subject != caller.Subject:
		return fsm.Outcome{}, fmt.Errorf("a login may not propose this %T", body)
	}
	req := &Request{Context: ctx, Op: RequestOf(r.Context()).Op, remoteAddr: r.RemoteAddr, caller: caller, isLogin: true}
	c, err := g.Command(req, Proposal{Body: body})
	if err != nil {
		return fsm.Outcome{}, err
	}
	return wire.RejectionAsError(g.Propose(req, c))
}

// TraceHeaders is a W3C trace context as a client has sent it.
type TraceHeaders struct{ Parent, State string }

// traceCaller returns the trace context for a proposal's command, or nil. The context in the request's message
// takes precedence over the HTTP headers.
func (g *Gate) traceCaller(ctx context.Context, p Proposal) *fsm.SpanContext {
	if !fsm.AcceptsTrace(p.Body) {
		return nil
	}
	trace, req := p.Trace, RequestOf(ctx)
	if parents := req.header["Traceparent"]; trace.Parent == "" && !p.Streamed && len(parents) == 1 {
		trace = TraceHeaders{parents[0], strings.Join(req.header["Tracestate"], ",")}
	}
	if trace.Parent == "" || g.parseTrace == nil {
		return nil
	}
	return g.parseTrace(trace.Parent, trace.State)
}

// CheckVersion refuses a command that a node of an earlier version could not read.
func (g *Gate) CheckVersion(ctx context.Context, body fsm.Body) error {
	if c, ok := body.(*fsm.AdvanceFunction); ok && len(c.Unhandled) > 0 { // a function must be able to fail during an upgrade
		if known, err := g.HasVersion(ctx, fsm.Interaction); err != nil {
			return err
		} else if !known {
			c.Unhandled = nil
		}
	}
	if c, ok := body.(*fsm.AdvanceFunction); ok && c.Rules != fsm.Rules06 && c.HasAnnotations() {
		if known, err := g.HasVersion(ctx, fsm.Repairs); err != nil {
			return err
		} else if !known {
			c.OmitAnnotations()
		}
	}
	if c, ok := body.(*fsm.FailTask); ok && c.Terminal && c.Neutral { // only forward-only functions use this combination
		if known, err := g.HasVersion(ctx, fsm.ForwardOnly); err != nil {
			return err
		} else if !known {
			c.Neutral = false
		}
	}
	feature := fsm.RequiredFeature(body)
	if ok, err := g.HasVersion(ctx, feature.Since); ok || err != nil {
		return err
	}
	return feature.Unavailable()
}

// HasVersion reports whether State has reached a version. Handlers call it only to omit an optional field.
func (g *Gate) HasVersion(ctx context.Context, needed fsm.Version) (bool, error) {
	if needed == fsm.Version1 || uint32(needed) <= g.knownVersion.Load() {
		return true, nil
	}
	v, _ := g.views.Stale()
	if v.Index() == 0 || v.Version() < needed {
		ctx, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
		defer cancel()
		var err error
		if v, err = g.views.Linearizable(ctx); err != nil {
			return false, err
		}
	}
	g.knownVersion.Store(uint32(v.Version()))
	return v.Version() >= needed, nil
}
