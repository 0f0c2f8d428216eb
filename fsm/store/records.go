package store

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/table"
)

// Meta is what every record carries for its table.
type Meta struct {
	gen   uint64 // tree generation that owns the record: equal means no view sees it
	mark  uint64 // savepoint since which the old value is saved
	hash  Digest // as counted in the digest; zero while the record is new
	dirty bool   // changed in this entry
}

func (m *Meta) header() *Meta { return m }

// Record is a pointer to a struct that embeds Meta and knows its key.
type Record[K comparable, R any] interface {
	*R
	header() *Meta
	// Key is that of the table, and never changes.
	Key() K
	// Fields passes over all that is stored of the record.
	Fields(f *Codec)
}

// Records is a table of records that are changed in place while no view can see them.
type Records[K comparable, R any, P Record[K, R]] struct {
	rows             *table.Tree[K, cell[P]]
	RecordChanges[P]                 // nil in a view
	Settled          func(P)         // if set, sees each record that the entry has changed, when it is over
	Detach           func(P)         // if set, gives a copied record its own copies of what it points to
	Packing          *Packing        // nil: no record is packed
	Local            func(P) *string // if set, a text of the record that Settled derives
}

// Len is the number of records.
func (r *Records[K, R, P]) Len() int { return r.rows.Len() }

// Get gives the record with a key. What it gives is changed by Mut only.
func (r *Records[K, R, P]) Get(k K) (P, bool) {
	c, ok := r.rows.Get(k)
	return r.of(c), ok
}

// Rank is the number of records whose key is before k.
func (r *Records[K, R, P]) Rank(k K) int { return r.rows.Rank(k) }

// Min gives the first record.
func (r *Records[K, R, P]) Min() (K, P, bool) {
	k, c, ok := r.rows.Min()
	return k, r.of(c), ok
}

// Max gives the last record.
func (r *Records[K, R, P]) Max() (K, P, bool) {
	k, c, ok := r.rows.Max()
	return k, r.of(c), ok
}

// All gives all records in the order of their keys. As with those of a tree, nothing may be
// changed while the loop runs.
func (r *Records[K, R, P]) All() iter.Seq2[K, P] { return r.each(r.rows.All()) }

// From gives the records from a key on.
func (r *Records[K, R, P]) From(k K) iter.Seq2[K, P] { return r.each(r.rows.From(k)) }

// Before gives the records before a key, the last first.
func (r *Records[K, R, P]) Before(k K) iter.Seq2[K, P] { return r.each(r.rows.Before(k)) }

func (r *Records[K, R, P]) each(cells iter.Seq2[K, cell[P]]) iter.Seq2[K, P] {
	return func(yield func(K, P) bool) {
		for k, c := range cells {
			if !yield(k, r.of(c)) {
				return
			}
		}
	}
}

// RecordChanges is what changes Records, and tells what an entry has changed.
type RecordChanges[P any] interface {
	// Mut makes p ours to change: the caller goes on with the result, never with p.
	Mut(p P) P
	// Insert adds a new record, which the table owns from now on.
	Insert(p P) P
	// Remove takes a record out of the table.
	Remove(p P)
	// Derive has f derive what a loaded record does not have in its row. Of a packed one it sees
	// the fields that some names.
	Derive(some func(P, *Codec), f func(P))
	// Dirty gives the records that this entry has changed.
	Dirty() []P
	// Gone gives the records that this entry has removed. A rollback may have put some back.
	Gone() []P
}

// records is what stands behind Records.
type records[K comparable, R any, P Record[K, R]] struct {
	shown   Records[K, R, P]
	tree    *table.Owned[K, cell[P]] // nil in a view
	id      TableID
	log     *Log
	compare func(a, b K) int
	old     []oldRecord[R, P]
	dirty   []P
	gone    []P // removed in this entry, though a rollback may have put them back
	lap     lap[K]
}

type oldRecord[R any, P any] struct {
	at     P // the record changed, inserted or deleted
	before P // for a copied record: what the tree held
	was    R // for a record changed in place
	how    uint8
}

const (
	changedInPlace uint8 = iota
	copied
	inserted
	deleted
)

func (t *records[K, R, P]) Mut(p P) P {
	m := p.header()
	if m.gen != t.tree.Gen() {
		c := P(new(R))
		*c = *p
		h := c.header()
		h.gen, h.mark = t.tree.Gen(), t.log.mark
		if t.shown.Detach != nil {
			t.shown.Detach(c)
		}
		t.put(c)
		t.push(oldRecord[R, P]{at: c, before: p, how: copied})
		t.touch(c)
		return c
	}
	if m.mark != t.log.mark {
		t.push(oldRecord[R, P]{at: p, was: *p, how: changedInPlace})
		m.mark = t.log.mark
		if t.shown.Detach != nil {
			t.shown.Detach(p)
		}
	}
	t.touch(p)
	return p
}

