//go:build unix

package ledger_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// violation is a broken rule. The shrinker keeps the rule and may change the detail.
type violation struct{ rule, detail string }

func violated(rule, format string, args ...any) *violation {
	return &violation{rule, fmt.Sprintf(format, args...)}
}

func (v *violation) Error() string { return v.rule + ": " + v.detail }

// evidence is the input of the oracle: the scenario, the ledger, the public status, and the actions of the driver.
type evidence struct {
	scenario
	account
	pinning
	root       string
	executions map[string]*apiv1.GetExecutionResponse
	// sharesBranches is set for TypeScript, whose forms 3 to 5 run async helpers in the enclosing branch.
	sharesBranches bool
	// parents maps the id of each child to that of its caller.
	parents map[string]string
	// taken counts the actions that the cluster has accepted, and the notable outcomes.
	taken map[string]int
	// switches counts the code changes since the start. Mixed workers count as two.
	switches int
	// late has the item of each attempt that an earlier run dispatched, and that had not reached the bank at its end.
	late []string
	// afterFailure lists the calls that a confirmed plan has named as possible error handlers.
	afterFailure []callID
	// corrected is the id of the payment to which the last rerun has given new input.
	corrected string
	// tickets lists the payloads of the driver's requests and callbacks. A ticket's receipt is its position, from 1.
	tickets []*ticket
	// wallet is the count in the committed state of the scenario's entity.
	wallet int
}

// output is the output of an execution.
type output struct {
	Version int
	Value   value
	Count   int // of a method
	Receipt int // of a reply
	Error   struct {
		Type string
		Data struct{ Read bool }
	}
	Failed      []listing `json:"pawl.failed_compensations"`
	Unconfirmed []listing `json:"pawl.unconfirmed_steps"`
	Remaining   []listing `json:"pawl.remaining_effects"`
}

type listing struct{ TaskID, IdempotencyKey string }

// value is the result of a statement.
type value struct {
	Receipt int
	// Branch is the block that an if, a since or a handle has taken. For a repeat, it is 1 after a second attempt.
	Branch int
	// Abandoned is set if a block has lost its race, or its error was caught.
	Abandoned bool
	Parts     []value
}

// check returns the first violation. All executions of the scenario must have ended.
func (e *evidence) check() *violation {
	if v := cmp.Or(e.checkStatus(), e.checkBuild(), e.checkRequests(), e.checkWallet()); v != nil {
		return v
	}
	if e.ambiguousEdit() {
		e.taken["ambiguous edit"] = 1
		return nil
	}
	for _, rule := range []func(*payment) *violation{e.checkCount, e.checkGuard, e.checkRefunds, e.checkUndone, e.checkCleanup, e.checkUnknownOutcome} {
		for _, p := range e.payments {
			if v := rule(p); v != nil {
				return v
			}
		}
	}
	if e.completed(e.root) {
		return e.checkCompleted()
	}
	return nil
}

func (e *evidence) completed(id string) bool {
	return e.executions[id].GetExecution().GetStatus() == apiv1.Execution_COMPLETED
}

func (e *evidence) output(id string) (out output) {
	// An output that cannot be decoded has no receipts and no listings, so the rules report it.
	_ = json.Unmarshal([]byte(e.executions[id].GetExecution().GetOutput()), &out)
	return out
}

func (e *evidence) checkStatus() *violation {
	x := e.executions[e.root].Execution
	hasCause := map[apiv1.Execution_Status]bool{
		apiv1.Execution_COMPLETED:  true,
		apiv1.Execution_FAILED:     e.declined || e.fault == "breaker" || e.lostKeyedChildren() > 0,
		apiv1.Execution_TERMINATED: e.taken["cancel"]+e.taken["force"] > 0,
		apiv1.Execution_TIMED_OUT:  e.has("timeout"),
	}
	if !hasCause[x.Status] {
		return violated("status without a cause", "%s: %s", x.Status, x.Reason)
	}
	return nil
}

