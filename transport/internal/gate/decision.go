package gate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// ErrNoClusterKey refuses an operation that manages access on a node without a cluster key.
var ErrNoClusterKey = &fsm.Rejection{Code: fsm.Conflict, Message: "access control needs a cluster key, and this node has none; " +
	"create one with `pawl init DIR`, and restart every node with --keys DIR"}

var (
	workOnQueue = needs(access.TaskWork)
	readResult  = needs(access.ExecutionRead, access.ExecutionStart)
)

// applies reports whether the access mode checks a requirement at all.
func (q *requirement) applies(rs *access.Rules) bool { return rs.Enforced || q.ManagesAccess }

// evaluate checks a requirement in the access mode of the rules. In the open mode it allows a call that the bindings
// do not cover, and adds it to the access report.
func (g *Gate) evaluate(req *Request, rs *access.Rules, q *requirement, name string) error {
	switch {
	case q.ManagesAccess && !g.HasKey():
		return ErrNoClusterKey
	case req.IsAnonymous() && q.applies(rs):
		return &wire.UnauthenticatedError{Cause: errNoCredential}
	case req.IsAnonymous():
		return nil
	}
	missing := q.missing(rs, req.caller, name)
	switch {
	case missing == "":
		return nil
	case slices.Contains(q.AnyOf, access.ExecutionStart) && g.coversJob(rs, rs.Patterns(req.caller, access.ExecutionStart), name):
		return nil
	case !q.applies(rs):
		g.findings.add(req, noPermission, missing)
		return nil
	case !missing.TakesPatterns():
		name = "" // the caller may not be allowed to know it
	}
	return rs.Deny(req.caller, missing, name)
}

// checkCall checks everything that a call depends on while it lasts: its credential, the requirement of its
// operation, and its queues.
func (g *Gate) checkCall(req *Request, rs *access.Rules) error {
	if err := cmp.Or(g.checkCredential(req, rs), g.checkNamespace(req)); err != nil {
		return err
	}
	if err := g.evaluate(req, rs, &req.Op.requirement, ""); err != nil {
		return err
	}
	if queues := req.queues.Load(); queues != nil {
		return g.checkQueues(req, rs, *queues)
	}
	return nil
}

func (g *Gate) checkQueues(req *Request, rs *access.Rules, queues []fsm.Queue) error {
	for _, q := range queues {
		if err := g.evaluate(req, rs, &workOnQueue, string(q)); err != nil {
			return err
		}
	}
	return nil
}

// decide runs a check with the current access rules, records a refusal, and returns the state that it used. Before
// the first denial of a call it catches up once, because another node may have just granted the permission.
func (g *Gate) decide(ctx context.Context, req *Request, check func(*access.Rules) error) (accessState, error) {
	for {
		state := g.stateOf(req)
		if err := g.recheckAt(ctx, req, state.rules); err != nil {
			return state, err
		}
		err := check(state.rules)
		if err == nil {
			return state, nil
		}
		if !wire.IsDenied(err) || req.caughtUp.Swap(true) || g.catchUp(ctx) != nil {
			return state, g.refused(req, err)
		}
	}
}

// Recheck returns an error if an admitted call may no longer continue.
func (g *Gate) Recheck(ctx context.Context) error {
	req, ok := ctx.Value(requestKey{}).(*Request)
	if !ok || !g.canBeRevoked(req) {
		return nil
	}
	return g.recheckAt(ctx, req, g.stateOf(req).rules)
}

// RecheckRequest is Recheck for a known request. It is cheap enough for each message of a stream.
func (g *Gate) RecheckRequest(req *Request) error { return g.recheckAt(req, req, g.stateOf(req).rules) }

// recheckAt is Recheck for the given rules. While the rules are unchanged, it only compares a pointer.
func (g *Gate) recheckAt(ctx context.Context, req *Request, rs *access.Rules) error {
	if req.checked.Load() == rs {
		return nil
	}
	return g.revalidate(ctx, req, rs)
}

