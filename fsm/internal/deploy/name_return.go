package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// A rollback to a build from before a promotion with Take returns the taken names that this build does not declare. The
// application could not run them, and their former owner can. A step that both declare returns only with Release,
// because its former owner may have been shut down after the takeover.

// maxTakeovers limits the successive transfers of one name that rollbacks can reverse.
const maxTakeovers = 8

func withTakeover(earlier []state.Takeover, t state.Takeover) []state.Takeover {
	return append(slices.Clone(earlier[max(0, len(earlier)+1-maxTakeovers):]), t)
}

// formerOwners returns the names that a promotion with Take would transfer, each with its owner: an application, or ""
// for the workers without a build.
func formerOwners(s *state.State, c *command.PromoteBuild) map[state.CodeName]string {
	if !c.Take || !s.Since(command.RecordedOwners) {
		return nil
	}
	app, owners := build.ApplicationOf(c.Build), map[state.CodeName]string{}
	programs := slices.DeleteFunc(build.CurrentPrograms(s), func(p state.RecordedProgram) bool { return build.BelongsTo(s, &p.Program, app) })
	for _, n := range build.CodeOf(s, c.Build).Names() {
		declares := func(p state.RecordedProgram) bool { return build.ProgramHas(&p.Program, n) }
		switch owner := s.OwnerOf(n); {
		case owner == "" && slices.ContainsFunc(programs, declares):
			owners[n] = ""
		case owner != app && build.PromotedBuildHas(s, owner, n):
			owners[n] = owner
		}
	}
	return owners
}

// RolledBackNames returns the names that were taken after the last promotion of the build which c leaves current.
func RolledBackNames(s *state.State, c *command.PromoteBuild) (names []state.CodeName) {
	app, current := build.ApplicationOf(c.Build), c.Build
	if a, _ := s.Applications.Get(app); c.Percent == 0 && c.Build == a.Canary {
		current = a.Current
	} else if c.Percent < command.FullShare || c.Take {
		return nil
	}
	b, _ := s.Builds.Get(current)
	for n, o := range s.Owners.All() {
		if o.Application == app && b.Promoted != 0 && len(o.Takeovers) > 0 && b.Promoted < o.Takeovers[len(o.Takeovers)-1].At {
			names = append(names, n)
		}
	}
	return names
}

// releasedNames resolves c.Release. It must run before the promotion changes State.
func releasedNames(s *state.State, c *command.PromoteBuild) (names []state.CodeName, _ *command.Rejection) {
	app, code := build.ApplicationOf(c.Build), build.CodeOf(s, c.Build)
	for _, name := range c.Release {
		step, function := state.CodeName{Name: name, Step: true}, state.CodeName{Name: name}
		switch {
		case s.OwnerOf(step) == app:
			names = append(names, step)
		case code.Has(function):
			return nil, command.BadField("release", "names the function ", command.Quote(name), ", which build ", c.Build, " declares; promote a build without it")
		case s.OwnerOf(function) == app:
			names = append(names, function)
		case !code.Has(step) && !s.Owners.Has(function) && build.PlainVersion(s, name, 0) == 0: // A repeated release succeeds.
			return nil, command.BadField("release", "names ", command.Quote(name), ", which application ", command.Quote(app), " does not own")
		}
	}
	return names, nil
}

// returnName gives a name back to the most recent of its former applications that still declares it, and otherwise to
// the workers without a build. A function gets the settings, triggers and tools of that owner.
func returnName(s *state.State, n state.CodeName) *command.Rejection {
	o, _ := s.Owners.Get(n)
	current := build.NoBuildOf(o.Application)
	s.Owners.Drop(n)
	for i, t := range slices.Backward(o.Takeovers) {
		if t.From == "" {
			break
		}
		if a, _ := s.Applications.Get(t.From); t.From != o.Application && build.PromotedBuildHas(s, t.From, n) {
			s.Owners.Put(n, state.NameOwner{Application: t.From, Baseline: o.Baseline, Takeovers: append([]state.Takeover(nil), o.Takeovers[:i]...)})
			current = a.Current
			for _, name := range build.Promoted(s, t.From) {
				recordPrivateSteps(s, name)
			}
			break
		}
	}
	if n.Step {
		return nil
	}
	if refreshHints(s, n.Name); o.Baseline == nil {
		return nil
	}
	return command.FirstRejection(promoteSettings(s, current, o.Baseline), applyDeclaration(s, current, o.Baseline))
}

// returnNames runs after the shares of an application have changed.
func returnNames(s *state.State, c *command.PromoteBuild, rolledBack, released []state.CodeName) *command.Rejection {
	app := build.ApplicationOf(c.Build)
	lacking := slices.DeleteFunc(rolledBack, func(n state.CodeName) bool { return build.PromotedBuildHas(s, app, n) })
	for _, n := range slices.Concat(lacking, released) {
		if s.OwnerOf(n) != app {
			continue
		}
		if rej := returnName(s, n); rej != nil {
			return rej
		}
	}
	if len(released) > 0 {
		recordPrivateSteps(s, c.Build)
	}
	return nil
}
