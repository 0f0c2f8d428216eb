package deploy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Declarer is an application, or a program without a build.
type Declarer struct {
	Application string // empty for the workers without a build
	Worker      string // one worker without a build, if it is known
}

// String describes the declarer for a message.
func (d Declarer) String() string {
	switch {
	case d.Application != "":
		return command.Join("application ", command.Quote(d.Application))
	case d.Worker != "":
		return command.Join("the workers without a build (such as ", command.Quote(d.Worker), ")")
	}
	return "the workers without a build"
}

// KindEntityType is the NameConflict.Kind of an entity type. The other kinds are those of state.CodeName.Kind.
const KindEntityType = "entity type"

// NameConflict is a name that two declarers have.
type NameConflict struct {
	Kind, Name string
	// Owner receives the work from outside. For an entity type, it owns at least one method, and so does Other.
	Owner, Other Declarer
	// Build is the promoted build of Other, or "".
	Build string
	// ForwardOnly is set for an entity type with a forward-only method.
	ForwardOnly bool
}

// ownerOfStep returns the declarer that receives the outside calls of a step, which app does not own.
func ownerOfStep(s *state.State, programs []state.RecordedProgram, app string, n state.CodeName) Declarer {
	if owner := cmp.Or(s.OwnerOf(n), otherNamedOwner(s, n, app)); owner != "" {
		return Declarer{Application: owner}
	}
	for i := range programs {
		if p := &programs[i].Program; build.ProgramHas(p, n) && !build.BelongsTo(s, p, app) {
			return Declarer{Worker: p.Worker}
		}
	}
	return Declarer{}
}

// otherNamedOwner returns the named application other than app that receives the work of a name, or "".
func otherNamedOwner(s *state.State, n state.CodeName, app string) string {
	if d := s.DeclarersOf(n); d.Owner != app && d.Has(d.Owner) && s.OwnerOf(n) == "" {
		return d.Owner
	}
	return ""
}

// PromotionConflicts implements View.PromotionConflicts.
func PromotionConflicts(s *state.State, c *command.PromoteBuild) (list []NameConflict) {
	app, programs := build.ApplicationOf(c.Build), build.CurrentPrograms(s)
	for _, n := range build.CodeOf(s, c.Build).Names() {
		if IsForeignStep(s, c, n) {
			list = append(list, NameConflict{Kind: n.Kind(), Name: n.Name, Owner: ownerOfStep(s, programs, app, n), Other: Declarer{Application: app}, Build: c.Build})
		}
	}
	return append(list, sharedEntityTypes(s, programs, c.Build)...)
}

// sharedEntityTypes returns the entity types of a build that also have a method of another owner.
func sharedEntityTypes(s *state.State, programs []state.RecordedProgram, name string) (list []NameConflict) {
	app, code := build.ApplicationOf(name), build.CodeOf(s, name)
	for _, entity := range entityTypesOf(code) {
		x, _ := s.EntityTypes.Get(entity)
		c := NameConflict{Kind: KindEntityType, Name: entity, Other: Declarer{Application: app}, Build: name}
		for _, method := range x.Methods {
			n := state.CodeName{Name: command.Join(entity, ".", method)}
			if own := code.Function(n.Name, 0); own != nil {
				c.ForwardOnly = c.ForwardOnly || own.ForwardOnly
			} else if owner, forwardOnly := ownerOfMethod(s, programs, name, n); owner != (Declarer{}) {
				c.Owner, c.ForwardOnly = owner, c.ForwardOnly || forwardOnly
			}
		}
		if c.Owner != (Declarer{}) {
			list = append(list, c)
		}
	}
	return list
}

