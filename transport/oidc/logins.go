package oidc

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
)

const (
	// CallbackPath is the path of the redirect URI that an operator registers at the provider.
	CallbackPath = "/auth/callback"
	// LoginLifetime is the lifetime of the token that a login issues.
	LoginLifetime = 12 * time.Hour

	loginCookie = "__Host-pawl-login"
	// forwardedParameter marks a login that was already sent to the host of redirect_url.
	forwardedParameter = "forwarded"
)

// Logins serves the public login routes. All fields are required, but Keys is nil on a node without a cluster key.
// Each request's context must have a deadline. Callers see the errors of the functions, which should be *Error.
type Logins struct {
	Issuers *Issuers
	Keys    *keyring.Source
	// Rules returns the access rules after a linearizable read.
	Rules func(ctx context.Context) (*access.Rules, error)
	// Decrypt returns the plain text of a client secret.
	Decrypt func(name, encrypted string) (string, error)
	// Authenticate returns nil if a well-formed token is valid.
	Authenticate func(ctx context.Context, token string) error
	// Issue stores a token for LoginLifetime, on behalf of the person whom the request has authenticated.
	Issue func(r *http.Request, token access.Token) error
	// MaxGroups is the number of groups that a stored token can have.
	MaxGroups int
}

// Start serves GET /auth/login/{provider}, and redirects the browser to the provider.
func (l *Logins) Start(w http.ResponseWriter, r *http.Request) {
	to, err := parseDestination(r.URL.Query())
	next := ""
	if err == nil {
		next, err = l.start(w, r, to)
	}
	if err != nil {
		next = to.failureURL(err)
	}
	redirect(w, r, next)
}

func (l *Logins) start(w http.ResponseWriter, r *http.Request, to destination) (next string, _ error) {
	rules, err := l.Rules(r.Context())
	if err != nil {
		return "", err
	}
	i, err := l.issuer(rules, r.PathValue("provider"))
	if err != nil {
		return "", err
	}
	callback, err := callbackURL(r, &i.config)
	if err != nil {
		return "", err
	}
	// The browser returns the cookie only to the host that has set it. A proxy may replace the Host header, so
	// the hosts can still differ after the redirect.
	if query := r.URL.Query(); !strings.EqualFold(callback.Host, r.Host) && !query.Has(forwardedParameter) {
		query.Set(forwardedParameter, "true")
		return (&url.URL{Scheme: callback.Scheme, Host: callback.Host, Path: r.URL.Path, RawQuery: query.Encode()}).String(), nil
	}
	s := &loginState{
		Provider: i.config.Name, Issuer: i.fingerprint(), State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(),
		RedirectURL: callback.String(), Expires: l.Issuers.now().Add(LoginTimeout).UnixMilli(), destination: to,
	}
	if next, err = i.authorizationURL(r.Context(), s); err == nil {
		setCookie(w, loginCookie, s.encrypt(l.Keys.Ring(), cookiePurpose), LoginTimeout)
	}
	return next, err
}

// issuer returns the provider with a name, if it offers logins.
func (l *Logins) issuer(rules *access.Rules, name string) (*issuer, error) {
	for _, i := range l.Issuers.of(rules) {
		if i.config.Name == name && i.config.ClientID != "" && l.Keys.Ring() != nil {
			return i, nil
		}
	}
	return nil, fmt.Errorf("no identity provider named %q offers logins", clip(name, maxQuoteBytes))
}

// callbackURL returns the redirect URI of a login. A caller can forge the Host header, but the provider accepts
// only registered URIs.
func callbackURL(r *http.Request, p *access.Provider) (*url.URL, error) {
	if p.RedirectURL != "" {
		return url.Parse(p.RedirectURL)
	}
	u := &url.URL{Scheme: "https", Host: r.Host, Path: CallbackPath}
	if r.TLS == nil && r.Header.Get("X-Forwarded-Proto") != "https" {
		u.Scheme = "http"
	}
	if !isSecure(u) {
		return nil, fmt.Errorf("a login requires https; if a proxy terminates TLS, set redirect_url in provider %s", p.Name)
	}
	return u, nil
}

// Callback serves GET /auth/callback. It finishes a login of the console, or passes a code to the CLI.
func (l *Logins) Callback(w http.ResponseWriter, r *http.Request) {
	var s *loginState
	cookie, err := r.Cookie(loginCookie)
	if err == nil {
		s, err = decryptState(l.Keys.Ring(), cookiePurpose, cookie.Value, l.Issuers.now())
	}
	// Any site can send a browser here, so a request with another state must not affect the pending login.
	if err != nil || r.URL.Query().Get("state") != s.State {
		redirect(w, r, destination{}.failureURL(errLoginExpired))
		return
	}
	setCookie(w, loginCookie, "", 0)
	next, err := l.callback(w, r, s)
	if err != nil {
		next = s.failureURL(err)
	}
	redirect(w, r, next)
}

