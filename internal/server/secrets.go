package server

import (
	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/internal/keyring"
)

// openSecrets returns the keys that encrypt and decrypt secrets, and prepares their re-encryption.
func (n *Node) openSecrets(secretKeys *keyring.Ring) *builtin.Keys {
	keys := builtin.NewKeys(n.clusterKeys, secretKeys, n.parts.KeyRequired)
	n.reencryptor = &builtin.Reencryptor{
		Keys: keys, Primary: n.parts.Members.AgreedPrimaryKey, View: n.parts.Replica.View, Proposer: n.parts.Proposer, Log: n.log,
	}
	return keys
}
