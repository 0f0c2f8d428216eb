package transport

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
)

const (
	// maxReconsiderations bounds how often one proposal is decided again. Each time needs another change of
	// the rules between the decision and the commit.
	maxReconsiderations = 8
	// recordTimeout bounds the attempt to audit an operation that may continue without its record.
	recordTimeout = 3 * time.Second
)

// errRulesUnsettled is retried like any other busy rejection.
var errRulesUnsettled = &fsm.Rejection{Code: fsm.Busy, Message: "the permissions keep changing; try again shortly"}

// proposal is a change that a handler asks for.
type proposal struct {
	id     fsm.RequestID
	reason string // for the intervention, if the body has no reason of its own
	body   fsm.Body
	// internal marks a change on the cluster's own authority, such as the return of an undelivered lease. It is
	// neither authorised nor stamped.
	internal bool
	// trace is the context from the request's message. streamed means that the HTTP headers belong to a stream of
	// unrelated requests, so they are no substitute for it.
	trace    traceHeaders
	streamed bool
}

// unstamped is the only constructor of commands in the transport packages.
func (p proposal) unstamped() *fsm.Command {
	return &fsm.Command{RequestID: p.id, Reason: p.reason, Body: p.body}
}

// validateBody checks the shape and the size of a command. It neither authorises nor proposes it.
func validateBody(body fsm.Body) error { return fsm.Validate(proposal{body: body}.unstamped()) }

// command authorises a proposal for the caller, and returns its stamped and validated command.
func (g *gate) command(ctx context.Context, p proposal) (*fsm.Command, error) {
	c := p.unstamped()
	c.Caller = g.traceCaller(ctx, p)
	if !p.internal {
		req := requestOf(ctx)
		if err := g.stamp(ctx, req, c); err != nil {
			return nil, err
		}
		if _, start := p.body.(*fsm.StartExecution); start {
			if err := g.limit(req, g.limiters.starts, "starts"); err != nil {
				return nil, err
			}
		}
	}
	if err := g.checkVersion(ctx, p.body); err != nil {
		return nil, err
	}
	return c, fsm.Validate(c)
}

// authorize refuses a command that the caller may not propose. It is for dry runs, and for checks that must
// precede expensive work.
func (g *gate) authorize(ctx context.Context, body fsm.Body) error {
	req := requestOf(ctx)
	_, err := g.decide(ctx, req, func(rs *access.Rules) error { return g.checkCommand(req, rs, body) })
	return err
}

// stamp authorises a command, and records the decision in it for the state machine to verify.
func (g *gate) stamp(ctx context.Context, req *request, c *fsm.Command) error {
	if err := g.awaitRules(ctx); err != nil { // the key holder is admitted earlier
		return err
	}
	state, err := g.decide(ctx, req, func(rs *access.Rules) error { return g.checkCommand(req, rs, c.Body) })
	if err == nil {
		g.applyStamp(req, state, c)
	}
	return err
}

func (g *gate) applyStamp(req *request, state accessState, c *fsm.Command) {
	if !g.hasKey() || state.version < fsm.AccessControl {
		return
	}
	c.Stamp = fsm.AccessStamp{RulesAt: state.rules.Revision, Credential: req.caller.Token}
	if state.rules.Enforced && fsm.IsWorkerReport(c.Body) {
		c.Stamp.Queues = req.taskPatterns(state.rules)
	}
	if !fsm.NeedsPrincipal(c.Body) {
		return
	}
	c.Principal = truncate(string(req.caller.Subject), fsm.MaxName)
	if _, start := c.Body.(*fsm.StartExecution); !start { // a start has no audit record
		c.Stamp.Operation, c.Stamp.Source = req.op.name, req.source()
	}
}

// taskScope holds the value of Stamp.Queues for one caller under one revision of the access rules.
type taskScope struct {
	rules    *access.Rules
	patterns []string
}

