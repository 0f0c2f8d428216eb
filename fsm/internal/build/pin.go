package build

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// ChangePin replaces the pin of an execution that the caller may change.
func ChangePin(s *state.State, e *state.Execution, change func(*state.BuildPin)) {
	old, p := e.Pin(), e.Pin()
	p.Retained = slices.Clone(p.Retained)
	change(&p)
	p.Retained = slices.DeleteFunc(p.Retained, func(build string) bool { return build == p.Own })
	if p.Own == "" {
		p.Explicit, p.AnyVersion = false, false
	}
	moved := p.Own != old.Own || !slices.Equal(p.Retained, old.Retained)
	if !moved && p.Explicit == old.Explicit && p.AnyVersion == old.AnyVersion {
		return
	}
	before := e.UsedBuilds()
	s.Link(e, func(l *state.Links) {
		if l.Pin = &p; p.Own == "" && len(p.Retained) == 0 {
			l.Pin = nil
		}
	})
	if moved {
		for _, build := range before {
			s.BuildWork.Drop(state.BuildWorkKey{Build: build, Exec: e.ID})
		}
		IndexExecution(s, e)
	}
}

// EndExplicitPin lets the next round select its build again, unless the execution tests a build that was never promoted.
func EndExplicitPin(s *state.State, e *state.Execution) {
	if b, _ := s.Builds.Get(e.Build()); e.Pin().Explicit && (b.Promoted != 0 || command.IsNoBuild(e.Build())) {
		ChangePin(s, e, func(p *state.BuildPin) { p.Explicit = false })
	}
}

// IndexExecution updates the rows that record e's dependence on its builds. Call it whenever e.NeedsWorkers may have
// changed.
func IndexExecution(s *state.State, e *state.Execution) {
	for _, build := range e.UsedBuilds() {
		if k := (state.BuildWorkKey{Build: build, Exec: e.ID}); e.NeedsWorkers() {
			s.BuildWork.Put(k, state.None{})
		} else {
			s.BuildWork.Drop(k)
		}
	}
}

// OfExecution returns e.Build(), except that it returns APPLICATION/none for a function that began before an
// application owned its name.
func OfExecution(s *state.State, e *state.Execution) string {
	if e.Build() == "" && e.Function != nil {
		if app := s.OwnerOf(state.CodeName{Name: s.PlanOf(e).Name}); app != "" && !alwaysHasDomain(s, e) && !isInOtherApplication(s, e, app) {
			return NoBuildOf(app)
		}
	}
	return e.Build()
}

// RetainForAttempt makes e depend on the build of an attempt if a retry or a compensation may follow. It runs when the
// attempt ends, because the attempt's queue then stops counting it.
func RetainForAttempt(s *state.State, e *state.Execution, t *state.Task) {
	if !s.HasBuilds() || t.Status.Successful() && !s.HasCompensations(e) || e.IsFunctionTask(t) || e.IsCall(t) && callerServes(s, e, t) {
		return
	}
	q, ok := s.Queues.Get(t.Queue)
	if !ok || ownBuildWith(s, e, q.Limit) != "" || !s.Since(command.RecordedOwners) && usedBuildWith(s, e, q.Limit) != "" {
		return
	}
	if app := s.OwnerOf(state.CodeName{Name: string(q.Name), Step: true}); app != "" {
		RetainBuild(s, e, NoBuildOf(app))
	} else if s.Builds.Has(q.Build) {
		RetainBuild(s, e, q.Build)
	}
}

// RetainBuild makes an execution that the caller may change depend on a build.
func RetainBuild(s *state.State, e *state.Execution, name string) {
	if name != "" && name != e.Build() && !slices.Contains(e.Pin().Retained, name) {
		ChangePin(s, e, func(p *state.BuildPin) { p.Retained = append(p.Retained, name) })
	}
}

// maxAdoptedCompensations limits the compensations that are read to find the workers that an execution depends on.
const maxAdoptedCompensations = 1024

// AdoptExecution pins an execution to NoBuild if it began, or recorded a compensation, before an application owned that name.
func AdoptExecution(s *state.State, e *state.Execution) *state.Execution {
	if own := OfExecution(s, e); own != e.Build() {
		e = s.Executions.Mut(e)
		ChangePin(s, e, func(p *state.BuildPin) { p.Own = own })
	}
	read := 0
	for k, row := range s.Compensations.Before(e.CompensationKey(math.MaxUint32)) {
		if read++; k.Exec != e.ID || read > maxAdoptedCompensations {
			break
		}
		step := routedStepOf(s, e, &row)
		if app := s.OwnerOf(state.CodeName{Name: step, Step: true}); app != "" && (command.IsNoBuild(row.Build) || row.Build == "" && usedBuildWith(s, e, step) == "") {
			e = s.Executions.Mut(e)
			RetainBuild(s, e, NoBuildOf(app))
		}
	}
	s.Spend(read / state.TasksReadPerUnit)
	return e
}
