package state

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

func compareNode(a, b types.NodeID) int { return bytes.Compare(a[:], b[:]) }

func memberFields(f *store.Codec, id *types.NodeID, m *command.Member) {
	m.Fields(f)
	if f.Reading() {
		*id = m.ID
	}
}

// Token lets one node join. State stores only its hash.
type Token struct {
	Expires types.Millis
	Used    types.NodeID // the node that joined with the token, zero if unused
}

// TokenHash is the hash of a join token.
type TokenHash [32]byte

func tokenFields(f *store.Codec, hash *TokenHash, t *Token) {
	f.Fixed(1, hash[:])
	store.Signed(f, 2, &t.Expires)
	f.Fixed(3, t.Used[:])
}

func compareToken(a, b TokenHash) int { return bytes.Compare(a[:], b[:]) }
