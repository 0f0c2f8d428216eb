package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// ChangeApplication changes the names or the executions of a named application, or deletes it.
func ChangeApplication(s *state.State, c *command.ChangeApplication) (command.Result, *command.Rejection) {
	rej := build.FindApplication(s, c.Name)
	switch {
	case rej != nil:
	case c.Delete:
		deleteApplication(s, c.Name)
	case len(c.Keep) > 0:
		dispatch.KeepInApplication(s, c.Name, c.Keep)
	case c.Take:
		takeNames(s, c.Name)
	default:
		rej = releaseNames(s, c)
	}
	if rej == nil {
		dispatch.UpdateOwners(s)
	}
	return command.Result{}, rej
}

// DeclaredBy returns the names that a named application declares.
func DeclaredBy(s *state.State, app string) (names []state.CodeName) {
	for n, d := range s.Declarers.All() {
		if d.Has(app) {
			names = append(names, n)
		}
	}
	return names
}

// maxFormerOwners limits the transfers that State records for one step.
const maxFormerOwners = 8

// takeNames leaves the names that a promoted build of another application declares.
func takeNames(s *state.State, app string) {
	s.Spend(s.Declarers.Len() / state.TasksReadPerUnit)
	for _, n := range DeclaredBy(s, app) {
		d, pinned := s.DeclarersOf(n), s.OwnerOf(n)
		if pinned == app {
			pinned = ""
		}
		if slices.Contains(d.Shared, app) || build.PromotedBuildHas(s, pinned, n) {
			continue
		}
		if pinned != "" {
			s.Owners.Drop(n)
			dispatch.BeginBuildSweep(s)
		}
		if n.Step && d.Owner != "" && d.Owner != app {
			former := state.FormerOwner{Application: d.Owner, Until: s.Index + s.CurrentOffsets().Counter}
			d.Former = append(slices.Clone(d.Former[max(0, len(d.Former)-maxFormerOwners+1):]), former)
		}
		d.Owner = app
		storeDeclarers(s, n, d)
		if !n.Step {
			adoptVersions(s, app, n.Name)
		}
	}
}

// adoptVersions lets the versions that an application has added as a guest become the default.
func adoptVersions(s *state.State, app, function string) {
	for _, p := range slices.Collect(s.FunctionVersions(function, state.MaxScannedVersions)) {
		if d, _ := build.LookupDefinition(s, function, p.Version); d.AddedBy == app && !s.Applications.Has(app) {
			s.Definitions.Mut(d).AddedBy = ""
			refreshHints(s, function)
		}
	}
}

func releaseNames(s *state.State, c *command.ChangeApplication) *command.Rejection {
	s.Spend(s.Declarers.Len() / state.TasksReadPerUnit)
	declared := DeclaredBy(s, c.Name)
	for _, name := range c.Release {
		entity, _ := s.EntityTypes.Get(name)
		matches := slices.DeleteFunc(slices.Clone(declared), func(n state.CodeName) bool {
			return n.Name != name && (n.Step || !slices.ContainsFunc(entity.Methods, func(method string) bool { return n.Name == command.Join(name, ".", method) }))
		})
		if len(matches) == 0 {
			return command.BadField("release", "application ", command.Quote(c.Name), " does not declare ", command.Quote(command.Truncate(name))).
				Advise("; ", state.AdviseBuildList(), " shows its names")
		}
		for _, n := range matches {
			if rej := undeclare(s, c.Name, n); rej != nil {
				return rej
			}
		}
	}
	return nil
}

// undeclare removes an application from the declarers of a name. The triggers of a function stay while another
// application declares it, because the function may be moving there, and must not miss an event.
func undeclare(s *state.State, app string, n state.CodeName) *command.Rejection {
	d := s.DeclarersOf(n)
	storeDeclarers(s, n, withoutDeclarer(d, app))
	if n.Step {
		s.StepRecords.Drop(state.StepKey{Step: n.Name, Declarer: app})
		return nil
	}
	if d.Owner == "" || s.Declarers.Has(n) || s.ManagingBuild(n.Name) != "" {
		return nil
	}
	return trigger.ApplyChanges(s, trigger.PlanChanges(s, &command.SetTriggers{Function: n.Name}).Changes)
}

// deleteApplication keeps the triggers, because unnamed workers may continue to serve their functions.
func deleteApplication(s *state.State, app string) {
	s.Spend((s.Declarers.Len() + s.Programs.Len()) / state.TasksReadPerUnit)
	var names []state.CodeName
	for n, d := range s.Declarers.All() {
		if d.Has(app) || d.Owner == app {
			names = append(names, n)
		}
	}
	for _, n := range names {
		d := withoutDeclarer(s.DeclarersOf(n), app)
		if d.Owner == app {
			d.Owner = ""
		}
		storeDeclarers(s, n, d)
	}
	var programs []state.RecordedProgram
	for _, p := range s.Programs.All() {
		if p.Application == app || p.AdoptedBy == app {
			programs = append(programs, p)
		}
	}
	for _, p := range programs {
		if p.AdoptedBy = ""; p.Application == app {
			s.Programs.Drop(p.ID())
		} else {
			s.Programs.Put(p.ID(), p)
		}
	}
	dropStepRecords(s, app)
	s.NamedApplications.Drop(command.ApplicationCaller(app))
}

func withoutDeclarer(d state.Declarers, app string) state.Declarers {
	without := func(list []string) []string {
		if list = slices.DeleteFunc(slices.Clone(list), func(name string) bool { return name == app }); len(list) == 0 {
			return nil
		}
		return list
	}
	d.Private, d.Shared = without(d.Private), without(d.Shared)
	return d
}

func storeDeclarers(s *state.State, n state.CodeName, d state.Declarers) {
	if len(d.Private)+len(d.Shared) == 0 {
		s.Declarers.Drop(n)
	} else {
		s.Declarers.Put(n, d)
		build.RecordOwnerOfFields(s, n, d.Owner)
	}
}
