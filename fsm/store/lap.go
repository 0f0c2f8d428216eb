package store

// Step configures one increment of the pass that packs records.
type Step struct {
	Now   int64 // elapsed milliseconds
	Most  int   // budget per table, in record visits
	Spill Spill // nil keeps everything in memory
	Idle  bool  // there is time for Packer.Index
}

// The cost of packing and indexing in record visits: a fixed cost per record, and the bytes per additional visit.
const (
	packLooks, packBytes   = 8, 512
	indexLooks, indexBytes = 16, 32
)

// Pack continues packing records, and reports whether it should be called again soon. It must not be called while
// an entry is being applied.
func (s *Set) Pack(step Step) (more bool) {
	for _, t := range s.all {
		if t != nil && t.pack(step) {
			more = true
		}
	}
	return more
}

// lap is one pass over a table that packs its records.
type lap[K, P any] struct {
	next     K // key at which the pass continues
	under    bool
	from     int64  // start time of the pass
	rows     int    // table size at the start of the pass
	gen, was uint64 // tree generation at the start of this pass and of the previous pass
	scratch  Codec
	found    []row[K, cell[P]]
}

func (t *records[K, R, P]) pack(step Step) (more bool) {
	p, l := t.shown.Packer, &t.lap
	if p == nil || !l.under && step.Now < l.from+p.Rest && t.tree.Len() <= l.rows+p.Rows {
		return false
	}
	if !l.under {
		l.from, l.rows = step.Now, t.tree.Len()
		l.was, l.gen = l.gen, t.tree.Gen()
		t.tree.View() // starts a new generation, which marks later changes
		l.next, _, _ = t.tree.Min()
	}
	l.under = false
	cold := page{spill: step.Spill}
	for k, c := range t.tree.From(l.next) {
		if step.Most--; step.Most < 0 {
			l.next, l.under = k, true
			break
		}
		if c.live != nil && c.live.header().gen > l.was {
			continue
		}
		now := t.rested(c, &step)
		if now.live == nil && now.rest.packed.cold() && step.Spill != nil {
			now.rest = &resting{packed: now.rest.packed}
			step.Most -= packLooks + len(now.rest.packed)/packBytes
			cold.add(now.rest, p.Page)
		}
		if now != c {
			l.found = append(l.found, row[K, cell[P]]{k, now})
		}
	}
	for _, x := range l.found {
		t.tree.Set(x.key, x.val)
		t.viewed = nil
	}
	more = l.under || len(l.found) > 0
	clear(l.found)
	l.found, t.shown.recent = shrink(l.found), nil
	return more
}

// rested returns the new cell of an idle record, after indexing, packing or spilling it.
func (t *records[K, R, P]) rested(c cell[P], step *Step) cell[P] {
	p, was := t.shown.Packer, c
	var r resting
	if c.rest != nil {
		r = *c.rest
	}
	indexes := p.Index != nil && r.note == "" && step.Idle
	if indexes {
		x := t.shown.of(c)
		r.note = p.Index(x)
		step.Most -= indexLooks + p.Largest(x)/indexBytes
	}
	switch {
	case c.live == nil:
	case p.Largest(c.live) <= p.Inline:
		if r.packed = t.packed(c.live, step); r.packed != nil {
			r.note += t.local(c.live)
			c.live = nil
		}
	case step.Spill != nil:
		c.live = p.Shed(c.live, step.Spill)
		step.Most -= packLooks
	}
	if indexes || c.live == nil && was.live != nil {
		c.rest = &resting{packed: r.packed, note: r.note}
	}
	return c
}

// packed returns the packed form of a record, or nil if the record should stay unpacked.
func (t *records[K, R, P]) packed(x P, step *Step) packed {
	p, f := t.shown.Packer, &t.lap.scratch
	cold := p.Cold != nil && p.Cold(x)
	if !cold && (t.tree.Len() < p.Rows || p.Largest(x) > maxPacked) {
		return nil
	}
	f.b = shrink(f.b)
	x.Fields(f)
	if step.Most -= packLooks + len(f.b)/packBytes; !cold && len(f.b) > maxPacked {
		return nil
	}
	return packRow(x.header().hash, cold, f.b)
}
