package transport

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// settings serves SettingService.
type settings struct{ s *Node }

// PutSecret sets a secret.
func (x *settings) PutSecret(ctx context.Context, req *apiv1.PutSecretRequest) (*apiv1.PutSecretResponse, error) {
	secret, err := x.s.sealed(req.Name, req.Value)
	if err != nil {
		return nil, changeError(err)
	}
	out, err := x.s.change(ctx, req.RequestId, secret)
	if err != nil {
		return nil, err
	}
	return &apiv1.PutSecretResponse{Position: out.Position.String()}, nil
}

// sealed gives the command that sets a secret. What goes on from here does not have its
// value in clear.
func (n *Node) sealed(name, value string) (*fsm.PutSecret, error) {
	if len(value) > fsm.MaxSetting {
		return nil, badField("value", fmt.Sprintf("takes %d bytes; at most %d are allowed", len(value), fsm.MaxSetting))
	}
	sealed, err := n.deps.Secrets.Seal(name, value)
	if err != nil {
		return nil, &fsm.Rejection{Code: fsm.Conflict, Message: err.Error()}
	}
	return &fsm.PutSecret{Name: name, Value: sealed}, nil
}

// reencryptReferenceKeys encrypts the reference keys with this node's primary key. A cluster without a cluster key has no
// leader job for that: its operator rotates the legacy key by setting each secret again.
func (n *Node) reencryptReferenceKeys(ctx context.Context, by caller) error {
	v, _ := n.gate.Stale()
	if n.gate.hasKey() || v.Index() == 0 {
		return nil
	}
	for name, old := range v.InternalSecrets() {
		if !strings.HasPrefix(name, expr.EncryptedPrefix) {
			continue
		}
		value, err := n.deps.Secrets.Open(name, old)
		if err != nil { // a lost key must not prevent new secrets
			continue
		}
		encrypted, err := n.deps.Secrets.Seal(name, value)
		if err == nil && encrypted != old {
			_, err = n.propose(ctx, by, proposal{body: &fsm.ReencryptSecret{Name: name, Old: old, New: encrypted}, internal: true})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ListSecrets gives the names of all secrets.
func (x *settings) ListSecrets(ctx context.Context, req *apiv1.ListSecretsRequest) (*apiv1.ListSecretsResponse, error) {
	all, at, err := listed(ctx, x.s, req.Read, fsm.View.Secrets, setting)
	return &apiv1.ListSecretsResponse{Secrets: all, Position: at}, err
}

func setting(x *fsm.SettingInfo) *apiv1.Setting {
	return &apiv1.Setting{Name: x.Name, Value: x.Value, Created: instant(x.Created), Updated: instant(x.Updated)}
}

// DeleteSecret forgets a secret.
func (x *settings) DeleteSecret(ctx context.Context, req *apiv1.DeleteSecretRequest) (*apiv1.DeleteSecretResponse, error) {
	at, err := x.s.changed(ctx, req.RequestId, &fsm.DeleteSecret{Name: req.Name})
	return &apiv1.DeleteSecretResponse{Position: at}, err
}

// PutVariable sets a variable of the environment.
func (x *settings) PutVariable(ctx context.Context, req *apiv1.PutVariableRequest) (*apiv1.PutVariableResponse, error) {
	at, err := x.s.changed(ctx, req.RequestId, &fsm.PutVariable{Name: req.Name, Value: req.Value})
	return &apiv1.PutVariableResponse{Position: at}, err
}

// ListVariables gives all variables of the environment.
func (x *settings) ListVariables(ctx context.Context, req *apiv1.ListVariablesRequest) (*apiv1.ListVariablesResponse, error) {
	all, at, err := listed(ctx, x.s, req.Read, fsm.View.Environment, setting)
	return &apiv1.ListVariablesResponse{Variables: all, Position: at}, err
}

// DeleteVariable forgets a variable of the environment.
func (x *settings) DeleteVariable(ctx context.Context, req *apiv1.DeleteVariableRequest) (*apiv1.DeleteVariableResponse, error) {
	at, err := x.s.changed(ctx, req.RequestId, &fsm.DeleteVariable{Name: req.Name})
	return &apiv1.DeleteVariableResponse{Position: at}, err
}

const (
	// settleTime bounds the wait for the entry that gave a lease to be applied here: only
	// a node that has fallen behind needs longer, and others serve the task sooner then.
	settleTime = 2 * time.Second
	// sealedPause is how long a lease is kept whose secrets cannot be filled in: it may
	// come back here at once, and that must not keep the log busy.
	sealedPause = time.Second
)

// completed fills in the secrets of leased tasks, from a view that has the entry that
// leased them, and holds their inputs to the schemas that are enforced. Those for which
// that cannot be done are given back; those whose input is wrong have failed.
func (n *Node) completed(ctx context.Context, ls []fsm.Leased) []fsm.Leased {
	kept := ls[:0]
	for i := range ls {
		l := &ls[i]
		var err error
		if l.NeedsSettings() {
			*l, err = n.fillIn(ctx, *l)
		}
		right := true
		if err == nil && l.Schema != nil {
			right, err = n.matches(ctx, l)
		}
		switch {
		case err != nil:
			n.deps.Log.Error("failed to resolve or validate a task's input; returning the task to its queue", "task", l.Task.String(), "err", err)
			n.handBackLate(*l)
		case right:
			kept = append(kept, *l)
		}
	}
	return kept
}

// handBackLate returns a lease after sealedPause, or when the node stops.
func (n *Node) handBackLate(l fsm.Leased) {
	n.background.Go(func() {
		select {
		case <-n.deps.After(sealedPause):
		case <-n.draining:
		}
		n.handBack([]fsm.Leased{l})
	})
}

func (n *Node) fillIn(ctx context.Context, l fsm.Leased) (fsm.Leased, error) {
	v, _ := n.gate.Stale()
	if v.Index() < l.Index {
		ctx, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		var err error
		if v, err = n.gate.AtLeast(ctx, fsm.Position{Incarnation: v.Incarnation(), Index: l.Index}); err != nil {
			return l, err
		}
	}
	return v.Complete(l, n.deps.Secrets.Open)
}
