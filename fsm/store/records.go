package store

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/table"
)

// Meta is what every record carries for its table.
type Meta struct {
	gen  uint64 // tree generation that owns the record: equal means no view sees it
	mark uint64 // savepoint since which the old value is saved, and the bit dirty
	hash Digest // as counted in the digest; zero while the record is new
}

const (
	// dirty marks a record that this entry has changed.
	dirty = 1 << 63
	// unshared is the generation of a record that was unpacked: only its reader has it.
	unshared = 1<<64 - 1
)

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

// Records is a table of records that are changed in place while no view can see them. Like Rows, it has no
// methods.
type Records[K comparable, R any, P Record[K, R]] struct {
	rows             *table.Tree[K, cell[P]]
	RecordChanges[P]              // zero in a view
	Settled          func(P)      // if set, sees each record that the entry has changed, when it is over
	Detach           func(P)      // if set, gives a copied record its own copies of what it points to
	Packer           *Packer[P]   // nil: no record is packed
	SetLocal         func(P, any) // if set, restores the result of Packer.Local in an unpacked record

	owner any // the *records that stands behind this table; nil in a view

	// A command asks for the same record again and again, so a table that only its owner reads
	// remembers the last.
	remembers bool
	recent    P
	recentKey K
}

// SetSearch is table.SetSearch for records.
func SetSearch[K comparable, R any, P Record[K, R]](r *Records[K, R, P], search table.Search[K]) {
	table.SetSearch(r.rows, search)
}

// CountRecords is the number of records.
func CountRecords[K comparable, R any, P Record[K, R]](r *Records[K, R, P]) int {
	return table.Len(r.rows)
}

// GetRecord gives the record with a key. What it gives is changed by Mut only.
func GetRecord[K comparable, R any, P Record[K, R]](r *Records[K, R, P], k K) (P, bool) {
	if r.recent != nil && r.recentKey == k {
		return r.recent, true
	}
	c, ok := table.Get(r.rows, k)
	if c.live != nil && r.remembers {
		r.recent, r.recentKey = c.live, k
	}
	return recordOf(r, c), ok
}

// HasRecord reports whether a record exists, without reading it.
func HasRecord[K comparable, R any, P Record[K, R]](r *Records[K, R, P], k K) bool {
	return table.Has(r.rows, k)
}

// RankOfRecord is the number of records whose key is before k.
func RankOfRecord[K comparable, R any, P Record[K, R]](r *Records[K, R, P], k K) int {
	return table.Rank(r.rows, k)
}

// MinRecord gives the first record.
func MinRecord[K comparable, R any, P Record[K, R]](r *Records[K, R, P]) (K, P, bool) {
	k, c, ok := table.Min(r.rows)
	return k, recordOf(r, c), ok
}

// MaxRecord gives the last record.
func MaxRecord[K comparable, R any, P Record[K, R]](r *Records[K, R, P]) (K, P, bool) {
	k, c, ok := table.Max(r.rows)
	return k, recordOf(r, c), ok
}

// ScanRecords is table.Scan for records.
func ScanRecords[K comparable, R any, P Record[K, R]](r *Records[K, R, P], rows table.Range, k K, yield func(K, P) bool) {
	table.Scan(r.rows, rows, k, func(k K, c cell[P]) bool { return yield(k, recordOf(r, c)) })
}

// RecordChanges has the functions that change Records, and that report the changes of an entry.
type RecordChanges[P any] struct {
	// Mut makes p ours to change: the caller goes on with the result, never with p.
	Mut func(p P) P
	// Insert adds a new record, which the table owns from now on.
	Insert func(p P) P
	// Remove takes a record out of the table.
	Remove func(p P)
	// Derive calls f to compute the derived fields of each loaded record. For a packed record, it decodes
	// only the fields that the function some reads.
	Derive func(some func(P, *Codec), f func(P))
	// Dirty gives the records that this entry has changed.
	Dirty func() []P
	// Gone gives the records that this entry has removed. A rollback may have put some back.
	Gone func() []P
}

