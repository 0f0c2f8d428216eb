package command

import (
	"encoding/binary"
	"strconv"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxKeyLookups bounds the keys in one ResolveKeys, and the handlers that it lets continue.
const MaxKeyLookups = 256

// ResolveKeys gives waiting handlers and schedules the evidence for their keys. Those whose evidence is
// missing or outdated keep waiting, so the command can be repeated.
type ResolveKeys struct {
	At      uint64 // index of the View as of which the archive was read
	Holders []KeyHolder
}

func (c *ResolveKeys) fields(f *store.Codec) {
	store.Num(f, 1, &c.At)
	store.List(f, 2, &c.Holders, (*KeyHolder).fields)
}

func (c *ResolveKeys) validate() *Rejection {
	if len(c.Holders) > MaxKeyLookups {
		return BadField("holders", "has ", Itoa(int64(len(c.Holders))), " entries; at most ", Itoa(MaxKeyLookups), " are allowed")
	}
	return nil
}

// KeyHolder is the newest archived execution with the key whose KeyTerm is Key. Exec is zero if there is none.
type KeyHolder struct {
	Key  uint64
	Exec types.ExecID
}

func (h *KeyHolder) fields(f *store.Codec) {
	store.Num(f, 1, &h.Key)
	ExecIDField(f, 2, &h.Exec)
}

// TaskKey is the idempotency key of a step. All attempts of the step share it, and no other work has it.
// The zero value means that the cluster does not issue keys yet.
type TaskKey struct {
	// First is the step's first attempt.
	First types.TaskID
	// Suffix is 0 unless First is ambiguous. Otherwise it is the id counter at the creation of the task, which
	// differs between log entries, clusters and restores.
	Suffix uint64
	// Work is set from KeysSurviveRestores on. It alone is then the key that workers see.
	Work WorkID
}

// String returns the key as workers see it, or "" for the zero value.
func (k TaskKey) String() string {
	switch {
	case k.First.IsZero():
		return ""
	case !k.Work.IsZero():
		const version, variant = 0xf << 12, 0b11 << 62 // The key is a UUID of version 8, as a task id is.
		return types.ExecID{Hi: k.Work.Hi&^version | 8<<12, Lo: k.Work.Lo&^variant | 0b10<<62}.String()
	case k.Suffix == 0:
		return k.First.String()
	}
	return Join(k.First.String(), "-", strconv.FormatUint(k.Suffix, 16))
}

// Fields encodes or decodes the key.
func (k *TaskKey) Fields(f *store.Codec) {
	TaskIDField(f, 1, &k.First)
	store.Num(f, 2, &k.Suffix)
	WorkIDField(f, 3, &k.Work)
}

// WorkID identifies an execution or a step in the original cluster and in all its restores. The zero value means none.
type WorkID struct{ Hi, Lo uint64 }

// IsZero reports whether w identifies nothing.
func (w WorkID) IsZero() bool { return w == WorkID{} }

// Bytes returns the 16 bytes of w, or nil for the zero value.
func (w WorkID) Bytes() []byte {
	if w.IsZero() {
		return nil
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 16), w.Hi), w.Lo)
}

// WorkIDField encodes or decodes a WorkID. The zero value is omitted.
func WorkIDField(f *store.Codec, tag int, w *WorkID) { ExecIDField(f, tag, (*types.ExecID)(w)) }
