package fsm

import (
	"iter"
	"math/bits"

	"github.com/pawlhq/pawl/fsm/store"
)

// answerList holds the deduplication entries that one log entry produced. A busy node retains a million of them;
// with one row each, they would take most of its memory and snapshots. Answers are numbered in order of arrival,
// and the key of a list is the number of its last answer.
type answerList struct {
	at    Millis
	index uint64 // index of the log entry
	ids   []byte // concatenated request ids
	rest  []byte // one encoded field per answer

	// The id offsets of the entry, which keep seeded ids as short as others.
	counter uint64
	ordinal uint32
}

const requestIDBytes = len(RequestID{})

func answerListFields(f *store.Codec, last *uint64, l *answerList) {
	store.Num(f, 1, last)
	store.Signed(f, 2, &l.at)
	store.Num(f, 3, &l.index)
	f.Bytes(4, &l.ids)
	f.Bytes(5, &l.rest)
	store.Num(f, 6, &l.counter)
	store.Num(f, 7, &l.ordinal)
}

// answerFields encodes the index and the execution id as differences from those of the log entry, so the answer to
// a start takes very few bytes.
func (l *answerList) answerFields(f *store.Codec, a *answer) {
	own := newExecID(l.index+l.counter, 0, l.ordinal)
	older, hi, lo := l.index-a.index, a.exec.Hi^own.Hi, bits.RotateLeft64(a.exec.Lo^own.Lo, 32)
	if f.Reading() {
		older, hi, lo = 0, 0, 0
	}
	x := a.more()
	store.Num(f, 1, &a.content)
	store.Num(f, 2, &older)
	store.Num(f, 3, &hi)
	store.Num(f, 4, &lo)
	x.fields(f)
	if f.Reading() {
		a.index, a.exec = l.index-older, ExecID{Hi: hi ^ own.Hi, Lo: bits.RotateLeft64(lo, 32) ^ own.Lo}
		a.setMore(x)
	}
}

func (l *answerList) len() int { return len(l.ids) / requestIDBytes }

func (l *answerList) add(id RequestID, a answer) {
	f := store.Write(l.rest)
	f.Message(1, func(f *store.Codec) { l.answerFields(f, &a) })
	l.ids, l.rest = append(l.ids, id[:]...), f.Written()
}

// cut truncates ids and rest to the given lengths in bytes.
func (l *answerList) cut(ids, rest int) { l.ids, l.rest = l.ids[:ids], l.rest[:rest] }

// find returns the answer at offset behind from the end of the list, if it belongs to the request id.
func (l *answerList) find(behind int, id RequestID) (answer, bool) {
	at := l.len() - 1 - behind
	if at < 0 || RequestID(l.ids[at*requestIDBytes:]) != id {
		return answer{}, false
	}
	var a answer
	f := store.Read(l.rest)
	for range at + 1 {
		a = answer{}
		f.Message(1, func(f *store.Codec) { l.answerFields(f, &a) })
	}
	if !f.Holds() {
		panic("fsm: an answer cannot be read")
	}
	return a, true
}

// numbered returns the request ids with their answer numbers.
func (l *answerList) numbered(last uint64) iter.Seq2[uint64, RequestID] {
	return func(yield func(uint64, RequestID) bool) {
		for i := range l.len() {
			if !yield(last-uint64(l.len()-1-i), RequestID(l.ids[i*requestIDBytes:])) {
				return
			}
		}
	}
}

// requestIndex maps request ids to the low 32 bits of their answer numbers. That is enough, because far fewer than
// 2^32 answers are retained. The zero value is empty.
type requestIndex struct {
	byHash map[uint32]uint32
	others map[RequestID]uint32 // ids with a hash collision: one in thousands
}

func hashOfID(id RequestID) uint32 { return uint32(store.HashPayload(id[:])) }

func (x *requestIndex) add(id RequestID, n uint64) {
	if x.byHash == nil {
		*x = requestIndex{map[uint32]uint32{}, map[RequestID]uint32{}}
	}
	h := hashOfID(id)
	if _, taken := x.byHash[h]; taken {
		x.others[id] = uint32(n)
	} else {
		x.byHash[h] = uint32(n)
	}
}

func (x *requestIndex) remove(id RequestID, n uint64) {
	if h := hashOfID(id); x.byHash[h] == uint32(n) {
		delete(x.byHash, h)
	}
	delete(x.others, id)
}
