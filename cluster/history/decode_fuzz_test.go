package history

import (
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/pawlhq/pawl/fsm/types"
)

// The targets add the checksums themselves, so that mutated inputs reach the decoders.

// FuzzPart checks that a part from a peer or a backup is rejected, or has a range.
func FuzzPart(f *testing.F) {
	s := open(f, Options{})
	entry{left: []*types.Kept{kept(1, 1), kept(2, 1)}}.add(f, s, 1)
	entry{back: []types.ExecID{kept(1, 1).Exec}}.add(f, s, 2)
	part, err := s.Export(Range{To: 2}, 1<<20)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(part.Data[:len(part.Data)-sumBytes])
	f.Add([]byte(partFormat))
	f.Fuzz(func(t *testing.T, data []byte) {
		if p, err := ReadPart(appendChecksum(data[:len(data):len(data)], 0)); err == nil && p.Range.Empty() {
			t.Errorf("got the empty range %v", p.Range)
		}
	})
}

// FuzzBlock checks that the head and the records of a block are rejected, or survive encoding.
func FuzzBlock(f *testing.F) {
	const from = 5
	records := []record{recordOf(kept(1, 6)), recordOf(kept(2, 6))}
	h, block := headOf(Range{from, 9}, records, []uint32{1, 2}, 100), encodeRecords(from, records)
	plain, err := s2.Decode(nil, block[:len(block)-sumBytes])
	if err != nil {
		f.Fatal(err)
	}
	f.Add(plain)
	f.Add(h.encode()[:len(h.encode())-sumBytes])
	intern := func(name []byte) string { return string(name) }
	f.Fuzz(func(t *testing.T, data []byte) {
		if h, ok := decodeHead(from, appendChecksum(data[:len(data):len(data)], from), intern); ok {
			h.ids.has(1)
			if again, ok := decodeHead(from, h.encode(), intern); !ok || again.span != h.span || again.number != h.number {
				t.Errorf("got the head %+v, want %+v", again, h)
			}
		}
		if d, err := decodeRecords(from, appendChecksum(s2.Encode(nil, data), from)); err == nil {
			for i := range d.records {
				d.records[i].marks.has(1 << 15)
			}
			if again, err := decodeRecords(from, encodeRecords(from, d.records)); err != nil || len(again.records) != len(d.records) {
				t.Errorf("%d records cannot be encoded again: %v", len(d.records), err)
			}
		}
	})
}
