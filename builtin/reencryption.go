package builtin

import (
	"context"
	"iter"
	"log/slog"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// reencryptEvery is the time between two scans of the secrets. The scan repeats because a secret that a node
	// encrypted just before a promotion can be committed after it.
	reencryptEvery = time.Second
	// reencryptTimeout limits the wait for one command.
	reencryptTimeout = 10 * time.Second
)

// Reencryptor re-encrypts stored secrets with the primary cluster key, so that other keys can be retired.
// Executions, tasks and archived history refer to secrets and reference keys by name, so they need no change.
type Reencryptor struct {
	Keys *Keys
	// Primary returns the primary key. It returns false unless this node is the leader and all members agree on it.
	Primary  func() (keyring.ID, bool)
	View     func() fsm.View
	Proposer Proposer
	Log      *slog.Logger
}

// Run re-encrypts secrets until ctx ends. It returns at once on a node without a cluster key.
func (r *Reencryptor) Run(ctx context.Context) {
	if r.Keys == nil || r.Keys.cluster == nil {
		return
	}
	for syncx.Sleep(ctx, reencryptEvery) {
		if len(r.Keys.current()) == 1 { // this node can decrypt only with the primary key
			continue
		}
		n, err := r.scan(ctx)
		if n > 0 {
			r.Log.Info("re-encrypted secrets with the primary cluster key", "secrets", n)
		}
		if err != nil && ctx.Err() == nil {
			r.Log.Warn("failed to re-encrypt a secret", "err", err)
		}
	}
}

// scan re-encrypts each secret that has another key than the primary key, and returns their number.
func (r *Reencryptor) scan(ctx context.Context) (n int, err error) {
	id, agreed := r.Primary()
	if !agreed {
		return 0, nil
	}
	for v := range r.View().EachNamespace() {
		for _, secrets := range []iter.Seq2[string, string]{v.InternalSecrets(), v.Sealed()} {
			more, err := r.reencrypt(ctx, v.Namespace(), secrets, id.String())
			if n += more; err != nil {
				return n, err
			}
		}
	}
	return n, nil
}

func (r *Reencryptor) reencrypt(ctx context.Context, namespace fsm.Namespace, secrets iter.Seq2[string, string], primary string) (n int, err error) {
	for name, old := range secrets {
		if SecretKeyID(old) == primary {
			continue
		}
		value, err := r.Keys.Open(name, old)
		if err != nil { // the cluster status reports that the old key is still in use
			continue
		}
		encrypted, err := r.Keys.Seal(name, value)
		if err != nil || SecretKeyID(encrypted) != primary { // the ring has changed again
			return n, err
		}
		if err := r.propose(ctx, fsm.NewCommand(namespace, &fsm.ReencryptSecret{Name: name, Old: old, New: encrypted})); err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// propose replaces a secret, unless a client has changed or deleted it since the scan read it.
func (r *Reencryptor) propose(ctx context.Context, c *fsm.Command) error {
	ctx, cancel := context.WithTimeout(ctx, reencryptTimeout)
	defer cancel()
	outcome, err := r.Proposer.Propose(ctx, c)
	if err == nil && outcome.Result.Rejection != nil {
		return outcome.Result.Rejection
	}
	return err
}
