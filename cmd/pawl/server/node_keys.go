package server

import (
	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/keyring"
)

// readKeys prepares the reloading of the cluster key, and returns the separate keys for secrets, which may be nil.
func (n *Node) readKeys(cfg Config) (secretKeys *keyring.Ring, err error) {
	if secretKeys, err = cfg.SecretKeys(); err != nil {
		return nil, err
	}
	if n.backupRecipients, err = cfg.BackupRecipients(n.clusterKeys); err != nil {
		return nil, err
	}
	n.finder.keys = n.clusterKeys
	n.keyReloader = newKeyReloader(cfg, n.clusterKeys, n.log)
	return secretKeys, nil
}

// openSecrets returns the keys that encrypt and decrypt secrets, and prepares their re-encryption.
func (n *Node) openSecrets(secretKeys *keyring.Ring) *builtin.Keys {
	keys := builtin.NewKeys(n.clusterKeys, secretKeys, n.parts.KeyRequired)
	n.reencryptor = &builtin.Reencryptor{
		Keys: keys, Primary: n.parts.Members.AgreedPrimaryKey, View: n.parts.Replica.View, Proposer: n.parts.Proposer, Log: n.log,
	}
	return keys
}
