package build

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Code cannot read an entity's state that has a higher state version than its own. After a rollback or the end of a
// canary, the calls of a migrated entity therefore run on the build that can read it, and that build is not drained.

// stateVersionKey is the member in which the SDKs store the version of a state.
const stateVersionKey = "pawl.version"

// RecordStateVersion stores the state version that a worker declares. build is "" for a worker without a build.
func RecordStateVersion(s *state.State, build string, c *command.RegisterFunction) {
	if c.StateVersion != 0 && build == "" {
		setStateVersion(s, build, c.Entity, c.StateVersion)
	} else {
		raiseStateVersion(s, build, c.Entity, c.StateVersion)
	}
}

// RecordCommittedVersion runs after a method has stored a state. It provides the state version of older SDKs, which do
// not declare it.
func RecordCommittedVersion(s *state.State, e *state.Execution) {
	x, ok := s.Entities.Get(e.Method.Entity)
	if !ok || !s.Since(command.FieldsAreDeclared) || alwaysHasDomain(s, e) {
		return
	}
	entityType, app := s.PlanOf(e).Entity, ApplicationOf(e.Build())
	raiseStateVersion(s, e.Build(), entityType, max(x.Version, 1))
	if t, _ := s.EntityTypes.Get(entityType); x.Version != 0 && app != "" && t.History.Application != app {
		t.History.Application = app
		s.EntityTypes.Put(entityType, t)
	}
}

func raiseStateVersion(s *state.State, build, entityType string, version uint32) {
	if version > stateVersionOf(s, build, entityType) {
		setStateVersion(s, build, entityType, version)
	}
}

func setStateVersion(s *state.State, build, entityType string, version uint32) {
	if x, ok := s.EntityTypes.Get(entityType); ok && UsesPlainQueues(build) {
		x.History.PlainVersion = version
		s.EntityTypes.Put(entityType, x)
	} else if !UsesPlainQueues(build) {
		Update(s, build, func(b *state.Build) {
			others := slices.DeleteFunc(slices.Clone(b.StateVersions), func(v command.TypeVersion) bool { return v.Type == entityType })
			b.StateVersions = append(others, command.TypeVersion{Type: entityType, Version: version})
		})
	}
}

// stateVersionOf returns the highest state version that a build can read, or 0 if it is unknown.
func stateVersionOf(s *state.State, build, entityType string) uint32 {
	if UsesPlainQueues(build) {
		x, _ := s.EntityTypes.Get(entityType)
		return x.History.PlainVersion
	}
	b, _ := s.Builds.Get(build)
	for _, v := range b.StateVersions {
		if v.Type == entityType {
			return v.Version
		}
	}
	return 0
}

// UpdateEntityVersion runs when the state of x, which the caller may change, becomes value. value is nil for a deletion.
func UpdateEntityVersion(s *state.State, x *state.Entity, value []byte) {
	if !s.Since(command.FieldsAreDeclared) {
		return
	}
	var version uint32
	if len(value) > 0 {
		member, _ := expr.Get(value, stateVersionKey)
		if n, err := strconv.ParseUint(string(member), 10, 32); err == nil && n > 1 {
			version = uint32(n)
		}
	}
	if version == x.Version {
		return
	}
	entityType, _ := x.ID.Split()
	t, _ := s.EntityTypes.Get(entityType)
	t.History.Counts = addCount(addCount(t.History.Counts, x.Version, -1), version, 1)
	s.EntityTypes.Put(entityType, t)
	x.Version = version
}

// addCount returns a changed copy of a list that is ordered by version. It ignores version 0.
func addCount(counts []command.VersionCount, version uint32, delta int64) []command.VersionCount {
	if version == 0 {
		return counts
	}
	counts = slices.Clone(counts)
	i, found := slices.BinarySearchFunc(counts, version, func(c command.VersionCount, version uint32) int { return cmp.Compare(c.Version, version) })
	if !found {
		counts = slices.Insert(counts, i, command.VersionCount{Version: version})
	}
	if counts[i].Count += delta; counts[i].Count == 0 {
		return slices.Delete(counts, i, i+1)
	}
	return counts
}

