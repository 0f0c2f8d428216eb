package store

import (
	"encoding/binary"
	"iter"

	"github.com/pawlhq/pawl/fsm/table"
)

// A record takes several times more memory as a struct than encoded. Most records in a large table wait for days,
// so records that have not changed for a while are packed: the table holds their encoding, and each reader gets a
// temporary struct. The form of a record is not part of any digest, and may differ between nodes.

// Packing defines which records of a table are packed, and which are spilled.
type Packing struct {
	Rest   int64 // milliseconds that a record must be unchanged before it is packed or spilled
	Rows   int   // table size from which small records are packed; growth by this many rows counts as Rest
	Inline int   // size in bytes above which a payload is spilled separately from its record
	Page   int   // bytes of records that are spilled together
	// Records and payloads above Small bytes are spilled once they have been unchanged for SpillRest milliseconds.
	Small     int
	SpillRest int64
}

// Packer holds the functions that a table needs to pack its records. Only Largest is always required.
type Packer[P any] struct {
	Packing
	Largest func(P) int // returns the size of the largest payload
	// Shed returns a copy whose payloads above a size are spilled, or the record itself if they already are. It is
	// called only if Largest exceeds Inline.
	Shed   func(p P, above int, to Spill) P
	Cold   func(P) bool // reports that the record is rarely read, so it is spilled after Rest
	Pinned func(P) bool // reports that the record must stay unpacked
	// Head returns the encoded fields that Derive needs, or nil if Derive may skip the record. With Head, Derive reads
	// no spilled record.
	Head func(P) []byte
	// At most one of these is set. Local returns a derived value for Records.SetLocal, and Index computes the string
	// that Note returns.
	Local func(P) any
	Index func(P) string
}

func pins[P any](p *Packer[P], x P) bool { return p.Pinned != nil && p.Pinned(x) }

// maxPacked limits the size of a record that is packed in memory. Packing a large record saves little, and each
// read copies it.
const maxPacked = 1 << 10

// cell is a record in a table. If live is nil, rest holds the encoded row.
type cell[P any] struct {
	live P
	rest *resting // nil while the record is being changed
}

// resting holds the data of an idle record. It is immutable once a view can see it.
type resting struct {
	packed packed
	out    *extent // location of packed, if it was spilled
	note   any     // the result of Packer.Local or Packer.Index, or of Packer.Head until Derive runs
}

// clone returns a copy that may be changed. r may be nil.
func (r *resting) clone() *resting {
	own := new(resting)
	if r != nil {
		*own = *r
	}
	return own
}

// packed holds the hash of a record, one byte with the epoch of its packing and its cold flag, and its row.
type packed []byte

const packedHead = 16 + 1

// packRow returns the packed form of a row without its table.
func packRow(h Digest, cold bool, epoch uint8, row []byte) packed {
	b := make(packed, packedHead+len(row))
	binary.BigEndian.PutUint64(b, h.Hi)
	binary.BigEndian.PutUint64(b[8:], h.Lo)
	if b[16] = epoch << 1; cold {
		b[16] |= 1
	}
	copy(b[packedHead:], row)
	return b
}

func (c packed) row() []byte { return c[packedHead:] }
func (c packed) cold() bool  { return c[16]&1 == 1 }

func (c packed) epoch() uint8 { return c[16] >> 1 }

// isIdleIn reports whether a full epoch lies between the packing of a record and the current epoch.
func isIdleIn(packedIn, current uint8) bool { return (current-packedIn)&0x7f >= 2 }

func (c packed) hash() Digest {
	return Digest{Hi: binary.BigEndian.Uint64(c), Lo: binary.BigEndian.Uint64(c[8:])}
}

// recordOf returns the record of a cell, or nil for the zero cell.
func recordOf[K comparable, R any, P Record[K, R]](r *Records[K, R, P], c cell[P]) P {
	if c.live != nil || c.rest == nil {
		return c.live
	}
	p, from := P(new(R)), c.rest.read()
	f := Read(from.row()) // It copies the payloads, which would otherwise retain a whole page or frozen leaf.
	p.Fields(&f)
	if f.End() != nil {
		panic("store: a packed record cannot be read")
	}
	*p.header() = Meta{gen: unshared, hash: from.hash()}
	if r.SetLocal != nil {
		r.SetLocal(p, c.rest.note)
	}
	return p
}

// Note returns the result of Packer.Index for the current record, or an empty string if it is not yet indexed.
func Note[K comparable, R any, P Record[K, R]](r *Records[K, R, P], k K) string {
	if c, _ := table.Get(r.rows, k); c.rest != nil {
		note, _ := c.rest.note.(string)
		return note
	}
	return ""
}

// Skim yields the records from a key on, for callers that need a few fields of many records. For a packed record, it decodes only the
// fields that the function some reads, and the result is valid only until the next record.
func Skim[K comparable, R any, P Record[K, R]](r *Records[K, R, P], from K, some func(P, *Codec)) iter.Seq2[K, P] {
	return func(yield func(K, P) bool) {
		var s skimmer[R]
		for k, c := range table.From(r.rows, from) {
			if !yield(k, skim(&s, c, some)) {
				return
			}
		}
	}
}

// skimmer is a reusable buffer for decoding packed records.
type skimmer[R any] struct {
	read R
	f    Codec
}

func skim[R any, P ~*R](s *skimmer[R], c cell[P], some func(P, *Codec)) P {
	if c.live != nil || c.rest == nil {
		return c.live
	}
	return decode(s, c.rest.read().row(), some)
}

func decode[R any, P ~*R](s *skimmer[R], row []byte, some func(P, *Codec)) P {
	s.read = *new(R)
	s.f.reset(row)
	some(&s.read, &s.f)
	return &s.read
}

// Peek returns a function like Get that decodes only a few fields, as Skim does. The function returns nil for a
// missing key.
func Peek[K comparable, R any, P Record[K, R]](r *Records[K, R, P], some func(P, *Codec)) func(K) P {
	var s skimmer[R]
	return func(k K) P {
		c, _ := table.Get(r.rows, k)
		return skim(&s, c, some)
	}
}

func (t *records[K, R, P]) Derive(some func(P, *Codec), f func(P)) {
	var s skimmer[R]
	for _, c := range table.All(t.shown.rows) {
		p := c.live
		if p == nil && c.rest.out != nil && t.shown.Packer.Head != nil {
			head, ok := c.rest.note.([]byte)
			if !ok {
				continue
			}
			p = decode(&s, head, some)
		} else if p == nil {
			p = skim(&s, c, some)
		}
		if f(p); c.live == nil {
			c.rest.note = t.shown.Packer.Local(p)
		}
	}
}
