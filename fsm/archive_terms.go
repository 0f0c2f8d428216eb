package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/search"
)

// maxTerms limits the distinct search terms of a chunked execution to 4 MiB.
const maxTerms = 1 << 19

// chunkedTerms returns the search terms of a large execution, or reports that it has too many. It does not assemble
// the output of a loop or a join, which may be as large as the execution. The words of that output come from the
// tasks inside it, and from addOutputKeys.
func (s *State) chunkedTerms(l *Left, e *execution) (list []uint64, tooMany bool) {
	terms := &search.Terms{Limit: maxTerms}
	if e = copyRow(e); e.output.kind > dataRaw {
		e.output = Data{}
	}
	terms.Add(executionSubject{s: s, e: e}, search.Executions)
	if e.holdsKey() {
		terms.AddValue(search.StartKey, startKeyText(l.plans[0].Name, e.indexedKey()))
	}
	shared := sharedTerms{pages: &argumentReader{exec: e.id, load: s.pages.Get}, masked: s.maskedFields(e)}
	for t := range s.recordsOf(e, 0) {
		if terms.Overflowed() {
			break
		}
		if s.addOutputKeys(terms, e, t); t.output.kind > dataRaw {
			t = copyRow(t)
			t.output = Data{}
		}
		terms.Add(&taskSubject{s: s, e: e, t: shared.add(terms, t)}, ownFields)
	}
	terms.Compact()
	return slices.Clone(terms.List()), terms.Overflowed()
}

// addOutputKeys adds the words that a task contributes to the output of a loop, apart from its own output.
func (s *State) addOutputKeys(terms *search.Terms, e *execution, t *task) {
	terms.AddWords(search.Text(t.ref))
	if t.output.kind != dataLoop {
		return
	}
	for key, value := range (&loopOutput{s: s, e: e, t: t}).Range {
		terms.AddWords(search.Text(key))
		if _, isIteration := atoi([]byte(key)); !isIteration {
			terms.AddWords(search.Value{Text: string(s.masked(e, value.AppendJSON(nil))), JSON: true})
		}
	}
}
