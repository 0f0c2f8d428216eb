package state

import (
	"bytes"
	"cmp"
	"iter"
	"math/bits"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Answer is what a request was told. Rejections are not remembered: they left no
// trace, and the request is judged anew.
type Answer struct {
	Content uint32 // hash of the command, to tell another request with the same id
	serial  uint32 // of the task, if that is one of Exec
	Index   uint64
	Exec    types.ExecID
	rest    *AnswerRest // nil for starts and reports, of which there are a million
}

// AnswerRest holds the fields that few answers have.
type AnswerRest struct {
	Task     types.TaskID
	Version  int32
	Ignored  bool
	Mismatch command.BodyMismatch
	Refused  []byte // Bulk: the executions that were refused, and why; a repair: its apply.RepairReceipt
}

func (x *AnswerRest) fields(f *store.Codec) {
	command.TaskIDField(f, 5, &x.Task)
	store.Num(f, 6, &x.Version)
	f.Flag(7, &x.Ignored)
	f.Bytes(8, &x.Refused)
	store.Num(f, 150, &x.Mismatch)
}

// More returns the answer's remaining fields.
func (a *Answer) More() (x AnswerRest) {
	if a.rest != nil {
		x = *a.rest
	}
	if a.serial != 0 {
		x.Task = types.TaskID{Exec: a.Exec, Serial: a.serial}
	}
	return x
}

// SetMore stores the remaining fields of a new answer. Exec must be set first.
func (a *Answer) SetMore(x AnswerRest) {
	if x.Task.Exec == a.Exec && x.Task.Serial != 0 {
		a.serial, x.Task = x.Task.Serial, types.TaskID{}
	}
	if !x.Task.IsZero() || x.Version != 0 || x.Ignored || x.Mismatch != 0 || len(x.Refused) > 0 {
		own := x
		a.rest = &own
	}
}

// Requests are remembered so that a call whose answer was lost can be made again.
const (
	// KeepRequests is how long an answer is remembered.
	KeepRequests types.Millis = 600_000
	// MaxRequests bounds the answers remembered; the oldest go first.
	MaxRequests = 1_000_000
	// ExpireSpare is how many old answers an entry forgets beyond those it adds.
	ExpireSpare = 16
)

// RequestAge orders the requests of before Version6 by when they were answered.
type RequestAge struct {
	N  uint64
	At types.Millis
}

func compareRequest(a, b command.RequestID) int { return bytes.Compare(a[:], b[:]) }

func requestFields(f *store.Codec, k *command.RequestID, a *Answer) {
	f.Fixed(1, k[:])
	store.Num(f, 2, &a.Content)
	store.Num(f, 3, &a.Index)
	command.ExecIDField(f, 4, &a.Exec)
	x := a.More()
	x.fields(f)
	if f.Reading() {
		a.SetMore(x)
	}
}

func compareRequestAge(a, b RequestAge) int { return cmp.Compare(a.N, b.N) }

func requestAgeFields(f *store.Codec, k *RequestAge, id *command.RequestID) {
	store.Num(f, 1, &k.N)
	store.Signed(f, 2, &k.At)
	f.Fixed(3, id[:])
}

// answerList holds the deduplication entries that one log entry produced. A busy node retains a million of them;
// with one row each, they would take most of its memory and snapshots. Answers are numbered in order of arrival,
// and the key of a list is the number of its last answer.
type answerList struct {
	At    types.Millis
	Index uint64 // index of the log entry
	IDs   []byte // concatenated request ids
	Rest  []byte // one encoded field per answer

	// The id offsets of the entry, which keep seeded ids as short as others.
	Counter uint64
	Ordinal uint32
}

const requestIDBytes = len(command.RequestID{})

func answerListFields(f *store.Codec, last *uint64, l *answerList) {
	store.Num(f, 1, last)
	store.Signed(f, 2, &l.At)
	store.Num(f, 3, &l.Index)
	f.Bytes(4, &l.IDs)
	f.Bytes(5, &l.Rest)
	store.Num(f, 6, &l.Counter)
	store.Num(f, 7, &l.Ordinal)
}

// answerFields encodes the index and the execution id as differences from those of the log entry, so the answer to
// a start takes very few bytes.
func (l *answerList) answerFields(f *store.Codec, a *Answer) {
	own := types.NewExecID(l.Index+l.Counter, 0, l.Ordinal)
	older, hi, lo := l.Index-a.Index, a.Exec.Hi^own.Hi, bits.RotateLeft64(a.Exec.Lo^own.Lo, 32)
	if f.Reading() {
		older, hi, lo = 0, 0, 0
	}
	x := a.More()
	store.Num(f, 1, &a.Content)
	store.Num(f, 2, &older)
	store.Num(f, 3, &hi)
	store.Num(f, 4, &lo)
	x.fields(f)
	if f.Reading() {
		a.Index, a.Exec = l.Index-older, types.ExecID{Hi: hi ^ own.Hi, Lo: bits.RotateLeft64(lo, 32) ^ own.Lo}
		a.SetMore(x)
	}
}

func (l *answerList) Len() int { return len(l.IDs) / requestIDBytes }

func (l *answerList) Add(id command.RequestID, a Answer) {
	f := store.Write(l.Rest)
	f.Message(1, func(f *store.Codec) { l.answerFields(f, &a) })
	l.IDs, l.Rest = append(l.IDs, id[:]...), f.Written()
}

// Cut truncates IDs and Rest to the given lengths in bytes.
func (l *answerList) Cut(ids, rest int) { l.IDs, l.Rest = l.IDs[:ids], l.Rest[:rest] }

// Find returns the answer at offset behind from the end of the list, if it belongs to the request id.
func (l *answerList) Find(behind int, id command.RequestID) (Answer, bool) {
	at := l.Len() - 1 - behind
	if at < 0 || command.RequestID(l.IDs[at*requestIDBytes:]) != id {
		return Answer{}, false
	}
	var a Answer
	f := store.Read(l.Rest)
	for range at + 1 {
		a = Answer{}
		f.Message(1, func(f *store.Codec) { l.answerFields(f, &a) })
	}
	if !f.Holds() {
		panic("fsm: an answer cannot be read")
	}
	return a, true
}

// Numbered returns the request ids with their answer numbers.
func (l *answerList) Numbered(last uint64) iter.Seq2[uint64, command.RequestID] {
	return func(yield func(uint64, command.RequestID) bool) {
		for i := range l.Len() {
			if !yield(last-uint64(l.Len()-1-i), command.RequestID(l.IDs[i*requestIDBytes:])) {
				return
			}
		}
	}
}

// RequestIndex maps request ids to the low 32 bits of their answer numbers. That is enough, because far fewer than
// 2^32 answers are retained. The zero value is empty.
type RequestIndex struct {
	ByHash map[uint32]uint32
	Others map[command.RequestID]uint32 // ids with a hash collision: one in thousands
}

// HashRequestID returns the key of a request id in RequestIndex.ByHash.
func HashRequestID(id command.RequestID) uint32 { return uint32(store.HashPayload(id[:])) }

// Add indexes the answer number n of a request.
func (x *RequestIndex) Add(id command.RequestID, n uint64) {
	if x.ByHash == nil {
		*x = RequestIndex{map[uint32]uint32{}, map[command.RequestID]uint32{}}
	}
	h := HashRequestID(id)
	if _, taken := x.ByHash[h]; taken {
		x.Others[id] = uint32(n)
	} else {
		x.ByHash[h] = uint32(n)
	}
}

// Remove deletes the entry of a request whose answer number is n.
func (x *RequestIndex) Remove(id command.RequestID, n uint64) {
	if h := HashRequestID(id); x.ByHash[h] == uint32(n) {
		delete(x.ByHash, h)
	}
	delete(x.Others, id)
}

// StoredAnswers returns the number of answers that State keeps for repeated requests. It is valid only between entries.
func (s *State) StoredAnswers() int {
	n := s.Requests.Len()
	if last, list, ok := s.Answers.Min(); ok {
		n += list.Len() + int(s.NextRequest-last)
	}
	return n
}
