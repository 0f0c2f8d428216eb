package history

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm/types"
)

// head is the in-memory summary of a block. It lets readers skip blocks that cannot match. The heads of ten
// million executions take about 30 MB.
type head struct {
	span           Range
	number         int
	oldest, newest types.Millis // range of the executions' creation times
	least, most    types.ExecID
	ids            filter // the ids of the executions
	tallies        []tally
	// keys holds the low 32 bits of each Kept.Key, sorted. It may include executions that were removed from the
	// block. It is nil in heads written by older versions, which ignore it.
	keys []uint32
	// archived is the smallest range that contains Kept.Left of its executions. It is empty, and the tallies
	// have no checksums, in heads from before State version 8.
	archived Range
}

// tally counts the executions of a block that have one definition and status.
type tally struct {
	definition  string
	status      types.Status
	number      int
	bytes       int          // approximate disk space
	first, last types.Micros // range of the archive times
	checksum    uint64       // the sum of their types.CopyChecksum
}

// idTerm converts an id to a filter term.
func idTerm(id types.ExecID) uint64 { return id.Hi*0x9e3779b97f4a7c15 ^ id.Lo }

// kind is the definition and status that a tally counts.
type kind struct {
	definition string
	status     types.Status
}

// headOf returns the head of a block with the given records and size on disk, which excludes chunks.
func headOf(span Range, records []record, keys []uint32, bytes int) head {
	h := head{span: span, ids: newFilter(len(records)), keys: keys}
	all, places := 0, map[kind]int{}
	for i := range records {
		r := &records[i]
		h.ids.add(idTerm(r.Exec))
		h.include(&head{number: 1, oldest: r.Created, newest: r.Created, least: r.Exec, most: r.Exec, tallies: []tally{
			{definition: r.Definition, status: r.Status, number: 1, bytes: len(r.Body), first: r.LeftAt, last: r.LeftAt, checksum: types.CopyChecksum(r.Exec, r.Left)},
		}}, places)
		if i == 0 {
			h.archived.From = r.Left - 1
		}
		h.archived = Range{min(h.archived.From, r.Left-1), max(h.archived.To, r.Left)}
		all += len(r.Body)
	}
	for i := range h.tallies {
		h.tallies[i].bytes = int(int64(h.tallies[i].bytes) * int64(bytes) / int64(max(all, 1)))
	}
	for i := range records {
		if r := &records[i]; r.Chunks > 0 {
			h.tallies[places[kind{r.Definition, r.Status}]].bytes += r.chunkBytes
		}
	}
	return h
}

// include adds the bounds and tallies of a non-empty head. places maps each kind to its index in h.tallies.
func (h *head) include(o *head, places map[kind]int) {
	if h.number == 0 {
		h.oldest, h.newest, h.least, h.most = o.oldest, o.newest, o.least, o.most
	}
	h.number += o.number
	h.oldest, h.newest = min(h.oldest, o.oldest), max(h.newest, o.newest)
	if o.least.Compare(h.least) < 0 {
		h.least = o.least
	}
	if o.most.Compare(h.most) > 0 {
		h.most = o.most
	}
	for _, more := range o.tallies {
		k := kind{more.definition, more.status}
		at, ok := places[k]
		if !ok {
			places[k], h.tallies = len(h.tallies), append(h.tallies, more)
			continue
		}
		t := &h.tallies[at]
		t.number, t.bytes, t.checksum = t.number+more.number, t.bytes+more.bytes, t.checksum+more.checksum
		t.first, t.last = min(t.first, more.first), max(t.last, more.last)
	}
}

// keysOf returns head.keys for records that were not read from disk. Stored records have no Key.
func keysOf(records []record) []uint32 {
	keys := []uint32{}
	for i := range records {
		if key := records[i].Key; key != 0 {
			keys = append(keys, uint32(key))
		}
	}
	slices.Sort(keys)
	return slices.Clone(keys)
}

// mayHaveKey reports whether an execution of the block may have a Kept.Key.
func (h *head) mayHaveKey(key uint64) bool {
	_, found := slices.BinarySearch(h.keys, uint32(key))
	return found || h.keys == nil
}

