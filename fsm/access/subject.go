package access

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/types"
)

// Subject names a caller or a group of callers: account:NAME, user:PROVIDER/SUB, group:PROVIDER/NAME or
// cert:NAME. The values Root and Anonymous cannot be bound to roles.
type Subject string

const (
	// Root is the holder of the cluster key. It has every permission.
	Root Subject = "root"
	// Anonymous is a caller without a credential.
	Anonymous Subject = "anonymous"
)

// The kinds of subjects.
const (
	KindAccount     = "account"
	KindUser        = "user"
	KindGroup       = "group"
	KindCertificate = "cert"
)

// AccountSubject returns the subject of an account.
func AccountSubject(name string) Subject { return Subject(KindAccount + ":" + name) }

// UserSubject returns the subject of a person or workload that an identity provider has authenticated.
func UserSubject(provider, sub string) Subject { return Subject(KindUser + ":" + provider + "/" + sub) }

// GroupSubject returns the subject of a group of an identity provider.
func GroupSubject(provider, name string) Subject {
	return Subject(KindGroup + ":" + provider + "/" + name)
}

// CertificateSubject returns the subject of a client certificate with a URI or DNS name.
func CertificateSubject(name string) Subject { return Subject(KindCertificate + ":" + name) }

// Kind returns the text before the first colon.
func (s Subject) Kind() string {
	kind, _, _ := strings.Cut(string(s), ":")
	return kind
}

// Account returns the name of the account, if the subject is one.
func (s Subject) Account() (string, bool) { return strings.CutPrefix(string(s), KindAccount+":") }

// Provider returns the name of the identity provider, if the subject is a user or a group.
func (s Subject) Provider() (string, bool) {
	kind, rest, _ := strings.Cut(string(s), ":")
	provider, name, _ := strings.Cut(rest, "/")
	return provider, (kind == KindUser || kind == KindGroup) && provider != "" && name != ""
}

// Bindable reports whether the subject has one of the four forms that a binding accepts.
func (s Subject) Bindable() bool {
	kind, rest, _ := strings.Cut(string(s), ":")
	_, hasProvider := s.Provider()
	return hasProvider || (kind == KindAccount || kind == KindCertificate) && rest != ""
}

// Account is a named identity for a program. Times in this package are Unix milliseconds of cluster time.
type Account struct {
	Name        string
	Description string
	// Disabled makes all tokens of the account invalid without deleting them.
	Disabled bool
	// Tags are labels for Conductor's clients. They have no effect on access.
	Tags                 []Tag
	Created, Updated     int64
	CreatedBy, UpdatedBy Subject
}

// Tag is a label of an account.
type Tag struct{ Key, Value string }

// Binding grants a role to a subject. A subject has at most one binding for each role and namespace.
type Binding struct {
	Namespace types.Namespace
	Subject   Subject
	Role      string
	// Patterns restricts the role to matching names. An empty list means all names.
	Patterns []string
}

// Provider is an OpenID Connect identity provider.
type Provider struct {
	Name        string
	DisplayName string
	Issuer      string
	// ClientID enables interactive logins. ClientSecret is encrypted under SecretName, and is empty for a public client.
	ClientID, ClientSecret string
	// RedirectURL replaces the callback address that a node derives from the request.
	RedirectURL string
	Scopes      []string
	// Audiences enables JWTs as credentials of workloads. A JWT must name one of them.
	Audiences   []string
	Algorithms  []string
	GroupsClaim string
	// SubjectClaim is the claim that names a user. It is empty for the default, sub.
	SubjectClaim string
	// JWKS is a JSON Web Key Set, and JWKSURL is the URL of one. Either of them replaces discovery.
	JWKS, JWKSURL string
	// CA holds PEM certificates to trust for the issuer, instead of those of the system.
	CA               string
	Created, Updated int64
}

// ProviderSecretPrefix starts the name under which a client secret is encrypted. No ordinary secret can have
// such a name, so a workflow definition cannot refer to a client secret.
const ProviderSecretPrefix = "provider/"

// SecretName returns the name under which the client secret is encrypted.
func (p *Provider) SecretName() string { return ProviderSecretPrefix + p.Name }
