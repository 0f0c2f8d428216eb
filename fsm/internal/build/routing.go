package build

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A task goes to its execution's build if that declares it, and otherwise to the current build of the application that
// owns its name. In the second case, the execution retains the build for as long as a retry or a compensation may follow.
// A drained build therefore never receives more work.

// Route is OfTask for a task that is about to be queued. The caller may change e.
func Route(s *state.State, e *state.Execution, t *state.Task, n *def.Node) string {
	if !s.HasBuilds() {
		return e.Build()
	}
	if s.SweepsBuilds() {
		AdoptExecution(s, e)
	}
	return OfTask(s, e, t, n)
}

// OfTask returns the build whose workers must run a task, or "".
func OfTask(s *state.State, e *state.Execution, t *state.Task, n *def.Node) string {
	if e.IsReplayJob() {
		return e.Links.Replay.Build
	}
	if e.IsFunctionTask(t) || e.IsCall(t) && callerServes(s, e, t) {
		return e.Build()
	}
	return buildOfStep(s, e, n.Queue())
}

// callerServes reports whether the program that has made a call also serves its step.
func callerServes(s *state.State, e *state.Execution, t *state.Task) bool {
	return s.IsOwnStep(e, t) || wasOfferedLocally(s, e, cmp.Or(s.CallOf(t).Call.Undoes, t.Node.Fragment))
}

// wasOfferedLocally reports whether a worker without a build has offered to run a call. This covers shared steps,
// and calls from before OwnSteps.
func wasOfferedLocally(s *state.State, e *state.Execution, call uint32) bool {
	f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: call})
	if !ok || !UsesPlainQueues(e.Build()) {
		return false
	}
	t, made := s.Tasks.Get(f.ID)
	return f.Call.OfferedLocally || made && t.Local
}

func buildOfStep(s *state.State, e *state.Execution, name string) string {
	if build := usedBuildWith(s, e, name); build != "" {
		return build
	}
	n := state.CodeName{Name: name, Step: true}
	o, owned := s.Owners.Get(n)
	if !owned {
		return ""
	}
	if base := baseBuild(s, n, o); declaresStep(s, base, name) {
		return base
	}
	a, _ := s.Applications.Get(o.Application)
	return a.Canary
}

// usedBuildWith returns the build of e that serves a step, or "". The steps of a deleted build are unknown, so they wait for it.
func usedBuildWith(s *state.State, e *state.Execution, step string) string {
	if own := OfExecution(s, e); declaresStep(s, own, step) || isDeletedBuild(s, own) {
		return own
	}
	for _, build := range e.Pin().Retained {
		if declaresStep(s, build, step) {
			return build
		}
	}
	return ""
}

// QueueInDomain returns the queue of a step with an explicit domain, and its build if that serves the step in domains.
func QueueInDomain(s *state.State, build, domain, step, suffix string) (command.Queue, string) {
	if x, _ := CodeOf(s, build).Step(step); !x.InDomain {
		build = ""
	}
	if OwnsDomain(s, domain) {
		domain, build = command.Join(command.Queue(command.Join(domain, ":")).BuildPrefix(), BlockedDomainSuffix), ""
	}
	return QueueName(build, domain, command.Join(step, suffix)), build
}

// HintedQueue returns the queue that the next task of a type is expected to use if it has no domain.
func HintedQueue(s *state.State, e *state.Execution, taskType string) command.Queue {
	switch {
	case !s.HasBuilds() || state.OwnQueue(taskType):
		return command.Queue(taskType)
	case e.Function != nil:
		return QueueName(e.Build(), "", taskType)
	}
	return QueueName(buildOfStep(s, e, taskType), "", taskType)
}

// routedStepOf returns the step of a compensation, or "" if its name does not decide its queue.
func routedStepOf(s *state.State, e *state.Execution, row *state.RecordedCompensation) string {
	switch c := &row.Call; {
	case c.Name == "":
		return command.DefinitionName(row.Step.Bytes())
	case c.Child, c.Domain != "", c.Own, wasOfferedLocally(s, e, c.Source):
		return ""
	}
	return row.Call.Name
}
