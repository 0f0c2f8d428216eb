package build

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A retry runs on the build of its previous attempt, and a compensation on the build that its row names. Only a move
// changes those builds, and only within one application.

// unownedPlain stands for the workers without a build, for a step that no application owns.
const unownedPlain = "/" + command.NoBuild

// plainBuildOf returns the name that the workers without a build have for a step.
func plainBuildOf(s *state.State, step string) string {
	return NoBuildOf(s.OwnerOf(state.CodeName{Name: step, Step: true}))
}

// buildOfEarlierWork returns the build for a retry or a compensation, or "" if the task is routed like a new one.
func buildOfEarlierWork(s *state.State, e *state.Execution, t *state.Task, step string) string {
	if t.Queue != 0 && (t.Retry > 0 || t.Polls > 0) {
		return buildOfRetry(s, e, t, step)
	}
	if previous, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf}); ok && previous.Queue != 0 {
		return buildOfRetry(s, e, previous, step)
	}
	if !e.IsCompensation(t) {
		return ""
	}
	row, _ := s.Compensations.Get(e.CompensationKey(state.RunningCompensation))
	return buildOfCompensation(s, e, &row, step)
}

// buildOfAttempt returns the build in whose queue an attempt of a step was placed. It returns "" for any other queue,
// such as that of a domain.
func buildOfAttempt(s *state.State, t *state.Task, step string) string {
	switch q, ok := s.Queues.Get(t.Queue); {
	case !ok:
		return ""
	case string(q.Name) == step:
		return plainBuildOf(s, step)
	default:
		return q.Build
	}
}

// buildOfRetry returns the build that continues the work of an attempt, or "".
func buildOfRetry(s *state.State, e *state.Execution, attempt *state.Task, step string) string {
	used, kept := buildOfAttempt(s, attempt, step), ""
	for _, build := range append([]string{OfExecution(s, e)}, e.Pin().Retained...) {
		if (build == used || kept == "" && ApplicationOf(build) == ApplicationOf(used)) && declaresStep(s, build, step) {
			kept = build
		}
	}
	n := state.CodeName{Name: step, Step: true}
	switch o, owned := s.Owners.Get(n); {
	case kept != "":
		return kept
	case used == "", e.Build() != "" && ApplicationOf(used) == ApplicationOf(e.Build()):
		return ""
	case used == unownedPlain, attempt.Place == state.PlaceReady, attempt.Place == state.PlaceDelayed:
		return used
	case owned: // The execution's own build may have gained a private step with that name.
		return buildOfOwner(s, n, o)
	}
	return ""
}

// OfRemoteRetry returns the build on which the retry of a function's call waits, and the current build of that application.
// Both are empty unless that is another application than the function's. They are equal if no newer code has the step.
func OfRemoteRetry(s *state.State, e *state.Execution, t *state.Task) (used, current string) {
	if !s.HasBuilds() || !e.IsCall(t) || t.Retry == 0 || callerServes(s, e, t) {
		return "", ""
	}
	step := s.NodeOf(e, t.Node).Queue()
	used = buildOfAttempt(s, t, step)
	app := ApplicationOf(used)
	if q, _ := s.Queues.Get(t.Queue); app == "" || app == ApplicationOf(OfExecution(s, e)) || q.Name != QueueName(used, "", step) {
		return "", ""
	}
	a, _ := s.Applications.Get(app)
	if !declaresStep(s, a.Current, step) || command.IsNoBuild(used) && (OtherProgramHas(s, app, step) || isOtherApplicationsStep(s, e, step)) {
		return used, used
	}
	return used, a.Current
}

// retriesRetainBuilds is the State version from which a function depends on the build of a retry until that retry ends.
const retriesRetainBuilds = command.Version20

// maxRetainingScan limits the tasks that BuildsOfRetries reads.
const maxRetainingScan = 64

// BuildsOfRetries returns the retained builds that an open retry of a function may still use, so that a drain finds it.
func BuildsOfRetries(s *state.State, e *state.Execution) (builds []string) {
	if e.Function == nil || e.Status.Terminal() || !s.Since(retriesRetainBuilds) {
		return nil
	}
	read, left := 0, int(e.OpenAll)
	if fn, ok := s.FunctionTask(e); ok && fn.Open() {
		left--
	}
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		if id.Exec != e.ID || left <= 0 {
			break
		}
		if read++; read > maxRetainingScan {
			return e.Pin().Retained
		}
		if !t.Open() || !e.IsCall(t) {
			continue
		}
		left--
		if used, _ := OfRemoteRetry(s, e, t); slices.Contains(e.Pin().Retained, used) && !slices.Contains(builds, used) {
			builds = append(builds, used)
		}
	}
	return builds
}

