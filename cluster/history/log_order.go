package history

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/types"
)

// InLogOrder returns the executions that were archived in a range of the log, in log order. It omits those
// that were restored or deleted by the end of the range, and yields a *HoleError at each hole. The caller owns
// the results, as with Get.
func (s *Store) InLogOrder(r Range) iter.Seq2[*types.Kept, error] {
	r.To = min(r.To, s.Through())
	return func(yield func(*types.Kept, error) bool) {
		at := r.From
		for _, from := range s.sources(r) {
			span := from.span.and(r)
			if span.From > at && !yield(nil, &HoleError{Missing: Range{at, span.From}}) {
				return
			}
			at = max(at, span.To)
			records, err := s.recordsOf(from)
			if err != nil && !yield(nil, err) {
				return
			}
			for _, one := range records {
				if span.has(one.Left) && s.visible(one, r.To) && !yield(one.own(), nil) {
					return
				}
			}
		}
		if at < r.To {
			yield(nil, &HoleError{Missing: Range{at, r.To}})
		}
	}
}

func (s *Store) recordsOf(from source) (list []*record, err error) {
	for _, i := range from.items {
		list = append(list, i.get())
	}
	if from.block == nil {
		return list, nil
	}
	d, err := s.open(from.block)
	if err != nil {
		return nil, err
	}
	for i := range d.records {
		list = append(list, &d.records[i])
	}
	return list, nil
}
