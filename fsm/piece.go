package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// A command that is too large for an entry goes through the log in pieces, between which others have
// their turn. State gathers them, and the last one stands for the command.

const (
	pieceBytes = MaxCommandBytes / 2
	// maxPieces is room for an execution that comes back with a task, each with the largest payloads.
	maxPieces = 120
	// maxGathered bounds the pieces of all commands together. Each takes its room with its first.
	maxGathered = 256
	// keepPieces is how long State waits for the next piece.
	keepPieces Millis = 20_000
)

// Piece is a part of a large command. The last is answered as that command is.
type Piece struct {
	Upload RequestID // the same in all pieces of one try, and in no other
	N, Of  uint32    // from 1
	Bytes  []byte
}

// Pieces cuts a command up. They are proposed one after the other; after a refusal all is done anew,
// as another upload. Programs before Version5 cannot read them.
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

// upload is what State has of a large command.
type upload struct {
	of     uint32
	at     Millis // of the newest piece
	pieces []Data
}

func uploadFields(f *store.Codec, k *RequestID, u *upload) {
	f.Fixed(1, k[:])
	store.Num(f, 2, &u.of)
	store.Signed(f, 3, &u.at)
	store.Each(f, 4, &u.pieces, data)
}

// follows says whether c is the next piece of an upload, or the first where there is none.
func (c *Piece) follows(u upload) bool {
	return int(c.N) == len(u.pieces)+1 && (c.N == 1 || c.Of == u.of)
}

func (c *Piece) do(s *State) (Result, *Rejection) {
	u, _ := s.uploads.Get(c.Upload)
	switch {
	case !s.since(Version5):
		return Result{}, reject(Conflict, "large requests are unavailable until all nodes are upgraded")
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

// assembled gives the command that a last piece stands for, and any other as it is. The pieces go
// whatever becomes of that command: if it is refused, State is as before the first.
func (s *State) assembled(c *Command) *Command {
	last, ok := c.Body.(*Piece)
	if !ok || c.malformed != nil || last.N != last.Of || !s.since(Version5) {
		return c
	}
	u, _ := s.uploads.Get(last.Upload)
	if !last.follows(u) {
		return c
	}
	s.uploads.Drop(last.Upload)
	b := make([]byte, 0, len(u.pieces)*pieceBytes+len(last.Bytes))
	for _, p := range u.pieces {
		b = append(b, p.raw...)
	}
	b = append(b, last.Bytes...)
	whole, f := &Command{}, store.Read(b)
	whole.fields(&f)
	if _, nested := whole.Body.(*Piece); f.End() != nil || whole.malformed != nil || nested {
		return &Command{Body: last, malformed: ErrCorrupt}
	}
	most := mostOf(whole.Body)
	if _, job := whole.Body.(*FinishJob); job && !s.since(Version6) {
		most = MaxCommandBytes
	}
	if bad := whole.check(len(b), most); bad != nil {
		whole.malformed = bad
	}
	return whole
}

// expireUploads forgets an upload that nobody goes on with.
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
