package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A drain is an upgrade to the current build whose plan digest covers the state of the execution. A node computes the
// digest before it starts the replay, so the upgrade is refused if anything that the replay has read has changed.

// DrainWarning is part of the plan of every drain.
const DrainWarning = "a replay compares only the recorded calls; it cannot check step bodies, or the code after the point at which an execution waits; " +
	"the new code also recomputes all local variables"

// RunningReason is the reason with which CheckDrain refuses an execution that is running code. The refusal is
// temporary.
const RunningReason = "the execution is running"

// DrainCheck says whether a drain can move an execution, apart from the result of its replay.
type DrainCheck struct {
	Rejection   *command.Rejection
	Active      bool   // the rejection is temporary
	NeedsReplay bool   // false if no function code has run, or none will run again
	Digest      string // confirms the move; empty after a rejection
}

// IsDrain reports whether a change is an upgrade with Drain set.
func IsDrain(c *state.Change) bool {
	cmd, ok := c.Body.(*command.UpgradeExecution)
	return ok && cmd.Drain
}

// CheckDrain must follow repair.ComputePlan.
func CheckDrain(s *state.State, c *state.Change) *command.Rejection {
	if !IsDrain(c) {
		return nil
	}
	if rej := CheckDrainTarget(s, c.Build); rej != nil {
		return rej
	}
	switch e, confirm := c.E, c.Body.(*command.UpgradeExecution).Confirm; {
	case confirm != "" && confirm != c.Result.Plan.Digest:
		return RefuseMove(e, "the execution changed after the replay")
	case s.PlanOf(e).Entity != "" && e.HasBegun() && !e.Compensating() && RunsIn(s, e, c.Build):
		return RefuseMove(e, "the method has begun, and the new code would recompute its uncommitted entity state")
	case runsCode(s, e, c.Move.Tasks):
		return RefuseMove(e, RunningReason)
	case s.Scratch.DryRun:
	case confirm == "":
		return RefuseMove(e, "a drain needs the digest of a replay").Advise("; run ", state.AdviseOnBuild("drain", "").Briefly())
	case !ParentOnSameBuild(s, e, c.Build).IsZero():
		return RefuseMove(e, "its parent stays on the build")
	}
	return nil
}

// CheckDrainTarget rejects a target unless it is the current build of its application. It also rejects
// APPLICATION/none.
func CheckDrainTarget(s *state.State, target string) *command.Rejection {
	if _, rej := Find(s, target); rej != nil {
		return rej
	}
	if a, _ := s.Applications.Get(ApplicationOf(target)); a.Current != target {
		return command.Reject(command.Conflict, "the current build is ", a.Current, " instead of ", target).Advise("; run ", state.AdviseOnBuild("drain", "").Briefly(), " again")
	}
	if command.IsNoBuild(target) { // They may have any code, and any SDK.
		return command.Reject(command.Conflict, "workers without a build cannot check a drain").
			Advise("; run the SDK's check, and then ", advice.To("execution upgrade", "").WithPlaceholder("", "ID").With("build", target).Briefly())
	}
	return nil
}

// runsCode reports whether a worker is running one of the open tasks or the function, or whether a repair is pending.
func runsCode(s *state.State, e *state.Execution, open []types.TaskID) bool {
	if slices.ContainsFunc(open, func(id types.TaskID) bool { return s.TaskAt(e, id.Serial).Place == state.PlaceLeased }) {
		return true
	}
	if fn, ok := ActiveFunctionTask(s, e); ok {
		return fn.Place == state.PlaceLeased && mayContinue(e, fn)
	}
	return e.Function != nil && e.HasBegun() && !e.Compensating()
}

// ActiveFunctionTask returns the task of a function that has begun, and whose code has not ended.
func ActiveFunctionTask(s *state.State, e *state.Execution) (*state.Task, bool) {
	fn, ok := s.FunctionTask(e)
	return fn, ok && e.Function != nil && fn.Open() && e.HasBegun() && !e.RevivalQueued()
}

// ParentOnSameBuild returns the open parent from which e has its build, or the zero id. That parent must move first,
// because it would otherwise receive a result of other code.
func ParentOnSameBuild(s *state.State, e *state.Execution, build string) types.ExecID {
	if ApplicationOf(e.Build()) != ApplicationOf(build) { // The drain moves only its tasks.
		return types.ExecID{}
	}
	if p, ok := s.Find(e.Parent.Exec); ok && !p.Status.Terminal() && p.Build() == e.Build() && s.PlanOf(e).Entity == "" {
		return p.ID
	}
	return types.ExecID{}
}

// mayContinue reports whether unchanged code may make a call or end without a further result.
func mayContinue(e *state.Execution, fn *state.Task) bool {
	waits := fn.Suspended && fn.Place == state.PlaceWaiting && e.Status == types.Running
	return !waits && (e.Function.Acted < e.Function.Entries || e.OpenAll <= 1)
}
