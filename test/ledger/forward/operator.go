package forward

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// The commands of the random operator. The last word is the action, and an optional first word is the route.
var (
	retries   = []string{"retry", "bulk retry", "conductor retry", "conductor-bulk retry"}
	harmless  = []string{"retry-now", "conductor resetcallbacks", "decide", "pause", "bulk pause", "upgrade"}
	decisions = []string{"cancel", "final cancel", "forced cancel", "bulk cancel", "terminate", "bulk terminate", "conductor terminate"}
	forbidden = []string{"restart", "bulk restart", "conductor restart", "conductor-bulk restart", "rerun", "task rerun", "bulk rerun",
		"conductor rerun", "compensate", "selective compensate", "skip", "jump", "new-input upgrade"}
)

// operate tries random commands on an execution, whatever its state.
func (r *run) operate(ctx context.Context, id string) {
	x := r.read(ctx, id)
	if x == nil || x.Definition == "classic" {
		return
	}
	if r.oneIn(2) {
		r.tryForbidden(ctx, x)
	}
	switch {
	case x.Status == apiv1.Execution_PAUSED && r.oneIn(2):
		r.try(ctx, "resume", x)
	case r.operator == decisive && r.oneIn(4):
		r.decide(ctx, pick(r.random, decisions...), x)
	case r.oneIn(2):
		r.tryRemedy(ctx, x)
	case r.oneIn(2):
		r.try(ctx, pick(r.random, retries...), x)
	default:
		r.try(ctx, pick(r.random, harmless...), x)
	}
}

func (r *run) tryForbidden(ctx context.Context, x *execution) {
	name := pick(r.random, forbidden...)
	if x.Ended != nil && r.oneIn(4) {
		name = pick(r.random, retries...)
	}
	var refusal *pawl.Error
	switch err := r.execute(ctx, name, x); {
	case err == nil || errors.As(err, &refusal) && refusal.Plan != nil: // A plan only asks for confirmation.
		r.fail(violated("rewritten history", "%s of the %s execution %s was not refused", name, x.Status, x.Id))
	case isRefusal(err):
		r.fail(checkRefusal(x, err.Error()))
		r.covered["refused "+name] = true
	default:
		r.accepted(name, x.Id, err)
	}
}

func (r *run) decide(ctx context.Context, name string, x *execution) {
	if !r.try(ctx, name, x) || x.isRefund() { // Stopping a compensation only parks it.
		return
	}
	_, action := splitCommand(name)
	r.commands[command{action, x.block.function().ID}]++
	// A method may defer its cancellation until it has finished.
	if _, repeated := r.finalCancels[x.Id]; name == "final cancel" && !repeated && x.Entity == "" && r.read(ctx, x.Id) != nil {
		r.finalCancels[x.Id] = progress{x.tasks, len(r.requests)}
	}
}

func (r *run) try(ctx context.Context, name string, x *execution) bool {
	return r.accepted(name, x.Id, r.execute(ctx, name, x))
}

// accepted logs the outcome of a command, and reports whether it may have had an effect.
func (r *run) accepted(name, target string, err error) bool {
	r.logf("%s %s: error %v", name, target, err)
	if err == nil {
		r.covered[name] = true
	} else if !isRefusal(err) && !errors.Is(err, errNoAnswer) {
		r.fail(fmt.Errorf("%s %s: %w", name, target, err))
	}
	return !isRefusal(err)
}

// errNoAnswer is the error of a request to Conductor's API, or of one item of a bulk operation, during an election.
// The SDK retries all other requests.
var errNoAnswer = errors.New("the request has no definite answer")

func isRefusal(err error) bool {
	var e *pawl.Error
	return errors.As(err, &e) && slices.Contains([]string{"conflict", "busy", "not_found", "nothing_waits", "nothing_to_retry", "not_restartable", "not_migratable"}, e.Code)
}

func splitCommand(name string) (route, action string) {
	if route, action, found := strings.Cut(name, " "); found {
		return route, action
	}
	return "", name
}

