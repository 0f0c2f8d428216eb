//go:build unix

package ledger_test

import (
	"encoding/json"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// This file defines the only cases in which the oracle accepts a stall, a refused signal, a mismatched result,
// or a payment that is unconfirmed, unused or repeated.

// mayStall reports whether the deployments so far justify a stall.
func (e *evidence) mayStall() bool {
	for _, edit := range e.program.find(is("edit")) {
		forward := e.taken["mix"]+e.taken["rollback"] == 0
		switch {
		case edit.Kind == "bug":
			return e.taken["deploy"]+e.taken["mix"] > 0
		case e.switches == 0:
			return false
		case e.program.inside(edit.ID, concurrent):
			return true
		case edit.Kind == "guard":
			return !forward || e.rerunKeptOldUUID()
		case edit.Kind == "amount" && e.registersEarlyAfter(edit):
			return true // No replay can tell whether that registration belongs to the edited payment.
		case edit.Kind == "amount":
			return e.strict || e.keyed || e.taken["keys"] > 0 || len(edit.find(func(n *node) bool { return n.Step == "wire" || n.Undo != "" || n.UUID || n.Inline })) > 0 ||
				len(e.program.find(concurrent)) > 0
		}
	}
	return e.switches > 0
}

// mayFitNeitherVersion reports whether a stall may come from a history that both versions have written, and that neither
// can replay. A rollback can cause that only in a program with an unguarded edit.
func (e *evidence) mayFitNeitherVersion(reason string) bool {
	bothWrote := e.taken["mix"] > 0 || e.taken["rollback"] > 0 && len(e.program.find(unguardedEdit)) > 0
	namesRecord := strings.Contains(reason, "the recorded call") || strings.Contains(reason, "the recorded value")
	return bothWrote && namesRecord || e.rerunKeptOldUUID()
}

// rerunKeptOldUUID reports whether a rerun has started at an edited payment, after its UUID. The new code
// may then make another call in its place, and stall at a later UUID. Even a guard allows that, because it ignores values.
func (e *evidence) rerunKeptOldUUID() bool {
	return e.taken["rerun"] > 0 && slices.ContainsFunc(e.disturbances, func(d disturbance) bool {
		startsAfterUUID := func(n *node) bool { return n.ID == d.from && n.UUID }
		return e.program.inside(d.from, func(n *node) bool { return n.Op == "edit" && n.find(startsAfterUUID) != nil })
	})
}

// registersEarlyAfter reports whether a payment that can follow an edit registers its refund before its own call.
func (e *evidence) registersEarlyAfter(edit *node) bool {
	found := e.program.find(func(n *node) bool { return n == edit || n.Undo == "before" })
	return found[len(found)-1] != edit || len(found) > 1 && e.program.inside(edit.ID, is("loop"))
}

// mayBeUnconfirmed reports whether something prevented the code from receiving the result of a payment.
func (e *evidence) mayBeUnconfirmed(p *payment) bool {
	switch {
	case e.program.inside(p.node.ID, losableRace):
		return true
	case e.switches > 0 && e.followsUnguardedEdit(p.node.ID):
		return true
	case e.has("force", "timeout") && e.mayStall():
		return true
	case e.hasAttempt(p, apiv1.Task_COMPLETED):
		return false
	}
	return p.replyLost || e.fault == "kill-workers" || e.hasAttempt(p, apiv1.Task_TIMED_OUT)
}

// followsUnguardedEdit reports whether a node is in or after an edit. The other version may end without reaching it.
func (e *evidence) followsUnguardedEdit(id string) bool {
	return unguardedEdit(e.program.find(func(n *node) bool { return n.ID == id || unguardedEdit(n) })[0])
}

func (e *evidence) hasAttempt(p *payment, status apiv1.Task_Status) bool {
	return slices.ContainsFunc(e.executions[p.Execution].GetTasks(), func(t *apiv1.Task) bool { return t.Ref == p.Ref && t.Status == status })
}

// ambiguousEdit reports whether an unguarded edit has moved a call to the position of another call of the same step.
// No replay can distinguish that from changed arguments. The execution must report the change, and the step must not
// be strict. A single deployment is not ambiguous if a wait separates the added or removed call from later calls.
func (e *evidence) ambiguousEdit() bool {
	if e.taken["ambiguous edit"] > 0 {
		return true
	}
	changed := e.executions[e.root].Execution.ChangedArguments
	edits := e.program.find(func(n *node) bool { return slices.Contains([]string{"remove", "insert", "swap"}, n.Kind) })
	if e.strict || e.switches == 0 || len(edits) == 0 || len(changed) == 0 || slices.ContainsFunc(changed, func(ref string) bool { return nodeID(ref) == "wire" }) {
		return false
	}
	path := e.program.path(edits[0].ID)
	block := path[len(path)-2].Body
	later := block[slices.Index(block, edits[0])+1:]
	separated := len(later) > 0 && is("wait", "sleep")(later[0]) && !slices.ContainsFunc(path, concurrent)
	return !separated || e.switches > 1 || edits[0].Kind == "swap"
}

// waitWasInterrupted reports whether a wait may refuse its signal, although the driver has just seen it open.
// Its execution must have stopped since then. Only a time limit or a concurrent branch can cause that.
func (s scenario) waitWasInterrupted(id string, x *apiv1.Execution) bool {
	stopped := x.GetCompensating() || x.GetEnded() != nil
	return stopped && (s.has("timeout") || s.program.inside(id, concurrent))
}

// methodMayRepeat reports whether the new call of a failed method may give a payment a new key, provided that the plan
// names it. The method's children are new work, and a terminal error means that a step has had no effect. Concurrent branches
// can swap their UUIDs.
func (e *evidence) methodMayRepeat(p *payment) bool {
	changed := p.denied || p.node.UUID && e.program.inside(p.node.ID, concurrent)
	return slices.ContainsFunc(e.ancestry(p.Execution), func(x *apiv1.GetExecutionResponse) bool {
		return x.Execution.Definition == walletMethod && !e.completed(x.Execution.Id) && (x.Execution.Id != p.Execution || changed)
	})
}

// mayReplace reports whether an operation may repeat the calls of an execution, provided that its plan names them.
// A retry replaces only an unsuccessful child that cannot be resumed.
func (e *evidence) mayReplace(op operation, id string) bool {
	if !op.isRetry() {
		return true
	}
	return slices.ContainsFunc(e.ancestry(id), func(x *apiv1.GetExecutionResponse) bool {
		compensated := slices.ContainsFunc(x.Tasks, func(t *apiv1.Task) bool { return t.Compensation })
		return !e.completed(x.Execution.Id) && op.action == "retry" && (compensated || e.json) || e.json && terminatedBetweenSteps(x)
	})
}

// terminatedBetweenSteps reports whether an execution has no task that a retry could resume.
func terminatedBetweenSteps(x *apiv1.GetExecutionResponse) bool {
	return x.Execution.Status == apiv1.Execution_TERMINATED && !slices.ContainsFunc(x.Tasks, func(t *apiv1.Task) bool {
		return !t.Retried && (t.Status == apiv1.Task_CANCELED || t.Status == apiv1.Task_TIMED_OUT) || failed(t)
	})
}

// inUnfinishedChild reports whether a payment belongs to a child that was still running when the first call of a rerun
// was made, and that has not completed. The rerun repeats that child, as a retry would.
func (e *evidence) inUnfinishedChild(op operation, p *payment) bool {
	ancestry := e.ancestry(p.Execution)
	return op.start != nil && len(ancestry) > 0 && slices.ContainsFunc(e.executions[e.root].Tasks, func(t *apiv1.Task) bool {
		return t.ChildId == ancestry[len(ancestry)-1].Execution.Id && t.Entry > op.start.After && t.Status != apiv1.Task_COMPLETED
	})
}

// seemsUndone reports whether a plan that names a payment may repeat it without a confirmation.
// The compensation of a JSON child's step stands for the whole child.
func (e *evidence) seemsUndone(p *payment) bool {
	childUndone := e.json && p.Execution != e.root && e.completed(p.Execution) &&
		slices.ContainsFunc(e.payments, func(other *payment) bool { return other.Execution == p.Execution && len(other.refunds) > 0 })
	return len(p.refunds) > 0 || p.denied || childUndone
}

// mayBeUnused reports whether a completed execution may have a payment that is not on the path of its result.
func (e *evidence) mayBeUnused(p *payment) bool {
	abandoned := func(n *node) bool { return losableRace(n) || n.Op == "catch" || unguardedEdit(n) }
	confirmedHandler := e.program.inHandler(p.node.ID) && slices.Contains(e.afterFailure, p.callID())
	return p.repeatable || confirmedHandler || e.repeatedByCode(p) || slices.Contains(e.late, p.Item) || e.program.inside(p.node.ID, abandoned)
}

// repeatedByCode reports whether code that is neither strict nor keyed repeats a payment, and the execution lists it.
func (e *evidence) repeatedByCode(p *payment) bool {
	return !e.strict && !e.keyed && p.Execution == e.root && e.program.inside(p.node.ID, is("repeat")) &&
		(e.listedAsUnknown(p) || e.completedAfterItsRepeat(p))
}

// completedAfterItsRepeat reports whether the code has repeated a payment while its call was open, and that call has then
// completed. The loser of a Promise.race keeps running, so the history can show both results instead of an unknown outcome.
func (e *evidence) completedAfterItsRepeat(p *payment) bool {
	tasks := e.executions[p.Execution].GetTasks()
	first := slices.IndexFunc(tasks, func(t *apiv1.Task) bool { return t.Ref == p.Ref && t.Status == apiv1.Task_COMPLETED })
	return first >= 0 && slices.ContainsFunc(tasks[first+1:], func(t *apiv1.Task) bool {
		return t.After < tasks[first].Entry && slices.ContainsFunc(e.payments, func(other *payment) bool {
			return other != p && other.Item == p.Item && other.callID() == callID{p.Execution, t.Ref}
		})
	})
}

// joinedOtherWork reports whether a function that is not strict has joined a child with another input, and shows that.
func (e *evidence) joinedOtherWork(n *node) bool {
	return !e.strict && sharesKey(n) && slices.ContainsFunc(e.executions[e.root].Execution.UncertainCalls, func(c *apiv1.UncertainCall) bool {
		return c.Kind == apiv1.UncertainCall_DIFFERENT_INPUT
	})
}

// lostKeyedChildren counts the children that a repeat has canceled. The second call joins such a child, and fails.
func (e *evidence) lostKeyedChildren() (count int) {
	for child := range e.parents {
		canceled := slices.ContainsFunc(e.executions[e.parents[child]].GetTasks(), func(t *apiv1.Task) bool {
			return t.ChildId == child && t.Status == apiv1.Task_CANCELED
		})
		if canceled && len(e.program.find(is("repeat"))) > 0 {
			count++
		}
	}
	return count
}

// mayNeedKeys reports whether a function may stall until its calls have keys.
func (e *evidence) mayNeedKeys() bool {
	if e.keyed {
		return false
	}
	// A strict function does not guess whether two calls are the same work.
	ambiguous := func(n *node) bool {
		return sharesKey(n) || n.Op == "repeat" || n.Kind == "equal" && len(n.find(losableRace))+len(n.find(is("catch"))) > 0
	}
	return e.strict && len(e.program.find(ambiguous))+len(e.program.find(e.raceMayClaimEqualCalls)) > 0
}

// raceMayClaimEqualCalls reports whether a node runs async helpers with equal calls and a native race. The SDK cannot see
// which helper has made a call, so the race also claims the calls of the other helpers.
func (e *evidence) raceMayClaimEqualCalls(n *node) bool {
	isEqual := func(n *node) bool { return n.Kind == "equal" }
	return e.sharesBranches && is("all", "each")(n) && n.Form%6 >= 3 && len(n.find(isEqual)) > 0 && len(n.find(is("select"))) > 0
}

// mayAskAboutRepeats reports whether a retry has continued past calls that a new call could repeat with other arguments.
func (e *evidence) mayAskAboutRepeats() bool {
	return len(e.afterFailure) > 0 && len(e.program.find(is("try", "handle"))) > 0
}

// mayRepeatCorrection reports whether a call is strict, has no key, and belongs to the payment that a rerun has corrected.
func (e *evidence) mayRepeatCorrection(t *apiv1.Task) bool {
	var q request
	strict := e.strict || t.Name == "wire"
	return strict && !e.keyed && e.corrected != "" && json.Unmarshal([]byte(t.Input), &q) == nil && nodeID(q.Item) == e.corrected
}

// killHidesStall reports whether the reason of a stall is only that the driver has killed the worker of the last
// attempt. The driver then waits for the next attempt, which reports the actual reason.
func (e *evidence) killHidesStall(reason string) bool {
	return e.fault == "kill-workers" && strings.Contains(reason, "did not renew its lease")
}

// allowedRecoveries returns the number of retries that may be necessary to complete an execution.
func (e *evidence) allowedRecoveries() int {
	count := max(1, e.lostKeyedChildren()) // A later item can lose its own race after the retry.
	// Code that awaits async helpers one by one sees only one error. If the others have passed through a handler, the SDK
	// cannot tell that they were thrown again.
	for _, n := range e.program.find(is("each")) {
		if e.sharesBranches && n.Form%6 == 4 && len(n.find(is("try", "handle"))) > 0 {
			count *= n.N
		}
	}
	// TypeScript can omit the failures of a nested batch that the function no longer awaits. Listing them would also list
	// those of a background helper whose work a fallback has done.
	for _, n := range e.program.find(is("all", "each")) {
		if e.sharesBranches && len(n.find(concurrent)) > 1 {
			count += max(n.N, len(n.Body))
		}
	}
	return count
}

// resumedHandlers counts the calls that error handlers in concurrent branches have made only after a recovery. The
// failure of another branch had stopped such a handler, so the SDK could not tell that it would throw the error again.
func (e *evidence) resumedHandlers(before, after []call) int {
	resumed := map[string]bool{}
	for _, c := range after {
		id := nodeID(c.Item)
		if e.program.inHandler(id) && e.program.inside(id, concurrent) && !slices.ContainsFunc(before, func(b call) bool { return b.Item == c.Item }) {
			resumed[c.Item] = true
		}
	}
	return len(resumed)
}

// repeatedHandlers counts the payments in concurrent branches that a repair has repeated after their error handlers, except
// for one. If they fail again, their handlers reuse the recorded results. The first one that throws stops the others, and
// resumedHandlers cannot see that, because they make no new call.
func (e *evidence) repeatedHandlers(calls []call) int {
	repeated := map[string]bool{}
	for i, c := range calls {
		id := nodeID(c.Item)
		isOwnHandler := func(b call) bool {
			handler := nodeID(b.Item)
			return b.Item[len(handler):] == c.Item[len(id):] && e.program.inside(id, func(h *node) bool {
				return h.Op == "handle" && h.Body[0].path(id) != nil && h.Body[1].path(handler) != nil
			})
		}
		isRepeat := slices.ContainsFunc(calls[:i], func(b call) bool { return b.Item == c.Item })
		if isRepeat && e.program.inside(id, concurrent) && slices.ContainsFunc(calls[:i], isOwnHandler) {
			repeated[c.Item] = true
		}
	}
	return max(0, len(repeated)-1)
}

// breakerWasOpen reports whether a recovery may have started before the circuit breaker had closed. A lost reply
// opens it again.
func (e *evidence) breakerWasOpen() bool {
	openings := 1
	for _, p := range e.payments {
		if p.replyLost {
			openings++
		}
	}
	return (e.taken["breaker"] > 0 || e.failedByBreaker()) && e.taken["recover"] <= openings*int(2*breakerOpenTime/pollInterval)
}

// failedByBreaker reports whether an open circuit breaker has failed the root. Lost replies can open it before the outage.
func (e *evidence) failedByBreaker() bool {
	return e.fault == "breaker" && strings.Contains(e.executions[e.root].Execution.Reason, "circuit_open")
}

// mayCancelProbes reports whether a half-open circuit breaker can refuse one branch, whose failure then cancels the probe.
func (e *evidence) mayCancelProbes() bool {
	return e.failedByBreaker() && len(e.program.find(concurrent)) > 0
}
