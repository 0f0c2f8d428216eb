package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxUpgrades bounds how often one execution goes over to another version.
const MaxUpgrades = 100

// Upgrade moves an open execution to another version of its definition, or to another build.
func Upgrade(s *state.State, c *command.UpgradeExecution) (command.Result, *command.Rejection) {
	return ApplyCommand(s, c)
}

// UpgradeBuildOnly finishes an upgrade that changes nothing but the build. Unlike other upgrades, it is also possible for
// a job, and for an execution that is delayed, queued or compensating.
func UpgradeBuildOnly(s *state.State, c *state.Change) *command.Rejection {
	cmd, p := c.Body.(*command.UpgradeExecution), s.PlanOf(c.E)
	if c.Build == "" || cmd.Version != 0 && cmd.Version != p.Version || len(c.Input)+len(c.TaskOutput) > 0 {
		return nil
	}
	if c.E.Status.Terminal() && c.E.FailedCompensations() > 0 {
		return build.RefuseMove(c.E, "it has ended; to run its remaining compensations, use `pawl execution compensate ", c.ID.String(), " --build ", c.Build, runFlagAdvice(s),
			flow.EarlierRoundsAdvice(s, c.E))
	}
	if c.E.Status.Terminal() {
		return build.RefuseMove(c.E, "it has ended, so it has no work to move; the repair commands also accept --build")
	}
	for _, check := range [...]func(*state.State, *state.Change) *command.Rejection{function.RefuseRequest, ComputePlan, build.CheckDrain, build.CheckMove} {
		if rej := check(s, c); rej != nil {
			return rej
		}
	}
	c.Result.Version = p.Version
	if FinishUpgradePreview(s, c); c.Done {
		return nil
	}
	dispatch.ApplyBuildChange(s, c)
	// A new attempt revokes the old worker's lease and ends a stall. A drain has already replayed a suspended function.
	if fn, ok := build.ActiveFunctionTask(s, c.E); ok && (!build.IsDrain(c) || !fn.Suspended) {
		r := flow.Enter(s, c.E)
		function.AttemptAgain(s, r, function.CloseCall(s, r, fn, types.TaskStatusCanceled, command.Join("the execution was moved to build ", c.Build)))
		flow.Leave(s, r)
	}
	s.Emit(command.Event{Kind: command.ExecutionUpgraded, Exec: c.ID, Ref: p.Name, Status: c.E.Status})
	c.Done = true
	return nil
}

// CheckUpgradable rejects an execution that is finished, compensating or queued, and a delayed JSON workflow.
func CheckUpgradable(s *state.State, c *state.Change) *command.Rejection {
	switch e := c.E; {
	case e.Status.Terminal():
		return command.Reject(command.Conflict, "execution ", e.ID.String(), " has ended and cannot be upgraded; ", flow.Advice(s,
			"a retry keeps its completed steps, but a restart with the latest definition repeats them with new idempotency keys", "restart it with the latest definition instead")).
			InVersion7("The workflow ", flow.ConductorName(s, e), " has ended: restart it with the latest definition instead")
	case e.Compensating():
		return flow.RefusedByCompensation(s, e, "upgrade")
	case e.Delayed() && e.Function == nil:
		return flow.RefusedWhileDelayed(e, "upgrade")
	case e.ParkedTask != 0, e.RevivalQueued():
		return command.Reject(command.Conflict, "execution ", e.ID.String(), " is queued by a concurrency limit and cannot be upgraded until it starts").
			InVersion7("The workflow ", flow.ConductorName(s, e), " has not begun: it waits for its quota")
	}
	return nil
}

// FindUpgradeVersion looks up the target definition and stores it in c. It also enforces MaxUpgrades.
func FindUpgradeVersion(s *state.State, c *state.Change) *command.Rejection {
	e, name, version := c.E, s.PlanOf(c.E).Name, c.Body.(*command.UpgradeExecution).Version
	if version == 0 && c.Build != "" {
		version = s.PlanOf(e).Version
	}
	d, ok := flow.LookupInDomains(s, name, version, e.Domains)
	switch {
	case !ok:
		return flow.NoDefinition(s, name, version)
	case CountUpgrades(s, e.Plan) >= MaxUpgrades:
		return command.Reject(command.Exhausted, "execution ", e.ID.String(), " has reached the limit of ", command.Itoa(MaxUpgrades), " upgrades").
			InVersion7("The workflow ", flow.ConductorName(s, e), " has gone over to another version ", command.Itoa(MaxUpgrades), " times, and may not again")
	}
	c.Upgrade.To, c.Plan, c.Result.Version = d, d.Plan, d.Version
	return nil
}

// CheckUpgradeKind rejects an upgrade between a function and a JSON workflow.
func CheckUpgradeKind(s *state.State, c *state.Change) *command.Rejection {
	return refuseFunctionUpgrade(s, c.E, c.Upgrade.To)
}

// RefuseRequestVersion rejects a target version that defines a request.
func RefuseRequestVersion(s *state.State, c *state.Change) *command.Rejection {
	return refuseUpgradeToRequest(s, c.Upgrade.To)
}

// CheckUpgradeEntity rejects an upgrade that would change the entity of a method call.
func CheckUpgradeEntity(s *state.State, c *state.Change) *command.Rejection {
	return refuseMethodUpgrade(s, c.E, c.Upgrade.To, c.Input)
}

// SaveLimitKey stores the execution's limit key before the upgrade, for MoveToNewLimit.
func SaveLimitKey(s *state.State, c *state.Change) {
	c.Upgrade.Limit = dispatch.LimitBeforeUpgrade(s, c.E)
}

