package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/fields"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Unnamed programs that declare the same step share its history, so the fields of one look like newer code of the other.
// A remote call that has such a field runs after a few refusals, as it did at once in 0.6.0. The refusals give the program
// that reads the field a chance to receive the call.

// maxUnrelatedRefusals must not exceed the quick retries of a call, or the call would wait for a backoff.
const maxUnrelatedRefusals = 3

// unrelatedAfter returns FieldHistory.Unrelated after a program has declared the paths of a step's input.
func unrelatedAfter(old state.FieldHistory, paths []string, by Declarer) []string {
	i := slices.IndexFunc(old.Current, func(x state.ProgramFields) bool { return x.Program == by.Program })
	switch {
	case i >= 0: // The fields that a deployment has added or removed distinguish older from newer code.
		before, _ := fields.Flatten(old.Current[i].Declaration)
		return without(without(old.Unrelated, without(paths, before)), without(before, paths))
	case by.Secondary:
		return old.Unrelated
	case len(old.Current) == maxCurrentPrograms: // The history forgets a program, which may be this one's predecessor.
		return nil
	case len(old.Current) == 0 || by.Program == "" || by.Source != (state.FieldSource{}):
		return old.Unrelated
	}
	for _, c := range old.Changes {
		paths = without(paths, c.Added)
	}
	return slices.Sorted(slices.Values(slices.Concat(old.Unrelated, paths)))
}

// unrelatedFields returns the fields of a step's input that only unrelated programs declare. caller is the function that
// calls the step.
func unrelatedFields(s *state.State, step, caller string) []string {
	h, _ := s.FieldHistories.Get(state.PayloadSite{Role: state.StepInput, Name: step})
	unrelated := h.Unrelated
	for _, x := range h.Current {
		if len(unrelated) == 0 {
			break
		}
		paths, _ := fields.Flatten(x.Declaration)
		if rest := without(unrelated, paths); len(rest) < len(unrelated) && !isUnrelatedProgram(s, h, x.Program, step, caller) {
			unrelated = rest
		}
	}
	return unrelated
}

// isUnrelatedProgram reports whether the recorded programs show that a declarer of a step is neither its caller nor its
// owner, nor a deployment of another declarer. A program is known by its first function, which a deployment can change.
func isUnrelatedProgram(s *state.State, h state.FieldHistory, program, step, caller string) bool {
	functions, steps := namesBeside(s, []string{program})
	owner := QueueOwner(s, step)
	belongsToOwner := func(name string) bool { return owner != "" && s.OwnerOf(state.CodeName{Name: name}) == owner }
	if len(functions) == 0 || slices.Contains(functions, caller) || slices.ContainsFunc(functions, belongsToOwner) {
		return false
	}
	related, _ := namesBeside(s, functions)
	if slices.ContainsFunc(h.Current, func(x state.ProgramFields) bool { return x.Program != program && slices.Contains(related, x.Program) }) {
		return false
	}
	// A deployment may have no function in common with its predecessor. Several equal step names are no coincidence.
	for _, p := range s.Programs.All() {
		if !p.InDomain && len(p.Steps) > 1 && ProgramHas(&p.Program, state.CodeName{Name: step, Step: true}) &&
			!hasAnyFunction(&p.Program, related) && len(without(p.Steps, steps)) == 0 {
			return false
		}
	}
	return true
}

// namesBeside returns the functions and the steps of the recorded programs that have no domain, and that have one of the
// given functions. All three lists are sorted.
func namesBeside(s *state.State, names []string) (functions, steps []string) {
	for _, p := range s.Programs.All() {
		if len(p.Functions) == 0 {
			break
		}
		if !p.InDomain && hasAnyFunction(&p.Program, names) {
			for _, queue := range p.Functions {
				functions = append(functions, FunctionName(queue))
			}
			steps = append(steps, p.Steps...)
		}
	}
	slices.Sort(functions)
	slices.Sort(steps)
	return slices.Compact(functions), slices.Compact(steps)
}

func hasAnyFunction(p *command.Program, sorted []string) bool {
	return slices.ContainsFunc(p.Functions, func(queue string) bool {
		_, found := slices.BinarySearch(sorted, FunctionName(queue))
		return found
	})
}
