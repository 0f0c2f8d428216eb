package gate

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// SessionCookie holds the console's token.
const SessionCookie = "__Host-pawl"

var (
	errNoCredential   = errors.New("this call needs a credential; set PAWL_TOKEN (the SDKs do not read CLI contexts), or run `pawl login` for the CLI")
	errMalformedToken = errors.New("the token is malformed; a token has the form pawl_ID_SECRET")
)

// identifyRequest sets the caller of a request. A token takes precedence over a client certificate.
func (g *Gate) identifyRequest(req *Request, r *http.Request) error {
	if !g.HasKey() {
		return nil
	}
	token, fromCookie := credentialOf(r, req.Op)
	certified := CertificateCaller(r.TLS)
	if req.Op.Public && token == "" && certified == nil {
		return nil // a probe must not wait for the rules
	}
	if certified != nil && !isIssued(token) && !isJWT(token) {
		token = ""
	}
	caller, err := g.identify(req, req, token)
	switch {
	case err != nil:
		if fromCookie && wire.IsUnauthenticated(err) { // otherwise the cookie would block the console in the open mode
			http.SetCookie(req.writer, &http.Cookie{Name: SessionCookie, Path: "/", MaxAge: -1, Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode})
		}
		return err
	case caller == anonymous && certified != nil:
		caller = certified
	case caller != anonymous && !isIssued(token):
		req.jwt = token
	}
	req.caller = caller
	return nil
}

// credentialOf returns the token of a request, or "". It prefers a token that Pawl has issued, because a
// proxy may add a credential of its own.
//
// The cookie counts only on POST requests of the console, and on streams that its origin requests. Package transport
// has already refused POST requests from other origins.
func credentialOf(r *http.Request, op *Operation) (token string, fromCookie bool) {
	bearer, _ := cutBearer(r.Header.Get("Authorization"))
	if isIssued(bearer) {
		return bearer, false
	}
	bare := r.Header.Get("X-Authorization")
	if value, ok := cutBearer(bare); ok {
		bare = value
	}
	if isIssued(bare) {
		return bare, false
	}
	if (r.Method == http.MethodPost && (op.RPC || op.Name == KillLeaderRoute) || isOwnDownload(r, op)) && len(r.Header["Cookie"]) > 0 {
		if cookie, err := r.Cookie(SessionCookie); err == nil && cookie.Value != "" {
			return cookie.Value, true
		}
	}
	if bearer == "" || isJWT(bare) {
		return bare, false
	}
	return bearer, false
}

// cutBearer returns the token of an Authorization header with the scheme Bearer.
func cutBearer(header string) (token string, ok bool) {
	const scheme = "Bearer "
	if len(header) < len(scheme) || !strings.EqualFold(header[:len(scheme)], scheme) {
		return "", false
	}
	return strings.TrimSpace(header[len(scheme):]), true
}

func isIssued(token string) bool { return strings.HasPrefix(token, access.TokenPrefix) }

func isJWT(token string) bool { return strings.Count(token, ".") == 2 }

// CertificateCaller returns the caller of a verified client certificate with a URI or DNS name, or nil.
func CertificateCaller(state *tls.ConnectionState) *access.Caller {
	if state == nil || len(state.VerifiedChains) == 0 {
		return nil
	}
	leaf, name := state.VerifiedChains[0][0], ""
	switch {
	case len(leaf.URIs) > 0:
		name = leaf.URIs[0].String()
	case len(leaf.DNSNames) > 0:
		name = leaf.DNSNames[0]
	default:
		return nil
	}
	return &access.Caller{Subject: access.CertificateSubject(name), Expires: leaf.NotAfter.UnixMilli()}
}

// Authenticate verifies a token that a public operation has received in its body, and records a refusal. It
// returns the anonymous caller for a value that the current mode ignores.
func (g *Gate) Authenticate(ctx context.Context, token string) (*access.Caller, error) {
	if !g.HasKey() {
		return anonymous, nil
	}
	req := RequestOf(ctx)
	caller, err := g.identify(ctx, req, token)
	if err == nil && token == "" && g.current().rules.Enforced {
		err = &wire.UnauthenticatedError{Cause: errNoCredential}
	}
	if err != nil {
		return nil, g.refused(req, err)
	}
	return caller, nil
}

