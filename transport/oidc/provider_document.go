package oidc

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/go-jose/go-jose/v4"

	"github.com/pawlhq/pawl/fsm/access"
)

const (
	// The limits keep a provider small, because every access.Rules contains a copy of it.
	maxSecretBytes = 4 << 10
	maxCABytes     = 64 << 10
	maxJWKSBytes   = 64 << 10
	maxListItems   = 16

	// maxProblems limits the response to a document with many unknown fields.
	maxProblems = 20

	defaultGroupsClaim  = "groups"
	defaultSubjectClaim = "sub"
)

// algorithms lists the accepted signature algorithms. All are asymmetric: with an HMAC, anybody who can
// verify a token can also sign one.
var algorithms = []string{"RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512", "EdDSA"}

var providerName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// Document is a valid provider document.
type Document struct {
	// Provider has all defaults filled in, except for SubjectClaim. Its ClientSecret is empty.
	Provider access.Provider
	// ClientSecret is the secret in plain text, or nil if the document omits it.
	ClientSecret *string
}

// Problem describes one invalid field of a document.
type Problem struct{ Field, Message string }

// field connects a name in the document to a *string, a **string or a *[]string.
type field struct {
	name   string
	target any
}

// ParseDocument reads a provider from JSON. It returns either a Document or at least one Problem. Field
// names may be in snake case or in camel case.
func ParseDocument(source []byte) (*Document, []Problem) {
	d := &Document{}
	if problems := d.decode(source); len(problems) > 0 {
		return nil, problems
	}
	if problems := d.validate(); len(problems) > 0 {
		return nil, problems
	}
	p := &d.Provider
	if len(p.Algorithms) == 0 {
		p.Algorithms = []string{"RS256", "ES256"}
	}
	if p.GroupsClaim == "" {
		p.GroupsClaim = defaultGroupsClaim
	}
	if p.SubjectClaim == defaultSubjectClaim {
		p.SubjectClaim = "" // the default needs no upgrade, and must not count as a change
	}
	switch {
	case p.ClientID == "":
	case len(p.Scopes) == 0:
		p.Scopes = []string{"openid", "profile", "email"}
	case !slices.Contains(p.Scopes, "openid"):
		p.Scopes = slices.Insert(p.Scopes, 0, "openid")
	}
	return d, nil
}

func (d *Document) fields() []field {
	p := &d.Provider
	return []field{
		{"name", &p.Name}, {"display_name", &p.DisplayName}, {"issuer", &p.Issuer},
		{"client_id", &p.ClientID}, {"client_secret", &d.ClientSecret}, {"redirect_url", &p.RedirectURL}, {"scopes", &p.Scopes},
		{"audiences", &p.Audiences}, {"algorithms", &p.Algorithms}, {"groups_claim", &p.GroupsClaim}, {"ca", &p.CA},
		{"subject_claim", &p.SubjectClaim}, {"jwks", &p.JWKS}, {"jwks_url", &p.JWKSURL},
	}
}

func (d *Document) decode(source []byte) (problems []Problem) {
	decoder := json.NewDecoder(bytes.NewReader(source))
	if open, _ := decoder.Token(); open != json.Delim('{') || !json.Valid(source) {
		return []Problem{{Message: "the document must be one object, with the fields name and issuer"}}
	}
	fields, seen := d.fields(), map[string]bool{}
	for decoder.More() && len(problems) < maxProblems {
		key, _ := decoder.Token() // the JSON is valid, so this is a string and a value follows
		name, _ := key.(string)
		var value json.RawMessage
		_ = decoder.Decode(&value)
		i := slices.IndexFunc(fields, func(f field) bool { return foldName(f.name) == foldName(name) })
		if i < 0 {
			problems = append(problems, Problem{clip(name, maxQuoteBytes), unknownField(name, fields)})
			continue
		}
		f := fields[i]
		if seen[f.name] {
			problems = append(problems, Problem{f.name, "appears twice"})
		} else if message := f.set(value); message != "" {
			problems = append(problems, Problem{f.name, message})
		}
		seen[f.name] = true
	}
	return problems
}

// set stores a value, and returns a message if the value has the wrong type or size. The message never
// contains the value, which may be a secret.
func (f field) set(value json.RawMessage) string {
	if f.name == "jwks" && bytes.HasPrefix(value, []byte("{")) { // accept a pasted key set without quotes
		value, _ = json.Marshal(string(value))
	}
	var texts []string
	if list, isList := f.target.(*[]string); isList {
		if json.Unmarshal(value, list) != nil || slices.Contains(*list, "") {
			return "must be a list of non-empty strings"
		}
		texts = *list
	} else {
		texts = make([]string, 1)
		if json.Unmarshal(value, &texts[0]) != nil || json.Unmarshal(value, f.target) != nil {
			return "must be a string; in YAML, put a number in quotes"
		}
	}
	limit := maxNameBytes
	switch f.name {
	case "ca":
		limit = maxCABytes
	case "jwks":
		limit = maxJWKSBytes
	case "client_secret":
		limit = maxSecretBytes
	}
	if len(texts) > maxListItems {
		return fmt.Sprintf("has %d items; at most %d are allowed", len(texts), maxListItems)
	}
	for _, text := range texts {
		if len(text) > limit {
			return fmt.Sprintf("has %d bytes; at most %d are allowed", len(text), limit)
		}
		if f.name != "ca" && f.name != "jwks" && strings.ContainsFunc(text, unicode.IsControl) {
			return "must not contain line breaks or other control characters"
		}
	}
	return ""
}