func (l *Logins) callback(w http.ResponseWriter, r *http.Request, s *loginState) (next string, _ error) {
	query := r.URL.Query()
	if s.Code, s.ReportedIssuer = query.Get("code"), query.Get("iss"); s.Code == "" {
		reason := strings.TrimSpace(query.Get("error") + " " + query.Get("error_description"))
		return "", fmt.Errorf("provider %s refused the login: %q", s.Provider, clip(reason, maxErrorBytes))
	}
	if s.Port != 0 {
		s.Expires = l.Issuers.now().Add(codeTimeout).UnixMilli()
		return s.cliURL("code", s.encrypt(l.Keys.Ring(), codePurpose)), nil
	}
	token, err := l.finish(r, s)
	if err != nil {
		return "", err
	}
	setCookie(w, SessionCookie, token, LoginLifetime)
	return s.Return, nil
}

// Exchange serves POST /auth/exchange. It takes {"code", "verifier"} from the CLI and returns {"token"}.
func (l *Logins) Exchange(w http.ResponseWriter, r *http.Request) {
	token, err := l.exchange(r)
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, map[string]string{"token": token})
}

func (l *Logins) exchange(r *http.Request) (string, error) {
	var request struct{ Code, Verifier string }
	if err := readJSON(r, &request); err != nil {
		return "", err
	}
	s, err := decryptState(l.Keys.Ring(), codePurpose, request.Code, l.Issuers.now())
	if err != nil {
		return "", errors.New("the code is invalid or has expired; sign in again")
	}
	if oauth2.S256ChallengeFromVerifier(request.Verifier) != s.Challenge {
		return "", errors.New("the code belongs to another login: the verifier does not match")
	}
	return l.finish(r, s)
}

// finish redeems the provider's code and issues a token. It is the only step of a login that appends an entry.
func (l *Logins) finish(r *http.Request, s *loginState) (string, error) {
	rules, err := l.Rules(r.Context())
	if err != nil {
		return "", err
	}
	i, err := l.issuer(rules, s.Provider)
	switch {
	case err != nil:
		return "", err
	case !bytes.Equal(i.fingerprint(), s.Issuer):
		return "", fmt.Errorf("provider %s was changed during the login; sign in again", s.Provider)
	case s.ReportedIssuer != "" && s.ReportedIssuer != i.config.Issuer: // RFC 9207
		return "", fmt.Errorf("the response came from another issuer than that of provider %s", s.Provider)
	}
	secret := ""
	if i.config.ClientSecret != "" {
		if secret, err = l.Decrypt(i.config.SecretName(), i.config.ClientSecret); err != nil {
			return "", err
		}
	}
	person, err := i.redeem(r.Context(), s, secret)
	if err != nil {
		return "", err
	}
	groups, err := l.groupsToStore(rules, person)
	if err != nil {
		return "", err
	}
	var random [access.TokenRandomBytes]byte
	_, _ = rand.Read(random[:]) // it never fails
	token, credential := access.NewToken(random)
	return token, l.Issue(r, access.Token{Credential: credential, Subject: person.Subject, Groups: groups, Description: person.Name})
}

// groupsToStore returns all groups of a person if they fit in a token, and otherwise those with bindings. In
// the enforced mode it refuses a person without a binding in any namespace, because a provider may authenticate strangers.
func (l *Logins) groupsToStore(rules *access.Rules, person *identity) ([]access.Subject, error) {
	hasBinding, inDefault := boundSubjects(rules.EachNamespace()...), boundSubjects(rules)
	bound := slices.DeleteFunc(slices.Clone(person.Groups), func(g access.Subject) bool { return !hasBinding[g] })
	switch {
	case rules.Enforced && len(bound) == 0 && !hasBinding[person.Subject]:
		if hasBinding[person.byEmail] {
			return nil, forbidden(`%s has no role; the grant to %s applies only if the provider has "subject_claim: email"`, person.Subject, person.byEmail)
		}
		return nil, forbidden("%s has no role; ask an administrator to grant one to this user or to one of its groups (%s)", person.Subject, person.listGroups())
	case len(person.Groups) <= l.MaxGroups:
		return person.Groups, nil
	case len(bound) <= l.MaxGroups:
		return bound, nil
	}
	// Grants in other namespaces must not lock a person out of the default one.
	ofDefault := slices.DeleteFunc(slices.Clone(bound), func(g access.Subject) bool { return !inDefault[g] })
	if len(ofDefault) > l.MaxGroups || len(ofDefault) == 0 && !inDefault[person.Subject] {
		return nil, forbidden("%s is in %d groups that have roles; at most %d are allowed", person.Subject, len(bound), l.MaxGroups)
	}
	others := slices.DeleteFunc(bound, func(g access.Subject) bool { return inDefault[g] })
	return slices.Concat(ofDefault, others)[:l.MaxGroups], nil
}

// boundSubjects returns the subjects that have a binding in one of the namespaces.
func boundSubjects(namespaces ...*access.Rules) map[access.Subject]bool {
	bound := map[access.Subject]bool{}
	for _, rules := range namespaces {
		for _, b := range rules.Bindings {
			bound[b.Subject] = true
		}
	}
	return bound
}

func (p *identity) listGroups() string {
	const shown = 5
	groups := p.Groups
	if len(groups) == 0 {
		return p.noGroups
	}
	var names []string
	for _, g := range groups[:min(len(groups), shown)] {
		names = append(names, string(g))
	}
	if len(groups) > shown {
		names = append(names, fmt.Sprintf("and %d more", len(groups)-shown))
	}
	return strings.Join(names, ", ")
}
