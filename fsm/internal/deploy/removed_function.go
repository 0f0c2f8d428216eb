package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// RemovedFunctions returns the forward-only functions that the deployed version of some code serves, and that the code
// lacks. The deployed version is the most similar current build, recorded program or element of connected. Unchanged code
// therefore lacks nothing, even if it serves only a part of its application.
func RemovedFunctions(s *state.State, code command.Program, connected []command.Program) (removed []string) {
	candidates := slices.Clone(connected)
	for _, a := range s.Applications.All() {
		var p command.Program
		for _, n := range build.CodeOf(s, a.Current).Names() {
			if n.Step {
				p.Steps = append(p.Steps, n.Name)
			} else {
				p.Functions = append(p.Functions, n.Name)
			}
		}
		candidates = append(candidates, p)
	}
	for _, p := range s.Programs.All() {
		candidates = append(candidates, p.Program)
	}
	own := codeNames(code)
	var best []state.CodeName
	bestCommon, bestAll := 0, 1
	for _, p := range candidates {
		names := codeNames(p)
		common := len(slices.DeleteFunc(slices.Clone(names), func(n state.CodeName) bool { return !slices.Contains(own, n) }))
		if all := len(names) + len(own) - common; 2*common > min(len(names), len(own)) && common*bestAll > bestCommon*all {
			best, bestCommon, bestAll = names, common, all
		}
	}
	for _, n := range best {
		if !n.Step && !slices.Contains(own, n) && isForwardOnly(s, n.Name) {
			removed = append(removed, n.Name)
		}
	}
	return removed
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
