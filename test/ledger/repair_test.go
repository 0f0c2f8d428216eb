//go:build unix

package ledger_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// correction is the nonce that a rerun with new input passes to the bank.
const correction = "corrected"

// operation is a retry, a rerun or a restart.
type operation struct {
	disturbance
	// send makes the request. It always requires confirmation.
	send func(dryRun bool, digest string) (*apiv1.RepairPlan, error)
	// start is the task at which a rerun starts, or nil.
	start *apiv1.Task
	// kept is the number of payments that precede that task. No plan may repeat them, except those of an unfinished child.
	kept int
	// supplied is the payment whose receipt a rerun supplies as a result.
	supplied *payment
}

// runAgain reads the plan of an operation, and confirms it. It reports whether the cluster has accepted the operation.
func (r *run) runAgain(ctx context.Context, d disturbance) bool {
	op, label := operation{disturbance: d}, d.String()
	switch d.action {
	case "retry", "recover":
		r.prepareRetry(ctx, &op)
	case "restart":
		op.send = func(dryRun bool, digest string) (*apiv1.RepairPlan, error) {
			res, err := r.round.client.Executions().Restart(ctx,
				&apiv1.RestartExecutionRequest{ExecutionId: r.root, DryRun: dryRun, Confirm: digest, RequireConfirmation: true})
			return res.GetPlan(), err
		}
	case "rerun":
		if !r.prepareRerun(ctx, &op) {
			return false
		}
	}
	plan, err := op.send(true, "")
	if !r.accepted("plan of "+label, err) {
		return false
	}
	r.logf("%s", describePlan(plan))
	if slices.ContainsFunc(plan.GetWarnings(), func(w string) bool { return strings.Contains(w, "can mistake it for the later call") }) {
		r.logf("does not send it: %s", plan.Warnings)
		r.taken["skipped after a warning"] = 1
		return false
	}
	if plan.GetNeedsConfirmation() {
		if _, err := op.send(false, ""); err == nil {
			r.fail(violated("unconfirmed repair", "%s ran without the confirmation that its plan needs", label))
		}
		r.taken["confirmation"] = 1
	}
	if _, err := op.send(false, plan.GetDigest()); err != nil {
		r.fail(violated("refused plan", "the dry run of %s succeeded, but its confirmation failed: %v", label, err))
		return false
	}
	r.applyPlan(op, plan)
	r.noteLateAttempts(op, plan)
	if d.beginsRound() {
		r.readBuild(ctx)
	}
	if !op.isRetry() {
		r.calls = slices.DeleteFunc(r.calls, func(c call) bool { return c.ledgerLength >= op.kept })
	}
	return true
}

func (op operation) isRetry() bool { return op.action == "retry" || op.action == "recover" }

// prepareRetry selects the collected failures, either by reference name or by step.
func (r *run) prepareRetry(ctx context.Context, op *operation) {
	q := &apiv1.RetryExecutionRequest{ExecutionId: r.root, RequireConfirmation: true, ResumeSubworkflows: r.json && op.action == "recover"}
	op.send = func(dryRun bool, digest string) (*apiv1.RepairPlan, error) {
		q.DryRun, q.Confirm = dryRun, digest
		res, err := r.round.client.Executions().Retry(ctx, q)
		return res.GetPlan(), err
	}
	var refs []string
	for _, t := range r.executions[r.root].Tasks {
		if len(r.program.find(collects)) > 0 && failed(t) && t.Ref != "$function" {
			refs, q.Steps = append(refs, t.Ref), append(q.Steps, t.Name)
		}
	}
	if len(refs) == 0 {
		return
	}
	if r.seed%4 == 1 {
		q.Steps, q.Calls, r.taken["retry by call"] = nil, refs, 1
	} else {
		r.taken["retry by step"] = 1
	}
}

// failed reports whether a task is the last attempt of a failed call.
func failed(t *apiv1.Task) bool {
	return !t.Retried && (t.Status == apiv1.Task_FAILED || t.Status == apiv1.Task_FAILED_WITH_TERMINAL_ERROR)
}

