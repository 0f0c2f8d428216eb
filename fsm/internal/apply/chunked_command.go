package apply

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// A command that is too large for an entry goes through the log in chunks, and other commands can run between them.
// State collects the chunks, and applies the command in place of the last one.

// chunkedJobResults is the State version from which the result of a built-in job may exceed MaxCommandBytes.
const chunkedJobResults = command.Version6

// KeepPieces is how long State waits for the next chunk.
const KeepPieces types.Millis = 20_000

// storeChunk appends a chunk to its upload.
func storeChunk(s *state.State, c *command.Piece) (command.Result, *command.Rejection) {
	u, _ := s.Uploads.Get(c.Upload)
	switch {
	case !s.Since(command.ChunkedCommands):
		return command.Result{}, command.FeatureChunks.Unavailable()
	case int(c.N) <= len(u.Pieces):
		return command.Result{Repeated: true}, nil
	case !continuesUpload(c, u):
		return command.Result{}, command.Reject(command.Busy, "a large request was interrupted; try again shortly")
	case c.N == 1 && s.ReservedUploadChunks()+c.Of > state.MaxGathered:
		return command.Result{}, command.Reject(command.Busy, "too many large requests are in progress; try again shortly")
	}
	s.Uploads.Put(c.Upload, state.Upload{Of: c.Of, At: s.Now, Pieces: append(slices.Clip(u.Pieces), state.RawData(c.Bytes))})
	return command.Result{}, nil
}

// continuesUpload reports whether c is the next chunk of an upload, or the first chunk of a new upload.
func continuesUpload(c *command.Piece, u state.Upload) bool {
	return int(c.N) == len(u.Pieces)+1 && (c.N == 1 || c.Of == u.Of)
}

// assembled returns the complete command if c is the last chunk, and otherwise c. It deletes the chunks regardless
// of the command's result, so a rejection leaves State as it was before the first chunk.
func assembled(s *state.State, c *command.Command) *command.Command {
	last, ok := c.Body.(*command.Piece)
	if !ok || c.Malformed != nil || last.N != last.Of || !s.Since(command.ChunkedCommands) {
		return c
	}
	u, _ := s.Uploads.Get(last.Upload)
	if !continuesUpload(last, u) {
		return c
	}
	s.Uploads.Drop(last.Upload)
	b := make([]byte, 0, len(u.Pieces)*command.PieceBytes+len(last.Bytes))
	for _, p := range u.Pieces {
		b = append(b, p.Given()...)
	}
	b = append(b, last.Bytes...)
	whole, f := &command.Command{}, store.Read(b)
	whole.Fields(&f)
	if _, nested := whole.Body.(*command.Piece); f.End() != nil || whole.Malformed != nil || nested {
		return &command.Command{Body: last, Malformed: command.ErrCorrupt}
	}
	most := command.MaxBytesOf(whole.Body)
	if _, job := whole.Body.(*command.FinishJob); job && !s.Since(chunkedJobResults) {
		most = command.MaxCommandBytes
	}
	if bad := whole.ValidateWithSize(len(b), most); bad != nil {
		whole.Malformed = bad
	}
	return whole
}

// expireUploads deletes at most one abandoned upload.
func expireUploads(s *state.State) {
	if s.Uploads.Len() == 0 {
		return
	}
	for id, u := range s.Uploads.All() {
		if u.At+KeepPieces < s.Now {
			s.Uploads.Drop(id)
			return
		}
	}
}
