package function

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
)

// wordSeparators cannot be part of a word or of a JSON escape, so a text can be split there without changing its terms.
const wordSeparators = ", "

// SharedTerms adds the search terms of the shared inputs of one execution. It tokenizes only the text in which an
// input differs from the previous one, so the cost of a conversation is not quadratic.
type SharedTerms struct {
	Pages           *state.ArgumentReader
	Masked          []string
	previous, spare []byte
}

// Add adds the terms of a task's input if that is shared, and then returns a copy of the task without the input. It
// returns any other task unchanged. All calls must pass the same terms.
func (x *SharedTerms) Add(terms *search.Terms, t *state.Task) *state.Task {
	if t.Input.Kind != state.DataShared {
		return t
	}
	input := x.Pages.MustRead(x.spare, t.Input)
	if len(x.Masked) > 0 {
		input = state.MaskedBy(input, x.Masked)
	}
	done, at := 0, 0
	for _, edit := range Diff(x.previous, input) {
		at += int(edit.Insert)
		// Only the words between two separators of a copy are certain to be words of the previous input.
		copied := input[at : at+int(edit.Copy)]
		if first := bytes.IndexAny(copied, wordSeparators); first >= 0 {
			terms.AddJSON(input[done : at+first])
			done = at + bytes.LastIndexAny(copied, wordSeparators)
		}
		at += len(copied)
	}
	terms.AddJSON(input[done:])
	x.previous, x.spare = input, x.previous
	own := *t
	own.Input = state.Data{}
	return &own
}

// SharedTermsOf returns the indexer for the tasks of l, which must have all its records. e is its record in s.
func SharedTermsOf(s *state.State, l *state.Left, e *state.Execution) SharedTerms {
	if len(l.Pages) == 0 {
		return SharedTerms{}
	}
	return SharedTerms{Pages: &state.ArgumentReader{Exec: l.Exec, Load: func(k state.PageKey) (*state.StreamPage, bool) { return archivedPage(&l.Remains, k) }}, Masked: s.MaskedFields(e)}
}

// archivedPage returns a stream page of an archived execution.
func archivedPage(r *state.Remains, k state.PageKey) (*state.StreamPage, bool) {
	i, found := slices.BinarySearchFunc(r.Pages, k, func(p *state.StreamPage, k state.PageKey) int { return state.ComparePage(p.PageKey, k) })
	if !found {
		return nil, false
	}
	return r.Pages[i], true
}