func (t *records[K, R, P]) put(p P) { t.tree.Set(p.Key(), cell[P]{live: p}) }

func (t *records[K, R, P]) push(o oldRecord[R, P]) {
	t.old = append(t.old, o)
	t.log.ops = append(t.log.ops, t)
}

func (t *records[K, R, P]) touch(p P) {
	if m := p.header(); !m.dirty {
		m.dirty = true
		t.dirty = append(t.dirty, p)
	}
}

func (t *records[K, R, P]) Insert(p P) P {
	m := p.header()
	m.gen, m.mark, m.hash = t.tree.Gen(), t.log.mark, Digest{}
	t.put(p)
	t.push(oldRecord[R, P]{at: p, how: inserted})
	t.touch(p)
	return p
}

func (t *records[K, R, P]) Remove(p P) {
	if _, had := t.tree.Delete(p.Key()); !had {
		return
	}
	t.push(oldRecord[R, P]{at: p, how: deleted})
	t.gone = append(t.gone, p)
	t.log.digest = t.log.digest.Sub(p.header().hash)
	// A view may see p, so its header is left alone; hashed skips what is not in the tree.
}

func (t *records[K, R, P]) undo() {
	last := len(t.old) - 1
	o := &t.old[last]
	switch o.how {
	case changedInPlace:
		dirty := o.at.header().dirty
		*o.at = o.was
		o.at.header().dirty = dirty // it stays in the dirty list
	case copied:
		t.put(o.before)
		o.at.header().gen = 0
	case inserted:
		t.tree.Delete(o.at.Key())
	case deleted:
		t.put(o.at)
	}
	*o = oldRecord[R, P]{}
	t.old = t.old[:last]
}

// settle brings the digest up to date with the records that the entry changed.
func (t *records[K, R, P]) settle() {
	for _, p := range t.dirty {
		if now, ok := t.tree.Get(p.Key()); !ok || now.live != p {
			continue
		}
		m := p.header()
		m.dirty = false
		if t.shown.Settled != nil {
			t.shown.Settled(p)
		}
		p.Fields(t.log.begin(t.id))
		h := t.log.end()
		t.log.digest = t.log.digest.Sub(m.hash).Add(h)
		m.hash = h
	}
	clear(t.dirty)
	t.dirty = shrink(t.dirty)
	clear(t.gone)
	t.gone = shrink(t.gone)
	if len(t.old) > 0 {
		clear(t.old)
		t.old = shrink(t.old)
	}
}

func (t *records[K, R, P]) encoded(form Form) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		f := Codec{form: form}
		for _, c := range t.shown.rows.All() {
			f.b = append(f.b[:0], byte(t.id))
			if c.packed != nil && form == Stored {
				f.b = append(f.b, c.packed.row()...)
			} else {
				t.shown.of(c).Fields(&f)
			}
			if !yield(f.b) {
				return
			}
		}
	}
}

// load builds the table bottom-up and hashes its rows. Where records are packed, it begins with all
// of them so.
func (t *records[K, R, P]) load(rows iter.Seq[[]byte]) (err error) {
	var read R // of rows that stay packed: what is read of one is gone with the next
	var f Codec
	tree, unsorted := table.Load(t.compare, func(yield func(K, cell[P]) bool) {
		for row := range rows {
			packs := t.shown.Packing != nil && len(row) <= maxPacked
			p := P(&read)
			if *p = *new(R); !packs {
				p = P(new(R))
			}
			f.lends = packs
			if err = f.row(t.id, row, p.Fields); err != nil {
				return
			}
			p.Fields(t.log.begin(t.id))
			h := t.log.end()
			t.log.digest = t.log.digest.Add(h)
			c := cell[P]{live: p}
			if packs {
				c = cell[P]{packed: packRow(h, row[1:], "")}
			} else {
				p.header().hash = h
			}
			if !yield(p.Key(), c) {
				return
			}
		}
	})
	if err = cmp.Or(err, unsorted); err == nil {
		*t.tree = *tree
	}
	return err
}

func (t *records[K, R, P]) Gone() []P { return t.gone }

func (t *records[K, R, P]) Dirty() []P { return t.dirty }

func (t *records[K, R, P]) Blank() (any, func(f *Codec)) {
	p := P(new(R))
	return p, p.Fields
}