// prepareRerun reports false if the root has not made the call at which the rerun starts.
func (r *run) prepareRerun(ctx context.Context, op *operation) bool {
	q := &apiv1.RerunExecutionRequest{ExecutionId: r.root, RequireConfirmation: true}
	op.send = func(dryRun bool, digest string) (*apiv1.RepairPlan, error) {
		q.DryRun, q.Confirm = dryRun, digest
		res, err := r.round.client.Executions().Rerun(ctx, q)
		return res.GetPlan(), err
	}
	if op.with == "input" {
		q.WorkflowInput = encode(object{"order": r.order, "nonce": correction})
		return true
	}
	i := slices.IndexFunc(r.calls, func(c call) bool { return nodeID(c.Item) == op.from && !c.isRefund() && c.Execution == r.root })
	tasks := r.executions[r.root].Tasks
	j := slices.IndexFunc(tasks, func(t *apiv1.Task) bool { return i >= 0 && t.Ref == r.calls[i].Ref })
	if j < 0 {
		return false
	}
	c := r.calls[i]
	op.start = tasks[j]
	if q.TaskId = tasks[j].Id; !r.program.inside(op.from, concurrent) { // Concurrent calls reach the bank in any order.
		op.kept = c.ledgerLength
	}
	switch p := r.paymentWithKey(c.Key); {
	case op.with == "task-input" && !strings.HasSuffix(tasks[j].Name, "_inline"):
		q.TaskInput = encode(object{"order": c.Order, "item": c.Item, "amount": c.Amount, "nonce": correction})
	case op.with == "result" && !r.json && p != nil && p.node.Undo == "" && !r.lostRace(op.from, c.Ref):
		q.Result, op.supplied = encode(object{"receipt": p.Receipt}), p
	default:
		op.with = ""
	}
	return true
}

// lostRace reports whether the root has stopped waiting for a call of the node with an id. A rerun refuses a result for it.
func (e *evidence) lostRace(id, ref string) bool {
	return e.program.inside(id, is("race", "select")) &&
		!slices.ContainsFunc(e.executions[e.root].Tasks, func(t *apiv1.Task) bool { return t.Ref == ref && t.Entry > 0 })
}

// noteLateAttempts finds the canceled attempts that may still reach the bank, and that an operation may repeat.
// An execution without compensations does not wait for them.
func (r *run) noteLateAttempts(op operation, plan *apiv1.RepairPlan) {
	for _, x := range r.executions {
		for _, t := range x.Tasks {
			var q request
			id := callID{t.ExecutionId, t.Ref}
			arrived := slices.ContainsFunc(r.calls, func(c call) bool { return c.callID() == id })
			if t.Status == apiv1.Task_CANCELED && t.Polls > 0 && !arrived && json.Unmarshal([]byte(t.Input), &q) == nil &&
				r.mayReplace(op, t.ExecutionId) && r.newKeyGroup(plan, id).GetNeedsConfirmation() {
				r.late = append(r.late, q.Item)
			}
		}
	}
}

// recover removes the cause of a failure without compensations, and retries the execution, which must then complete.
func (r *run) recover(ctx context.Context) bool {
	if !r.mustBeRepairable() {
		return false
	}
	if r.taken["recover"] == 0 {
		r.callsBeforeRecovery = len(r.calls)
	}
	before, after := r.calls[:r.callsBeforeRecovery], r.calls[r.callsBeforeRecovery:]
	allowed := r.allowedRecoveries() + r.resumedHandlers(before, after) + r.repeatedHandlers(before)
	if r.taken["recover"] >= allowed && !r.breakerWasOpen() && !r.closeBreaker(ctx) {
		r.fail(violated("incomplete repair", "the execution has failed again, although the bank accepts all payments"))
		return false
	}
	r.acceptPayments, r.outage, r.pending = true, 0, nil
	if !r.runAgain(ctx, disturbance{action: "recover"}) {
		r.fail(violated("refused repair", "the execution has failed without a compensation, but cannot be retried"))
		return false
	}
	return true
}

