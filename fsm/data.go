package fsm

import "github.com/pawlhq/pawl/fsm/store"

// Data is a payload: raw JSON bytes in which every digit and unknown key survives, or
// a formula over records of the same execution that is answered member by member and
// never stored. It is immutable.
type Data struct {
	kind dataKind
	of   uint32 // serial of the record that a formula reads; the size of file
	sum  uint64 // hash of raw, by which it enters the digest
	raw  []byte
	file store.Spilled // replaces raw once the payload is spilled; see packBy
}

// dataKind numbers are stored.
type dataKind uint8

const (
	dataNone dataKind = iota // absent: reads as {}
	dataRaw
	dataJoin // {member: output} of the JOIN record of
	dataLoop // {iteration, "1": {…}, …} of the DO_WHILE record of
	dataTask // the output of the record of
	// dataShared is the input of a call as ranges of shared arguments. of and sum describe the full input, which only
	// State.fullInput returns.
	dataShared
)

// emptyObject is what an absent payload reads as.
const emptyObject = "{}"

func raw(b []byte) Data {
	if len(b) == 0 {
		return Data{}
	}
	return Data{kind: dataRaw, raw: b, sum: store.HashPayload(b)}
}

// bytes gives the raw bytes of a payload that is no formula.
func (d Data) bytes() []byte {
	if d.kind == dataRaw || d.kind == dataShared {
		return d.given()
	}
	return []byte(emptyObject)
}

// given is bytes that are nil for an absent payload.
func (d Data) given() []byte {
	if d.kind == dataShared {
		panic("fsm: a shared input was read without State.fullInput")
	}
	if d.file != nil {
		return d.file()
	}
	return d.raw
}

// size is the number of raw bytes, wherever they are.
func (d Data) size() int {
	if d.file != nil {
		return int(d.of)
	}
	return len(d.raw)
}

// fullSize returns the size that a reader gets. For a shared input, size counts only the list of ranges.
func (d Data) fullSize() int {
	if d.kind == dataShared {
		return int(d.of)
	}
	return d.size()
}

// spilled is the same payload, outside of memory if it is larger than inline.
func (d Data) spilled(inline int, to Spill) Data {
	if len(d.raw) > inline && d.kind != dataShared {
		d.of, d.file, d.raw = uint32(len(d.raw)), to(d.raw), nil
	}
	return d
}

// data is a field that is a payload, or a formula.
func data(f *store.Codec, tag int, d *Data) {
	switch {
	case f.Reading() && !f.Has(tag):
	case f.Reading() && f.IsNum():
		var v uint64
		store.Num(f, tag, &v)
		*d = Data{kind: dataKind(v & 0xff), of: uint32(v >> 8)}
		if d.kind < dataJoin || d.kind > dataShared || v>>40 != 0 {
			f.Fail(ErrVersion)
		} else if d.kind == dataShared {
			d.readRanges(f, tag)
		}
	case f.Reading():
		var b []byte
		f.Bytes(tag, &b)
		if b != nil {
			*d = raw(b)
		}
	case d.file != nil && !f.Digests():
		b := d.file()
		f.Payload(tag, &b, d.sum)
	case d.kind == dataRaw:
		f.Payload(tag, &d.raw, d.sum)
	case d.kind != dataNone:
		v := uint64(d.of)<<8 | uint64(d.kind)
		store.Num(f, tag, &v)
		f.Bytes(tag, &d.raw) // empty unless it is shared
	}
}