// CheckMigration rejects a version of a JSON workflow that is incompatible with the steps that have run.
func CheckMigration(s *state.State, c *state.Change) *command.Rejection {
	if c.E.Function != nil {
		return nil
	}
	m := migrate(s, c.E, successor(s, c.E, c.Upgrade.To))
	s.Spend(len(m.P.Nodes) / 16)
	c.Upgrade.Migration, c.Result.Version = m, m.P.Version
	return judge(m, c.TaskOutput)
}

// FinishUpgradePreview ends a dry run, and reports the target version and the steps that the upgrade would skip.
func FinishUpgradePreview(_ *state.State, c *state.Change) {
	u := c.Upgrade.Preview
	if u == nil {
		return
	}
	u.Version, c.Done = c.Result.Version, true
	if m := c.Upgrade.Migration; m != nil {
		for _, at := range m.Skips {
			u.Skipped = append(u.Skipped, m.P.Nodes[at.Node].Ref)
		}
	}
}

// PrepareUpgrade stores the extended plan of a JSON workflow, or cancels the open attempt of a function.
func PrepareUpgrade(s *state.State, c *state.Change) {
	if c.E.Function == nil {
		c.E = s.Executions.Mut(c.E)
		c.Plan = InternSuccessor(s, c.E.Plan, c.Upgrade.Migration.P).ID
		return
	}
	c.Run = flow.Enter(s, c.E)
	c.E = c.Run.E
	if fn, begun := s.FunctionTask(c.E); begun && fn.Open() {
		c.From = function.CloseCall(s, c.Run, fn, types.TaskStatusCanceled, command.Join("the execution was upgraded to version ", command.Itoa(int64(c.Upgrade.To.Version))))
	}
}

// DiscardUpgradeSignals applies only to JSON workflows. A function keeps its inbox.
func DiscardUpgradeSignals(s *state.State, c *state.Change) {
	if c.E.Function == nil {
		function.DiscardOutdatedSignals(s, c)
	}
}

// FillUpgradeDefaults leaves the current input of a function unchanged. Its recorded calls depend on that input, so a
// replay with more fields could stall or repeat an effect.
func FillUpgradeDefaults(s *state.State, c *state.Change) {
	if c.E.Function == nil || len(c.Input) > 0 && s.Since(flow.RepairsFillDefaults) {
		flow.FillDefaults(s, c)
	}
}

// ResumeUpgraded continues the execution with its new plan. A function moves to the queue of the new version, where a
// worker replays it.
func ResumeUpgraded(s *state.State, c *state.Change) {
	e, p := c.E, s.PlanOf(c.E)
	dispatch.ArmExecution(s, e)
	if e.Function != nil {
		if c.From != nil {
			function.AttemptAgain(s, c.Run, c.From)
		}
		s.Emit(command.Event{Kind: command.ExecutionUpgraded, Exec: e.ID, Ref: p.Name, Status: e.Status})
		flow.Leave(s, c.Run)
		return
	}
	if p.Variables != nil {
		e.Variables = state.RawData(expr.Merge(admin.MarkSecrets(s, e, p.Variables), e.Variables.Bytes()))
	}
	e.Updated = s.Now
	flow.BeginRevival(s, e, &state.Revival{Mode: state.ReviveUpgrade, Phase: state.PhaseOvertake, Input: state.RawData(c.TaskOutput)})
	s.Emit(command.Event{Kind: command.ExecutionUpgraded, Exec: e.ID, Ref: p.Name, Status: e.Status})
}

// MoveToNewLimit moves the execution to its new limit key if the upgrade has changed the key. It rejects the upgrade if
// that key has no free permit.
func MoveToNewLimit(s *state.State, c *state.Change) *command.Rejection {
	return dispatch.AdmitUpgraded(s, c.ID, c.Upgrade.Limit)
}

// refuseFunctionUpgrade rejects an upgrade between a function and a JSON workflow.
func refuseFunctionUpgrade(s *state.State, e *state.Execution, d *state.Definition) *command.Rejection {
	if p, _ := s.Plans.Get(d.Plan); p.Compiled.Function == (e.Function != nil) {
		return nil
	}
	return command.Reject(command.Conflict, "cannot upgrade execution ", e.ID.String(), " to version ", command.Itoa(int64(d.Version)),
		": one version is a function and the other is a JSON workflow; ", flow.Advice(s, "let it finish with its current version", "restart it with the latest definition instead"))
}

// refuseMethodUpgrade rejects an upgrade that would move a call to another entity, or separate it from its entity.
func refuseMethodUpgrade(s *state.State, e *state.Execution, d *state.Definition, input []byte) *command.Rejection {
	if p, _ := s.Plans.Get(d.Plan); s.EntityTypeOf(p.Compiled) != s.EntityTypeOf(s.PlanOf(e)) {
		return command.Reject(command.Conflict, "cannot upgrade execution ", e.ID.String(), ": only one of the two versions is a method of an entity")
	}
	if len(input) == 0 || !s.IsMethod(e) {
		return nil
	}
	old, _ := state.EntityKeyOf(e.Input.Bytes())
	if key, _ := state.EntityKeyOf(input); key != old {
		return command.BadField("input."+def.EntityKeyField, "must keep its value, because a call cannot move to another entity")
	}
	return nil
}

// refuseUpgradeToRequest rejects the upgrade of a workflow whose name now belongs to a request.
func refuseUpgradeToRequest(s *state.State, d *state.Definition) *command.Rejection {
	if p, _ := s.Plans.Get(d.Plan); p.Compiled.RequestTo == "" {
		return nil
	}
	return command.Reject(command.Conflict, "cannot upgrade to ", command.Quote(d.Name), ": that name now belongs to a request")
}
