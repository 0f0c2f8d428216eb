package types

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
)

// ErrBadID reports that a text is not an id of the requested kind.
var ErrBadID = errors.New("not a valid id")

// The fixed bits that make the text of an execution or task id a valid version 8 UUID. Package fsm
// describes the whole layout.
const (
	IDVersion = 8
	IDVariant = 0b10
)

// NodeID names a node for the life of its disk: 128 random bits.
type NodeID [16]byte

// String returns the 32 lower-case hexadecimal digits that ParseNodeID accepts.
func (n NodeID) String() string { return hex.EncodeToString(n[:]) }

// IsZero reports whether n names no node.
func (n NodeID) IsZero() bool { return n == NodeID{} }

// ParseNodeID reads the form that NodeID.String writes.
func ParseNodeID(s string) (NodeID, error) {
	var n NodeID
	if len(s) != 2*len(n) {
		return n, ErrBadID
	}
	if _, err := hex.Decode(n[:], []byte(s)); err != nil {
		return NodeID{}, ErrBadID
	}
	return n, nil
}

// ExecID names an execution. Ids sort by creation. The low 32 bits are zero; a task
// of the execution has its serial there.
type ExecID struct{ Hi, Lo uint64 }

// NewExecID returns an id of the default namespace. The caller must have checked the range of each field.
func NewExecID(counter uint64, incarnation uint8, ordinal uint32) ExecID {
	return ExecID{Hi: counter<<16 | IDVersion<<12, Lo: IDVariant<<62 | uint64(incarnation)<<56 | uint64(ordinal)<<36}
}

// TaskID names one attempt: its execution and a serial from 1.
type TaskID struct {
	Exec   ExecID
	Serial uint32
}

// IsZero reports whether e names no execution.
func (e ExecID) IsZero() bool { return e == ExecID{} }

// String returns the id as a lower-case UUID.
func (e ExecID) String() string { return uuid(e.Hi, e.Lo) }

// Compare orders ids by creation.
func (e ExecID) Compare(o ExecID) int {
	switch {
	case e.Hi < o.Hi:
		return -1
	case e.Hi > o.Hi:
		return 1
	case e.Lo < o.Lo:
		return -1
	case e.Lo > o.Lo:
		return 1
	}
	return 0
}

// IsZero reports whether t names no task.
func (t TaskID) IsZero() bool { return t == TaskID{} }

// String returns the id as a lower-case UUID whose last eight digits are the serial.
func (t TaskID) String() string { return uuid(t.Exec.Hi, t.Exec.Lo|uint64(t.Serial)) }

// Compare orders task ids by execution, then serial.
func (t TaskID) Compare(o TaskID) int {
	if c := t.Exec.Compare(o.Exec); c != 0 {
		return c
	}
	switch {
	case t.Serial < o.Serial:
		return -1
	case t.Serial > o.Serial:
		return 1
	}
	return 0
}

func uuid(hi, lo uint64) string {
	var b [36]byte
	second, third := hexDigits(uint32(hi)), hexDigits(uint32(lo>>32))
	binary.BigEndian.PutUint64(b[0:], hexDigits(uint32(hi>>32)))
	binary.BigEndian.PutUint32(b[9:], uint32(second>>32))
	binary.BigEndian.PutUint32(b[14:], uint32(second))
	binary.BigEndian.PutUint32(b[19:], uint32(third>>32))
	binary.BigEndian.PutUint32(b[24:], uint32(third))
	binary.BigEndian.PutUint64(b[28:], hexDigits(uint32(lo)))
	b[8], b[13], b[18], b[23] = '-', '-', '-', '-'
	return string(b[:])
}

// hexDigits returns the eight lower-case hexadecimal digits of v, one in each byte.
func hexDigits(v uint32) uint64 {
	const ones = 0x0101010101010101
	x := (uint64(v) | uint64(v)<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & 0x0f0f0f0f0f0f0f0f
	letters := (x + 6*ones) >> 4 & ones
	return x + '0'*ones + letters*('a'-'0'-10)
}

// ParseID parses the text form of an execution or task id. The serial of an execution is 0. It returns ErrBadID for
// any other text.
func ParseID(s string) (TaskID, error) {
	if len(s) != 36 || s[8] != '-' || s[13] != '-' || s[18] != '-' || s[23] != '-' {
		return TaskID{}, ErrBadID
	}
	var digits [32]byte
	n := 0
	for i := 0; i < len(s); i++ {
		if s[i] != '-' {
			if n == len(digits) {
				return TaskID{}, ErrBadID
			}
			digits[n] = s[i]
			n++
		}
	}
	var raw [16]byte
	if n != len(digits) {
		return TaskID{}, ErrBadID
	}
	if _, err := hex.Decode(raw[:], digits[:]); err != nil {
		return TaskID{}, ErrBadID
	}
	hi, lo := binary.BigEndian.Uint64(raw[:8]), binary.BigEndian.Uint64(raw[8:])
	if hi>>12&0xf != IDVersion || lo>>62 != IDVariant {
		return TaskID{}, ErrBadID
	}
	return TaskID{Exec: ExecID{Hi: hi, Lo: lo &^ 0xffffffff}, Serial: uint32(lo)}, nil
}

// ParseExecID reads the text form of an execution id.
func ParseExecID(s string) (ExecID, error) {
	t, err := ParseID(s)
	if err == nil && t.Serial != 0 {
		err = ErrBadID
	}
	return t.Exec, err
}
