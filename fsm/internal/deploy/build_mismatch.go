package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// A function that stalls because its input or its entity's state does not fit the code has recorded nothing, so any build
// can run it. It follows promotions like an execution that has not begun. A rollback or a fix therefore continues it.

// FailTask is flow.FailTask, except that it selects the build again after a code mismatch. The promotion may have
// happened before the function stalled.
func FailTask(s *state.State, c *command.FailTask) (command.Result, *command.Rejection) {
	res, rej := flow.FailTask(s, c)
	if rej == nil && c.CodeMismatch && !res.Repeated && !res.Ignored {
		if e, ok := s.Executions.Get(c.Task.Exec); ok && FollowsPromotions(s, e) {
			moveMismatched(s, e)
		}
	}
	return res, rej
}

// FollowsPromotions reports whether e is a function on a build that has stalled with a code mismatch before its first call.
func FollowsPromotions(s *state.State, e *state.Execution) bool {
	if e.Function == nil || e.Build() == "" || e.Pin().Explicit || e.Status.Terminal() || e.Sweep != state.SweepNone || e.Canceling() || !s.Since(command.FieldsAreDeclared) {
		return false
	}
	fn, ok := build.ActiveFunctionTask(s, e)
	// Only a code mismatch spares an attempt of a function.
	return ok && fn.Stalls() > 0 && fn.RareState().Spared.Earlier > 0 && !dispatch.NeedsReplay(s, e) && s.PendingCompensations(e) == 0
}

// moveMismatched moves an execution for which FollowsPromotions is true. The new attempt revokes a lease and ends the stall.
func moveMismatched(s *state.State, e *state.Execution) {
	selected, _ := build.Select(s, e, state.BuildPin{Own: e.Build()})
	if selected == "" || selected == e.Build() || build.IsPending(selected) {
		return
	}
	r := flow.Enter(s, e)
	build.ChangePin(s, r.E, func(p *state.BuildPin) { p.Own = selected })
	fn, _ := s.FunctionTask(r.E)
	function.AttemptAgain(s, r, function.CloseCall(s, r, fn, types.TaskStatusCanceled, command.Join("the execution was moved to build ", selected)))
	flow.Leave(s, r)
}

// recordPromotedFields adds the field declarations of a build that receives work to their histories.
func recordPromotedFields(s *state.State, c *command.PromoteBuild) {
	if c.Percent == 0 {
		return
	}
	functions := build.CodeOf(s, c.Build).Functions
	for i := range slices.Backward(functions) { // The lower versions of a function come first.
		build.RecordFields(s, &functions[i].RegisterFunction, c.Percent < command.FullShare, false) // Each build has its own queues.
	}
	recordBuildFields(s, c.Build, c.Percent < command.FullShare)
}

// recordPlainFields stores the field declarations and the state version of a worker without a build. It ignores a
// client, which may have any code, unless no worker has registered the function yet.
func recordPlainFields(s *state.State, c *command.RegisterFunction) {
	d, ok := build.LookupDefinition(s, c.Name, c.Version)
	if !ok || trigger.DefinitionIsOutside(d, c.Domain) || !isFromWorker(c) && !d.Unclaimed {
		return
	}
	build.RecordStateVersion(s, "", c)
	if s.ManagingBuild(c.Name) == "" {
		build.RecordFields(s, c, false, !c.Alone || !build.DeclaresNewFields(s, c))
	}
}
