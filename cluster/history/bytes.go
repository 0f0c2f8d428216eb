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
