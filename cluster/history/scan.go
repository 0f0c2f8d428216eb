package history

import (
	"container/heap"
	"iter"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// scanBytes bounds the decoded blocks that a scan holds while it sorts their executions. For further blocks, the
// scan keeps only the positions and reads the blocks again.
const scanBytes = 16 << 20

// Scan is a query for archived executions.
type Scan struct {
	At uint64 // as of this index
	// Any holds groups of terms. A matching execution has one term of each group. The results include every match,
	// but may also include executions that lack the terms or the values that the terms stand for.
	Any      [][]uint64
	From, To types.Millis // inclusive range of creation times; a To of 0 means no limit
	Behind   Key          // start after this key, unless it is zero
	Oldest   bool         // oldest first; otherwise newest first, with ties by descending id
	// LeftFrom is the earliest archive time. Nodes with an older version ignore it.
	LeftFrom types.Millis
	// Key, unless 0, is the Kept.Key to match. It must also be in Any, and only speeds up the scan.
	Key uint64
	// Namespace is the only namespace that the scan returns.
	Namespace types.Namespace
}

// Scan yields executions in the order of their creation time. If some may be missing, it yields a *HoleError, and
// the caller may continue with the available executions. The caller owns the results, as with Get.
func (s *Store) Scan(q Scan) iter.Seq2[*types.Kept, error] {
	if q.To == 0 {
		q.To = math.MaxInt64
	}
	return func(yield func(*types.Kept, error) bool) {
		now := s.readView()
		if holes := clip(now.missing, Range{0, q.At}); len(holes) > 0 && !yield(nil, holeError(holes)) {
			return
		}
		w := &walk{Scan: q, store: s}
		w.begin(now)
		for len(w.steps) > 0 {
			next := heap.Pop(w).(step)
			if next.group != nil {
				w.unfold(next.group)
				continue
			}
			if next.block != nil && next.of == (copyKey{}) {
				if err := w.open(next.block); err != nil && !yield(nil, err) {
					return
				}
				continue
			}
			r, err := w.read(next)
			if (r != nil || err != nil) && !yield(r, err) {
				return
			}
		}
	}
}

// walk is a running scan. It is a heap of executions, blocks and groups. A block or group is sorted by the first
// key that it may contain.
type walk struct {
	Scan
	store *Store
	steps []step
	bytes int // of blocks that steps hold
}

// step is an item of the scan: an execution, or a block or group that has not been opened. An unopened item has
// neither a record nor a copyKey.
type step struct {
	key    Key
	group  *group
	block  *block
	of     copyKey
	record *record // nil if the record must be read again
}

// copyKey identifies one archived copy of an execution.
type copyKey struct {
	exec types.ExecID
	left uint64
}

func (w *walk) begin(now readView) {
	for _, items := range now.fresh {
		for _, i := range items {
			if i.left > w.At {
				break
			}
			if r := i.get(); (w.Key == 0 || r.Key == w.Key) && w.wants(r) {
				w.steps = append(w.steps, step{key: Key{r.Created, r.Exec}, of: copyKey{r.Exec, r.Left}, record: r})
			}
		}
	}
	for _, g := range w.store.groups.of(now.blocks) {
		if w.Key != 0 && !g.anyKeys.has(uint64(uint32(w.Key))) {
			continue
		}
		if first, ok := w.first(&g.head); ok {
			w.steps = append(w.steps, step{key: first, group: g})
		}
	}
	heap.Init(w)
}

// unfold pushes the blocks of a group that may match onto the heap.
func (w *walk) unfold(g *group) {
	for _, b := range g.blocks {
		if first, ok := w.first(&b.head); ok && (w.Key == 0 || b.mayHaveKey(w.Key)) {
			heap.Push(w, step{key: first, block: b})
		}
	}
}

// first returns the first key that a block or group may contain, or false if none of its executions can match.
func (w *walk) first(h *head) (first Key, ok bool) {
	if !slices.ContainsFunc(h.tallies, func(t tally) bool { return w.inNamespace(t.definition) }) {
		return Key{}, false
	}
	if h.number == 0 || h.span.From >= w.At || h.newest < w.From || h.oldest > w.To || !slices.ContainsFunc(h.tallies, w.recent) {
		return Key{}, false
	}
	first, last := Key{h.newest, types.ExecID{Hi: math.MaxUint64, Lo: math.MaxUint64}}, Key{h.oldest, types.ExecID{}}
	if w.Oldest {
		first, last = last, first
	}
	return first, w.Behind.IsZero() || w.before(w.Behind, last)
}

// recent reports whether a tally includes an execution that was archived at or after LeftFrom.
func (w *walk) recent(t tally) bool { return t.last.Millis() >= w.LeftFrom }

// before reports whether a precedes b in the order of the scan.
func (w *walk) before(a, b Key) bool { return (a.Compare(b) < 0) == w.Oldest && a != b }

// wants reports whether an execution matches the scan and is visible at its index.
func (w *walk) wants(r *record) bool {
	if !w.inNamespace(r.Definition) {
		return false
	}
	return r.Created >= w.From && r.Created <= w.To && (w.Behind.IsZero() || w.before(w.Behind, Key{r.Created, r.Exec})) &&
		r.LeftAt.Millis() >= w.LeftFrom && meets(w.Any, r.has) && w.store.visible(r, w.At)
}

// open pushes the matching executions of a block onto the heap, unless the block's filter rules out a match.
func (w *walk) open(b *block) error {
	may, err := w.store.mayMatch(b, w.Any)
	if err != nil || !may {
		return err
	}
	d, err := w.store.open(b)
	if err != nil {
		return err
	}
	found := false
	hold := w.bytes+d.bytes <= scanBytes
	for i := range d.records {
		r := &d.records[i]
		if !w.wants(r) {
			continue
		}
		found = true
		next := step{key: Key{r.Created, r.Exec}, block: b, of: copyKey{r.Exec, r.Left}}
		if hold {
			next.record = r
		}
		heap.Push(w, next)
	}
	if hold && found {
		w.bytes += d.bytes
	}
	return nil
}

// read returns the execution of a step, or nil if it has expired meanwhile.
func (w *walk) read(next step) (*types.Kept, error) {
	if next.record != nil {
		return next.record.own(), nil
	}
	d, err := w.store.open(next.block)
	if err != nil {
		return nil, err
	}
	for i := range d.records {
		if r := &d.records[i]; r.Exec == next.of.exec && r.Left == next.of.left {
			return r.own(), nil
		}
	}
	return nil, nil
}

// Len implements heap.Interface.
func (w *walk) Len() int { return len(w.steps) }

// Less implements heap.Interface.
func (w *walk) Less(i, j int) bool { return w.before(w.steps[i].key, w.steps[j].key) }

// Swap implements heap.Interface.
func (w *walk) Swap(i, j int) { w.steps[i], w.steps[j] = w.steps[j], w.steps[i] }

// Push implements heap.Interface.
func (w *walk) Push(x any) { w.steps = append(w.steps, x.(step)) }

// Pop implements heap.Interface.
func (w *walk) Pop() any {
	last := len(w.steps) - 1
	next := w.steps[last]
	w.steps[last] = step{}
	w.steps = w.steps[:last]
	return next
}

func (w *walk) inNamespace(definition string) bool {
	n, _ := types.Unscope(definition)
	return n == w.Namespace
}
