package command

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

const (
	// PieceBytes is the maximum size of one chunk.
	PieceBytes = MaxCommandBytes / 2
	// MaxPieces is enough to restore an execution and one task, both with the largest payloads.
	MaxPieces = 120
)

// Piece is a chunk of a large command. The result of the last chunk is the result of the command.
type Piece struct {
	Upload RequestID // identifies one attempt to upload the command
	N, Of  uint32    // from 1
	Bytes  []byte
}

func (c *Piece) fields(f *store.Codec) {
	f.Fixed(1, c.Upload[:])
	store.Num(f, 2, &c.N)
	store.Num(f, 3, &c.Of)
	f.Bytes(4, &c.Bytes)
}

func (c *Piece) validate() *Rejection {
	switch {
	case c.N == 0 || c.N > c.Of || c.Of > MaxPieces:
		return BadField("n", "must be from 1 to the number of pieces, of which ", Itoa(MaxPieces), " are allowed")
	case len(c.Bytes) == 0 || len(c.Bytes) > PieceBytes:
		return BadField("bytes", "must be 1 to ", Itoa(PieceBytes))
	}
	return nil
}

// Pieces splits a command into chunks, which the caller proposes in order. After a rejection, the caller starts
// again with a new upload id. Binaries before Version5 cannot read chunks.
func (c *Command) Pieces(upload RequestID) []*Command {
	f := store.Write(nil)
	c.Fields(&f)
	parts := slices.Collect(slices.Chunk(f.Written(), PieceBytes))
	list := make([]*Command, len(parts))
	for i, b := range parts {
		list[i] = &Command{Body: &Piece{Upload: upload, N: uint32(i + 1), Of: uint32(len(parts)), Bytes: b}}
	}
	return list
}
