package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// A command that is too large for an entry goes through the log in chunks, and other commands can run between them.
// State collects the chunks, and applies the command in place of the last one.

const (
	// chunkedCommands is the State version from which large commands can be sent in chunks.
	chunkedCommands = Version5
	// chunkedJobResults is the State version from which the result of a built-in job may exceed MaxCommandBytes.
	chunkedJobResults = Version6
)

const (
	pieceBytes = MaxCommandBytes / 2
	// maxPieces is enough to restore an execution and one task, both with the largest payloads.
	maxPieces = 120
	// maxGathered limits the chunks of all uploads together. The first chunk of an upload reserves capacity for
	// all.
	maxGathered = 256
	// keepPieces is how long State waits for the next chunk.
	keepPieces Millis = 20_000
)

// Piece is a chunk of a large command. The result of the last chunk is the result of the command.
type Piece struct {
	Upload RequestID // identifies one attempt to upload the command
	N, Of  uint32    // from 1
	Bytes  []byte
}

// Pieces splits a command into chunks, which the caller proposes in order. After a rejection, the caller starts
// again with a new upload id. Binaries before Version5 cannot read chunks.
func (c *Command) Pieces(upload RequestID) []*Command {
	f := store.Write(nil)
	c.fields(&f)
	parts := slices.Collect(slices.Chunk(f.Written(), pieceBytes))
	list := make([]*Command, len(parts))
	for i, b := range parts {
		list[i] = &Command{Body: &Piece{Upload: upload, N: uint32(i + 1), Of: uint32(len(parts)), Bytes: b}}
	}
	return list
}

func (c *Piece) fields(f *store.Codec) {
	f.Fixed(1, c.Upload[:])
	store.Num(f, 2, &c.N)
	store.Num(f, 3, &c.Of)
	f.Bytes(4, &c.Bytes)
}

func (c *Piece) validate() *Rejection {
	switch {
	case c.N == 0 || c.N > c.Of || c.Of > maxPieces:
		return badField("n", "must be from 1 to the number of pieces, of which ", itoa(maxPieces), " are allowed")
	case len(c.Bytes) == 0 || len(c.Bytes) > pieceBytes:
		return badField("bytes", "must be 1 to ", itoa(pieceBytes))
	}
	return nil
}

// upload holds the chunks that State has received of a large command.
type upload struct {
	of     uint32
	at     Millis // time of the newest chunk
	pieces []Data
}

func uploadFields(f *store.Codec, k *RequestID, u *upload) {
	f.Fixed(1, k[:])
	store.Num(f, 2, &u.of)
	store.Signed(f, 3, &u.at)
	store.Each(f, 4, &u.pieces, data)
}

// follows reports whether c is the next chunk of an upload, or the first chunk of a new upload.
func (c *Piece) follows(u upload) bool {
	return int(c.N) == len(u.pieces)+1 && (c.N == 1 || c.Of == u.of)
}

func (s *State) doPiece(c *Piece) (Result, *Rejection) {
	u, _ := s.uploads.Get(c.Upload)
	switch {
	case !s.since(chunkedCommands):
		return Result{}, featureChunks.Unavailable()
	case int(c.N) <= len(u.pieces):
		return Result{Repeated: true}, nil
	case !c.follows(u):
		return Result{}, reject(Busy, "a large request was interrupted; try again shortly")
	case c.N == 1 && s.gathered()+c.Of > maxGathered:
		return Result{}, reject(Busy, "too many large requests are in progress; try again shortly")
	}
	s.uploads.Put(c.Upload, upload{of: c.Of, at: s.now, pieces: append(slices.Clip(u.pieces), raw(c.Bytes))})
	return Result{}, nil
}

func (s *State) gathered() (pieces uint32) {
	for _, u := range s.uploads.All() {
		pieces += u.of
	}
	return pieces
}

// assembled returns the complete command if c is the last chunk, and otherwise c. It deletes the chunks regardless
// of the command's result, so a rejection leaves State as it was before the first chunk.
func (s *State) assembled(c *Command) *Command {
	last, ok := c.Body.(*Piece)
	if !ok || c.malformed != nil || last.N != last.Of || !s.since(chunkedCommands) {
		return c
	}
	u, _ := s.uploads.Get(last.Upload)
	if !last.follows(u) {
		return c
	}
	s.uploads.Drop(last.Upload)
	b := make([]byte, 0, len(u.pieces)*pieceBytes+len(last.Bytes))
	for _, p := range u.pieces {
		b = append(b, p.given()...)
	}
	b = append(b, last.Bytes...)
	whole, f := &Command{}, store.Read(b)
	whole.fields(&f)
	if _, nested := whole.Body.(*Piece); f.End() != nil || whole.malformed != nil || nested {
		return &Command{Body: last, malformed: ErrCorrupt}
	}
	most := mostOf(whole.Body)
	if _, job := whole.Body.(*FinishJob); job && !s.since(chunkedJobResults) {
		most = MaxCommandBytes
	}
	if bad := whole.check(len(b), most); bad != nil {
		whole.malformed = bad
	}
	return whole
}

// expireUploads deletes at most one abandoned upload.
func (s *State) expireUploads() {
	if s.uploads.Len() == 0 {
		return
	}
	for id, u := range s.uploads.All() {
		if u.at+keepPieces < s.now {
			s.uploads.Drop(id)
			return
		}
	}
}

func (s *State) verifyUploads() error {
	for _, u := range s.uploads.All() {
		if len(u.pieces) == 0 || len(u.pieces) >= int(u.of) || s.gathered() > maxGathered {
			return broken("an upload has no piece or all, or there are too many")
		}
	}
	return nil
}