func (e *evidence) checkCount(p *payment) *violation {
	allowed, count := 1, 0
	for _, n := range e.program.path(p.node.ID) {
		if n.Kind == "equal" {
			allowed *= n.N
		}
	}
	for _, item := range e.late {
		if item == p.Item {
			allowed++
		}
	}
	for _, other := range e.payments {
		if other.Item == p.Item && !other.repeatable && !e.repeatedByCode(other) {
			count++
		}
	}
	if count > allowed {
		return violated("duplicate payment", "%s was paid %d times, want at most %d", p.Item, count, allowed)
	}
	return nil
}

func (e *evidence) checkGuard(p *payment) *violation {
	for _, n := range e.program.path(p.node.ID) {
		if n.Kind != "guard" || n.Body[0].path(p.node.ID) == nil || p.repeatable {
			continue
		}
		for _, other := range e.payments {
			if n.Body[1].path(other.node.ID) != nil && !other.repeatable {
				return violated("both sides of a guard", "%s replaces %s, but both were made", other, p)
			}
		}
	}
	return nil
}

func (e *evidence) checkRefunds(p *payment) *violation {
	// Pawl cannot wait for a request whose lease has expired. The result is stored, because a restart deletes the task.
	p.overtaken = p.overtaken && !e.hasAttempt(p, apiv1.Task_TIMED_OUT)
	switch {
	case len(p.refunds) == 0:
	case len(p.refunds) > 1:
		return violated("duplicate refund", "%s was refunded with %d keys", p, len(p.refunds))
	case p.refunds[0].Amount != p.Amount || p.refunds[0].Item != p.Item:
		return violated("wrong refund", "%s of %d got the refund of %d for %s", p, p.Amount, p.refunds[0].Amount, p.refunds[0].Item)
	case p.overtaken:
		return violated("early refund", "%s was refunded before it had ended", p)
	case p.rejectedRefund != "" && p.rejectedRefund != p.refunds[0].Key:
		return violated("changed refund key", "the refund of %s has the key %s, want %s", p, p.refunds[0].Key, p.rejectedRefund)
	}
	return nil
}

// checkUndone requires a refund, or a listing with a cause, for a payment of an unsuccessful execution.
func (e *evidence) checkUndone(p *payment) *violation {
	own, final, childListed := e.output(p.Execution), e.completed(e.root) && e.completed(p.Execution), false
	failedRefunds := append(own.Failed, e.output(e.root).Failed...)
	for _, x := range e.ancestry(p.Execution) {
		parent, completed := e.output(e.parents[x.Execution.Id]), e.completed(x.Execution.Id)
		final, failedRefunds = final && completed, append(failedRefunds, parent.Failed...)
		childListed = childListed || completed && slices.ContainsFunc(parent.Unconfirmed, func(l listing) bool { return l.TaskID == x.Execution.ParentTaskId })
	}
	if p.node.Undo == "" || len(p.refunds) > 0 || p.unconfirmed || final {
		return nil
	}
	if p.rejectedRefund != "" {
		if !slices.ContainsFunc(failedRefunds, func(l listing) bool { return l.IdempotencyKey == p.rejectedRefund }) {
			return violated("unlisted failed refund", "the bank rejected the refund of %s", p)
		}
		if e.acceptRefunds {
			return violated("refund not repeated", "compensate did not refund %s", p)
		}
		e.taken["failed refund"] = 1
		return nil
	}
	stepListed := slices.ContainsFunc(own.Unconfirmed, func(l listing) bool { return l.IdempotencyKey == p.Key })
	switch {
	case !stepListed && !childListed:
		return violated("missing refund", "%s is neither refunded nor listed", p)
	case !childListed && p.node.Undo != "after", !e.mayBeUnconfirmed(p):
		return violated("listing without a cause", "%s is listed as unconfirmed, want a refund", p)
	}
	p.unconfirmed, e.taken["unconfirmed"] = true, 1
	return nil
}

// checkCleanup requires the shielded clean-up of each try block on the main path in which a payment was made.
func (e *evidence) checkCleanup(p *payment) *violation {
	if e.has("force", "timeout") || e.fault == "breaker" || e.switches > 0 {
		return nil
	}
	for _, n := range e.program.path(p.node.ID) {
		if concurrent(n) {
			break
		}
		if n.Op != "try" {
			continue
		}
		for _, cleanup := range n.Body[1].Body {
			if !slices.ContainsFunc(e.payments, func(other *payment) bool { return other.node.ID == cleanup.ID }) {
				return violated("skipped clean-up", "%s did not run after %s", cleanup.ID, p)
			}
		}
	}
	return nil
}