// taskPatterns returns the patterns of the tasks that the caller may update, or nil for all tasks. The caller
// has passed the requirement updateTask, so a restricted list is never empty.
func (r *request) taskPatterns(rs *access.Rules) []string {
	if scope := r.taskScope.Load(); scope != nil && scope.rules == rs {
		return scope.patterns
	}
	scope := &taskScope{rules: rs}
	if !rs.Allows(r.caller, access.ExecutionOperate) {
		scope.patterns = rs.Patterns(r.caller, access.TaskWork)
		if rs.Allows(r.caller, access.ExecutionSignal) {
			scope.patterns = append(scope.patterns, fsm.WaitingTasks)
		}
	}
	r.taskScope.Store(scope)
	return scope.patterns
}

// propose proposes a command from the method command. If the access rules change before the commit, it decides
// the command again, so callers never see fsm.Reconsider.
func (g *gate) propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	out, err := g.proposer.Propose(ctx, c)
	if q, _ := commandRequirement(c.Body); err == nil && out.Result.Rejection == nil && q != nil && q.managesAccess {
		// A follower can get the outcome from the leader before it has applied the entry. Its own rules must
		// include an access change that it acknowledges.
		applied, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		_, _ = g.views.AtLeast(applied, out.Position) // The change is committed even if the wait fails.
	}
	return out, err
}

// proposeAsync is propose without waiting. It calls done exactly once, possibly before it returns.
func (g *gate) proposeAsync(ctx context.Context, c *fsm.Command, done func(fsm.Outcome, error)) {
	if report, ok := c.Body.(*fsm.AdvanceFunction); ok {
		g.proposeAdvance(ctx, c, report, done)
		return
	}
	g.proposer.ProposeAsync(ctx, c, done)
}

// inBackground runs work in a goroutine that may outlive the call. It fails on a stopped server.
func (g *gate) inBackground(ctx context.Context, work func(context.Context)) error {
	started := g.jobs.start(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), defaultDeadline)
		defer cancel()
		work(ctx)
	})
	if !started {
		return errDraining
	}
	return nil
}

// detach is inBackground for callbacks: it passes the error to fail.
func (g *gate) detach(ctx context.Context, fail func(fsm.Outcome, error), work func(context.Context)) {
	if err := g.inBackground(ctx, work); err != nil {
		fail(fsm.Outcome{}, err)
	}
}

func rejectsStamp(r *fsm.Rejection) bool { return r.Code == fsm.Reconsider || r.Code == fsm.Forbidden }

// restamp authorises a command with an outdated stamp again. It returns nil after fsm.Forbidden, which is final.
func (g *gate) restamp(ctx context.Context, c *fsm.Command, rejected fsm.Outcome) (*fsm.Command, error) {
	if rejected.Result.Rejection.Code == fsm.Forbidden {
		return nil, nil
	}
	if _, err := g.views.AtLeast(ctx, rejected.Position); err != nil {
		return nil, errRulesUnknown
	}
	again := *c // a proposed command is immutable
	return &again, g.stamp(ctx, requestOf(ctx), &again)
}

