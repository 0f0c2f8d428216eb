package view

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Builds returns the builds of an application, or of all applications for "", ordered by name. It includes NoBuild only
// while that has open work or workers, or has a share because of a promotion.
func (v View) Builds(application string) (list []build.BuildInfo) {
	s := StateOf(v)
	queues := build.QueuesByBuild(s)
	for name := range build.Names(s, application) {
		b := build.DescribeWithQueues(s, name, queues[name])
		a, _ := s.Applications.Get(b.Application)
		if !command.IsNoBuild(name) || b.Served || b.State == build.BuildDraining || b.Unassigned > 0 || b.State == build.BuildCurrent && (a.Canary != "" || a.Previous != "") {
			list = append(list, b)
		}
	}
	return list
}

// Build returns one build, or a rejection with the code NotFound.
//
//go:noinline
func (v View) Build(name string) (build.BuildInfo, *command.Rejection) {
	return build.Describe(StateOf(v), name)
}

// BuildHealth counts the open, stalled and parked executions of a build.
//
//go:noinline
func (v View) BuildHealth(name string) build.BuildHealth { return build.Health(StateOf(v), name) }

// MissesOutsideCalls reports whether a build would miss work as a canary, because outside calls stay on the current
// build. That applies if the build has only steps, or if the current build has received an outside call.
//
//go:noinline
func (v View) MissesOutsideCalls(name string) bool { return build.MissesOutsideCalls(StateOf(v), name) }

// DeclaredOptions returns the options of a step in all code that may still run it. The code that receives the step's
// outside calls comes first, followed by workers without a build, current builds and canaries.
//
//go:noinline
func (v View) DeclaredOptions(step string) []build.CodeOptions {
	return build.DeclaredOptions(StateOf(v), step)
}

// HasTaskTypeDocument reports whether a task type from a document replaces the options in the code of a step.
//
//go:noinline
func (v View) HasTaskTypeDocument(step string) bool {
	return build.HasTaskTypeDocument(StateOf(v), step)
}

// BuildUsage returns how much of its quota each application uses.
//
//go:noinline
func (v View) BuildUsage() []deploy.BuildUsage { return deploy.Usage(StateOf(v)) }

// BuildDeclarations returns the functions and steps of a build, ordered by name. They are read only.
func (v View) BuildDeclarations(name string) (*command.RegisterBuild, bool) {
	code, ok := StateOf(v).BuildCode.Get(name)
	c := &command.RegisterBuild{Build: name, Functions: code.Functions}
	for _, x := range code.Steps {
		if c.Steps = append(c.Steps, command.SetStepDefaults{Name: x.Name, Source: x.Source()}); x.InDomain {
			c.DomainSteps = append(c.DomainSteps, x.Name)
		}
	}
	return c, ok
}

// MigrationWarnings describes the entities that the current build could not read after a promotion, and what happens to
// their calls.
func (v View) MigrationWarnings(c *command.PromoteBuild) []string {
	return build.MigrationWarnings(StateOf(v), c)
}

// BuildExecutions returns the executions that BuildInfo.Executions counts and whose ids are above after, in ascending order.
//
//go:noinline
func (v View) BuildExecutions(name string, after types.ExecID) iter.Seq[types.ExecID] {
	return build.Executions(StateOf(v), name, after)
}

// BuildWakers returns the builds that have a waker, ordered by name.
//
//go:noinline
func (v View) BuildWakers() iter.Seq2[string, command.BuildWaker] {
	return func(yield func(string, command.BuildWaker) bool) {
		for name, b := range StateOf(v).Builds.All() {
			if b.Waker.Sink != "" && !yield(name, b.Waker) {
				return
			}
		}
	}
}

// IsBuild reports whether the queues of a domain belong to a build.
//
//go:noinline
func (v View) IsBuild(domain string) bool { return build.OwnsDomain(StateOf(v), domain) }

// ManagingBuild returns the current build that sets the triggers and tools of a function. It returns "" if workers
// without a build set them.
//
//go:noinline
func (v View) ManagingBuild(function string) string { return StateOf(v).ManagingBuild(function) }

// QueueOwner returns the application that owns the step or the function of a queue without a build, or "".
//
//go:noinline
func (v View) QueueOwner(queue string) string {
	return build.QueueOwner(StateOf(v), queue)
}

// PromotedBuilds returns the current build of an application, followed by its canary if it has one.
//
//go:noinline
func (v View) PromotedBuilds(app string) []string {
	return build.Promoted(StateOf(v), app)
}