// claims is the set of payments, tickets and method calls that the statements of a result have received.
type claims map[any]bool

// checkCompleted compares the ledger with the version of the program that returned the result.
func (e *evidence) checkCompleted() *violation {
	out, claimed := e.output(e.root), claims{}
	if v := e.claim(e.program.version(out.Version), out.Value, "", claimed); v != nil {
		return v
	}
	for _, p := range e.payments {
		if !claimed[p] && !e.mayBeUnused(p) {
			return violated("extra payment", "%s is not on the path that the execution took", p)
		}
	}
	return nil
}

// claim follows the path of a result through the program, and matches each payment to its own ledger entry.
func (e *evidence) claim(n *node, result value, suffix string, claimed claims) *violation {
	body := n.Body
	switch {
	case n.Op == "pay":
		return e.claimPayment(n, result.Receipt, n.ID+suffix, claimed)
	case result.Abandoned && (losableRace(n) || n.Op == "catch"), e.joinedOtherWork(n):
		return nil
	case n.Op == "repeat":
		body = body[:1+result.Branch]
	case is("request", "callback")(n):
		if v := e.claimTicket(n, result.Receipt, n.ID+suffix, claimed); v != nil {
			return v
		}
	case n.Op == "method":
		if result.Receipt < 1 || result.Receipt > e.wallet || claimed[result.Receipt] {
			return violated("result of another call", "%s got the count %d of %d", n.ID, result.Receipt, e.wallet)
		}
		claimed[result.Receipt] = true
	case is("if", "since", "handle")(n):
		body = body[result.Branch:][:1]
	case is("loop", "each")(n):
		body = slices.Repeat(body, n.N)
	}
	if len(result.Parts) != len(body) {
		return violated("wrong result", "%s returned %+v, want %d parts", n, result, len(body))
	}
	for i, child := range body {
		inner := suffix
		if is("loop", "each")(n) {
			inner += n.suffix(i)
		}
		if v := e.claim(child, result.Parts[i], inner, claimed); v != nil {
			return v
		}
	}
	return nil
}

func (e *evidence) claimPayment(n *node, receipt int, item string, claimed claims) *violation {
	if receipt < 1 || receipt > len(e.payments) {
		return violated("wrong result", "%s got the unknown receipt %d", item, receipt)
	}
	p := e.payments[receipt-1]
	switch {
	case p.Item != item || claimed[p]:
		return violated("result of another call", "%s got the receipt of %s", item, p)
	case len(p.refunds) > 0:
		return violated("completed after a refund", "the result contains %s, which was refunded", p)
	case p.Amount != n.N && (e.strict || n.Step == "wire" || !slices.Contains(e.executions[e.root].Execution.ChangedArguments, p.Ref)):
		return violated("unreported change", "%s has the amount %d, but the code passed %d", p, p.Amount, n.N)
	}
	claimed[p] = true
	return e.checkNewInput(p)
}

// successors returns the payments that must not start if a cancellation is acknowledged while a node is running.
func successors(program *node, id string) (ids []string) {
	path := program.path(id)
	if slices.ContainsFunc(path, losableRace) || slices.ContainsFunc(path, catchesCancel) {
		return nil
	}
	for i := len(path) - 2; i >= 0; i-- {
		n := path[i]
		if n.Op == "each" { // Another iteration may already have started them.
			ids = nil
		}
		if n.Op != "seq" {
			if len(n.find(catchesCancel)) > 0 {
				return nil
			}
			continue
		}
		for _, later := range n.Body[slices.Index(n.Body, path[i+1])+1:] {
			if len(later.find(catchesCancel)) > 0 {
				return nil
			}
			for _, p := range later.find(func(p *node) bool { return p.Op == "pay" && p.Kind != "cleanup" }) {
				ids = append(ids, p.ID)
			}
		}
	}
	return ids
}
