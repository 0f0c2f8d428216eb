package fsm

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/search"
)

// wordSeparators cannot be part of a word or of a JSON escape, so a text can be split there without changing its terms.
const wordSeparators = ", "

// sharedTerms adds the search terms of the shared inputs of one execution. It tokenizes only the text in which an
// input differs from the previous one, so the cost of a conversation is not quadratic.
type sharedTerms struct {
	pages           *argumentReader
	masked          []string
	previous, spare []byte
}

// add adds the terms of a task's input if that is shared, and then returns a copy of the task without the input. It
// returns any other task unchanged. All calls must pass the same terms.
func (x *sharedTerms) add(terms *search.Terms, t *task) *task {
	if t.input.kind != dataShared {
		return t
	}
	input := x.pages.mustRead(x.spare, t.input)
	if len(x.masked) > 0 {
		input = maskedBy(input, x.masked)
	}
	done, at := 0, 0
	for _, edit := range diff(x.previous, input) {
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
	own.input = Data{}
	return &own
}

// sharedTermsOf returns the indexer for the tasks of l, which must have all its records. e is its record in s.
func (s *State) sharedTermsOf(l *Left, e *execution) sharedTerms {
	if len(l.pages) == 0 {
		return sharedTerms{}
	}
	return sharedTerms{pages: &argumentReader{exec: l.Exec, load: l.page}, masked: s.maskedFields(e)}
}

func (r *remains) page(k pageKey) (*streamPage, bool) {
	i, found := slices.BinarySearchFunc(r.pages, k, func(p *streamPage, k pageKey) int { return comparePage(p.pageKey, k) })
	if !found {
		return nil, false
	}
	return r.pages[i], true
}
