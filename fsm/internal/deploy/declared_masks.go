package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// All versions of a function mask the fields that an operator has listed, and those that any version declares. A
// deployment removes only the names in Definition.AddedMasks, so a worker cannot reveal a field that an operator has masked.

// maxFunctionMasks limits the declared masked fields of all versions and builds of a function.
const maxFunctionMasks = 1000

// applyDeclaredMasks updates the masked fields of all versions, after the declaration of one version has changed.
func applyDeclaredMasks(s *state.State, key state.DefinitionKey) *command.Rejection {
	versions := functionVersions(s, key.Name)
	wanted := declaredMasks(versions)
	if len(wanted) > maxFunctionMasks {
		return command.Reject(command.Conflict, "function ", command.Quote(key.Name), " has reached the limit of ", command.Itoa(maxFunctionMasks),
			" declared masked fields; delete its unused versions and builds")
	}
	var listed, added []string
	size := 0
	for i, d := range versions {
		source := planOf(s, d).Source
		if size += len(source); size > maxEditedBytes || i+1 == maxEditedVersions {
			return rejectManyVersions(key.Name)
		}
		listed, added = append(listed, def.ListedMasks(source)...), append(added, d.AddedMasks...)
	}
	s.Spend(len(versions) + size/state.CompileUnit)
	removed := without(added, wanted)
	releaseMasks(s, key.Name, removed)
	d, _ := s.Definitions.Get(key)
	d = s.Definitions.Mut(d)
	d.AddedMasks = trigger.SortedUnion(d.AddedMasks, without(wanted, listed))
	p, problems := def.Compile(def.WithMasks(planOf(s, d).Source, trigger.SortedUnion(without(listed, removed), wanted)))
	if p == nil {
		return command.Invalid(problems)
	}
	return command.FirstRejection(shareSettings(s, p, []string{"maskedFields"}), shareMasksWithRequests(s, p))
}

// declaredMasks returns the sorted masked fields that the versions declare.
func declaredMasks(versions []*state.Definition) (names []string) {
	for _, d := range versions {
		names = append(names, d.Declared.OrZero().MaskedFields...)
	}
	return trigger.SortedUnion(names, nil)
}

// releaseMasks deletes names from the AddedMasks of all versions, so that no deployment removes them.
func releaseMasks(s *state.State, function string, names []string) {
	names = trigger.SortedUnion(names, nil)
	for _, d := range functionVersions(s, function) {
		if kept := withoutSorted(d.AddedMasks, names); len(kept) < len(d.AddedMasks) {
			s.Definitions.Mut(d).AddedMasks = kept
		}
	}
}

// masksOfPendingBuilds returns the names that a canary, or a build that was never promoted, declares as masked fields.
func masksOfPendingBuilds(s *state.State, key state.DefinitionKey, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	s.Spend(s.Builds.Len() / state.TasksReadPerUnit)
	unused := names
	for name, b := range s.Builds.All() {
		a, _ := s.Applications.Get(build.ApplicationOf(name))
		if x := build.CodeOf(s, name).Function(key.Name, key.Version); x != nil && (b.Promoted == 0 || a.Canary == name) {
			unused = without(unused, x.Settings.OrZero().MaskedFields)
		}
	}
	return without(names, unused)
}

// without returns a new list of the names that are not excluded.
func without(names, excluded []string) []string {
	return withoutSorted(names, trigger.SortedUnion(excluded, nil))
}

func withoutSorted(names, excluded []string) (kept []string) {
	for _, name := range names {
		if _, found := slices.BinarySearch(excluded, name); !found {
			kept = append(kept, name)
		}
	}
	return kept
}
