package forward

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// exitRejected is the CLI's exit code for a request that the cluster has refused.
	exitRejected = 4
	// errorMessage is the value of the flag --error.
	errorMessage = "given up"
	// The operator of one seed in shellRatio uses the CLI, because a few processes cost more than the rest of a scenario.
	shellRatio = 7
)

// resolve sends the command of a resolution, and reports whether it was applied. During the faults, the operator
// sometimes plans to run a printed command a second time.
func (r *run) resolve(ctx context.Context, c resolution, result object) (applied bool) {
	if applied = r.submit(ctx, c, result); applied && c.printed != "" && !r.recovered && (r.routine != nil || !r.oneIn(3)) {
		r.postponed = append(r.postponed, func(ctx context.Context) {
			r.logf("for the second time:")
			r.covered["repeated advice"], c.repeated = true, true
			r.submit(ctx, c, result)
		})
	}
	return applied
}

// postpone plans to follow a piece of advice later, without asking "why" again.
func (r *run) postpone(ctx context.Context, o option) {
	if c, ok := r.identify(ctx, o); ok {
		r.postponed = append(r.postponed, func(ctx context.Context) {
			if r.read(ctx, c.x.Id) != nil && r.carryOut(ctx, c) {
				r.logf("that command was late")
				r.covered["late advice"] = true
			}
		})
	}
}

func (r *run) runPostponed(ctx context.Context) {
	due := r.postponed
	r.postponed = nil
	for _, command := range due {
		command(ctx)
	}
}

func (r *run) submit(ctx context.Context, c resolution, result object) (applied bool) {
	switch {
	case c.printed != "":
		applied = r.runPrinted(ctx, c, result)
	case c.action == retry:
		applied = r.try(ctx, "retry", c.x)
	default:
		applied = r.runOffered(ctx, c, result)
	}
	if applied && c.action == again && !c.isRefund() {
		r.commands[command{"again", c.statement.ID}]++
	}
	switch {
	case !applied || c.task == nil:
	case c.isRefund():
		r.covered["resolved refund"] = true
	case c.isRepeat():
		r.covered["resolved repeat"] = true
	case c.x.childOf(c.task) != "":
		r.covered["resolved child"] = true
	}
	return applied
}

// runPrinted runs a printed command, and checks that it has changed no other call than the one that its text meant.
func (r *run) runPrinted(ctx context.Context, c resolution, result object) (applied bool) {
	name, line := "retry", strings.NewReplacer(" JSON", " '"+encode(result)+"'", " MESSAGE", " '"+errorMessage+"'").Replace(c.printed)
	if c.action != retry {
		name = "resolve " + flagOf(c.action)
	}
	wasStale := c.task != nil && r.read(ctx, c.x.Id) != nil && c.x.round() != c.round
	var err error
	switch {
	case r.seed%shellRatio == 0:
		err = r.paste(ctx, line)
	case c.action == retry:
		err = r.execute(ctx, "retry", c.x)
	default: // advised has checked that the command has the remedy's execution and call.
		_, err = r.api.Resolve(ctx, c.request(c.Remedy.CallId, result))
	}
	// A second --not-happened for a child would free a key, so it needs a confirmation. The CLI reports that as a conflict.
	if e, ok := errors.AsType[*pawl.Error](err); ok && c.repeated && e.Field == "confirmed" {
		err = &pawl.Error{Code: "conflict", Message: e.Message}
	}
	if applied = r.accepted(name, "`"+line+"`", err); applied && c.task != nil && (wasStale || r.reachedNextRound(ctx, c)) {
		r.fail(violated("misdirected command", "`%s` was printed for %s, and has changed a later round", line, c.statement.ID))
	}
	return applied
}

// paste runs a line in a shell that has not selected the scenario's namespace.
func (r *run) paste(ctx context.Context, line string) error {
	switch output, code, err := r.namespace.group.Shell(ctx, line); {
	case err != nil:
		return err
	case code == exitRejected:
		return &pawl.Error{Code: "conflict", Message: strings.TrimSpace(output)}
	case code != 0:
		return violated("wrong advice", "the exit code is %d: %s", code, output)
	}
	r.covered["command in a shell"] = true
	return nil
}

func (c resolution) request(call string, result object) *apiv1.ResolveCallRequest {
	q := &apiv1.ResolveCallRequest{ExecutionId: c.x.Id, Call: call, Action: c.action}
	if result != nil {
		q.Result = encode(result)
	} else if c.action == giveError && c.printed != "" {
		q.Error = errorMessage
	}
	return q
}

// reachedNextRound reports whether a new round has made a call of the same name while the last command was in flight.
func (r *run) reachedNextRound(ctx context.Context, c resolution) bool {
	if r.read(ctx, c.x.Id) == nil || c.x.round() == c.round {
		return false
	}
	got, err := r.api.Inspect(ctx, &apiv1.InspectExecutionRequest{ExecutionId: c.x.Id})
	r.fail(err)
	resolved := last(got.GetInterventions(), func(i *apiv1.Intervention) bool { return strings.HasPrefix(i.Verb, "resolve") })
	return slices.ContainsFunc(c.x.tasks, func(t *apiv1.Task) bool {
		return t.Ref == c.task.Ref && t.Scheduled.AsTime().Before(resolved.GetTime().AsTime())
	})
}

var parkedActions = map[action]apiv1.ResolveParkedRequest_Action{
	again: apiv1.ResolveParkedRequest_RESUME, giveError: apiv1.ResolveParkedRequest_FAIL, giveResult: apiv1.ResolveParkedRequest_COMPLETE,
}

// runOffered resolves a call through the API, as a script does. It names the call by its id. The API for parked calls
// takes only a reference name, which identifies a call only in a function without rounds.
func (r *run) runOffered(ctx context.Context, c resolution, result object) (applied bool) {
	q := c.request(c.taskID, result)
	target := fmt.Sprint(q.Call, " ", q.Result)
	if a, ok := parkedActions[c.action]; ok && c.task.Parked && c.x.block.function().find(is("continue", "dun")) == nil {
		resp, err := r.namespace.client.Tasks().ResolveParked(ctx, &apiv1.ResolveParkedRequest{Action: a, ExecutionId: c.x.Id, Ref: c.task.Ref, Result: q.Result})
		return (err != nil || resp.Count > 0) && r.accepted("parked "+strings.ToLower(a.String()), target, err)
	}
	_, err := r.api.Resolve(ctx, q)
	return r.accepted("resolve "+flagOf(c.action), target, err)
}
