package fsm

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// Each execution has an append-only byte sequence for shared arguments. A shared input is a list of ranges in that
// sequence, so no task depends on another, and a rerun may delete any of them. The sequence is deleted when the
// execution has no task left.
//
// The sequence is stored in the table of stream pages, under the cursors from firstArgumentPage. Its pages are
// therefore spilled, archived, restored and deleted like those of a stream.

const (
	// firstArgumentPage is above the cursor of every chunk.
	firstArgumentPage = 1 << 62
	// argumentPageBytes is the size of every argument page of an execution but the last.
	argumentPageBytes = 16 << 10
	// maxRanges limits the ranges of one input. An input that needs more is stored again, as one range.
	maxRanges = 1024
	// maxCachedPages limits an argumentReader to 16 MiB.
	maxCachedPages = 1024
	// hashBytes is the size of the hash that precedes the encoded ranges of a shared input.
	hashBytes = 8
)

// byteRange is a part of the shared arguments of an execution.
type byteRange struct{ offset, size uint64 }

// appendRange omits an empty range, and merges adjacent ones.
func appendRange(list []byteRange, r byteRange) []byteRange {
	if n := len(list); n > 0 && list[n-1].offset+list[n-1].size == r.offset {
		list[n-1].size += r.size
	} else if r.size > 0 {
		list = append(list, r)
	}
	return list
}

// sharedData encodes a shared input. Each offset is relative to the end of the previous range.
func sharedData(hash uint64, ranges []byteRange) Data {
	d, end := Data{kind: dataShared, sum: hash, raw: binary.BigEndian.AppendUint64(nil, hash)}, uint64(0)
	for _, r := range ranges {
		d.raw = binary.AppendUvarint(binary.AppendVarint(d.raw, int64(r.offset-end)), r.size)
		d.of, end = d.of+uint32(r.size), r.offset+r.size
	}
	return d
}

// ranges iterates over the ranges of a shared input. It stops at invalid bytes.
func (d Data) ranges(yield func(byteRange) bool) {
	for b, end := d.raw[hashBytes:], uint64(0); len(b) > 0; {
		gap, n := binary.Varint(b)
		size, m := binary.Uvarint(b[max(n, 0):])
		if n <= 0 || m <= 0 || size > MaxPayload || !yield(byteRange{end + uint64(gap), size}) {
			return
		}
		b, end = b[n+m:], end+uint64(gap)+size
	}
}

// readRanges decodes the second value in the field of a shared input.
func (d *Data) readRanges(f *store.Codec, tag int) {
	if f.Bytes(tag, &d.raw); len(d.raw) <= hashBytes || d.of > MaxPayload {
		f.Fail(ErrCorrupt)
		return
	}
	d.sum = binary.BigEndian.Uint64(d.raw)
}

// storeDelta stores the new bytes of an admitted delta, and returns its result as a shared input.
func (s *State) storeDelta(e *execution, d *Delta) Data {
	base, _ := s.latestOf(e, d.Base)
	end := s.argumentBytes(e.id)
	if base.input.kind == dataShared {
		if ranges := d.translate(slices.Collect(base.input.ranges), end); ranges != nil {
			s.appendArguments(e.id, end, d.Literals)
			return sharedData(d.Hash, ranges)
		}
	}
	input := d.patch(s.fullInput(e.id, base.input).given())
	if store.HashPayload(input) != d.Hash {
		panic("fsm: the result of a delta has the wrong hash")
	}
	s.appendArguments(e.id, end, input)
	return sharedData(d.Hash, []byteRange{{end, uint64(len(input))}})
}

// translate returns the ranges of the delta's result, given those of its base and the offset of its literals. It
// returns nil if there are more than maxRanges.
func (d *Delta) translate(base []byteRange, literals uint64) (result []byteRange) {
	starts := make([]uint64, len(base)+1) // the position of each range in the base
	for i, r := range base {
		starts[i+1] = starts[i] + r.size
	}
	for _, x := range d.Edits {
		result = appendRange(result, byteRange{literals, uint64(x.Insert)})
		literals += uint64(x.Insert)
		from, to := uint64(x.From), uint64(x.From+x.Copy)
		after, _ := slices.BinarySearch(starts, from+1)
		for i := after - 1; from < to; i++ {
			size := min(to, starts[i+1]) - from
			result = appendRange(result, byteRange{base[i].offset + from - starts[i], size})
			from += size
		}
		if len(result) > maxRanges {
			return nil
		}
	}
	return result
}

func argumentPageKey(id ExecID, offset uint64) pageKey {
	return pageKey{exec: id, cursor: firstArgumentPage + offset/argumentPageBytes}
}

// lastArgumentPage returns nil if the execution has no shared arguments.
func (s *State) lastArgumentPage(id ExecID) *streamPage {
	if s.hasPagesBetween(id, firstArgumentPage, math.MaxUint64) {
		for _, p := range s.pages.Before(pageKey{exec: id, cursor: math.MaxUint64}) {
			return p
		}
	}
	return nil
}