func (d *Document) validate() (problems []Problem) {
	p := &d.Provider
	require := func(ok bool, name, message string) {
		if !ok {
			problems = append(problems, Problem{name, message})
		}
	}
	require(providerName.MatchString(p.Name), "name", "required; use up to 63 letters, digits, dots, dashes and underscores, starting with a letter or digit")
	issuer, ok := parseSecureURL(p.Issuer)
	require(ok, "issuer", "must be an https:// URL without a query; http:// is allowed only on loopback")
	require(!ok || !strings.HasSuffix(issuer.Path, discoveryPath), "issuer", "must not include "+discoveryPath)
	require(p.ClientID != "" || len(p.Audiences) > 0, "client_id", "set client_id to enable logins, audiences to accept JWTs of workloads, or both")
	if p.ClientID == "" {
		require(d.ClientSecret == nil || *d.ClientSecret == "", "client_secret", "requires client_id")
		require(p.RedirectURL == "", "redirect_url", "requires client_id")
	}
	require(d.ClientSecret == nil || !strings.HasPrefix(*d.ClientSecret, "${"), "client_secret", "must be the secret itself, not a reference; Pawl stores it encrypted")
	if p.RedirectURL != "" {
		u, ok := parseSecureURL(p.RedirectURL)
		require(ok && u.Path == CallbackPath, "redirect_url", "must have the form https://HOST"+CallbackPath+"; http:// is allowed only on loopback")
	}
	for _, scope := range p.Scopes {
		require(!strings.Contains(scope, " "), "scopes", fmt.Sprintf("%q contains a space; list each scope separately", scope))
	}
	for _, a := range p.Algorithms {
		require(slices.Contains(algorithms, a), "algorithms", fmt.Sprintf("%q is not allowed; use %s", a, strings.Join(algorithms, ", ")))
	}
	require(p.CA == "" || x509.NewCertPool().AppendCertsFromPEM([]byte(p.CA)), "ca", "must contain certificates in PEM format, not a file name")
	require(!strings.Contains(p.CA, "PRIVATE KEY"), "ca", "must not contain a private key")
	const workloadsOnly = "cannot be combined with client_id, because logins need discovery"
	if p.JWKS != "" {
		require(p.ClientID == "", "jwks", workloadsOnly)
		require(p.JWKSURL == "", "jwks", "cannot be combined with jwks_url")
		require(isPublicKeySet(p.JWKS), "jwks", `must be a JSON Web Key Set, {"keys": [...]}, with a signing key and with only valid public keys`)
	}
	if p.JWKSURL != "" {
		u, err := url.Parse(p.JWKSURL)
		require(p.ClientID == "", "jwks_url", workloadsOnly)
		require(err == nil && isSecure(u) && u.User == nil, "jwks_url", "must be an https:// URL without credentials; http:// is allowed only on loopback")
	}
	return problems
}

// isPublicKeySet is stricter than parseKeys, because the API returns the stored text.
func isPublicKeySet(text string) bool {
	var set jose.JSONWebKeySet
	signing, _ := parseKeys(strings.NewReader(text))
	return len(signing) > 0 && json.Unmarshal([]byte(text), &set) == nil &&
		!slices.ContainsFunc(set.Keys, func(k jose.JSONWebKey) bool { return !k.IsPublic() })
}

// parseSecureURL parses a URL that passes isSecure and has no credentials, query or fragment.
func parseSecureURL(text string) (*url.URL, bool) {
	u, err := url.Parse(text)
	return u, err == nil && isSecure(u) && u.User == nil && !strings.ContainsAny(text, "?#")
}

// isSecure reports whether requests to a URL are encrypted or stay on the machine.
func isSecure(u *url.URL) bool {
	return u.Scheme == "https" && u.Hostname() != "" || u.Scheme == "http" && isLoopback(u.Hostname())
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

func foldName(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// unknownField suggests the nearest field name, or lists all names if none is near.
func unknownField(name string, fields []field) string {
	name = foldName(clip(name, maxQuoteBytes))
	var names []string
	nearest, least := "", 4
	for _, f := range fields {
		names = append(names, f.name)
		if d := editDistance(name, foldName(f.name)); d < least && d <= len(f.name)/2 {
			nearest, least = f.name, d
		}
	}
	if nearest != "" {
		return "unknown field; did you mean " + nearest + "?"
	}
	return "unknown field; the fields are " + strings.Join(names, ", ")
}

// editDistance returns the Levenshtein distance between two strings.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
