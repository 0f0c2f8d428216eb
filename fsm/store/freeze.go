package store

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/table"
)

// A packed or spilled record still has a key and a few small objects in its table, and so has each row of an index.
// For a function with many calls, these take most of the memory and of the garbage collector's time. Large tables can
// therefore freeze their idle leaves: each becomes one byte string. Like packing, this is not part of any digest.

// freezing is the state of the passes that freeze the leaves of a table.
type freezing[K, V any] struct {
	cursor[K]
	freeze  table.Freezer[K, V]
	changed bool // the current step has frozen a leaf
}

// continueFreezing runs one step of a pass, and reports whether the pass is unfinished or has frozen a leaf.
func continueFreezing[K, V any](f *freezing[K, V], tree *table.Owned[K, V], budget int) (more bool) {
	if !f.running {
		f.next, _, _ = table.Min(table.Read(tree))
	}
	f.changed = false
	f.next, f.running = table.Freeze(tree, f.next, budget, f.freeze)
	return f.running || f.changed
}

// FreezeRows makes a table with at least Packing.Rows rows freeze the leaves that are unchanged for Packing.Rest. The
// fields of its key must precede those of its value, and the zero value must have no stored field. The table
// must have no Shedder.
func FreezeRows[K comparable, V any](r *Rows[K, V], p Packing) {
	t, f := r.owner.(*rows[K, V]), new(freezing[K, V])
	var rest period
	var w leafWriter
	var x row[K, V]
	f.freeze = func(keys []K, vals []V, gen uint64) table.Frozen[K, V] {
		if gen > rest.idleGen {
			return nil
		}
		for i, k := range keys {
			x = row[K, V]{key: k}
			t.fields(&w.key, &x.key, &x.val)
			t.fields(&w.value, &x.key, &vals[i])
			value, ok := bytes.CutPrefix(w.value.b, w.key.b)
			if !ok {
				panic("store: the rows of a frozen table must start with their key")
			}
			w.add(value)
		}
		f.changed, t.viewed = true, nil
		return &frozenRows[K, V]{fields: t.fields, leaf: w.finish()}
	}
	t.freeze = func(step Step) (more bool) {
		if !f.running {
			if step.Now < rest.start+p.Rest || table.Len(&r.Tree) < p.Rows {
				return false
			}
			rest.advance(step.Now, table.Gen(t.tree))
			table.View(t.tree) // starts a new generation, which marks later changes
		}
		return continueFreezing(f, t.tree, step.Most)
	}
}

// frozenRows is a frozen leaf of a Rows table.
type frozenRows[K, V any] struct {
	fields func(f *Codec, k *K, v *V)
	leaf   encodedLeaf
}

func (z *frozenRows[K, V]) Get(k K) (V, bool) {
	s := newLeafReader[K, V](k)
	z.fields(&s.Codec, &s.row.key, &s.row.val)
	value, ok := z.leaf.find(s.b)
	if ok {
		s.reset(append(s.b, value...))
		z.fields(&s.Codec, &s.row.key, &s.row.val)
	}
	return s.row.val, ok
}

func (z *frozenRows[K, V]) Thaw() (keys []K, vals []V) {
	keys, vals = make([]K, z.leaf.len()), make([]V, z.leaf.len())
	var f Codec
	var joined []byte
	z.leaf.each(func(i int, key, value []byte) {
		joined = append(append(joined[:0], key...), value...)
		f.reset(joined)
		z.fields(&f, &keys[i], &vals[i])
	})
	return keys, vals
}

// leafReader holds everything that a lookup passes to a function value, so that it needs only one allocation.
type leafReader[K, V any] struct {
	Codec
	row    row[K, V]
	buffer [64]byte
}

func newLeafReader[K, V any](k K) *leafReader[K, V] {
	s := new(leafReader[K, V])
	s.row.key, s.b = k, s.buffer[:0]
	return s
}

// FreezeRecords makes a table with at least Packing.Rows records freeze the leaves whose records are all packed or
// spilled. The table needs a Packer without Index, and the results of Packer.Local must be comparable.
func FreezeRecords[K comparable, R any, P Record[K, R]](r *Records[K, R, P], keyFields func(f *Codec, k *K)) {
	t, f := r.owner.(*records[K, R, P]), new(freezing[K, cell[P]])
	var w leafWriter
	f.freeze = func(keys []K, cells []cell[P], _ uint64) table.Frozen[K, cell[P]] {
		if slices.ContainsFunc(cells, func(c cell[P]) bool { return c.live != nil || c.rest.out == nil && c.rest.packed.cold() }) {
			return nil
		}
		z := &frozenRecords[K, P]{keyFields: keyFields}
		for i, c := range cells {
			keyFields(&w.key, &keys[i])
			w.value.b = z.appendResting(w.value.b, c.rest, r.Packer.Small)
			w.add(w.value.b)
		}
		z.leaf, z.refs = w.finish(), slices.Clone(z.refs)
		f.changed, t.viewed = true, nil
		return z
	}
	t.lap.freeze = func(step Step, start bool) (more bool) {
		return (f.running || start && CountRecords(r) >= r.Packer.Rows) && continueFreezing(f, t.tree, step.Most)
	}
}

// frozenRecords is a frozen leaf of a Records table.
type frozenRecords[K, P any] struct {
	keyFields func(f *Codec, k *K)
	leaf      encodedLeaf
	frozenRefs
}

func (z *frozenRecords[K, P]) Get(k K) (c cell[P], ok bool) {
	s := newLeafReader[K, struct{}](k)
	z.keyFields(&s.Codec, &s.row.key)
	value, ok := z.leaf.find(s.b)
	if ok {
		c.rest = z.readResting(value, new(thawedResting))
	}
	return c, ok
}

func (z *frozenRecords[K, P]) Thaw() (keys []K, cells []cell[P]) {
	keys, cells = make([]K, z.leaf.len()), make([]cell[P], z.leaf.len())
	rests := make([]thawedResting, len(keys))
	var f Codec
	z.leaf.each(func(i int, key, value []byte) {
		f.reset(key)
		z.keyFields(&f, &keys[i])
		cells[i].rest = z.readResting(value, &rests[i])
	})
	return keys, cells
}
