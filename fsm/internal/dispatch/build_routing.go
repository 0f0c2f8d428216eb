package dispatch

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ApplyBuildChange moves the executions that build.CheckMove has checked.
func ApplyBuildChange(s *state.State, c *state.Change) {
	if c.Build == "" {
		return
	}
	if command.IsApplicationName(c.Build) {
		c.E, _ = s.Find(c.E.ID)
		c.E = s.Executions.Mut(s.Changing(c.E))
		moveToApplication(s, c.E, c.Build)
		return
	}
	for _, e := range build.MovedExecutions(s, c) {
		e, _ = s.Find(e.ID) // The list may have duplicates.
		e = s.Executions.Mut(s.Changing(e))
		if build.RunsIn(s, e, c.Build) { // It has no pin if it ended before the first promotion.
			build.ChangePin(s, e, func(p *state.BuildPin) { p.Own = c.Build })
		}
		if moveToBuild(s, c, e); !build.IsDrain(c) && (!e.HasBegun() || e.RevivalQueued()) { // build.PinRound must not select another build.
			build.ChangePin(s, e, func(p *state.BuildPin) { p.Explicit = p.Explicit || p.Own == c.Build })
		}
	}
	c.E, _ = s.Find(c.E.ID)
}

// moveToBuild makes an execution that the caller may change use another build of an application, and moves its tasks
// unless they are running. It checks nothing, and does not change the plan.
func moveToBuild(s *state.State, c *state.Change, e *state.Execution) {
	target, app := c.Build, build.ApplicationOf(c.Build)
	n, pinnable := build.CodeNameOf(s.PlanOf(e))
	build.Update(s, target, func(b *state.Build) { b.Frozen = true })
	build.ChangePin(s, e, func(p *state.BuildPin) {
		p.Retained = slices.DeleteFunc(p.Retained, func(buildName string) bool { return build.ApplicationOf(buildName) == app })
		if pinnable && (build.ApplicationOf(p.Own) == app || build.CodeOf(s, target).Has(n)) {
			p.Own, p.Explicit, p.AnyVersion = target, e.Status.Terminal() || !build.IsPromoted(s, target), p.AnyVersion && !e.HasBegun()
		} else {
			p.Retained = append(p.Retained, target)
		}
	})
	if e.Function != nil && e.Build() == target {
		if e.Function.Application = 0; command.IsNoBuild(target) && s.IsNamedApplication(app) {
			e.Function.Application = command.ApplicationCaller(app)
		}
	}
	build.MoveEarlierWork(s, e, target, build.IsDrain(c), c.Move.Tasks)
	RerouteTasks(s, e)
}

// RerouteTasks moves the waiting tasks of an execution that the caller may change to the queues of its builds.
func RerouteTasks(s *state.State, e *state.Execution) {
	for _, t := range openTasks(s, e) {
		if canReroute(s, e, t) {
			reroute(s, e, t)
		}
	}
}

func openTasks(s *state.State, e *state.Execution) (open []*state.Task) {
	read := 0
	if fn, ok := s.FunctionTask(e); ok && fn.Open() { // it is usually the oldest task, so the scan can end before it
		open = append(open, fn)
	}
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		if id.Exec != e.ID || len(open) >= int(e.OpenAll) {
			break
		}
		if read++; t.Open() && !e.IsFunctionTask(t) {
			open = append(open, t)
		}
	}
	s.Spend(len(open) + read/state.TasksReadPerUnit)
	return open
}

// MoveRemoteRetry moves the waiting retry of a remote call to the current build of its step's owner, unless it is there.
// A compensation stays, because it must reach the provider of the work that it undoes. The caller may change e.
func MoveRemoteRetry(s *state.State, e *state.Execution, t *state.Task) {
	used, current := build.OfRemoteRetry(s, e, t)
	if used == current || e.IsCompensation(t) || t.Place != state.PlaceReady && t.Place != state.PlaceDelayed || !canReroute(s, e, t) {
		return
	}
	n := s.NodeOf(e, t.Node)
	build.RetainBuild(s, e, current)
	moveToQueue(s, t, build.AssignQueue(s, InternQueue(s, build.QueueName(current, "", n.Queue()), n.Name), current).ID)
}

func canReroute(s *state.State, e *state.Execution, t *state.Task) bool {
	return t.Queue != 0 && t.Job == state.JobNone && t.Place != state.PlaceLeased && !t.Awaited() && !e.Over(t) && !s.Hides(e, t.ID.Serial) &&
		s.NodeOf(e, t.Node).Kind == def.Worker
}

func reroute(s *state.State, e *state.Execution, t *state.Task) {
	n := s.NodeOf(e, t.Node)
	moveToQueue(s, t, QueueFor(s, e, t, n, s.TypeOf(n)))
}

func moveToQueue(s *state.State, t *state.Task, id state.QueueID) {
	switch place := t.Place; {
	case id == t.Queue:
	case place == state.PlaceWaiting:
		s.Tasks.Mut(t).Queue = id
	default:
		t = s.Tasks.Mut(t)
		LeavePlace(s, t)
		t.Queue, t.Place = id, place
		EnterPlace(s, t)
	}
}

// BeginBuildSweep starts or restarts the background job that applies a promotion to open work.
func BeginBuildSweep(s *state.State) {
	s.BeginSweep()
	s.OpenSweep = &state.OpenSweep{Index: s.Index, Builds: true}
}

// followOwner moves a first attempt that was never leased to the build that would receive it now, and returns it. The
// attempt stays if the promoted builds have removed its step.
func followOwner(s *state.State, t *state.Task) *state.Task {
	if !s.HasBuilds() || t.Polls > 0 || t.RetriedOf != 0 || t.Place == state.PlaceWaiting {
		return t
	}
	e := s.ExecOf(t)
	if !canReroute(s, e, t) {
		return t
	}
	n := s.NodeOf(e, t.Node)
	q, _ := s.Queues.Get(t.Queue)
	target := build.OfTask(s, e, t, n)
	if q.Name != build.QueueName(q.Build, "", n.Queue()) || q.Name == build.QueueName(target, "", n.Queue()) || target == "" && !build.HasReturnedToNoBuild(s, q.Build) {
		return t
	}
	reroute(s, s.Executions.Mut(e), t)
	t, _ = s.Tasks.Get(t.ID)
	return t
}

// catchUpWithPromotions runs when a finished execution that the caller may change becomes open again.
func catchUpWithPromotions(s *state.State, e *state.Execution) {
	if s.HasBuilds() {
		build.AdoptExecution(s, e)
	}
	if build.IsPending(e.Build()) {
		BeginBuildSweep(s)
	}
}