// records is what stands behind Records.
type records[K comparable, R any, P Record[K, R]] struct {
	shown Records[K, R, P]
	tree  *table.Owned[K, cell[P]] // nil in a view
	id    TableID
	log   *Log
	old   undoStack[oldRecord[P]]
	was   undoStack[R] // of those among them that were changed in place
	dirty []P
	gone  []P // removed in this entry, though a rollback may have put them back
	// displaced means that a record in dirty may have left the tree, so settle must look each one up.
	displaced bool
	lap       lap[K, P]
	scrubbed  cursor[K]
	viewed    *records[K, R, P] // serves all views until the next change
}

type oldRecord[P any] struct {
	at     P // the record changed, inserted or deleted
	before P // for a copied record: what the tree held
	how    uint8
}

const (
	changedInPlace uint8 = iota
	copied
	inserted
	deleted
)

func (t *records[K, R, P]) view() *records[K, R, P] {
	if t.viewed == nil {
		t.viewed = &records[K, R, P]{id: t.id, shown: Records[K, R, P]{rows: table.View(t.tree), SetLocal: t.shown.SetLocal}}
	}
	return t.viewed
}

func (t *records[K, R, P]) Mut(p P) P {
	m := p.header()
	if m.gen == unshared {
		t.put(p)
	}
	switch {
	case m.gen != table.Gen(t.tree):
		c := P(new(R))
		*c = *p
		c.header().gen = table.Gen(t.tree)
		t.put(c)
		t.push(oldRecord[P]{at: c, before: p, how: copied})
		p = c
	case m.mark&^dirty != t.log.mark:
		t.was.values = append(t.was.values, *p)
		t.push(oldRecord[P]{at: p, how: changedInPlace})
	default:
		return t.touch(p)
	}
	if t.shown.Detach != nil {
		t.shown.Detach(p)
	}
	return t.touch(p)
}

func (t *records[K, R, P]) put(p P) {
	if m := p.header(); m.gen == unshared {
		m.gen = table.Gen(t.tree)
	}
	t.shown.recent, t.shown.recentKey = p, p.Key()
	old, _ := table.Set(t.tree, t.shown.recentKey, cell[P]{live: p})
	t.release(old)
}

func (t *records[K, R, P]) delete(p P) bool {
	t.shown.recent = nil
	old, had := table.Delete(t.tree, p.Key())
	t.release(old)
	return had
}

func (t *records[K, R, P]) push(o oldRecord[P]) {
	t.old.values = append(t.old.values, o)
	t.viewed = nil
	t.log.note(t.id)
}

// touch notes that a record is changed, and can be taken back to the newest savepoint.
func (t *records[K, R, P]) touch(p P) P {
	m := p.header()
	if m.mark&dirty == 0 {
		t.dirty = append(t.dirty, p)
	}
	m.mark = t.log.mark | dirty
	return p
}

func (t *records[K, R, P]) Insert(p P) P {
	m := p.header()
	m.gen, m.hash = table.Gen(t.tree), Digest{}
	t.put(p)
	t.push(oldRecord[P]{at: p, how: inserted})
	return t.touch(p)
}

func (t *records[K, R, P]) Remove(p P) {
	if !t.delete(p) {
		return
	}
	t.push(oldRecord[P]{at: p, how: deleted})
	t.gone = append(t.gone, p)
	t.log.digest = t.log.digest.Sub(p.header().hash)
	// A view may see p, so its header is left alone; settle skips what is not in the tree.
}

func (t *records[K, R, P]) undo() {
	switch o := pop(&t.old.values); o.how {
	case changedInPlace:
		*o.at = pop(&t.was.values)
		o.at.header().mark |= dirty // it stays in the dirty list
	case copied:
		t.put(o.before)
		o.at.header().gen = 0
	case inserted:
		t.delete(o.at)
	case deleted:
		t.put(o.at)
	}
}

// settle brings the digest up to date with the records that the entry changed.
func (t *records[K, R, P]) settle() {
	for _, p := range t.dirty {
		if t.displaced {
			if now, _ := table.Get(t.shown.rows, p.Key()); now.live != p {
				continue
			}
		}
		m := p.header()
		m.mark &^= dirty
		if t.shown.Settled != nil {
			t.shown.Settled(p)
		}
		p.Fields(t.log.begin(t.id))
		h := t.log.end()
		t.log.digest = t.log.digest.Sub(m.hash).Add(h)
		m.hash = h
	}
	clear(t.dirty)
	t.dirty, t.displaced = shrink(t.dirty), false
	clear(t.gone)
	t.gone = shrink(t.gone)
	clearStack(&t.old)
	clearStack(&t.was)
}

