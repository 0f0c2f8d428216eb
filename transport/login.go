package transport

import (
	"context"
	"errors"
	"net/http"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/transport/oidc"
)

func (s *Server) mountLogins(keys *keyring.Source) {
	logins := newLogins(s.node, keys)
	s.Mount("GET /auth/login/{provider}", http.HandlerFunc(logins.Start))
	s.Mount("GET "+oidc.CallbackPath, http.HandlerFunc(logins.Callback))
	s.Mount("POST /auth/exchange", http.HandlerFunc(logins.Exchange))
	s.Mount("POST /auth/session", http.HandlerFunc(logins.Session))
}

// newLogins connects the login handlers of package oidc to the gate. keys is nil on a node without a cluster key.
func newLogins(n *Node, keys *keyring.Source) *oidc.Logins {
	return &oidc.Logins{
		Issuers: n.issuers, Keys: keys, MaxGroups: fsm.MaxGroups,
		Rules: func(ctx context.Context) (*access.Rules, error) {
			rs, err := n.gate.rules(ctx)
			return rs, n.loginError(err)
		},
		Decrypt: func(name, encrypted string) (string, error) {
			secret, err := n.deps.Secrets.Open(name, encrypted)
			return secret, n.loginError(err)
		},
		Authenticate: func(ctx context.Context, token string) error {
			caller, err := n.gate.authenticate(ctx, token)
			if err == nil && caller.Token == 0 {
				err = errNoClusterKey
			}
			return n.loginError(err)
		},
		Issue: func(r *http.Request, token access.Token) error {
			issue := &fsm.IssueToken{Token: token, LifetimeMillis: fsm.Millis(oidc.LoginLifetime.Milliseconds())}
			_, err := n.gate.loginCommand(r.Context(), &access.Caller{Subject: token.Subject, Groups: token.Groups}, r, issue)
			return n.loginError(err)
		},
	}
}

// loginError converts an error to the form that an anonymous caller may see.
func (n *Node) loginError(err error) error {
	if err == nil {
		return nil
	}
	f := Describe(n.noted(err))
	return &oidc.Error{Status: f.HTTP, Code: string(f.Code), Message: f.Message}
}

// jwtVerifier is the default of Deps.VerifyJWT.
type jwtVerifier struct{ issuers *oidc.Issuers }

// verify verifies the JWT of a workload. An unreachable issuer is a retryable error, not an invalid credential.
// The code is not fsm.Busy, because the SDKs of 0.3.0 do not retry it.
func (v jwtVerifier) verify(ctx context.Context, rs *access.Rules, token string) (*access.Caller, error) {
	caller, err := v.issuers.VerifyJWT(ctx, rs, token)
	if errors.Is(err, oidc.ErrUnavailable) {
		return nil, &fsm.Rejection{Code: CodeUnavailable, Message: err.Error()}
	}
	return caller, err
}
