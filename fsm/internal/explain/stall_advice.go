package explain

import (
	"math"
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// stallAdvice introduces the error of the stalled task t with its remedies.
func (x *Explainer) stallAdvice(e *state.Execution, t *state.Task) advice.Text {
	first := x.suppliedResultAdvice(e, t)
	if first == "" {
		first = x.terminationCaveat(e, t)
	}
	if e.Build() == "" {
		return advice.Join(first, "Deploy code that fixes this: ")
	}
	if followsPromotions(x.S, e) {
		return advice.Join(first, promotionAdvice(e), "The error is: ")
	}
	return advice.Join(first, "The execution is pinned to build ", command.Quote(e.Build()), ". Run ", state.AdviseMove(e.ID, "").If(buildHasFix),
		build.UncheckedMoveCaveat(x.S, e), " with a build that fixes this: ")
}

const buildHasFix = "another build has the fix"

// followsPromotions reports whether a promotion would move a stalled execution.
func followsPromotions(s *state.State, e *state.Execution) bool {
	return deploy.FollowsPromotions(s, e) && !build.InheritsItsBuild(s, e)
}

// promotionAdvice names the remedies for an execution for which followsPromotions is true.
func promotionAdvice(e *state.Execution) advice.Text {
	return advice.Join("The execution is pinned to build ", command.Quote(e.Build()), ", but it has made no call, so it follows a promotion. ",
		"Run ", state.AdviseOnBuild("promote", "").If(buildHasFix), " to roll back or to deploy a fix, or move only this execution with ",
		state.AdviseMove(e.ID, "").If("only this execution should move"), ". ")
}

// suppliedResultAdvice explains how to correct a result that an operator has supplied, if it may have caused the stall of
// t. The server knows the type of a result only if the step has an output schema.
func (x *Explainer) suppliedResultAdvice(e *state.Execution, t *state.Task) string {
	stop := repair.TerminationOf(x.S, e)
	if stop.Unsafe {
		return ""
	}
	call := x.suspectedResult(e, t)
	if call == nil {
		return ""
	}
	return command.Join("An operator supplied the result of ", command.Quote(call.Ref), ". If that result is wrong, run `pawl execution terminate ", stop.Root.ID.String(),
		"`, which runs no compensation, and then `", repair.RerunCommandLine(call), " --result JSON`", retryOfRoot(stop), ". Otherwise the code is at fault. ")
}

// suspectedResult returns the call whose supplied result may have stalled the function's task t, or nil.
func (x *Explainer) suspectedResult(e *state.Execution, t *state.Task) *state.Task {
	if !e.IsFunctionTask(t) {
		return nil
	}
	scanned := 0
	for id, call := range x.S.Tasks.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		if scanned++; id.Exec != e.ID || scanned > state.MaxRetryScan || !x.spend() {
			break
		}
		if function.HasSuppliedResult(call) && (call.Entry > e.Function.Acted || strings.Contains(t.Reason, call.Ref)) {
			return call
		}
	}
	return nil
}

// terminationCaveat corrects the error of a stalled child that advises terminating it. SDKs write such errors without
// knowing about the parent.
func (x *Explainer) terminationCaveat(e *state.Execution, t *state.Task) string {
	stop := repair.TerminationOf(x.S, e)
	if stop.Root == e || !strings.Contains(t.Reason, "terminate ") {
		return ""
	}
	const caveat = "Do not terminate this child, because its parent would fail and may undo its own work. "
	if stop.Unsafe {
		return caveat
	}
	return command.Join(caveat, "If it must stop, run `pawl execution terminate ", stop.Root.ID.String(), "`, which runs no compensation, and then repair the child", retryOfRoot(stop), ". ")
}

func retryOfRoot(stop repair.Termination) string {
	if !stop.RetryRoot {
		return ""
	}
	return command.Join(", followed by `pawl execution retry ", stop.Root.ID.String(), "`")
}
