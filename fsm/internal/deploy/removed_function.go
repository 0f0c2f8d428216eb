package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// RemovedFunctions returns the forward-only functions that the deployed version of some code serves, and that the code
// lacks. A function is in uncertain instead of removed if another program may serve its open executions. That includes a
// program that has not started yet, unless the executions belong to a named application.
//
// The deployed version is the most similar current build, recorded program or element of connected. Unchanged code
// therefore lacks nothing, even if it serves only a part of its application.
func RemovedFunctions(s *state.State, code command.Program, connected []command.Program) (removed, uncertain []string) {
	own := codeNames(code)
	active, replaced := knownPrograms(s, connected, own)
	deployed := mostSimilar(slices.Concat(active, replaced), own)
	functions := functionsOf(deployed)
	// Workers with the same functions run the deployed version. Their steps may differ, because a stream lists only some.
	others := slices.DeleteFunc(active, func(p []state.CodeName) bool { return slices.Equal(functionsOf(p), functions) })
	for _, name := range functions {
		n := state.CodeName{Name: name}
		if slices.Contains(own, n) || !isForwardOnly(s, name) {
			continue
		}
		declarers, _ := s.Declarers.Get(n)
		// Code that shares only steps with the deployed version may be a new program that will run next to it.
		if len(declarers.Private) != 1 || !sharesFunction(deployed, own) || slices.ContainsFunc(others, func(p []state.CodeName) bool { return slices.Contains(p, n) }) {
			uncertain = append(uncertain, name)
		} else {
			removed = append(removed, name)
		}
	}
	return removed, uncertain
}

// knownPrograms returns the names of the connected workers, current builds and recorded programs. replaced has the
// recorded earlier versions of the program with the names own. A stopped program is active, because it may start again.
func knownPrograms(s *state.State, connected []command.Program, own []state.CodeName) (active, replaced [][]state.CodeName) {
	for _, p := range connected {
		active = append(active, codeNames(p))
	}
	for _, a := range s.Applications.All() {
		active = append(active, build.CodeOf(s, a.Current).Names())
	}
	history := build.ReadProgramHistory(s)
	for _, p := range s.Programs.All() {
		if names := codeNames(p.Program); sharesFunction(names, own) && (history.IsReplaced(&p) || build.HasBeenNamed(s, &p.Program)) {
			replaced = append(replaced, names)
		} else {
			active = append(active, names)
		}
	}
	return active, replaced
}

// mostSimilar returns the program with the highest Jaccard similarity to own. It ignores a program unless the common
// names are more than half of the shorter list.
func mostSimilar(programs [][]state.CodeName, own []state.CodeName) (best []state.CodeName) {
	bestCommon, bestAll := 0, 1
	for _, names := range programs {
		common := len(slices.DeleteFunc(slices.Clone(names), func(n state.CodeName) bool { return !slices.Contains(own, n) }))
		if all := len(names) + len(own) - common; 2*common > min(len(names), len(own)) && common*bestAll > bestCommon*all {
			best, bestCommon, bestAll = names, common, all
		}
	}
	return best
}

func sharesFunction(a, b []state.CodeName) bool {
	return slices.ContainsFunc(a, func(n state.CodeName) bool { return !n.Step && slices.Contains(b, n) })
}

// functionsOf returns the sorted names of the functions.
func functionsOf(names []state.CodeName) (functions []string) {
	for _, n := range names {
		if !n.Step {
			functions = append(functions, n.Name)
		}
	}
	slices.Sort(functions)
	return slices.Compact(functions)
}

// isForwardOnly reports whether a current build or a worker without a build declares a function as forward-only.
func isForwardOnly(s *state.State, function string) bool {
	for _, a := range s.Applications.All() {
		if f := build.CodeOf(s, a.Current).Function(function, 0); f != nil && f.ForwardOnly {
			return true
		}
	}
	d, ok := build.LookupDefinition(s, function, 0)
	return ok && d.ForwardOnly
}

// codeNames returns the steps of a program, and its functions without their versions.
func codeNames(p command.Program) (names []state.CodeName) {
	for _, function := range p.Functions {
		if name, _, ok := def.ParseFunctionQueue(function); ok {
			function = name
		}
		if n := (state.CodeName{Name: function}); !slices.Contains(names, n) {
			names = append(names, n)
		}
	}
	for _, step := range p.Steps {
		names = append(names, state.CodeName{Name: step, Step: true})
	}
	return names
}