// closeBreaker closes the scenario's circuit breaker once, if its probes cannot finish. It reports whether it has done so.
func (r *run) closeBreaker(ctx context.Context) bool {
	if !r.mayCancelProbes() || r.taken["close breaker"] > 0 {
		return false
	}
	_, err := r.round.client.Policies().Close(ctx, &apiv1.ClosePolicyRequest{Name: "bank", Key: &r.order})
	r.taken["close breaker"], r.taken["recover"] = 1, 0
	return r.accepted("close the breaker", err)
}

// resolveParked resumes, fails or completes a parked call. It resumes a call that has never reached the bank.
func (r *run) resolveParked(ctx context.Context, t *apiv1.Task) {
	q := &apiv1.ResolveParkedRequest{ExecutionId: t.ExecutionId, Ref: t.Ref, Action: apiv1.ResolveParkedRequest_RESUME}
	mayPark := strings.HasPrefix(t.Name, "park")
	for _, p := range r.payments {
		if !slices.Contains(p.calls, callID{t.ExecutionId, t.Ref}) {
			continue
		}
		switch p.resolved = true; {
		case p.node.bank == "park-fail" && !r.acceptPayments:
			q.Action, r.declined = apiv1.ResolveParkedRequest_FAIL, true
		case p.node.bank == "park-complete", p.node.bank == "unusable":
			q.Action, q.Result, mayPark = apiv1.ResolveParkedRequest_COMPLETE, encode(object{"receipt": p.Receipt}), true
		}
	}
	if !mayPark {
		r.fail(violated("parked without a cause", "%s: %s", t.Ref, t.Reason))
	}
	res, err := r.round.client.Tasks().ResolveParked(ctx, q)
	if action := strings.ToLower(q.Action.String()) + " parked"; r.accepted(action+" "+t.Ref, err) && res.Count > 0 {
		r.taken[action] = 1
	}
}

// decideRepeat resolves a possible repeat as an operator does, by looking for an earlier call with the same item.
func (r *run) decideRepeat(ctx context.Context, t *apiv1.Task) {
	if !r.mayAskAboutRepeats() && !r.mayRepeatCorrection(t) {
		r.fail(violated("parked without a cause", "%s: %s", t.Ref, t.Reason))
	}
	q := &apiv1.ResolveParkedRequest{ExecutionId: t.ExecutionId, Ref: t.Ref, Action: apiv1.ResolveParkedRequest_RESUME, NewWork: true}
	answer := "new work"
	for _, old := range r.executions[t.ExecutionId].Tasks {
		id := callID{old.ExecutionId, old.Ref}
		if old.Ref != t.Ref && old.Name == t.Name && workOf(old) == workOf(t) && slices.Contains(r.afterFailure, id) {
			q.Action, q.NewWork, q.SameAs, answer = apiv1.ResolveParkedRequest_COMPLETE, false, old.Ref, "same work"
		}
	}
	if _, err := r.round.client.Tasks().ResolveParked(ctx, q); r.accepted(t.Ref+" is "+answer+" "+q.SameAs, err) {
		r.taken[answer], r.progressed = 1, time.Now()
	}
}

// workOf returns the input of a call without its UUID.
func workOf(t *apiv1.Task) string {
	var input object
	if json.Unmarshal([]byte(t.Input), &input) != nil {
		return t.Input
	}
	delete(input, "nonce")
	return encode(input)
}

func describePlan(plan *apiv1.RepairPlan) string {
	var groups []string
	for _, g := range plan.GetGroups() {
		words := []string{g.Action.String()}
		for _, c := range g.Calls {
			words = append(words, c.Ref)
		}
		if g.NeedsConfirmation {
			words = append(words, "(confirm)")
		}
		groups = append(groups, strings.Join(words, " "))
	}
	return "plan: " + strings.Join(groups, "; ")
}