func (r *run) execute(ctx context.Context, name string, x *execution) (err error) {
	task := &apiv1.Task{Ref: "pay"}
	if len(x.tasks) > 0 {
		task = pick(r.random, x.tasks...)
	}
	switch name {
	case "retry":
		_, err = r.api.Retry(ctx, &apiv1.RetryExecutionRequest{ExecutionId: x.Id})
	case "retry-now":
		_, err = r.api.ResetCallbacks(ctx, &apiv1.ResetExecutionCallbacksRequest{ExecutionId: x.Id, RetriesOnly: true})
	case "decide":
		_, err = r.api.Decide(ctx, &apiv1.DecideExecutionRequest{ExecutionId: x.Id})
	case "pause":
		_, err = r.api.Pause(ctx, &apiv1.PauseExecutionRequest{ExecutionId: x.Id})
	case "resume":
		_, err = r.api.Resume(ctx, &apiv1.ResumeExecutionRequest{ExecutionId: x.Id})
	case "cancel", "final cancel", "forced cancel":
		_, err = r.api.Cancel(ctx, &apiv1.CancelExecutionRequest{ExecutionId: x.Id, Final: name == "final cancel", Force: name == "forced cancel"})
	case "terminate":
		_, err = r.api.Terminate(ctx, &apiv1.TerminateExecutionRequest{ExecutionId: x.Id})
	case "restart":
		_, err = r.api.Restart(ctx, &apiv1.RestartExecutionRequest{ExecutionId: x.Id})
	case "rerun":
		_, err = r.api.Rerun(ctx, &apiv1.RerunExecutionRequest{ExecutionId: x.Id})
	case "task rerun":
		_, err = r.api.Rerun(ctx, &apiv1.RerunExecutionRequest{ExecutionId: x.Id, TaskId: task.Id})
	case "compensate":
		_, err = r.api.Compensate(ctx, &apiv1.CompensateExecutionRequest{ExecutionId: x.Id})
	case "selective compensate":
		_, err = r.api.ResolveCompensations(ctx, &apiv1.ResolveCompensationsRequest{ExecutionId: x.Id, Run: []uint32{1}})
	case "skip":
		_, err = r.api.Skip(ctx, &apiv1.SkipExecutionRequest{ExecutionId: x.Id, Ref: task.Ref})
	case "jump":
		_, err = r.api.Jump(ctx, &apiv1.JumpExecutionRequest{ExecutionId: x.Id, Ref: task.Ref})
	case "upgrade":
		_, err = r.api.Upgrade(ctx, &apiv1.UpgradeExecutionRequest{ExecutionId: x.Id})
	case "new-input upgrade":
		_, err = r.api.Upgrade(ctx, &apiv1.UpgradeExecutionRequest{ExecutionId: x.Id, Input: encode(input{r.order, x.block, map[string]int{"new": 1}, 0})})
	default:
		route, action := splitCommand(name)
		if route == "bulk" {
			return r.bulk(ctx, action, x.Id)
		}
		return r.conductor(ctx, route == "conductor-bulk", action, x.Id)
	}
	return err
}

func (r *run) bulk(ctx context.Context, action, id string) error {
	operation := apiv1.BulkExecutionsRequest_Verb(apiv1.BulkExecutionsRequest_Verb_value[strings.ToUpper(action)])
	resp, err := r.api.Bulk(ctx, &apiv1.BulkExecutionsRequest{Verb: operation, ExecutionIds: []string{id}})
	if err != nil {
		return err
	}
	return bulkError(resp.Results[0].Error)
}

// bulkError converts the error that a bulk operation reports for one execution.
func bulkError(e *apiv1.ErrorDetail) error {
	switch {
	case e == nil || e.Plan != nil:
		return nil
	case slices.Contains([]string{"no_leader", "not_leader", "unknown_outcome"}, e.Code):
		return fmt.Errorf("%w: %s", errNoAnswer, e.Message)
	}
	return &pawl.Error{Code: e.Code, Message: e.Message}
}

func (r *run) conductor(ctx context.Context, bulk bool, action, id string) error {
	method, path, body := http.MethodPost, id+"/"+action, "{}"
	if bulk {
		path, body = "bulk/"+action, encode([]string{id})
	} else if action == "terminate" {
		method, path = http.MethodDelete, id
	}
	switch status, reply, err := send(ctx, method, r.namespace.restURL()+"/workflow/"+path, body); {
	case err != nil || status > http.StatusInternalServerError:
		return errNoAnswer
	case status == http.StatusConflict || bulk && strings.Contains(reply, `"`+id+`":`):
		return &pawl.Error{Code: "conflict", Message: reply}
	case status >= http.StatusMultipleChoices:
		return fmt.Errorf("status %d: %s", status, reply)
	}
	return nil
}

// abandonLeased ends the attempt of a request. The bank still executes the request, so the retry must have the same key.
func (r *run) abandonLeased(ctx context.Context, q request) {
	_, err := r.api.Resolve(ctx, &apiv1.ResolveCallRequest{ExecutionId: q.Execution, Call: q.Task, Action: abandon})
	r.accepted("resolve "+flagOf(abandon), q.Task, err)
}

// resolveLeased requires that a call cannot get an outcome while its attempt is running.
func (r *run) resolveLeased(ctx context.Context, q request) {
	lease := func() uint64 {
		if x := r.read(ctx, q.Execution); x != nil {
			return x.task(q.Task).GetLease()
		}
		return 0
	}
	before, action := lease(), pick(r.random, giveError, again, notHappened)
	_, err := r.api.Resolve(ctx, &apiv1.ResolveCallRequest{ExecutionId: q.Execution, Call: q.Task, Action: action, DryRun: true})
	if isRefusal(err) {
		r.covered["refused resolve"] = true
	} else if before != 0 && lease() == before {
		r.fail(violated("resolved running call", "%s of the leased task %s returned %v, want a refusal", action, q.Task, err))
	}
}
