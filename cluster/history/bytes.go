package history

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/pawlhq/pawl/fsm/types"
)

const sumBytes = 8

// sealed adds a checksum that also tells a value from the same one in another place.
func sealed(b []byte, place uint64) []byte {
	return binary.LittleEndian.AppendUint64(b, xxh3.HashSeed(b, place))
}

// unsealed takes the checksum off, and reports whether it holds.
func unsealed(b []byte, place uint64) ([]byte, bool) {
	if len(b) < sumBytes {
		return nil, false
	}
	b, sum := b[:len(b)-sumBytes], b[len(b)-sumBytes:]
	return b, xxh3.HashSeed(b, place) == binary.LittleEndian.Uint64(sum)
}

func appendBytes(b, value []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

func appendID(b []byte, id types.ExecID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id.Hi), id.Lo)
}

// cursor reads what was appended. Once it met something impossible it is bad, and gives zeros.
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

// count reads how many things follow, each of which takes a byte at least.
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

// fixed reads an index as keys have it.
func (c *cursor) fixed() uint64 {
	b := c.take(8)
	if c.bad {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}
