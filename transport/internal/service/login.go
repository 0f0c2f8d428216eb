package service

import (
	"context"
	"net/http"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/oidc"
)

// NewLogins connects the login handlers of package oidc to the gate. keys is nil on a node without a cluster key.
func NewLogins(n *node.Node, keys *keyring.Source) *oidc.Logins {
	return &oidc.Logins{
		Issuers: n.Issuers, Keys: keys, MaxGroups: fsm.MaxGroups,
		Rules: func(ctx context.Context) (*access.Rules, error) {
			rs, err := n.Gate.Rules(ctx)
			return rs, loginError(n, err)
		},
		Decrypt: func(name, encrypted string) (string, error) {
			secret, err := n.Deps.Secrets.Open(name, encrypted)
			return secret, loginError(n, err)
		},
		Authenticate: func(ctx context.Context, token string) error {
			caller, err := n.Gate.Authenticate(ctx, token)
			if err == nil && caller.Token == 0 {
				err = gate.ErrNoClusterKey
			}
			return loginError(n, err)
		},
		Issue: func(r *http.Request, token access.Token) error {
			issue := &fsm.IssueToken{Token: token, LifetimeMillis: fsm.Millis(oidc.LoginLifetime.Milliseconds())}
			_, err := n.Gate.LoginCommand(r.Context(), &access.Caller{Subject: token.Subject, Groups: token.Groups}, r, issue)
			return loginError(n, err)
		},
	}
}

// loginError converts an error to the form that an anonymous caller may see.
func loginError(n *node.Node, err error) error {
	if err == nil {
		return nil
	}
	f := wire.Describe(n.LogInternal(err))
	return &oidc.Error{Status: f.HTTP, Code: string(f.Code), Message: f.Message}
}