func (t *records[K, R, P]) commit() {
	commitStack(&t.old)
	commitStack(&t.was)
}

func (t *records[K, R, P]) encode(f *Codec, yield func([]byte) bool) {
	for _, c := range table.All(t.shown.rows) {
		if f.b = f.b[:1]; c.live == nil && f.form == Stored {
			f.b = append(f.b, c.rest.read().row()...)
		} else {
			recordOf(&t.shown, c).Fields(f)
		}
		if !yield(f.b) {
			return
		}
	}
}

// load builds the table bottom-up and hashes its rows. Where records are packed, it begins with all
// of them as if they had rested.
func (t *records[K, R, P]) load(rows iter.Seq[[]byte], with Loading) (err error) {
	var batch []row[K, cell[P]]
	packer, cold := t.shown.Packer, pageWriter{spill: with.Spill}
	if packer != nil {
		cold.size = packer.Page
	}
	to := loader{begin: func(n int) { batch = zeroed(batch, n) }}
	to.reader = func(log *Log) func(int, []byte) (Digest, error) {
		var room skimmer[R]
		return func(i int, b []byte) (Digest, error) { return t.read(b, &batch[i], &room, log, with.Spill != nil) }
	}
	tree := table.Loader[K, cell[P]]{Into: t.tree}
	to.add = func(i int) error {
		c := batch[i].val
		switch {
		case packer == nil || with.Spill == nil:
		case c.live != nil:
			if packer.Largest(c.live) > packer.Inline {
				c.live = packer.Shed(c.live, packer.Small, with.Spill)
			}
		case c.rest.packed.cold():
			cold.add(c.rest)
		}
		return table.Load(&tree, batch[i].key, c)
	}
	err = with.run(t.log, rows, to)
	if cold.flush(); err == nil {
		table.Finish(&tree)
		t.shown.recent, t.viewed = nil, nil
	}
	return err
}

// read builds the cell of a row. If the table has a Packer, it first decodes into the buffer without copying payloads,
// because most records stay packed.
func (t *records[K, R, P]) read(b []byte, to *row[K, cell[P]], buffer *skimmer[R], log *Log, spills bool) (Digest, error) {
	packer, p := t.shown.Packer, P(&buffer.read)
	if *p, buffer.f.lends = *new(R), packer != nil; packer == nil {
		p = P(new(R))
	}
	if err := buffer.f.row(t.id, b, p.Fields); err != nil {
		return Digest{}, err
	}
	p.Fields(log.begin(t.id))
	h := log.end()
	if to.key = p.Key(); packer != nil {
		if to.val.rest = packLoaded(packer, p, h, b[1:], spills); to.val.rest != nil {
			return h, nil
		}
		p, buffer.f.lends = P(new(R)), false
		if err := buffer.f.row(t.id, b, p.Fields); err != nil {
			return Digest{}, err
		}
	}
	p.header().hash, to.val.live = h, p
	return h, nil
}

// packLoaded returns the packed form of a loaded record, or nil if the record stays unpacked.
func packLoaded[P any](p *Packer[P], x P, h Digest, row []byte, spills bool) *resting {
	cold := spills && len(row) > p.Small || p.Cold != nil && p.Cold(x)
	if pins(p, x) || p.Largest(x) > p.Inline || !cold && len(row) > maxPacked {
		return nil
	}
	r := &resting{packed: packRow(h, cold, 0, row)}
	if cold && p.Head != nil {
		if head := p.Head(x); head != nil {
			r.note = head
		}
	}
	return r
}

func (t *records[K, R, P]) Gone() []P { return t.gone }

func (t *records[K, R, P]) Dirty() []P { return t.dirty }

func (t *records[K, R, P]) Blank() (any, func(f *Codec)) {
	p := P(new(R))
	return p, p.Fields
}
