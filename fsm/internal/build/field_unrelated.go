package build

import (
	"slices"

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

// isUnrelatedProgram reports whether the recorded programs prove that a declarer of a step is neither its caller nor its
// owner, nor a deployment of another declarer. A program is known by its first function, which a deployment can change.
func isUnrelatedProgram(s *state.State, h state.FieldHistory, program, step, caller string) bool {
	own, owner := functionsBeside(s, []string{program}), QueueOwner(s, step)
	isOwners := func(name string) bool { return owner != "" && s.OwnerOf(state.CodeName{Name: name}) == owner }
	if len(own) == 0 || slices.Contains(own, caller) || slices.ContainsFunc(own, isOwners) {
		return false
	}
	related := functionsBeside(s, own)
	return !slices.ContainsFunc(h.Current, func(x state.ProgramFields) bool { return x.Program != program && slices.Contains(related, x.Program) })
}

// functionsBeside returns the sorted functions of all recorded programs that have no domain, and that have one of the
// functions in the sorted list names.
func functionsBeside(s *state.State, names []string) (found []string) {
	isListed := func(queue string) bool {
		_, listed := slices.BinarySearch(names, FunctionName(queue))
		return listed
	}
	for _, p := range s.Programs.All() {
		if len(p.Functions) == 0 {
			break
		}
		if !p.InDomain && slices.ContainsFunc(p.Functions, isListed) {
			for _, queue := range p.Functions {
				found = append(found, FunctionName(queue))
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}
