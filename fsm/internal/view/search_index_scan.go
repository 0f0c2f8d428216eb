package view

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// walker goes through the executions of spans by the time of their start, each once.
type walker struct {
	heads heap[*spanReader]
	last  state.TimeKey // given last, zero before
}

// walkSpans begins a walk newest first, or oldest first; behind a key, unless it is zero.
func (v View) walkSpans(spans []span, oldest bool, behind state.TimeKey) *walker {
	w := &walker{heads: heap[*spanReader]{less: func(a, b *spanReader) bool {
		if c := state.CompareTime(a.buf[0], b.buf[0]); c != 0 {
			return c < 0 != oldest
		}
		return a.number < b.number
	}}}
	for i, s := range spans {
		r := &spanReader{v: v, span: s, number: i, oldest: oldest}
		if r.begin(behind); r.fill() {
			w.heads.push(r)
		}
	}
	return w
}

func (w *walker) next() (state.TimeKey, bool) {
	for len(w.heads.items) > 0 {
		r := w.heads.items[0]
		k := r.buf[0]
		r.buf = r.buf[1:]
		if len(r.buf) > 0 || r.fill() {
			w.heads.sink()
		} else {
			w.heads.pop()
		}
		if k != w.last {
			w.last = k
			return k, true
		}
	}
	return state.TimeKey{}, false
}

// chunk is how many rows of a range are read at once.
const chunk = 64

// spanReader reads one span, a chunk at a time.
type spanReader struct {
	span
	v      View
	number int
	oldest bool
	at     state.TimeKey   // read behind it
	buf    []state.TimeKey // read and not given
	space  [chunk]state.TimeKey
	done   bool
}

func (r *spanReader) begin(behind state.TimeKey) {
	if r.oldest {
		r.at = state.TimeKey{Created: r.lo}
		if !behind.Exec.IsZero() && state.CompareTime(behind, r.at) < 0 {
			r.at = behind
		}
		return
	}
	r.at = state.TimeKey{Created: r.hi, Exec: state.NewestExec}
	if !behind.Exec.IsZero() && state.CompareTime(behind, r.at) > 0 {
		r.at = behind
	}
}

// fill reads on and reports whether there was more.
func (r *spanReader) fill() bool {
	if r.done || r.lo > r.hi {
		return false
	}
	if r.kind >= spanCorrelation {
		r.done, r.buf = true, r.sorted()
		return len(r.buf) > 0
	}
	r.buf = r.space[:0]
	switch r.kind {
	case spanTime:
		r.readTime()
	case spanType:
		r.readType()
	case spanStatus:
		r.readStatus()
	case spanStalled:
		StateOf(r.v).StallIndex.Scan(state.StallKey{Group: r.stalls, TimeKey: r.at}, r.oldest, r.take)
	}
	r.done = len(r.buf) < chunk
	if len(r.buf) == 0 {
		return false
	}
	r.at = r.buf[len(r.buf)-1]
	return true
}

// take keeps a row and reports whether to read on.
func (r *spanReader) take(k state.TimeKey) bool {
	if k.Created < r.lo || k.Created > r.hi {
		return false
	}
	if k != r.at {
		r.buf = append(r.buf, k)
	}
	return len(r.buf) < chunk
}

func (r *spanReader) readTime() {
	rows := StateOf(r.v).ByTime.From(r.at)
	if r.oldest {
		rows = StateOf(r.v).ByTime.Before(r.at)
	}
	for k := range rows {
		if !r.take(k) {
			return
		}
	}
}

func (r *spanReader) readType() {
	at := state.TypeKey{Name: r.text, Created: r.at.Created, Exec: r.at.Exec}
	rows := StateOf(r.v).ByType.From(at)
	if r.oldest {
		rows = StateOf(r.v).ByType.Before(at)
	}
	for k := range rows {
		if k.Name != r.text || !r.take(state.TimeKey{Created: k.Created, Exec: k.Exec}) {
			return
		}
	}
}

func (r *spanReader) readStatus() {
	at := state.StatusKey{Status: r.status, Name: r.text, Created: r.at.Created, Exec: r.at.Exec}
	rows := StateOf(r.v).ByStatus.From(at)
	if r.oldest {
		rows = StateOf(r.v).ByStatus.Before(at)
	}
	for k := range rows {
		if k.Status != r.status || k.Name != r.text || !r.take(state.TimeKey{Created: k.Created, Exec: k.Exec}) {
			return
		}
	}
}

// sorted gives a span that is in another order as a list.
func (r *spanReader) sorted() []state.TimeKey {
	var list []state.TimeKey
	keep := func(id types.ExecID) {
		e, ok := StateOf(r.v).Executions.Get(id)
		if !ok || e.Created < r.lo || e.Created > r.hi {
			return
		}
		k := state.TimeKey{Created: e.Created, Exec: id}
		if c := state.CompareTime(k, r.at); c > 0 && !r.oldest || c < 0 && r.oldest {
			list = append(list, k)
		}
	}
	switch r.kind {
	case spanCorrelation:
		for k := range StateOf(r.v).ByCorrelation.From(state.CorrelationKey{Corr: r.text, Exec: state.NewestExec}) {
			if k.Corr != r.text {
				break
			}
			keep(k.Exec)
		}
	case spanChildren:
		for k := range StateOf(r.v).ByParent.From(state.ParentKey{Parent: r.exec}) {
			if k.Parent != r.exec {
				break
			}
			keep(k.Exec)
		}
	default:
		keep(r.exec)
	}
	slices.SortFunc(list, state.CompareTime)
	if r.oldest {
		slices.Reverse(list)
	}
	return list
}

// heap keeps the least item first. less must be a total order, so that what comes out
// does not depend on how it went in.
type heap[T any] struct {
	items []T
	less  func(a, b T) bool
}

func (h *heap[T]) push(x T) {
	h.items = append(h.items, x)
	for i := len(h.items) - 1; i > 0; {
		up := (i - 1) / 2
		if !h.less(h.items[i], h.items[up]) {
			return
		}
		h.items[i], h.items[up] = h.items[up], h.items[i]
		i = up
	}
}

// pop takes the least item out of a heap that has one.
func (h *heap[T]) pop() T {
	least, last := h.items[0], len(h.items)-1
	h.items[0] = h.items[last]
	var none T
	h.items[last] = none
	h.items = h.items[:last]
	h.sink()
	return least
}

// sink brings the first item, which has grown, to its place.
func (h *heap[T]) sink() {
	for i := 0; ; {
		least := i
		for _, kid := range [...]int{2*i + 1, 2*i + 2} {
			if kid < len(h.items) && h.less(h.items[kid], h.items[least]) {
				least = kid
			}
		}
		if least == i {
			return
		}
		h.items[i], h.items[least] = h.items[least], h.items[i]
		i = least
	}
}
