package history

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/pawlhq/pawl/fsm/types"
)

const sumBytes = 8

// appendChecksum appends a checksum. The position is its seed, so a value at the wrong position fails the check.
func appendChecksum(b []byte, position uint64) []byte {
	return binary.LittleEndian.AppendUint64(b, xxh3.HashSeed(b, position))
}

// stripChecksum removes the checksum, and reports whether it matches.
func stripChecksum(b []byte, position uint64) ([]byte, bool) {
	if len(b) < sumBytes {
		return nil, false
	}
	b, sum := b[:len(b)-sumBytes], b[len(b)-sumBytes:]
	return b, xxh3.HashSeed(b, position) == binary.LittleEndian.Uint64(sum)
}

func appendBytes(b, value []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

func appendID(b []byte, id types.ExecID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id.Hi), id.Lo)
}

// cursor decodes a byte slice. After invalid input it sets bad and returns zero values.
type cursor struct {
	rest []byte
	bad  bool
}

func (c *cursor) fail() { c.bad, c.rest = true, nil }

func (c *cursor) take(n uint64) []byte {
	if n > uint64(len(c.rest)) {
		c.fail()
		return nil
	}
	b := c.rest[:n:n]
	c.rest = c.rest[n:]
	return b
}

func (c *cursor) uint() uint64 {
	v, n := binary.Uvarint(c.rest)
	if n <= 0 {
		c.fail()
		return 0
	}
	c.rest = c.rest[n:]
	return v
}

func (c *cursor) int() int64 {
	v, n := binary.Varint(c.rest)
	if n <= 0 {
		c.fail()
		return 0
	}
	c.rest = c.rest[n:]
	return v
}

// count reads the length of a list whose elements take at least one byte each.
func (c *cursor) count() int {
	n := c.uint()
	if n > uint64(len(c.rest)) {
		c.fail()
		return 0
	}
	return int(n)
}

func (c *cursor) bytes() []byte { return c.take(c.uint()) }

func (c *cursor) id() types.ExecID {
	b := c.take(16)
	if c.bad {
		return types.ExecID{}
	}
	return types.ExecID{Hi: binary.BigEndian.Uint64(b), Lo: binary.BigEndian.Uint64(b[8:])}
}

// fixed reads an index in the fixed-width encoding of keys.
func (c *cursor) fixed() uint64 {
	b := c.take(8)
	if c.bad {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}
