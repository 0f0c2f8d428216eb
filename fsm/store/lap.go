package store

import "github.com/pawlhq/pawl/fsm/table"

// Step configures one increment of the pass that packs records.
type Step struct {
	Now   int64 // elapsed milliseconds
	Most  int   // budget per table, in record visits
	Spill Spill // nil keeps everything in memory
	Idle  bool  // there is time for Packer.Index
	// Urgent means that memory is low, so data is spilled without waiting for Packing.Rest and Packing.SpillRest.
	Urgent bool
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

// An urgent step skips a record with small payloads until it has been idle for urgentRest milliseconds, or the table
// has grown by urgentRows. Such a record is likely to change again, and spilling it would free little memory.
const urgentRest, urgentRows = 1000, 4096

// cursor is the position of a pass over a table.
type cursor[K any] struct {
	next    K
	running bool
}

// period finds idle records without a timestamp in each. A record is idle if its tree generation is at most idleGen.
type period struct {
	start        int64
	gen, idleGen uint64 // tree generation at the start of this period and of the previous one
}

func (p *period) advance(now int64, gen uint64) { *p = period{start: now, gen: gen, idleGen: p.gen} }

// lap is the state of the passes that pack the records of a table.
type lap[K, P any] struct {
	cursor[K]
	short, long period // of Packing.Rest and Packing.SpillRest
	epoch       uint8  // counts the long periods
	rows        int    // table size at the start of the short period
	changes     int    // Log.Changes at the start of the last urgent pass
	scratch     Codec
	found       []row[K, cell[P]]
	// freeze continues or starts the pass that follows each lap. It is nil unless FreezeRecords was called.
	freeze func(step Step, start bool) (more bool)
}

func (t *records[K, R, P]) pack(step Step) (more bool) {
	p, l := t.shown.Packer, &t.lap
	if p == nil {
		return false
	}
	finished := false
	if l.running || t.startLap(step) {
		more = t.visit(&l.cursor, &step, t.rested, func(z *frozenRefs) bool {
			return step.Spill != nil && (z.spillable && (step.Urgent || isIdleIn(z.epoch, l.epoch)) || z.hasPage((*page).sparse))
		})
		finished = !l.running
	}
	return l.freeze != nil && l.freeze(step, finished) || more
}

// startLap reports whether a pass is due, and starts the periods that are due.
func (t *records[K, R, P]) startLap(step Step) (due bool) {
	p, l := t.shown.Packer, &t.lap
	rest, rows := p.Rest, p.Rows
	if step.Urgent {
		rest, rows = min(rest, urgentRest), min(rows, urgentRows)
		due, l.changes = l.changes != t.log.changes, t.log.changes
	}
	if step.Now < l.short.start+rest && table.Len(t.shown.rows) <= l.rows+rows {
		return due
	}
	l.rows = table.Len(t.shown.rows)
	l.short.advance(step.Now, table.Gen(t.tree))
	if step.Now >= l.long.start+p.SpillRest {
		l.long.advance(step.Now, table.Gen(t.tree))
		l.epoch++
	}
	table.View(t.tree) // starts a new generation, which marks later changes
	return true
}

// visit continues a pass within the budget of a step, and replaces each cell with the result of convert. It skips a
// frozen leaf unless concerns returns true. It reports whether the pass is unfinished or has changed a cell.
func (t *records[K, R, P]) visit(at *cursor[K], step *Step, convert func(cell[P], *Step, *pageWriter) cell[P], concerns func(*frozenRefs) bool) (more bool) {
	l, pages := &t.lap, pageWriter{spill: step.Spill, size: t.shown.Packer.Page}
	if !at.running {
		at.next, _, _ = table.Min(t.shown.rows)
	}
	at.running = false
	skip := func(leaf any) bool {
		if step.Most <= 0 || concerns(leaf.(interface{ refsOf() *frozenRefs }).refsOf()) {
			return false
		}
		step.Most--
		return true
	}
	for k, c := range table.FromExcept(t.shown.rows, at.next, skip) {
		if step.Most--; step.Most < 0 {
			at.next, at.running = k, true
			break
		}
		if now := convert(c, step, &pages); now != c {
			l.found = append(l.found, row[K, cell[P]]{k, now})
		}
	}
	pages.flush()
	for _, x := range l.found {
		table.Set(t.tree, x.key, x.val)
		t.viewed = nil
	}
	more = at.running || len(l.found) > 0
	clear(l.found)
	l.found, t.shown.recent = shrink(l.found), nil
	return more
}

// rested returns the new cell of a record, after indexing, packing or spilling it.
func (t *records[K, R, P]) rested(c cell[P], step *Step, pages *pageWriter) cell[P] {
	p, l := t.shown.Packer, &t.lap
	if c.live != nil && c.live.header().gen > l.short.idleGen && (!step.Urgent || p.Largest(c.live) <= min(maxPacked, p.Inline)) {
		return c
	}
	if p.Index != nil && step.Idle && (c.rest == nil || c.rest.note == nil) {
		x, r := recordOf(&t.shown, c), c.rest.clone()
		r.note, c.rest = p.Index(x), r
		step.Most -= indexLooks + p.Largest(x)/indexBytes
	}
	if c.live != nil {
		c = t.packLive(c, step)
	}
	switch r := c.rest; {
	case c.live != nil || step.Spill == nil:
	case r.out != nil:
		if r.out.page.sparse() {
			c.rest = pages.move(r, step)
		}
	case r.packed.cold(), len(r.packed.row()) > p.Small && (step.Urgent || isIdleIn(r.packed.epoch(), l.epoch)):
		c.rest = pages.move(r, step)
	}
	return c
}

// packLive packs a record if that saves memory. A record with a large payload stays unpacked and sheds its payloads,
// so that reading its other fields remains cheap.
func (t *records[K, R, P]) packLive(c cell[P], step *Step) cell[P] {
	p, f, x := t.shown.Packer, &t.lap.scratch, c.live
	spills := step.Spill != nil && (step.Urgent || x.header().gen <= t.lap.long.idleGen)
	largest := p.Largest(x)
	if largest > p.Inline {
		if spills {
			c.live = p.Shed(x, p.Small, step.charged())
		} else if step.Spill != nil {
			c.live = p.Shed(x, p.Inline, step.charged())
		}
		return c
	}
	cold := p.Cold != nil && p.Cold(x)
	if pins(p, x) || !cold && !spills && (table.Len(t.shown.rows) < p.Rows || largest > maxPacked) {
		return c
	}
	f.b = shrink(f.b)
	x.Fields(f)
	step.Most -= packLooks + len(f.b)/packBytes
	if cold = cold || spills && len(f.b) > p.Small; !cold && len(f.b) > maxPacked {
		return c
	}
	r := c.rest.clone()
	if r.packed = packRow(x.header().hash, cold, t.lap.epoch, f.b); p.Local != nil {
		r.note = p.Local(x)
	}
	return cell[P]{rest: r}
}

// charged returns a Spill that deducts the spilled bytes from the budget of the step.
func (s *Step) charged() Spill {
	return func(b []byte) Spilled {
		s.Most -= packLooks + len(b)/packBytes
		return s.Spill(b)
	}
}