// argumentBytes returns the stored size of the shared arguments of an execution.
func (s *State) argumentBytes(id ExecID) uint64 {
	if p := s.lastArgumentPage(id); p != nil {
		return (p.cursor-firstArgumentPage)*argumentPageBytes + uint64(p.batches.size())
	}
	return 0
}

// appendArguments adds bytes to shared arguments whose size is end.
func (s *State) appendArguments(id ExecID, end uint64, b []byte) {
	for len(b) > 0 {
		p, ok := s.pages.Get(argumentPageKey(id, end))
		if ok {
			p = s.pages.Mut(p)
		} else {
			p = s.pages.Insert(&streamPage{pageKey: argumentPageKey(id, end)})
		}
		n := min(len(b), argumentPageBytes-p.batches.size())
		p.batches = raw(slices.Concat(p.batches.given(), b[:n]))
		b, end = b[n:], end+uint64(n)
	}
}

// deleteArguments deletes the shared arguments of an execution without tasks, within the work budget. It reports
// whether some may be left. It starts at the end, so that the remaining pages have no gap.
func (s *State) deleteArguments(e *execution) (more bool) {
	for p := s.lastArgumentPage(e.id); p != nil && s.empty(e); p = s.lastArgumentPage(e.id) {
		s.pages.Remove(p)
		if s.spend(1); s.scratch.steps <= 0 {
			return true
		}
	}
	return false
}

// fullInput returns a shared input of an execution as an ordinary payload, and any other payload unchanged.
func (s *State) fullInput(id ExecID, d Data) Data {
	if d.kind != dataShared {
		return d
	}
	return Data{kind: dataRaw, sum: d.sum, raw: s.argumentsOf(id).mustRead(nil, d)}
}

// argumentReader assembles the shared inputs of one execution. It caches pages, because they may be on disk.
type argumentReader struct {
	exec  ExecID
	load  func(pageKey) (*streamPage, bool)
	cache map[uint64][]byte
}

func (s *State) argumentsOf(id ExecID) *argumentReader {
	return &argumentReader{exec: id, load: s.pages.Get}
}

// read assembles an input in buffer, and reports whether it has the recorded size and hash.
func (x *argumentReader) read(buffer []byte, d Data) ([]byte, bool) {
	b := slices.Grow(buffer[:0], int(d.of))
	for r := range d.ranges {
		for r.size > 0 {
			page, from := x.page(r.offset), r.offset%argumentPageBytes
			if from >= uint64(len(page)) || len(b) > int(d.of) {
				return nil, false
			}
			n := min(r.size, uint64(len(page))-from)
			b, r = append(b, page[from:from+n]...), byteRange{r.offset + n, r.size - n}
		}
	}
	return b, len(b) == int(d.of) && store.HashPayload(b) == d.sum
}

func (x *argumentReader) mustRead(buffer []byte, d Data) []byte {
	b, ok := x.read(buffer, d)
	if !ok {
		panic("fsm: a shared input does not match its hash")
	}
	return b
}

// page returns the page that contains an offset, or nil.
func (x *argumentReader) page(offset uint64) []byte {
	k := argumentPageKey(x.exec, offset)
	if b, ok := x.cache[k.cursor]; ok {
		return b
	}
	if x.cache == nil || len(x.cache) == maxCachedPages {
		x.cache = map[uint64][]byte{}
	}
	if p, ok := x.load(k); ok {
		x.cache[k.cursor] = p.batches.given()
	}
	return x.cache[k.cursor]
}

// verifyArgumentPage checks that a page has an execution, and that it follows a full page unless it is the first.
func (s *State) verifyArgumentPage(p *streamPage) error {
	e, ok := s.executions.Get(p.exec)
	if ok && !e.gone && p.cursor > firstArgumentPage {
		previous, found := s.pages.Get(pageKey{exec: p.exec, cursor: p.cursor - 1})
		ok = found && previous.batches.size() == argumentPageBytes
	}
	if !ok || p.batches.size() == 0 || p.batches.size() > argumentPageBytes {
		return broken("shared arguments of ", p.exec.String(), ": a page has no execution, has the wrong size or follows a gap")
	}
	return nil
}

// verifySharedInput checks that the ranges of a shared input exist. Readers check the hash. Doing so here would
// take quadratic time.
func (s *State) verifySharedInput(t *task) error {
	if t.input.kind != dataShared {
		return nil
	}
	end, size := s.argumentBytes(t.id.Exec), uint64(0)
	for r := range t.input.ranges {
		if r.offset <= end && r.size <= end-r.offset {
			size += r.size
		}
	}
	if size != uint64(t.input.of) {
		return broken("task ", t.id.String(), ": a part of its shared input is missing")
	}
	return nil
}