func entityTypesOf(code state.BuildCode) (names []string) {
	for i := range code.Functions {
		if entity := code.Functions[i].Entity; entity != "" {
			names = append(names, entity)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ownerOfMethod returns the other application or program that serves a method which a build lacks, or the zero value.
func ownerOfMethod(s *state.State, programs []state.RecordedProgram, name string, n state.CodeName) (_ Declarer, forwardOnly bool) {
	app, code := build.ApplicationOf(name), build.CodeOf(s, name)
	if owner := s.OwnerOf(n); owner == app {
		return Declarer{}, false
	} else if owner != "" || otherNamedOwner(s, n, app) != "" {
		return applicationOfMethod(s, n)
	}
	for i := range programs {
		p := &programs[i].Program
		adopted := slices.ContainsFunc(p.Functions, func(queue string) bool { return code.Function(build.FunctionName(queue), 0) != nil })
		if d, ok := build.LookupDefinition(s, n.Name, 0); ok && build.ProgramHas(p, n) && !adopted && !build.BelongsTo(s, p, app) {
			return Declarer{Worker: cmp.Or(p.Worker, "unnamed")}, d.ForwardOnly
		}
	}
	return Declarer{}, false
}

// applicationOfMethod returns the owner of a method if one of its promoted builds or its named program declares it, or
// the zero value.
func applicationOfMethod(s *state.State, n state.CodeName) (_ Declarer, forwardOnly bool) {
	owner := s.OwnerOf(n)
	for _, promoted := range build.Promoted(s, owner) {
		if f := build.CodeOf(s, promoted).Function(n.Name, 0); f != nil {
			return Declarer{Application: owner}, f.ForwardOnly
		}
	}
	if d := s.DeclarersOf(n); owner == "" && d.Has(d.Owner) {
		return Declarer{Application: d.Owner}, true
	}
	return Declarer{}, false
}

// refuseSharedEntity rejects a promotion after which two owners would newly share the state of a forward-only entity.
// Released programs may share a classic entity deliberately, so that is only reported.
func refuseSharedEntity(s *state.State, name string, before state.Application) *command.Rejection {
	if !s.Since(command.RecordedOwners) {
		return nil
	}
	s.Spend(s.Programs.Len() / state.TasksReadPerUnit)
	current := entityTypesOf(build.CodeOf(s, before.Current))
	for _, x := range sharedEntityTypes(s, build.CurrentPrograms(s), name) {
		if x.ForwardOnly && !slices.Contains(current, x.Name) {
			return rejectSharedEntity(x.Name, x.Owner, x.Other)
		}
	}
	return nil
}

// maxNameConflicts keeps the report of a large cluster readable.
const maxNameConflicts = 256

// NameConflicts implements View.NameConflicts.
func NameConflicts(s *state.State) (list []NameConflict) {
	if !s.HasBuilds() {
		return nil
	}
	programs := build.CurrentPrograms(s)
	add := func(c NameConflict) {
		isReported := func(x NameConflict) bool {
			return x.Kind == c.Kind && x.Name == c.Name && (x.Other.Application == c.Other.Application || c.Kind == KindEntityType)
		}
		if len(list) < maxNameConflicts && !slices.ContainsFunc(list, isReported) {
			list = append(list, c)
		}
	}
	for app := range s.Applications.All() {
		for _, name := range build.Promoted(s, app) {
			for _, n := range build.CodeOf(s, name).Names() {
				if n.Step && s.OwnerOf(n) != app {
					add(NameConflict{Kind: n.Kind(), Name: n.Name, Owner: ownerOfStep(s, programs, app, n), Other: Declarer{Application: app}, Build: name})
				}
			}
			for _, c := range sharedEntityTypes(s, programs, name) {
				add(c)
			}
		}
	}
	for i := range programs {
		for _, c := range namesOfOthers(s, &programs[i]) {
			add(c)
		}
	}
	slices.SortStableFunc(list, func(a, b NameConflict) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// namesOfOthers returns the names that an application owns, and that a recently seen, unnamed program with other functions declares.
func namesOfOthers(s *state.State, p *state.RecordedProgram) (list []NameConflict) {
	unowned := func(queue string) bool { return build.QueueOwner(s, queue) == "" }
	if p.Application != "" || s.Now-p.Seen > build.ProgramAbsence || !slices.ContainsFunc(p.Functions, unowned) {
		return nil
	}
	add := func(n state.CodeName) {
		if owner := s.OwnerOf(n); owner != "" && (!n.Step || !build.BelongsTo(s, &p.Program, owner)) {
			list = append(list, NameConflict{Kind: n.Kind(), Name: n.Name, Owner: Declarer{Application: owner}, Other: Declarer{Worker: p.Worker}})
		}
	}
	for _, queue := range p.Functions {
		add(state.CodeName{Name: build.FunctionName(queue)})
	}
	for _, step := range p.Steps {
		add(state.CodeName{Name: step, Step: true})
	}
	return list
}
