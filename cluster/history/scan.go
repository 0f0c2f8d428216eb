package history

import (
	"container/heap"
	"iter"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// scanBytes bounds the blocks that a scan holds while it orders what is in them. Of further ones it
// remembers places alone, and reads them again.
const scanBytes = 16 << 20

// Scan says which executions are wanted.
type Scan struct {
	At uint64 // as of this index
	// Any has groups of terms: an execution has one of each. What is given may fail that, or what
	// the terms stand for; none that meets it is left out.
	Any      [][]uint64
	From, To types.Millis // created within, both included; a To of 0 is no end
	Behind   Key          // begin behind it, unless zero
	Oldest   bool         // oldest first; otherwise newest first, and of one time the higher id first
	// LeftFrom is when they left State at the earliest. Nodes of older programs leave it aside.
	LeftFrom types.Millis
	// Key, unless 0, is the Kept.Key of those that are wanted. It is among Any too, and only saves time.
	Key uint64
}

// Scan gives executions in the order of time. When some may be missing it gives a *HoleError for
// that, and goes on with what is there if the caller does. What it gives belongs to the caller as
// that of Get does.
func (s *Store) Scan(q Scan) iter.Seq2[*types.Kept, error] {
	if q.To == 0 {
		q.To = math.MaxInt64
	}
	return func(yield func(*types.Kept, error) bool) {
		now := s.still()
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

// walk is a scan on its way: a heap of executions, and of blocks and groups at the first place at which they
// may have one.
type walk struct {
	Scan
	store *Store
	steps []step
	bytes int // of blocks that steps hold
}

// step is an execution, or with neither record nor copyKey a block or group that is closed yet.
type step struct {
	key    Key
	group  *group
	block  *block
	of     copyKey
	record *record // nil when it is to be read again
}

// copyKey names one leaving of an execution.
type copyKey struct {
	exec types.ExecID
	left uint64
}

func (w *walk) begin(now still) {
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

// unfold puts the blocks of a group in their places.
func (w *walk) unfold(g *group) {
	for _, b := range g.blocks {
		if first, ok := w.first(&b.head); ok && (w.Key == 0 || b.mayHaveKey(w.Key)) {
			heap.Push(w, step{key: first, block: b})
		}
	}
}

// first is the first place at which a block or group may have an execution, if any may be wanted.
func (w *walk) first(h *head) (first Key, ok bool) {
	if h.number == 0 || h.span.From >= w.At || h.newest < w.From || h.oldest > w.To || !slices.ContainsFunc(h.tallies, w.recent) {
		return Key{}, false
	}
	first, last := Key{h.newest, types.ExecID{Hi: math.MaxUint64, Lo: math.MaxUint64}}, Key{h.oldest, types.ExecID{}}
	if w.Oldest {
		first, last = last, first
	}
	return first, w.Behind.IsZero() || w.before(w.Behind, last)
}

// recent reports whether some of a tally left late enough.
func (w *walk) recent(t tally) bool { return t.last.Millis() >= w.LeftFrom }

// before reports whether a comes before b in the order that is wanted.
func (w *walk) before(a, b Key) bool { return (a.Compare(b) < 0) == w.Oldest && a != b }

// wants reports whether a scan is to give an execution. It is as in Store.visible, but for the index.
func (w *walk) wants(r *record) bool {
	return r.Created >= w.From && r.Created <= w.To && (w.Behind.IsZero() || w.before(w.Behind, Key{r.Created, r.Exec})) &&
		r.LeftAt.Millis() >= w.LeftFrom && meets(w.Any, r.has) && w.store.visible(r, w.At)
}

// open puts what a block has in its places, unless its filter says that nothing is wanted.
func (w *walk) open(b *block) error {
	may, err := w.store.mayMeet(b, w.Any)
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

// read gives the execution of a step, nil when it has expired meanwhile.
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

// Len is for package heap.
func (w *walk) Len() int { return len(w.steps) }

// Less is for package heap.
func (w *walk) Less(i, j int) bool { return w.before(w.steps[i].key, w.steps[j].key) }

// Swap is for package heap.
func (w *walk) Swap(i, j int) { w.steps[i], w.steps[j] = w.steps[j], w.steps[i] }

// Push is for package heap.
func (w *walk) Push(x any) { w.steps = append(w.steps, x.(step)) }

// Pop is for package heap.
func (w *walk) Pop() any {
	last := len(w.steps) - 1
	next := w.steps[last]
	w.steps[last] = step{}
	w.steps = w.steps[:last]
	return next
}
