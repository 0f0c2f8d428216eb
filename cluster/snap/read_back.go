package snap

import (
	"io"

	"github.com/zeebo/xxh3"
)

// fileSum computes the SHA-256 sum that the footer of a file must have.
type fileSum interface {
	io.Writer
	Sum(prefix []byte) []byte
}

// readBackSum is the fileSum for a file that this process has just written. The bytes only need to be the same, so it
// compares a fast hash. A second SHA-256 would make writing a snapshot about 1.4 times as slow.
type readBackSum struct {
	read    xxh3.Hasher
	written xxh3.Uint128
	sum     []byte // the SHA-256 sum of the written bytes
}

func (s *readBackSum) Write(b []byte) (int, error) { return s.read.Write(b) }

// Sum appends the written sum if the same bytes were read, and otherwise one that no footer has.
func (s *readBackSum) Sum(prefix []byte) []byte {
	if s.read.Sum128() != s.written {
		return append(prefix, make([]byte, len(s.sum))...)
	}
	return append(prefix, s.sum...)
}