// OmittedQueues returns a copy of an application's stored command.PromoteBuild.Omitted.
func (v View) OmittedQueues(app string) []string {
	b, _ := StateOf(v).Builds.Get(build.NoBuildOf(app))
	return slices.Clone(b.Omitted)
}

// PromotionConflicts returns the steps whose outside callers a promotion would leave with another owner, and the entity
// types that it would share with one.
func (v View) PromotionConflicts(c *command.PromoteBuild) []deploy.NameConflict {
	return deploy.PromotionConflicts(StateOf(v), c)
}

// RolledBackNames returns the names that were taken from other owners after the build that a promotion returns to.
func (v View) RolledBackNames(c *command.PromoteBuild) []state.CodeName {
	return deploy.RolledBackNames(StateOf(v), c)
}

// NameConflicts returns up to 256 names that a promoted build and another application or program both declare.
func (v View) NameConflicts() []deploy.NameConflict { return deploy.NameConflicts(StateOf(v)) }

// Programs returns the recorded programs without a build or a domain that no other has replaced. They are read only.
func (v View) Programs() (list []command.Program) {
	for _, p := range build.CurrentPrograms(StateOf(v)) {
		list = append(list, p.Program)
	}
	return list
}

// ProgramBelongsTo reports whether an application owns a function of a program, or one of its steps if it has no function.
func (v View) ProgramBelongsTo(p *command.Program, app string) bool {
	return build.BelongsTo(StateOf(v), p, app)
}

// ProgramStatus compares the program of a connected worker with its record. now is the cluster's time.
func (v View) ProgramStatus(p *command.Program, now types.Millis) deploy.ProgramStatus {
	return deploy.StatusOfProgram(StateOf(v), p, now)
}

// Blockers describes one blocker for each queue that has any. It cannot find names that code or expressions compute.
func (v View) Blockers(q build.BlockerQuery) map[string]string {
	found, _ := build.FindBlockers(StateOf(v), q, build.MaxBlockerRows)
	return found
}

// CheckDrain checks the move of an execution to the current build. It assumes that the execution's parent moves first.
func (v View) CheckDrain(id types.ExecID, target string) build.DrainCheck {
	u, rej := v.JudgeUpgrade(&command.UpgradeExecution{Exec: id, Build: target, Drain: true})
	if rej != nil {
		return build.DrainCheck{Rejection: rej, Active: rej.Code == command.Busy || rej.Message == command.Join(build.MoveRefusal(id), build.RunningReason)}
	}
	_, replays := build.Replayable(StateOf(v), id, target)
	return build.DrainCheck{NeedsReplay: replays, Digest: u.Plan.Digest}
}

// OwnSteps returns the queue of an execution's function without a build, and the steps that a worker of that function
// must still serve for it.
func (v View) OwnSteps(id types.ExecID) (function command.Queue, steps []string) {
	s := StateOf(v)
	if e, ok := s.Executions.Get(id); ok && e.Function != nil {
		return command.Queue(s.PlanOf(e).Nodes[0].Queue()), build.OwnSteps(s, e)
	}
	return "", nil
}

// CheckDrainTarget rejects a build that is not current, or that stands for workers without a build.
//
//go:noinline
func (v View) CheckDrainTarget(target string) *command.Rejection {
	return build.CheckDrainTarget(StateOf(v), target)
}

// DrainSubject returns the name of an execution's definition, and the parent that must move before it. Both may be zero.
func (v View) DrainSubject(id types.ExecID, buildName string) (definition string, parent types.ExecID) {
	s := StateOf(v)
	if e, ok := s.Find(id); ok {
		return s.PlanOf(e).Name, build.ParentOnSameBuild(s, e, buildName)
	}
	return "", types.ExecID{}
}

// ReplayedExecution returns the execution whose calls the leases of id may read. That is id itself, unless it is a replay job.
func (v View) ReplayedExecution(id types.ExecID) types.ExecID {
	if e, ok := StateOf(v).Find(id); ok && e.IsReplayJob() {
		return e.Links.Replay.Of
	}
	return id
}

// ReplayFailure returns the reason with which a worker has failed a replay job, or "".
func (v View) ReplayFailure(job types.ExecID) string {
	if t, ok := StateOf(v).FindTask(types.TaskID{Exec: job, Serial: 1}); ok {
		return t.Reason
	}
	return ""
}

// ReplayWasNotLeased reports whether a replay job is known to have reached no worker.
func (v View) ReplayWasNotLeased(job types.ExecID) bool {
	t, ok := StateOf(v).FindTask(types.TaskID{Exec: job, Serial: 1})
	return ok && t.Polls == 0
}
