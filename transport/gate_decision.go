package transport

import (
	"context"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// errNoClusterKey refuses an operation that manages access on a node without a cluster key.
var errNoClusterKey = &fsm.Rejection{Code: fsm.Conflict, Message: "access control needs a cluster key, and this node has none; " +
	"create one with `pawl init DIR`, and restart every node with --keys DIR"}

var (
	workOnQueue = needs(access.TaskWork)
	readResult  = needs(access.ExecutionRead, access.ExecutionStart)
)

// applies reports whether the access mode checks a requirement at all.
func (q *requirement) applies(rs *access.Rules) bool { return rs.Enforced || q.managesAccess }

// evaluate checks a requirement in the access mode of the rules. In the open mode it allows a call that the bindings
// do not cover, and adds it to the access report.
func (g *gate) evaluate(req *request, rs *access.Rules, q *requirement, name string) error {
	switch {
	case q.managesAccess && !g.hasKey():
		return errNoClusterKey
	case req.isAnonymous() && q.applies(rs):
		return &unauthenticatedError{cause: errNoCredential}
	case req.isAnonymous():
		return nil
	}
	missing := q.missing(rs, req.caller, name)
	switch {
	case missing == "":
		return nil
	case slices.Contains(q.anyOf, access.ExecutionStart) && g.coversJob(rs.Patterns(req.caller, access.ExecutionStart), name):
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
func (g *gate) checkCall(req *request, rs *access.Rules) error {
	if err := g.checkCredential(req, rs); err != nil {
		return err
	}
	if err := g.evaluate(req, rs, &req.op.requirement, ""); err != nil {
		return err
	}
	if queues := req.queues.Load(); queues != nil {
		return g.checkQueues(req, rs, *queues)
	}
	return nil
}

func (g *gate) checkQueues(req *request, rs *access.Rules, queues []fsm.Queue) error {
	for _, q := range queues {
		if err := g.evaluate(req, rs, &workOnQueue, string(q)); err != nil {
			return err
		}
	}
	return nil
}

// decide runs a check with the current access rules, records a refusal, and returns the state that it used. Before
// the first denial of a call it catches up once, because another node may have just granted the permission.
func (g *gate) decide(ctx context.Context, req *request, check func(*access.Rules) error) (accessState, error) {
	for {
		state := g.current()
		if err := g.recheckAt(ctx, req, state.rules); err != nil {
			return state, err
		}
		err := check(state.rules)
		if err == nil {
			return state, nil
		}
		if !isDenied(err) || req.caughtUp.Swap(true) || g.catchUp(ctx) != nil {
			return state, g.refused(req, err)
		}
	}
}

// recheck returns an error if an admitted call may no longer continue.
func (g *gate) recheck(ctx context.Context) error {
	if !g.hasKey() {
		return nil
	}
	return g.recheckAt(ctx, requestOf(ctx), g.current().rules)
}

// recheckRequest is recheck for a known request. It is cheap enough for each message of a stream.
func (g *gate) recheckRequest(req *request) error { return g.recheckAt(req, req, g.current().rules) }

// recheckAt is recheck for the given rules. While the rules are unchanged, it only compares a pointer.
func (g *gate) recheckAt(ctx context.Context, req *request, rs *access.Rules) error {
	if req.checked.Load() == rs {
		return nil
	}
	return g.revalidate(ctx, req, rs)
}

// revalidate repeats the checks of admission. A refusal is final for the call, and is recorded once.
func (g *gate) revalidate(ctx context.Context, req *request, rs *access.Rules) error {
	if err := req.revocation(); err != nil || !req.admitted {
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
	return req.revocation()
}

// allows reports whether the caller has a permission in the current mode. name is a definition, event or
// queue, or "" for any. It records nothing, so use it to choose the content of a response.
func (g *gate) allows(ctx context.Context, permission access.Permission, name string) bool {
	if !g.hasKey() {
		return !isProtected(permission)
	}
	// The order matters: rules that are loaded after the first check are usable too.
	req, usable := requestOf(ctx), g.isUsable(g.current().rules)
	rs := g.current().rules
	return req.isRoot() || usable && (!rs.Enforced && !isProtected(permission) || isBound(rs, req.caller, permission, name))
}

// isProtected reports whether only a binding gives a permission, even in the open mode.
func isProtected(permission access.Permission) bool {
	return permission == access.AccessManage || permission == access.AuditRead
}

// require refuses a caller that lacks a permission in the current mode.
func (g *gate) require(ctx context.Context, permission access.Permission, name string) error {
	return g.requireAny(ctx, &requirement{anyOf: []access.Permission{permission}, managesAccess: isProtected(permission)}, name)
}

func (g *gate) requireAny(ctx context.Context, q *requirement, name string) error {
	if !g.hasKey() && !q.managesAccess {
		return nil
	}
	req := requestOf(ctx)
	_, err := g.decide(ctx, req, func(rs *access.Rules) error { return g.evaluate(req, rs, q, name) })
	return err
}

// requireResult refuses a caller that may not see the status and output of an execution. It needs
// access.ExecutionRead, or the right to start the definition. An empty definition means that it is unknown.
func (g *gate) requireResult(ctx context.Context, definition string) error {
	if definition == "" {
		return g.require(ctx, access.ExecutionRead, "")
	}
	return g.requireAny(ctx, &readResult, definition)
}

// dependsOnDefinition reports whether requireResult needs the name of the definition for this caller.
func (g *gate) dependsOnDefinition(ctx context.Context) bool {
	req := requestOf(ctx)
	return !req.isAnonymous() && !g.current().rules.Allows(req.caller, access.ExecutionRead)
}

// requireTask refuses a caller that may not read a task. It needs access.ExecutionRead, or access.TaskWork
// for the task's queue. A task that v does not have passes.
func (g *gate) requireTask(ctx context.Context, v fsm.View, id fsm.TaskID) error {
	if !g.hasKey() {
		return nil
	}
	req := requestOf(ctx)
	_, err := g.decide(ctx, req, func(rs *access.Rules) error {
		if _, exists := v.Step(id); !exists || v.TaskAllowed(id, rs.Patterns(req.caller, access.TaskWork)) {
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

// held returns the patterns for which a caller has a permission in the access mode of the rules, as Rules.Patterns does.
func (g *gate) held(rs *access.Rules, c *access.Caller, permission access.Permission) []string {
	if !rs.Enforced && !isProtected(permission) {
		return []string{access.Everything}
	}
	return rs.Patterns(c, permission)
}

// procedureRows holds the rows of all RPCs that need a permission.
var procedureRows = func() (list []operation) {
	for _, op := range operationTable() {
		if op.name[0] == '/' && len(op.anyOf) > 0 {
			list = append(list, op)
		}
	}
	return list
}()

// deniedProcedures returns the RPCs that a caller may not use in the access mode of the rules, each with the missing permission.
func (g *gate) deniedProcedures(rs *access.Rules, c *access.Caller) map[string]string {
	denied := map[string]string{}
	for i := range procedureRows {
		op := &procedureRows[i]
		if missing := op.missing(rs, c, ""); missing != "" && op.applies(rs) {
			denied[op.name] = string(missing)
		}
	}
	return denied
}
