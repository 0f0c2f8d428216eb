package forward

import (
	"context"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// resolution is an operation on one call, with the facts that the operator has looked up.
type resolution struct {
	option
	x *execution
	// task and statement are nil for a call that the code has left behind.
	task      *apiv1.Task
	taskID    string
	statement *node
	// round is the round of task.
	round round
	// repeated means that the same command has been applied before.
	repeated bool
}

// apply runs an operation unless it would contradict the ledger. It reports whether it has sent a command.
func (r *run) apply(ctx context.Context, o option) bool {
	c, ok := r.identify(ctx, o)
	return ok && r.carryOut(ctx, c)
}

// identify looks up the call of an operation. It returns false if the execution has moved on.
func (r *run) identify(ctx context.Context, o option) (c resolution, ok bool) {
	c = resolution{option: o, x: r.read(ctx, o.Remedy.ExecutionId), taskID: o.TaskId}
	if c.x == nil || o.action == retry || o.action == happened || o.action == notHappened && o.Kind != "stalled" {
		return c, c.x != nil
	}
	c.task, c.round = c.x.task(c.taskID), c.x.round()
	c.statement = r.statementOf(c.task)
	return c, c.statement != nil && c.task.Ended == nil
}

// carryOut is like apply. It consults the ledger, but does not check that the call is still open.
func (r *run) carryOut(ctx context.Context, c resolution) bool {
	switch {
	case c.action == retry && c.awaitsCorrection(): // The advice requires a fix, but the recorded arguments are right.
		return false
	case c.action == notHappened && c.task != nil:
		return r.denyWaitingStep(ctx, c)
	case c.action == abandon:
		r.resolve(ctx, c, nil)
		return true
	case c.action == retry:
		if r.resolve(ctx, c, nil) && c.Remedy.Call == "" {
			r.covered["stalled code"] = true
		}
		return true
	case c.action == happened || c.action == notHappened:
		return r.recordOutcome(ctx, c)
	case c.action == giveError:
		return r.failCall(ctx, c)
	case c.action == again:
		return r.runAgain(ctx, c)
	case c.action == newWork:
		if r.hasValidPayment(c.statement) {
			return false
		}
		r.resolve(ctx, c, nil)
		return true
	case c.isRefund():
		return r.refundManually(ctx, c)
	case c.statement.Op == "pay":
		return r.payManually(ctx, c)
	case c.statement.Op == "link" && r.url == "": // Only the step can obtain the URL.
		return false
	case isStep(c.statement):
		r.resolve(ctx, c, object{"receipt": c.statement.value})
		return true
	}
	return r.finishChildManually(ctx, c)
}

func (c resolution) isRefund() bool { return c.task.Compensation || c.x.isRefund() }

// isRepeat reports whether a call is parked because it may repeat a call of an earlier round.
func (c resolution) isRepeat() bool {
	return c.x.childOf(c.task) == "" && c.Kind != "leased" && !slices.Contains(c.Remedy.Actions, again)
}

func (r *run) hasValidPayment(block *node) bool {
	return block.find(func(n *node) bool { return r.validPayment(n.ID) != nil }) != nil
}

// denyWaitingStep records that a failing step has had no effect so far. The step then waits for the action again.
// The verdict may be false after the next attempt, so the operator does not plan to repeat it.
func (r *run) denyWaitingStep(ctx context.Context, c resolution) bool {
	if r.recovered || r.paymentWithKey(c.Remedy.IdempotencyKey) != nil || c.statement.Op == "link" && r.url != "" {
		return false
	}
	if r.submit(ctx, c, nil) {
		r.covered["verdict on a waiting step"] = true
	}
	return true
}

// recordOutcome answers whether a call that the code has left behind has had its effect. It skips the reason
// blocking_step, because every completed step that is not read-only has had an effect.
func (r *run) recordOutcome(ctx context.Context, c resolution) bool {
	call := last(c.x.UncertainCalls, func(u *apiv1.UncertainCall) bool {
		return u.Kind == apiv1.UncertainCall_UNKNOWN_OUTCOME && (u.TaskId == c.Remedy.Call || u.Ref == c.Remedy.Call && c.x.task(u.TaskId) != nil)
	})
	if call == nil || c.Kind == "blocking_step" {
		return false
	}
	c.taskID = call.TaskId
	key := c.Remedy.IdempotencyKey
	paid, belongs := r.paymentWithKey(key) != nil, func(q request) bool { return q.Key == key && q.Ref == call.Ref }
	if (request{Step: call.Name}).isRefund() {
		paid = slices.Contains(r.refundKeys, key)
	} else if call.Name == "link" {
		paid = r.url != ""
	} else if !slices.Contains([]string{"read", "pay", "book", "wire", "once", "inline"}, call.Name) {
		child := last(r.executions, func(x *execution) bool {
			return x.ParentTaskId == call.TaskId || x.Id == c.x.childOf(c.x.task(call.TaskId))
		})
		if child == nil || child.Ended == nil || child.isRefund() {
			return false
		}
		paid, belongs = child.completed() || r.hasValidPayment(child.block), func(q request) bool { return q.Execution == child.Id }
		if !paid && !child.block.function().isFlat() { // A descendant may still pay.
			return false
		}
	}
	if paid != (c.action == happened) {
		return false
	}
	if accepted := r.resolve(ctx, c, nil); accepted && paid {
		r.commands[command{"confirm", key}]++
	} else if accepted {
		r.commands[command{"deny", key}]++
		r.block(belongs)
	}
	return true
}

func (r *run) failCall(ctx context.Context, c resolution) bool {
	if r.recovered && isStep(c.statement) { // After the faults, every step must be able to succeed.
		return false
	}
	switch {
	case !r.resolve(ctx, c, nil):
	case c.task.Compensation:
		r.commands[command{"give up", c.statement.find(is("pay"))[0].ID}]++
		r.covered["given-up refund"] = true
	case !c.isRefund():
		r.commands[command{"error", c.statement.ID}]++
	}
	return true
}

func (r *run) runAgain(ctx context.Context, c resolution) bool {
	if r.recovered && c.statement.Op != "pay" && c.statement.Key != "" {
		// The command only looks up the key again, so the call may be parked again.
		if r.followed[c.x.Id+c.task.Ref]++; r.followed[c.x.Id+c.task.Ref] > 1 {
			return false
		}
	}
	r.resolve(ctx, c, nil)
	return true
}

// payManually gives a step the receipt of its payment. If there is none, the operator pays with the call's key.
func (r *run) payManually(ctx context.Context, c resolution) bool {
	q, receipt := request{Item: c.statement.ID, Key: c.Remedy.IdempotencyKey, Execution: c.x.Id, Task: c.taskID}, len(r.payments)+1
	p := r.paymentWithKey(q.Key)
	if c.isRepeat() {
		if p = r.validPayment(q.Item); p == nil {
			return false
		}
	}
	if p != nil {
		q.Key, receipt = p.Key, p.receipt
	}
	if r.resolve(ctx, c, object{"receipt": receipt}) {
		r.recordPayment(q)
	}
	return true
}

func (r *run) recordPayment(q request) {
	_, err := r.pay(q)
	r.fail(err)
	r.commands[command{"confirm", q.Key}]++
}

// refundManually executes the last request of a failing refund.
func (r *run) refundManually(ctx context.Context, c resolution) bool {
	q := last(r.requests, func(q request) bool { return q.Key == c.Remedy.IdempotencyKey })
	if q.Key != "" && r.resolve(ctx, c, object{"receipt": 0}) {
		r.fail(r.refund(q))
	}
	return q.Key != ""
}

// finishChildManually makes the missing payments of a parked child, and gives their receipts to its caller.
func (r *run) finishChildManually(ctx context.Context, c resolution) bool {
	n, child := c.statement, r.execution(c.x.childOf(c.task))
	if n.Name == "classic" && child != nil && !r.recovered && !child.Compensated && r.oneIn(2) {
		r.accepted("classic retry", child.Id, r.execute(ctx, "retry", child))
		return true
	}
	// The operator cannot run a method manually, and does not compete with another execution of a batch.
	if n.Op != "child" && !c.isRepeat() || len(r.roots) > 1 || n.Body[0].find(func(n *node) bool { return !is("seq", "each", "sleep", "read", "pay")(n) }) != nil {
		return false
	}
	var payments []request
	results, next := map[string]int{}, len(r.payments)+1
	for _, item := range n.find(is("pay")) {
		q := request{Item: item.ID, Key: "manual/" + item.ID + "/" + c.taskID, Task: c.taskID}
		if p := r.validPayment(item.ID); p != nil {
			q.Key, results[item.ID] = p.Key, p.receipt
		} else if c.isRepeat() {
			return false
		} else {
			results[item.ID], next = next, next+1
		}
		payments = append(payments, q)
	}
	if r.resolve(ctx, c, object{"results": results}) {
		r.commands[command{"result", n.ID}]++
		id := c.x.childOf(c.task)
		r.block(func(q request) bool { return q.Execution == id })
		for _, q := range payments {
			r.recordPayment(q)
		}
	}
	return true
}