// mayHave reports whether an execution may be in the block.
func (h *head) mayHave(id types.ExecID) bool {
	return h.number > 0 && id.Compare(h.least) >= 0 && id.Compare(h.most) <= 0 && h.ids.has(idTerm(id))
}

// newestLeft returns the latest archive time in the block.
func (h *head) newestLeft() (last types.Micros) {
	for i := range h.tallies {
		last = max(last, h.tallies[i].last)
	}
	return last
}

func (h *head) encode() []byte {
	b := binary.AppendUvarint(nil, h.span.To)
	b = binary.AppendUvarint(b, uint64(h.number))
	b = binary.AppendVarint(b, int64(h.oldest))
	b = binary.AppendVarint(b, int64(h.newest))
	b = appendBytes(appendID(appendID(b, h.least), h.most), h.ids)
	b = binary.AppendUvarint(b, uint64(len(h.tallies)))
	for _, t := range h.tallies {
		b = append(appendBytes(b, []byte(t.definition)), byte(t.status))
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(t.number)), uint64(t.bytes))
		b = binary.AppendVarint(b, int64(t.first))
		b = binary.AppendVarint(b, int64(t.last-t.first))
	}
	if h.keys != nil {
		b = binary.AppendUvarint(b, uint64(len(h.keys)))
		for _, key := range h.keys {
			b = binary.AppendUvarint(b, uint64(key))
		}
	}
	if h.keys != nil && !h.archived.Empty() { // older versions ignore the rest of a head
		b = binary.AppendUvarint(binary.AppendUvarint(b, h.archived.From), h.archived.To)
		for _, t := range h.tallies {
			b = binary.BigEndian.AppendUint64(b, t.checksum)
		}
	}
	return appendChecksum(b, h.span.From)
}

// decodeHead decodes the head of the block that begins after an index. It passes names through intern, so that
// heads share one copy of each name.
func decodeHead(from uint64, b []byte, intern func([]byte) string) (h head, ok bool) {
	b, ok = stripChecksum(b, from)
	if !ok {
		return head{}, false
	}
	c := &wire.Reader{Rest: b}
	h = head{span: Range{from, c.Uint()}, number: int(c.Uint()), oldest: types.Millis(c.Int()), newest: types.Millis(c.Int()), least: c.Exec(), most: c.Exec()}
	h.ids = append(filter(nil), c.Bytes()...)
	h.tallies = make([]tally, c.Count())
	for i := range h.tallies {
		t := &h.tallies[i]
		t.definition = intern(c.Bytes())
		if status := c.Take(1); c.Err == nil {
			t.status = types.Status(status[0])
		}
		t.number, t.bytes, t.first = int(c.Uint()), int(c.Uint()), types.Micros(c.Int())
		t.last = t.first + types.Micros(c.Int())
	}
	if len(c.Rest) > 0 {
		h.keys = make([]uint32, c.Count())
		for i := range h.keys {
			h.keys[i] = uint32(c.Uint())
		}
	}
	if len(c.Rest) > 0 {
		h.archived = Range{c.Uint(), c.Uint()}
		for i := range h.tallies {
			h.tallies[i].checksum = c.Fixed()
		}
	}
	return h, c.Err == nil && !h.span.Empty()
}

// termsOf builds the filter of the records' search terms.
func termsOf(records []record) filter {
	total := 0
	for i := range records {
		if records[i].MatchesAll {
			return nil
		}
		total += len(records[i].Terms)
	}
	// Most terms repeat. A bitmap estimates the number of distinct terms to within a few percent.
	seen, distinct := make([]uint64, 1+total/4), 0
	for i := range records {
		for _, term := range records[i].Terms {
			at, _ := bits.Mul64(term*golden, 64*uint64(len(seen)))
			distinct += int(^seen[at/64] >> (at % 64) & 1)
			seen[at/64] |= 1 << (at % 64)
		}
	}
	f := newFilter(distinct)
	for i := range records {
		for _, term := range records[i].Terms {
			f.add(term)
		}
	}
	return f
}