// followStateVersion replaces the selected build of a method call if it is known to be too old for the entity's state.
func (x *buildSelection) followStateVersion() {
	if x.p.Entity == "" || alwaysHasDomain(x.s, x.e) {
		return
	}
	key, _ := state.EntityKeyOf(x.e.Input.Bytes())
	entity, ok := x.s.Entities.Get(state.NewEntityID(x.p.Entity, key))
	if !ok || entity.Version == 0 {
		return
	}
	// After a return to workers without a build, the method may have no owner.
	t, _ := x.s.EntityTypes.Get(x.p.Entity)
	a, ok := x.s.Applications.Get(cmp.Or(ApplicationOf(x.build), t.History.Application))
	if !ok {
		return
	}
	selected := x.build
	if IsPending(selected) {
		selected = a.Current
	}
	if isTooOld(x.s, selected, x.p.Entity, entity.Version) {
		x.try(readerOf(x.s, a, x.p.Entity, entity.Version))
	}
}

func isTooOld(s *state.State, build, entityType string, version uint32) bool {
	known := stateVersionOf(s, build, entityType)
	return known != 0 && known < version
}

// readerOf returns the build of an application that runs the entities with a state version, or "". It prefers a promoted
// build. Among the builds that were promoted earlier, it prefers one that does not migrate the state again, and then the most recent.
func readerOf(s *state.State, a state.Application, entityType string, version uint32) (reader string) {
	for _, name := range [...]string{a.Current, a.Canary} {
		if name != "" && stateVersionOf(s, name, entityType) >= version {
			return name
		}
	}
	var best state.Build
	var bestVersion uint32
	for name := range Names(s, ApplicationOf(a.Current)) {
		b, _ := s.Builds.Get(name)
		v := stateVersionOf(s, name, entityType)
		if v >= version && b.Promoted != 0 && !command.IsNoBuild(name) && (reader == "" || v < bestVersion || v == bestVersion && b.Promoted > best.Promoted) {
			reader, best, bestVersion = name, b, v
		}
	}
	return reader
}

// MigratedEntities describes the entities that keep a build in use although it is not promoted.
func MigratedEntities(s *state.State, name string) (list []string) {
	b, _ := s.Builds.Get(name)
	if len(b.StateVersions) == 0 || IsPromoted(s, name) {
		return nil
	}
	a, _ := s.Applications.Get(ApplicationOf(name))
	for _, v := range b.StateVersions {
		x, _ := s.EntityTypes.Get(v.Type)
		for _, c := range x.History.Counts {
			if c.Version <= v.Version && isTooOld(s, a.Current, v.Type, c.Version) && readerOf(s, a, v.Type, c.Version) == name {
				list = append(list, command.Join(describeCount(v.Type, c), ", which build ", a.Current, " cannot read"))
			}
		}
	}
	return list
}

func describeCount(entityType string, c command.VersionCount) string {
	return command.Join(state.Plural(int(c.Count), "entity", "entities"), " of type ", command.Quote(entityType), " with state version ", command.Itoa(int64(c.Version)))
}

// MigrationWarnings implements View.MigrationWarnings.
func MigrationWarnings(s *state.State, c *command.PromoteBuild) (warnings []string) {
	a, _ := s.Applications.Get(ApplicationOf(c.Build))
	switch {
	case c.Percent == command.FullShare:
		a.Current, a.Canary = c.Build, ""
	case c.Build == a.Canary && c.Percent == 0:
		a.Canary = ""
	case c.Build != a.Canary && c.Percent > 0 && a.Canary != "":
		a.Canary = c.Build
	default:
		return nil
	}
	current, _ := s.Builds.Get(a.Current)
	for entityType, x := range s.EntityTypes.All() {
		declared := slices.ContainsFunc(x.Methods, func(method string) bool {
			return DeclaredVersion(s, a.Current, command.Join(entityType, ".", method), 0) != 0
		})
		for _, count := range x.History.Counts {
			known, reader := stateVersionOf(s, a.Current, entityType), readerOf(s, a, entityType, count.Version)
			b, _ := s.Builds.Get(reader)
			subject := describeCount(entityType, count)
			switch {
			case !declared, known >= count.Version:
			case known != 0 && reader != "":
				warnings = append(warnings, command.Join("build ", a.Current, " cannot read ", subject, "; those calls run on build ", reader,
					", so keep its workers until a build with that state version is current"))
			case known != 0:
				warnings = append(warnings, command.Join("build ", a.Current, " cannot read ", subject, "; those calls stall until you promote a build with that state version"))
			case reader != "" && b.Registered >= current.Registered:
				warnings = append(warnings, command.Join("the state version of build ", a.Current, " is unknown, so it may not be able to read ", subject,
					"; keep the workers of build ", reader, ", and move a call that stalls with ", advice.To("execution upgrade", "").WithPlaceholder("", "ID").With("build", reader).Excerpt()))
			}
		}
	}
	return warnings
}
