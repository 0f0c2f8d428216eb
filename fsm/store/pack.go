package store

import (
	"encoding/binary"
	"iter"
)

// A record as a struct takes several times the room of what is stored of it. Most of a large table
// are records that wait for days, so those that nobody has changed for a while are packed: the
// table has their encoding, and who reads one gets a struct of it that is gone with its reader. In
// which form a record is kept is in no digest, and may differ from node to node.

// Packing says which records of a table are packed, and which are spilled.
type Packing struct {
	Rest   int64 // milliseconds for which a record has not changed before anything is done to it
	Rows   int   // of a table, from which on its small records are packed; growing by as many counts as Rest
	Inline int   // bytes of a payload above which it is spilled
	Page   int   // bytes of cold records that are spilled together, at least
}

// Packer is what a table that packs has to know of its records.
type Packer[P any] struct {
	Packing
	Largest func(P) int      // the size of its largest payload
	Shed    func(P, Spill) P // gives a copy whose large payloads are spilled; the record if they are
	Cold    func(P) bool     // if set: it is hardly read again, and is spilled whole
	// At most one of these is set: a text of the record that Settled derives, or one for Note.
	Local func(P) **string
	Index func(P) string
}

// maxPacked bounds what is packed in memory: of a large record little is struct, and each read copies it.
const maxPacked = 1 << 10

// cell is a record in a table. Without live, rest has its row.
type cell[P any] struct {
	live P
	rest *resting // nil while it is being changed
}

// resting is what a table has of a record that rests. It does not change once a view may see it.
type resting struct {
	packed packed
	out    *extent // where packed is instead
	note   string  // of Packer.Local or Packer.Index
}

// packed is the hash of a record, whether it is cold, and its row.
type packed []byte

const packedHead = 16 + 1

// packRow gives the packed form of a row without its table.
func packRow(h Digest, cold bool, row []byte) packed {
	b := make(packed, packedHead+len(row))
	binary.BigEndian.PutUint64(b, h.Hi)
	binary.BigEndian.PutUint64(b[8:], h.Lo)
	if cold {
		b[16] = 1
	}
	copy(b[packedHead:], row)
	return b
}

func (c packed) row() []byte { return c[packedHead:] }
func (c packed) cold() bool  { return len(c) > 0 && c[16] == 1 }

func (c packed) hash() Digest {
	return Digest{Hi: binary.BigEndian.Uint64(c), Lo: binary.BigEndian.Uint64(c[8:])}
}

// of gives the record of a cell, nil for the zero cell.
func (r *Records[K, R, P]) of(c cell[P]) P {
	if c.live != nil || c.rest == nil {
		return c.live
	}
	p, from := P(new(R)), c.rest.read()
	f := Read(from.row())
	f.lends = c.rest.out == nil // a row is little more than its payloads, but a page is
	p.Fields(&f)
	if f.End() != nil {
		panic("store: a packed record cannot be read")
	}
	*p.header() = Meta{gen: unshared, hash: from.hash()}
	if r.Packer != nil && r.Packer.Local != nil && c.rest.note != "" {
		*r.Packer.Local(p) = &c.rest.note
	}
	return p
}

// Note is what Packer.Index has made of a record as it is now, empty if it has not come to it.
func (r *Records[K, R, P]) Note(k K) string {
	if c, _ := r.rows.Get(k); c.rest != nil {
		return c.rest.note
	}
	return ""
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
	if c.live != nil || c.rest == nil {
		return c.live
	}
	s.read = *new(R)
	s.f.reset(c.rest.read().row())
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

func (t *records[K, R, P]) Derive(some func(P, *Codec), f func(P)) {
	var s skimmer[R]
	for _, c := range t.tree.All() {
		if c.rest != nil && c.rest.out != nil {
			continue
		}
		p := skim(&s, c, some)
		if f(p); c.live == nil {
			c.rest.note = t.local(p)
		}
	}
}

func (t *records[K, R, P]) local(p P) string {
	if of := t.shown.Packer.Local; of != nil && *of(p) != nil {
		return **of(p)
	}
	return ""
}
