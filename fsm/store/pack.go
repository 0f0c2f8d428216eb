package store

import (
	"encoding/binary"
	"iter"
)

// A record as a struct takes several times the room of what is stored of it. Most of a large table
// are records that wait for days, so those that nobody has changed for a while are packed: the
// table has their encoding, and who reads one gets a struct of it that is gone with its reader. In
// which form a record is kept is in no digest, and may differ from node to node.

// Packing says which records of a table are packed. The zero value packs all that an entry leaves
// unchanged.
type Packing struct {
	Rows int   // in a table that has at least so many
	Rest int64 // not changed for so many milliseconds
}

// maxPacked bounds what is packed: of a large record little is struct, and each read copies it.
const maxPacked = 1 << 10

// cell is a record in a table: live, or packed.
type cell[P any] struct {
	live   P
	packed packed
}

// packed is the hash of a record, the length of its row, that row, and the text that Local names.
type packed []byte

const packedHead = 16 + 2

func (c packed) row() []byte {
	n := packedHead + int(binary.BigEndian.Uint16(c[16:]))
	return c[packedHead:n:n]
}

func (c packed) local() []byte { return c[packedHead+len(c.row()):] }

func (c packed) hash() Digest {
	return Digest{Hi: binary.BigEndian.Uint64(c), Lo: binary.BigEndian.Uint64(c[8:])}
}

// of gives the record of a cell.
func (r *Records[K, R, P]) of(c cell[P]) P {
	if c.packed == nil {
		return c.live
	}
	p := P(new(R))
	f := Read(c.packed.row())
	p.Fields(&f)
	if f.End() != nil {
		panic("store: a packed record cannot be read")
	}
	p.header().hash = c.packed.hash()
	if r.Local != nil {
		*r.Local(p) = string(c.packed.local())
	}
	return p
}

// Skim is From for who needs a few fields of many records. Of a packed record only those are read
// that some names, and it is good only until the next.
func (r *Records[K, R, P]) Skim(from K, some func(P, *Codec)) iter.Seq2[K, P] {
	return func(yield func(K, P) bool) {
		var s skimmer[R]
		for k, c := range r.rows.From(from) {
			if !yield(k, skim(&s, c, some)) {
				return
			}
		}
	}
}

// skimmer is the room in which one packed record after the other is read.
type skimmer[R any] struct {
	read R
	f    Codec
}

func skim[R any, P ~*R](s *skimmer[R], c cell[P], some func(P, *Codec)) P {
	if c.packed == nil {
		return c.live
	}
	*s = skimmer[R]{f: Read(c.packed.row())}
	some(&s.read, &s.f)
	return &s.read
}

// Peek gives a Get for who needs a few fields of many records, as with Skim. It finds nil for a
// key that has none.
func Peek[K comparable, R any, P Record[K, R]](r *Records[K, R, P], some func(P, *Codec)) func(K) P {
	var s skimmer[R]
	return func(k K) P {
		c, _ := r.rows.Get(k)
		return skim(&s, c, some)
	}
}

// lap is a walk over a table that packs its records.
type lap[K any] struct {
	next     K // where it goes on
	under    bool
	from     int64  // when it began
	gen, was uint64 // of the tree when this lap began, and the one before it
	scratch  Codec
	found    []found[K]
}

type found[K any] struct {
	key K
	row packed
}

// pack looks at up to most records.
func (t *records[K, R, P]) pack(now int64, most int) (more bool) {
	p, l := t.shown.Packing, &t.lap
	if p == nil || t.tree.Len() < p.Rows {
		return false
	}
	if !l.under {
		if now < l.from+p.Rest {
			return false
		}
		l.from, l.under = now, true
		l.was, l.gen = l.gen, t.tree.Gen()
		t.tree.View() // from here on a change is seen by the generation
		l.next, _, _ = t.tree.Min()
	}
	l.under = false
	for k, c := range t.tree.From(l.next) {
		if most--; most < 0 {
			l.next, l.under = k, true
			break
		}
		if c.packed != nil || c.live.header().gen > l.was {
			continue
		}
		if row := t.packed(c.live); row != nil {
			l.found = append(l.found, found[K]{k, row})
		}
	}
	t.keepFound()
	return l.under
}

// packRow gives the packed form of a row, without its table, and of the text that Local names.
func packRow(h Digest, row []byte, local string) packed {
	b := make(packed, packedHead, packedHead+len(row)+len(local))
	binary.BigEndian.PutUint64(b, h.Hi)
	binary.BigEndian.PutUint64(b[8:], h.Lo)
	binary.BigEndian.PutUint16(b[16:], uint16(len(row))) //nolint:gosec // at most maxPacked
	return append(append(b, row...), local...)
}

// deriveAtOnce is how many packed records get their text at a time.
const deriveAtOnce = 1 << 14

func (t *records[K, R, P]) Derive(some func(P, *Codec), f func(P)) {
	var s skimmer[R]
	next, _, more := t.tree.Min()
	for more {
		more = false
		for k, c := range t.tree.From(next) {
			if len(t.lap.found) == deriveAtOnce {
				next, more = k, true
				break
			}
			p := skim(&s, c, some)
			f(p)
			if c.packed == nil || t.shown.Local == nil || *t.shown.Local(p) == "" {
				continue
			}
			t.lap.found = append(t.lap.found, found[K]{k, packRow(c.packed.hash(), c.packed.row(), *t.shown.Local(p))})
		}
		t.keepFound()
	}
}

// keepFound puts into the table what was packed.
func (t *records[K, R, P]) keepFound() {
	for _, x := range t.lap.found {
		t.tree.Set(x.key, cell[P]{packed: x.row})
	}
	clear(t.lap.found)
	t.lap.found = shrink(t.lap.found)
}

// packed gives a record in its packed form, or nil if it is too large.
func (t *records[K, R, P]) packed(p P) packed {
	f := &t.lap.scratch
	f.b = f.b[:0]
	if p.Fields(f); len(f.b) > maxPacked {
		return nil
	}
	local := ""
	if t.shown.Local != nil {
		local = *t.shown.Local(p)
	}
	return packRow(p.header().hash, f.b, local)
}

// Pack goes on with packing records, and says whether there is more to do now. It looks at up to so
// many records of each table. The milliseconds that have passed are now. No entry may be under way.
func (s *Set) Pack(now int64, most int) (more bool) {
	for _, t := range s.all {
		if t != nil && t.pack(now, most) {
			more = true
		}
	}
	return more
}
