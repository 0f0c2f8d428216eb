package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// A promotion refuses a second owner of a forward-only entity. This file covers the code that runs without a promotion:
// workers without a build, and smoke tests.

// refuseForeignEntity rejects a worker without a build whose forward-only entity differs from that of its owner.
func refuseForeignEntity(s *state.State, c *command.RegisterFunction) *command.Rejection {
	if c.Entity == "" || !s.Since(command.RecordedOwners) || !isFromWorker(c) {
		return nil
	}
	owner := exclusiveOwner(s, c, c.Application)
	if owner == "" || hasKnownState(s, c) && isKnownMethod(s, state.CodeName{Name: c.Name}) {
		return nil
	}
	setting := command.Join(owner, "/ID")
	if s.IsNamedApplication(owner) {
		setting = owner
	}
	return command.Reject(command.Conflict, "cannot register method ", command.Quote(c.Name), ": entity type ", command.Quote(c.Entity), " belongs to application ", command.Quote(owner),
		", which declares other methods or fields; rename the type, use another namespace, or set PAWL_BUILD=", setting, " if this is that application")
}

func hasKnownState(s *state.State, c *command.RegisterFunction) bool {
	x, _ := s.EntityTypes.Get(c.Entity)
	return c.StateFields == "" || len(x.History.Fields) == 0 || slices.Contains(x.History.Fields, c.StateFields)
}

// isKnownMethod includes the methods of recorded programs, because the owner's first build may have omitted one.
func isKnownMethod(s *state.State, n state.CodeName) bool {
	if s.OwnerOf(n) != "" || s.Declarers.Has(n) {
		return true
	}
	s.Spend(s.Programs.Len() / state.TasksReadPerUnit)
	for _, p := range s.Programs.All() {
		if build.ProgramHas(&p.Program, n) {
			return true
		}
	}
	return false
}

// RefuseForeignSmokeTest rejects a start on a build that was never promoted, if that build declares another owner's
// forward-only entity.
func RefuseForeignSmokeTest(s *state.State, c *state.Change) *command.Rejection {
	if c.Start.Request == nil || c.Start.Request.Build == "" || !s.Since(command.RecordedOwners) {
		return nil
	}
	name := c.Start.Request.Build
	if b, _ := s.Builds.Get(name); b.Promoted != 0 {
		return nil
	}
	app, previous := build.ApplicationOf(name), ""
	a, _ := s.Applications.Get(app)
	current := entityTypesOf(build.CodeOf(s, a.Current))
	for _, f := range build.CodeOf(s, name).Functions {
		if f.Entity == previous || slices.Contains(current, f.Entity) {
			continue
		}
		previous = f.Entity
		if owner := exclusiveOwner(s, &f.RegisterFunction, app); owner != "" {
			return rejectSharedEntity(f.Entity, Declarer{Application: owner}, Declarer{Application: app})
		}
	}
	return refuseSharedEntity(s, name, a)
}

// exclusiveOwner returns an application other than except that owns a method of c's entity type, if that method or c is
// forward-only. Otherwise it returns "".
func exclusiveOwner(s *state.State, c *command.RegisterFunction, except string) string {
	x, _ := s.EntityTypes.Get(c.Entity)
	for _, method := range x.Methods {
		owner, forwardOnly := applicationOfMethod(s, state.CodeName{Name: command.Join(c.Entity, ".", method)})
		if owner.Application != "" && owner.Application != except && (forwardOnly || c.ForwardOnly) {
			return owner.Application
		}
	}
	return ""
}

func rejectSharedEntity(entity string, owner, other Declarer) *command.Rejection {
	return command.Reject(command.Conflict, "entity type ", command.Quote(entity), " belongs to ", owner.String(), ", and ", other.String(),
		" would change the same states").
		Advise("; rename the type, or declare all its methods in one build and run ", state.AdviseOnBuild("promote", "").WithSwitch("take").If("one build declares all its methods"))
}