// buildOfCompensation returns the build that e keeps for a recorded compensation, or "".
func buildOfCompensation(s *state.State, e *state.Execution, row *state.RecordedCompensation, step string) string {
	build := row.Build
	switch {
	case build == "": // The row is older than RecordedOwners, or than the first build.
		return usedBuildWith(s, e, step)
	case command.IsNoBuild(build):
		build = plainBuildOf(s, step)
	}
	if build == unownedPlain || (build == OfExecution(s, e) || slices.Contains(e.Pin().Retained, build)) && declaresStep(s, build, step) {
		return build
	}
	return ""
}

// programsUndoTheirWork is the State version from which a program without a build compensates its step, even if the
// caller has moved to a build that once owned that step.
const programsUndoTheirWork = command.Version20

// RetainForCompensation selects the build for a compensation that the task source is about to record, and makes e depend
// on it, because the next build may not declare that step. It prefers the build that has run source.
func RetainForCompensation(s *state.State, e *state.Execution, source *state.Task, row *state.RecordedCompensation) {
	if !s.HasBuilds() {
		return
	}
	step := routedStepOf(s, e, row)
	build := buildOfStep(s, e, step)
	if step != "" && s.Since(command.RecordedOwners) {
		undone := s.NodeOf(e, source.Node).Queue()
		used := buildOfAttempt(s, source, undone)
		// The own build comes first, unless it also declares the undone step. In that case, e has moved since the call.
		switch ownIsFirst := ownBuildWith(s, e, step) != "" && ownBuildWith(s, e, undone) == ""; {
		case ownIsFirst:
		case ApplicationOf(used) != "" && declaresStep(s, used, step):
			build = used
		case command.IsNoBuild(used) && ownBuildWith(s, e, step) != "" && s.Since(programsUndoTheirWork) && OtherProgramHas(s, ApplicationOf(build), step):
			if build = plainBuildOf(s, step); build == unownedPlain {
				build = ""
			}
		case used == unownedPlain && isPrivate(s, build, step):
			build = ""
		}
		row.Build = cmp.Or(build, unownedPlain)
	}
	RetainBuild(s, e, build)
}

// MoveEarlierWork gives the compensations of a moved execution to the target, if they belong to its application. A drain
// leaves the work of another program without a build, even if the application has taken that program's step. open lists
// tasks of e or of its relatives. The caller must be allowed to change e.
func MoveEarlierWork(s *state.State, e *state.Execution, target string, drains bool, open []types.TaskID) {
	if !s.Since(command.RecordedOwners) {
		return
	}
	app := ApplicationOf(target)
	stays := func(used, step string) bool {
		isOtherProgram := drains && used == NoBuildOf(app) && (OtherProgramHas(s, app, step) || isOtherApplicationsStep(s, e, step))
		if isOtherProgram {
			RetainBuild(s, e, used)
		}
		return isOtherProgram || ApplicationOf(used) != app
	}
	var moved []state.CompensationRow
	for k, row := range s.Compensations.Before(e.CompensationKey(math.MaxUint32)) {
		if k.Exec != e.ID {
			break
		}
		used, step := row.Build, routedStepOf(s, e, &row)
		// A row without a build would follow the retained builds, so it needs one in order to stay.
		lacksBuild := used == "" && drains && isOtherApplicationsStep(s, e, step)
		if command.IsNoBuild(used) || lacksBuild {
			used = plainBuildOf(s, step)
		}
		switch {
		case used == "":
			continue
		case !stays(used, step):
			row.Build = target
		case lacksBuild:
			row.Build = used
		default:
			continue
		}
		moved = append(moved, state.CompensationRow{Key: k, RecordedCompensation: row})
	}
	s.Spend(len(moved) / state.TasksReadPerUnit)
	for _, row := range moved {
		s.Compensations.Put(row.Key, row.RecordedCompensation)
	}
	for _, id := range open {
		if t, ok := s.Tasks.Get(id); ok && id.Exec == e.ID && t.Queue != 0 && t.Retry > 0 && !(e.IsCall(t) && callerServes(s, e, t)) {
			step := s.NodeOf(e, t.Node).Queue()
			stays(buildOfAttempt(s, t, step), step)
		}
	}
}

// OwnSteps returns the steps that the program of a function must still serve for e: those of its open calls, and of
// its compensations.
func OwnSteps(s *state.State, e *state.Execution) (steps []string) {
	left := int(e.OpenAll)
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		if id.Exec != e.ID || left == 0 {
			break
		}
		if !t.Open() {
			continue
		}
		if left--; e.IsCall(t) && s.IsOwnStep(e, t) {
			steps = append(steps, s.CallOf(t).Call.Name)
		}
		if e.IsCall(t) && s.CallOf(t).Call.OwnCompensation {
			steps = append(steps, s.CallOf(t).Call.CompensatedBy)
		}
	}
	for k, row := range s.Compensations.Before(e.CompensationKey(math.MaxUint32)) {
		if k.Exec != e.ID {
			break
		}
		if row.Call.Own {
			steps = append(steps, row.Call.Name)
		}
	}
	slices.Sort(steps)
	return slices.Compact(steps)
}
