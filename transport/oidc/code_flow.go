package oidc

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/pawlhq/pawl/fsm/access"
)

// fingerprint identifies the party that may receive the code and verifier of a login.
func (i *issuer) fingerprint() []byte {
	sum := sha256.Sum256([]byte(i.config.Issuer + "\n" + i.config.ClientID))
	return sum[:]
}

func (m *metadata) supportsLogins() bool {
	endpoint := m.discovery.Endpoint()
	u, err := url.Parse(endpoint.AuthURL)
	return err == nil && isSecure(u) && endpoint.TokenURL != ""
}

func (i *issuer) oauth2Config(m *metadata, s *loginState, clientSecret string) *oauth2.Config {
	var document struct {
		Methods []string `json:"token_endpoint_auth_methods_supported"`
	}
	_ = m.discovery.Claims(&document) // without a valid list, the default is client_secret_basic
	// With automatic detection the library would send a refused code twice, and hide the first error.
	endpoint := m.discovery.Endpoint()
	endpoint.AuthStyle = oauth2.AuthStyleInHeader
	if clientSecret == "" || slices.Contains(document.Methods, "client_secret_post") && !slices.Contains(document.Methods, "client_secret_basic") {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{ClientID: i.config.ClientID, ClientSecret: clientSecret, Endpoint: endpoint, RedirectURL: s.RedirectURL, Scopes: i.config.Scopes}
}

// authorizationURL returns the provider's login page for a login.
func (i *issuer) authorizationURL(ctx context.Context, s *loginState) (string, error) {
	m, err := i.metadata(ctx)
	if err != nil {
		return "", err
	}
	if !m.supportsLogins() {
		return "", fmt.Errorf("provider %s has no secure authorization and token endpoints", i.config.Name)
	}
	return i.oauth2Config(m, s, "").AuthCodeURL(s.State, oauth2.S256ChallengeOption(s.Verifier), gooidc.Nonce(s.Nonce)), nil
}

// redeem exchanges the authorization code of a login for the person's identity. The provider accepts each
// code once, which makes a login single-use on all nodes without a log entry.
func (i *issuer) redeem(ctx context.Context, s *loginState, clientSecret string) (*access.Caller, error) {
	select {
	case i.exchanges <- struct{}{}:
		defer func() { <-i.exchanges }()
	case <-ctx.Done():
		return nil, fmt.Errorf("provider %s has too many logins in progress: %w", i.config.Name, ErrUnavailable)
	}
	m, err := i.metadata(ctx)
	if err != nil {
		return nil, err
	}
	ctx = gooidc.ClientContext(ctx, i.client)
	tokens, err := i.oauth2Config(m, s, clientSecret).Exchange(ctx, s.Code, oauth2.VerifierOption(s.Verifier))
	if err != nil {
		return nil, i.exchangeError(err)
	}
	idToken, _ := tokens.Extra("id_token").(string)
	verified, err := i.verify(ctx, idToken, i.config.ClientID)
	if err != nil {
		return nil, fmt.Errorf("verify the ID token: %w", err)
	}
	var c claims
	_ = verified.Claims(&c) // the verifier has parsed the same JSON
	if verified.Nonce != s.Nonce {
		return nil, errors.New("the ID token belongs to another login: its nonce does not match")
	}
	if party, ok := c["azp"].(string); ok && party != i.config.ClientID {
		return nil, errors.New("the ID token was issued to another client: its azp claim does not match client_id")
	}
	if c, err = i.addUserinfo(ctx, m, tokens, c); err != nil {
		return nil, err
	}
	return &access.Caller{Subject: access.UserSubject(i.config.Name, verified.Subject), Groups: c.groups(&i.config), Name: c.displayName()}, nil
}

// exchangeError keeps only the OAuth error code of a response, because the body may repeat the request.
func (i *issuer) exchangeError(err error) error {
	var refused *oauth2.RetrieveError
	if errors.As(err, &refused) {
		switch refused.ErrorCode {
		case "invalid_grant":
			return fmt.Errorf("provider %s refused the code, which has expired or was already used; sign in again", i.config.Name)
		case "invalid_client", "unauthorized_client":
			return fmt.Errorf("provider %s refused the client (%s); check client_id and client_secret", i.config.Name, refused.ErrorCode)
		case "":
			err = errors.New("status " + refused.Response.Status)
		default:
			return fmt.Errorf("provider %s refused the code: %q", i.config.Name, clip(refused.ErrorCode, maxQuoteBytes))
		}
	}
	i.log.Warn("failed to exchange an authorization code", "provider", i.config.Name, "err", summary(err))
	return i.unavailable()
}

// addUserinfo completes the claims of an ID token that lacks the groups or a display name. A failure ends the
// login only if the groups are missing.
func (i *issuer) addUserinfo(ctx context.Context, m *metadata, tokens *oauth2.Token, c claims) (claims, error) {
	hasGroups := c.find(i.config.GroupsClaim) != nil
	if hasGroups && c.displayName() != "" || m.discovery.UserInfoEndpoint() == "" {
		return c, nil
	}
	var all claims
	info, err := m.discovery.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	switch {
	case err == nil && info.Subject == c["sub"] && info.Claims(&all) == nil:
		maps.DeleteFunc(c, func(_ string, value any) bool { return value == nil })
		maps.Copy(all, c)
		return all, nil
	case hasGroups:
		return c, nil
	case err == nil:
		return nil, errors.New("the userinfo response belongs to another user than the ID token")
	}
	i.log.Warn("failed to fetch the groups from the userinfo endpoint", "provider", i.config.Name, "err", withoutBody(err))
	return nil, i.unavailable()
}

// withoutBody describes a failed userinfo request. The library appends the response body after a colon, and
// the body may repeat the access token.
func withoutBody(err error) string {
	if errors.As(err, new(*url.Error)) {
		return summary(err)
	}
	status, _, _ := strings.Cut(summary(err), ":")
	return status
}
