package command

import (
	"encoding/binary"
	"errors"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Limits of commands. The same code checks them before a command is proposed and when it is decoded.
const (
	// MaxCommandBytes bounds one encoded command in an entry.
	MaxCommandBytes = 1 << 20
	// MaxLargeBytes bounds a start or a report, which may come in pieces: a payload, and the rest.
	MaxLargeBytes = MaxPayload + MaxCommandBytes
	// MaxName bounds names: of definitions, task types, queues, workers, keys.
	MaxName = 255
	// MaxReason bounds reasons; longer ones are cut, as workers send stack traces.
	MaxReason = 500
)

// Command asks the machine for one change. It is immutable once proposed.
type Command struct {
	RequestID RequestID
	// Principal is the subject that sends the command. It is set only if NeedsPrincipal says so.
	Principal string
	Stamp     AccessStamp
	Body      Body
	// Proof says what has been checked of the payload in Body. It is no part of what the
	// command asks for: a repeated request may bring another.
	Proof Proof
	// Outside says likewise what was found outside of State.
	Outside Outside
	// Reason is kept in the state.Intervention of a Body that has no reason of its own. Like the two
	// before, it may differ when a request is repeated. Programs before Version4 cannot read it.
	Reason string
	// Caller is the trace context of the sender, or nil. It may differ when a request is repeated, and binaries
	// before Tracing cannot read it.
	Caller *SpanContext
	// Malformed is set by Decode for a command of a known kind whose bytes are wrong:
	// it is refused at its index, the same on every node.
	Malformed error
}

// Body is one of the command types of this package. The function apply.DoCommand applies its effect.
type Body interface {
	fields(f *store.Codec)
	validate() *Rejection
}

// RequestID makes a call repeatable: the same id with the same content gets the
// first answer. The zero value means none.
type RequestID [16]byte

// IsZero reports whether r names no request.
func (r RequestID) IsZero() bool { return r == RequestID{} }

// Size is the number of bytes that c takes in an entry.
func (c *Command) Size() int { return store.Measure(c.Fields) }

// Fields encodes or decodes the command. A body that cannot be decoded sets Malformed, but an unknown kind or field
// fails with ErrVersion.
func (c *Command) Fields(f *store.Codec) {
	c.kindField(f)
	if c.Body == nil {
		f.Fail(ErrCorrupt)
		return
	}
	if f.Reading() || !c.RequestID.IsZero() {
		f.Fixed(2, c.RequestID[:])
	}
	store.Str(f, 3, &c.Principal)
	if err := f.Nested(4, c.Body.fields); errors.Is(err, ErrVersion) {
		f.Fail(err)
	} else if err != nil {
		c.Malformed = err
	}
	store.Num(f, 5, &c.Proof.Sum)
	store.Str(f, 6, &c.Proof.Fault)
	store.Num(f, 7, &c.Outside.At)
	ExecIDField(f, 8, &c.Outside.Holder)
	store.Num(f, 9, &c.Outside.Left)
	store.Str(f, 10, &c.Reason)
	store.Num(f, 11, &c.Outside.Key)
	store.Signed(f, 12, &c.Outside.LeftAt)
	store.Str(f, 13, &c.Outside.Definition)
	store.Num(f, 14, &c.Outside.Status)
	c.Stamp.fields(f)
	store.Optional(f, 21, &c.Caller, (*SpanContext).Fields)
	f.Flag(150, &c.Outside.Differs)
}

// kindField tells the kind of the body, and makes one of it.
func (c *Command) kindField(f *store.Codec) {
	if !f.Reading() {
		k := KindOf(c.Body)
		store.Num(f, 1, &k)
		return
	}
	var k uint64
	store.Num(f, 1, &k)
	if c.Body = NewBody(k); c.Body == nil && k != 0 {
		f.Fail(ErrVersion)
	}
}

// BodyFields returns the function that encodes and decodes the fields of a command.
func BodyFields(b Body) func(f *store.Codec) { return b.fields }

// ExecIDField encodes or decodes an execution id. The zero id is omitted.
func ExecIDField(f *store.Codec, tag int, e *types.ExecID) {
	var b [16]byte
	if f.Has(tag) {
		f.Fixed(tag, b[:])
		*e = types.ExecID{Hi: binary.BigEndian.Uint64(b[:]), Lo: binary.BigEndian.Uint64(b[8:])}
	} else if !f.Reading() && !e.IsZero() {
		appendExec(f.Extend(tag, len(b))[:0], *e)
	}
}

// TaskIDField encodes or decodes a task id. The zero id is omitted.
func TaskIDField(f *store.Codec, tag int, t *types.TaskID) {
	var b [20]byte
	if f.Has(tag) {
		f.Fixed(tag, b[:])
		t.Exec = types.ExecID{Hi: binary.BigEndian.Uint64(b[:]), Lo: binary.BigEndian.Uint64(b[8:])}
		t.Serial = binary.BigEndian.Uint32(b[16:])
	} else if !f.Reading() && !t.IsZero() {
		binary.BigEndian.AppendUint32(appendExec(f.Extend(tag, len(b))[:0], t.Exec), t.Serial)
	}
}

func appendExec(b []byte, e types.ExecID) []byte {
	b = binary.BigEndian.AppendUint64(b, e.Hi)
	return binary.BigEndian.AppendUint64(b, e.Lo)
}
