package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// EncryptSecret gives the command that sets a secret. What goes on from here does not have its
// value in clear.
func (n *Node) EncryptSecret(name, value string) (*fsm.PutSecret, error) {
	if len(value) > fsm.MaxSetting {
		return nil, wire.BadField("value", fmt.Sprintf("takes %d bytes; at most %d are allowed", len(value), fsm.MaxSetting))
	}
	sealed, err := n.Deps.Secrets.Seal(name, value)
	if err != nil {
		return nil, &fsm.Rejection{Code: fsm.Conflict, Message: err.Error()}
	}
	return &fsm.PutSecret{Name: name, Value: sealed}, nil
}

// reencryptReferenceKeys encrypts the reference keys with this node's primary key. A cluster without a cluster key has no
// leader job for that: its operator rotates the legacy key by setting each secret again.
func (n *Node) reencryptReferenceKeys(ctx context.Context, by Caller) error {
	v, _ := n.Gate.Stale(ctx)
	if n.Gate.HasKey() || v.Index() == 0 {
		return nil
	}
	for name, old := range v.InternalSecrets() {
		if !strings.HasPrefix(name, expr.EncryptedPrefix) {
			continue
		}
		value, err := n.Deps.Secrets.Open(name, old)
		if err != nil { // a lost key must not prevent new secrets
			continue
		}
		encrypted, err := n.Deps.Secrets.Seal(name, value)
		if err == nil && encrypted != old {
			_, err = n.Propose(ctx, by, gate.Proposal{Body: &fsm.ReencryptSecret{Name: name, Old: old, New: encrypted}, Internal: true})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