// revalidate repeats the checks of admission. A refusal is final for the call, and is recorded once.
func (g *Gate) revalidate(ctx context.Context, req *Request, rs *access.Rules) error {
	if err := req.Revocation(); err != nil || !req.admitted {
		return err
	}
	err := g.checkCall(req, rs)
	if err == nil && req.jwt != "" && req.checked.Load() != rs { // the provider may have changed
		if err = g.reverifyJWT(ctx, rs, req); err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if err == nil {
		req.checked.Store(rs)
		return nil
	}
	refusal := err // only this branch allocates
	req.checked.Store(nil)
	if req.revoked.CompareAndSwap(nil, &refusal) {
		return g.refused(req, err)
	}
	return req.Revocation()
}

// Allows reports whether the caller has a permission in the current mode. name is a definition, event or
// queue, or "" for any. It records nothing, so use it to choose the content of a response.
func (g *Gate) Allows(ctx context.Context, permission access.Permission, name string) bool {
	if !g.HasKey() {
		return !isProtected(permission)
	}
	// The order matters: rules that are loaded after the first check are usable too.
	req, usable := RequestOf(ctx), g.isUsable(g.current().rules)
	rs := g.stateOf(req).rules
	return req.isRoot() || usable && (!rs.Enforced && !isProtected(permission) || isBound(rs, req.caller, permission, name))
}

// isProtected reports whether only a binding gives a permission, even in the open mode.
func isProtected(permission access.Permission) bool {
	return permission == access.AccessManage || permission == access.AuditRead
}

// Require refuses a caller that lacks a permission in the current mode.
func (g *Gate) Require(ctx context.Context, permission access.Permission, name string) error {
	return g.requireAny(ctx, &requirement{AnyOf: []access.Permission{permission}, ManagesAccess: isProtected(permission)}, name)
}

func (g *Gate) requireAny(ctx context.Context, q *requirement, name string) error {
	if !g.HasKey() && !q.ManagesAccess {
		return nil
	}
	req := RequestOf(ctx)
	_, err := g.decide(ctx, req, func(rs *access.Rules) error { return g.evaluate(req, rs, q, name) })
	return err
}

// RequireResult refuses a caller that may not see the status and output of an execution. It needs
// access.ExecutionRead, or the right to start the definition. An empty definition means that it is unknown.
func (g *Gate) RequireResult(ctx context.Context, definition string) error {
	if definition == "" {
		return g.Require(ctx, access.ExecutionRead, "")
	}
	return g.requireAny(ctx, &readResult, definition)
}

// DependsOnDefinition reports whether RequireResult needs the name of the definition for this caller.
func (g *Gate) DependsOnDefinition(ctx context.Context) bool {
	req := RequestOf(ctx)
	return !req.IsAnonymous() && !g.stateOf(req).rules.Allows(req.caller, access.ExecutionRead)
}

// RequireTask refuses a caller that may not read a task. It needs access.ExecutionRead, or access.TaskWork
// for the task's queue. A task that v does not have passes.
func (g *Gate) RequireTask(ctx context.Context, v fsm.View, id fsm.TaskID) error {
	if !g.HasKey() {
		return nil
	}
	req := RequestOf(ctx)
	_, err := g.decide(ctx, req, func(rs *access.Rules) error {
		if _, exists := v.Step(id); !exists || v.TaskAllowed(id, rs.QueuePatterns(req.caller)) {
			return nil
		}
		q := needs(access.ExecutionRead)
		if err := g.evaluate(req, rs, &q, ""); err != nil {
			return fmt.Errorf("task %s is not in a queue that the caller may work on, and %w", id, err)
		}
		return nil
	})
	return err
}

// HeldPatterns returns the patterns for which a caller has a permission in the access mode of the rules, as Rules.Patterns does.
func (g *Gate) HeldPatterns(rs *access.Rules, c *access.Caller, permission access.Permission) []string {
	if !rs.Enforced && !isProtected(permission) {
		return []string{access.Everything}
	}
	return rs.Patterns(c, permission)
}

// procedureRows holds the rows of all RPCs that need a permission.
var procedureRows = func() (list []Operation) {
	for _, op := range Operations() {
		if op.Name[0] == '/' && len(op.AnyOf) > 0 {
			list = append(list, op)
		}
	}
	return list
}()

// DeniedProcedures returns the RPCs that a caller may not use in the access mode of the rules, each with the missing permission.
func (g *Gate) DeniedProcedures(rs *access.Rules, c *access.Caller) map[string]string {
	denied := map[string]string{}
	for i := range procedureRows {
		op := &procedureRows[i]
		own := rs
		if op.Reach == InCluster {
			own = rs.In(fsm.DefaultNamespace)
		}
		if missing := op.missing(own, c, ""); missing != "" && op.applies(rs) {
			denied[op.Name] = string(missing)
		}
	}
	return denied
}

// RequireQueue refuses a caller that may not work on a queue.
func (g *Gate) RequireQueue(ctx context.Context, queue fsm.Queue) error {
	req := RequestOf(ctx)
	_, err := g.decide(ctx, req, func(rs *access.Rules) error { return g.evaluate(req, rs, &workOnQueue, string(queue)) })
	return err
}

// ExplainPermission names the binding that allows a call, or returns the text of the refusal.
func (g *Gate) ExplainPermission(rs *access.Rules, c *access.Caller, permission access.Permission, name string) *apiv1.CanResponse {
	if c.Subject == access.Root {
		return &apiv1.CanResponse{Allowed: true, Reason: "the holder of the cluster key has every permission"}
	}
	refusal := &apiv1.CanResponse{Reason: wire.ValidText(rs.Deny(c, permission, name).Error())}
	if permission == access.TaskWork && !isBound(rs, c, permission, name) { // a matching build pattern is not sufficient
		return refusal
	}
	roles := slices.Concat(access.BuiltInRoles(), rs.Roles)
	for _, b := range BindingsOf(rs, c) {
		grants := isBound(rs, c, permission, "") && slices.ContainsFunc(roles, func(r access.Role) bool { return r.Name == b.Role && slices.Contains(r.Permissions, permission) })
		matches := name == "" || len(b.Patterns) == 0 || access.MatchAny(b.Patterns, name) || permission == access.ExecutionStart && g.coversJob(rs, b.Patterns, name)
		if !grants || !matches {
			continue
		}
		reason := string(b.Subject) + " has the role " + b.Role
		if len(b.Patterns) > 0 {
			reason += " for " + strings.Join(b.Patterns, ", ")
		}
		return &apiv1.CanResponse{Allowed: true, Reason: reason}
	}
	if rs.Namespace.Number != fsm.DefaultNamespace && isBound(rs, c, permission, name) {
		return &apiv1.CanResponse{Allowed: true, Reason: string(c.Subject) + " has a role on the cluster"}
	}
	return refusal
}

// BindingsOf returns the bindings of a caller's subject and groups.
func BindingsOf(rs *access.Rules, c *access.Caller) (bindings []access.Binding) {
	for _, b := range rs.Bindings {
		if b.Subject == c.Subject.Relative(rs.Namespace.Name) || slices.Contains(c.Groups, b.Subject) {
			bindings = append(bindings, b)
		}
	}
	return bindings
}