// convertStampRejection replaces fsm.Forbidden and fsm.Reconsider, which clients must not see.
func (g *gate) convertStampRejection(ctx context.Context, out fsm.Outcome) (fsm.Outcome, error) {
	switch r := out.Result.Rejection; {
	case r == nil:
	case r.Code == fsm.Forbidden && r.Field == fsm.SendField:
		req := requestOf(ctx)
		return fsm.Outcome{}, g.refused(req, fmt.Errorf("%s: %w", r.Message, g.current().rules.Deny(req.caller, access.ExecutionSignal, "")))
	case r.Code == fsm.Forbidden:
		req := requestOf(ctx)
		return fsm.Outcome{}, g.refused(req, forbiddenTask(g.current().rules, req.caller, r.Task))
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

// record commits the audit record of an operation that has no command of its own. The commit also proves
// that the caller's permission is current.
//
// The record needs a quorum. If it fails for that or a similar reason, the key holder may continue, and so
// may anybody in the open mode, because a backup of a broken cluster must remain possible.
func (g *gate) record(ctx context.Context, action, target string) error {
	req := requestOf(ctx)
	if state := g.current(); !g.hasKey() || g.isUsable(state.rules) && !state.rules.KeyRequired {
		return nil // the cluster has no audit log yet
	}
	attempt, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	c, err := g.command(attempt, proposal{body: &fsm.RecordOperation{Action: action, Target: target}})
	if err == nil {
		_, err = refused(g.propose(attempt, c))
	}
	switch {
	case err == nil || isDenied(err) || isUnauthenticated(err):
		return err
	case !req.isRoot() && g.current().rules.Enforced:
		return fmt.Errorf("%w: cannot write the audit record of this operation (%s); without a quorum, use the cluster key (--keys)",
			fsm.ErrNoLeader, Describe(err).Message)
	}
	g.log.Warn("continuing without an audit record", "action", action, "subject", req.caller.Subject, "source", req.source(), "err", err)
	return nil
}

// loginCommand proposes the token of a login for a caller that an identity provider has authenticated. A
// rejection is returned as the error.
func (g *gate) loginCommand(ctx context.Context, caller *access.Caller, r *http.Request, body fsm.Body) (fsm.Outcome, error) {
	issue, ok := body.(*fsm.IssueToken)
	switch {
	case !g.hasKey():
		return fsm.Outcome{}, errNoClusterKey
	case !ok || !issue.Token.IsLogin() || issue.Token.Subject != caller.Subject:
		return fsm.Outcome{}, fmt.Errorf("a login may not propose this %T", body)
	}
	req := &request{Context: ctx, op: requestOf(r.Context()).op, remoteAddr: r.RemoteAddr, caller: caller, isLogin: true}
	c, err := g.command(req, proposal{body: body})
	if err != nil {
		return fsm.Outcome{}, err
	}
	return refused(g.propose(req, c))
}

// The requirements of commands.
var (
	startExecution   = needs(access.ExecutionStart)
	publishEvent     = needs(access.EventPublish)
	updateTask       = needs(access.TaskWork, access.ExecutionSignal, access.ExecutionOperate)
	signalExecution  = needs(access.ExecutionSignal)
	operateExecution = needs(access.ExecutionOperate)
	stopExecution    = needs(access.ExecutionOperate, access.ExecutionDelete) // deleting a running execution terminates it first
	deleteExecution  = needs(access.ExecutionDelete)
	writeDefinition  = needs(access.DefinitionWrite)
	writeSecret      = needs(access.SecretWrite)
	manageCluster    = needs(access.ClusterAdmin)
	manageAccounts   = managing(access.AccessManage)
	manageRules      = managing(access.ClusterAdmin)
)

// commandRequirement is the table of commands. It returns nil for a command that no caller may propose. name
// is the value that the caller's patterns must match.
func commandRequirement(body fsm.Body) (q *requirement, name string) {
	switch c := body.(type) {
	case *fsm.CompleteTask, *fsm.FailTask, *fsm.ProgressTask, *fsm.UpdateTask, *fsm.ExtendLeases, *fsm.ReturnLease, *fsm.AppendLogs,
		*fsm.AppendChunks, *fsm.AdvanceFunction, *fsm.CheckpointTask, *fsm.IssueCallback:
		return &updateTask, "" // the state machine checks the queue against the stamp
	case *fsm.StartExecution:
		return &startExecution, startedDefinition(c)
	case *fsm.RegisterFunction:
		return &registerFunction, def.FunctionQueue(c.Name, c.Version)
	case *fsm.SetStepDefaults:
		return &registerFunction, c.Name
	case *fsm.RegisterBuild:
		return &registerFunction, "" // checkBuild checks the names
	case *fsm.SetTriggers:
		return triggerRequirement(c.MayChange), c.Function
	case *fsm.PublishEvent:
		return &publishEvent, c.Event
	case *fsm.Signal, *fsm.PushMessage:
		return &signalExecution, ""
	case *fsm.PauseExecution, *fsm.ResumeExecution, *fsm.RestartExecution, *fsm.RetryExecution, *fsm.RerunExecution, *fsm.SkipTask,
		*fsm.JumpTo, *fsm.UpgradeExecution, *fsm.SetVariables, *fsm.ResetCallbacks, *fsm.Decide, *fsm.AssignTask, *fsm.EscalateTask,
		*fsm.PauseQueue, *fsm.ResumeQueue, *fsm.PauseDispatch, *fsm.PauseSchedule, *fsm.ResumeSchedule, *fsm.RunSchedule, *fsm.HoldSchedules,
		*fsm.CompensateExecution, *fsm.HoldKey, *fsm.SetEntity, *fsm.ResolveParked, *fsm.StartReplay:
		return &operateExecution, ""
	case *fsm.CancelExecution:
		if c.Tool != "" { // package mcpserver has checked that the caller started the execution
			return &startExecution, c.Tool
		}
		return &operateExecution, ""
	case *fsm.TerminateExecution:
		return &stopExecution, ""
	case *fsm.Bulk:
		if c.Verb == fsm.BulkDelete || c.Verb == fsm.BulkTerminateDelete {
			return &deleteExecution, ""
		}
		return &operateExecution, ""
	case *fsm.DeleteExecution, *fsm.SetRetention, *fsm.CutRetention, *fsm.DeleteEntity:
		return &deleteExecution, ""
	case *fsm.PutDefinition, *fsm.DeleteDefinition, *fsm.PutTaskType, *fsm.DeleteTaskType, *fsm.PutSchema, *fsm.DeleteSchema,
		*fsm.PutSchedule, *fsm.DeleteSchedule, *fsm.PutHandler, *fsm.DeleteHandler, *fsm.PutWebhook, *fsm.DeleteWebhook,
		*fsm.PutIntegration, *fsm.DeleteIntegration, *fsm.PutListener, *fsm.DeleteListener, *fsm.ForgetNotices, *fsm.PutPolicy,
		*fsm.DeletePolicy, *fsm.PromoteBuild, *fsm.DeleteBuild, *fsm.SetBuildWaker:
		return &writeDefinition, ""
	case *fsm.PutSecret, *fsm.DeleteSecret, *fsm.PutVariable, *fsm.DeleteVariable:
		return &writeSecret, ""
	case *fsm.SetStay:
		return &manageCluster, ""
	case *fsm.PutAccount, *fsm.DeleteAccount, *fsm.IssueToken, *fsm.RevokeTokens, *fsm.SetTokenStatus, *fsm.PutBinding, *fsm.DeleteBinding:
		return &manageAccounts, ""
	case *fsm.PutRole, *fsm.DeleteRole, *fsm.PutProvider, *fsm.DeleteProvider, *fsm.SetAccessMode, *fsm.SetAuditSink:
		return &manageRules, ""
	case *fsm.RecordOperation:
		return &anyCredential, "" // the operation's own row decides
	}
	return nil, ""
}

// startedDefinition returns the name of the definition that a start runs, with access.JobPrefix for a job.
func startedDefinition(c *fsm.StartExecution) string {
	if def.IsJob(c.Definition) {
		return access.JobPrefix + fsm.DefinitionName(c.Definition)
	}
	if len(c.Definition) > 0 {
		return cmp.Or(fsm.DefinitionName(c.Definition), c.Name)
	}
	return c.Name
}

// checkCommand checks the type and the fields of a command.
func (g *gate) checkCommand(req *request, rs *access.Rules, body fsm.Body) error {
	switch c := body.(type) {
	case *fsm.StartExecution:
		if len(c.Definition) > 0 && !def.IsJob(c.Definition) {
			if err := g.evaluate(req, rs, &writeDefinition, ""); err != nil {
				return fmt.Errorf("%w. A start with an inline definition needs it: register the definition, and start it by name", err)
			}
		}
	case *fsm.AdvanceFunction:
		if err := g.checkCalls(req, rs, c.Calls); err != nil {
			return err
		}
	case *fsm.RegisterBuild:
		if err := g.checkBuild(req, rs, c); err != nil {
			return err
		}
	case *fsm.IssueToken:
		if req.isLogin {
			return nil
		}
	case *fsm.RevokeTokens:
		if c.ID != 0 && *c == (fsm.RevokeTokens{ID: req.caller.Token}) { // a logout
			return nil
		}
	}
	q, name := commandRequirement(body)
	if q == nil {
		return fmt.Errorf("the command %T has no requirement in gate_command.go", body)
	}
	return g.evaluate(req, rs, q, name)
}