// identify returns the caller of a token, or the anonymous caller for an empty token.
func (g *Gate) identify(ctx context.Context, req *Request, token string) (*access.Caller, error) {
	if strings.HasPrefix(token, keyring.RootTokenPrefix) {
		expires, err := g.keys.Ring().VerifyRootToken(token, time.Now())
		if err != nil {
			return nil, g.failed(req, token, &wire.UnauthenticatedError{Cause: err})
		}
		return &access.Caller{Subject: access.Root, Expires: expires.UnixMilli()}, nil
	}
	if err := g.AwaitRules(ctx); err != nil {
		return nil, err
	}
	if isIssued(token) {
		return g.identifyIssued(ctx, req, token)
	}
	rs, err := g.current().rules, error(nil)
	if isJWT(token) && g.verifyJWT != nil {
		var caller *access.Caller
		if caller, err = g.identifyJWT(ctx, rs, token); err == nil {
			return caller, nil
		}
	}
	switch {
	case token == "" || !rs.Enforced: // released SDKs send the token "open", and proxies send their own
		return anonymous, nil
	case err == nil:
		err = &wire.UnauthenticatedError{Cause: errMalformedToken}
	case !wire.IsUnauthenticated(err):
		return nil, err
	}
	return nil, g.failed(req, token, err)
}

// identifyIssued verifies the token of an account or a login. It refuses a token that this node does not
// know only after a read round, because another node may have issued or enabled it a moment ago.
func (g *Gate) identifyIssued(ctx context.Context, req *Request, token string) (*access.Caller, error) {
	credential, ok := access.ParseToken(token)
	if !ok {
		return nil, g.failed(req, token, &wire.UnauthenticatedError{Cause: errMalformedToken})
	}
	caller, err := g.current().rules.Authenticate(credential, g.Now())
	if err == nil {
		return caller, nil
	}
	if limited := g.failed(req, token, nil); limited != nil {
		return nil, limited
	}
	if !errors.Is(err, access.ErrExpiredToken) {
		if err := g.catchUp(ctx); err != nil {
			return nil, err
		}
		if caller, err = g.current().rules.Authenticate(credential, g.Now()); err == nil {
			return caller, nil
		}
	}
	return nil, &wire.UnauthenticatedError{Cause: err, Token: credential.ID}
}

// identifyJWT verifies a JWT. An error other than *wire.UnauthenticatedError means that the issuer is unreachable.
func (g *Gate) identifyJWT(ctx context.Context, rs *access.Rules, token string) (*access.Caller, error) {
	caller, err := g.verifyJWT(ctx, rs, token)
	if err == nil || fsm.Definite(err) || ctx.Err() != nil {
		return caller, err
	}
	return nil, &wire.UnauthenticatedError{Cause: err}
}

// errProviderChanged is retryable: a new call is decided with the new subject and groups.
var errProviderChanged = &fsm.Rejection{Code: wire.CodeUnavailable, Message: "the identity provider has changed during the call; try again"}

// reverifyJWT returns an error if the JWT of an open call no longer identifies the same caller.
func (g *Gate) reverifyJWT(ctx context.Context, rs *access.Rules, req *Request) error {
	caller, err := g.identifyJWT(ctx, rs, req.jwt)
	if err == nil && (caller.Subject != req.caller.Subject || !slices.Equal(caller.Groups, req.caller.Groups)) {
		return errProviderChanged
	}
	return err
}

// checkCredential returns an error if the credential of an authenticated caller is no longer valid.
func (g *Gate) checkCredential(req *Request, rs *access.Rules) error {
	c := req.caller
	if c.Token == 0 && c.Expires == 0 || req.outlivesExpiry() {
		return nil
	}
	if err := rs.Check(c, g.timeOf(req)); err != nil {
		return &wire.UnauthenticatedError{Cause: err, Token: c.Token}
	}
	return nil
}

// outlivesExpiry reports whether a call may continue after its credential has expired. A backup or an export
// by the key holder may take longer than a root token lasts.
func (r *Request) outlivesExpiry() bool { return r.isRoot() && r.Op.Stream && !r.Op.Duplex }

// timeOf returns the time by which a caller's credential expires. Issued tokens use cluster time. All other
// credentials come from outside the cluster, and use the wall clock.
func (g *Gate) timeOf(req *Request) int64 {
	if req.caller.Token != 0 {
		return g.Now()
	}
	return time.Now().UnixMilli()
}
