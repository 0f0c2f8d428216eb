package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxGathered limits the chunks of all uploads together. The first chunk of an upload reserves capacity for
// all.
const MaxGathered = 256

// Upload holds the chunks that State has received of a large command.
type Upload struct {
	Of     uint32
	At     types.Millis // time of the newest chunk
	Pieces []Data
}

func uploadFields(f *store.Codec, k *command.RequestID, u *Upload) {
	f.Fixed(1, k[:])
	store.Num(f, 2, &u.Of)
	store.Signed(f, 3, &u.At)
	store.Each(f, 4, &u.Pieces, DataField)
}

// ReservedUploadChunks returns the number of chunks of all incomplete uploads, including those that have not arrived.
func (s *State) ReservedUploadChunks() (pieces uint32) {
	for _, u := range s.Uploads.All() {
		pieces += u.Of
	}
	return pieces
}
