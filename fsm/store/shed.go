package store

import "github.com/pawlhq/pawl/fsm/table"

// Shedder spills the payloads of a Rows table. Rows have no age, so a pass spills all payloads above Packing.Small.
// It runs once in each Packing.SpillRest, and after every change while memory is low.
type Shedder[V any] struct {
	Packing
	// Shed returns a copy of v whose payloads above a size are spilled.
	Shed func(v V, above int, to Spill) V
}

// shedPass is the state of the passes of a Shedder.
type shedPass[K any] struct {
	cursor[K]
	start int64
	stale bool // a row was stored since the pass started
}

func (t *rows[K, V]) pack(step Step) (more bool) {
	if t.freeze != nil {
		return t.freeze(step)
	}
	s, at := t.shown.Shedder, &t.pass
	if s == nil || step.Spill == nil {
		return false
	}
	if !at.running {
		if !at.stale || !step.Urgent && step.Now < at.start+s.SpillRest {
			return false
		}
		at.next, _, _ = table.Min(&t.shown.Tree)
		at.start, at.stale = step.Now, false
	}
	at.running = false
	var found []row[K, V]
	spill := step.charged()
	for k, v := range table.From(&t.shown.Tree, at.next) {
		if step.Most--; step.Most < 0 {
			at.next, at.running = k, true
			break
		}
		budget := step.Most
		if v = s.Shed(v, s.Small, spill); step.Most < budget {
			found = append(found, row[K, V]{k, v})
		}
	}
	for _, x := range found {
		table.Set(t.tree, x.key, x.val)
		t.viewed = nil
	}
	return at.running || len(found) > 0
}

// scrub has nothing to rewrite, because the payloads of rows share no pages.
func (t *rows[K, V]) scrub(Step, bool) bool { return false }
