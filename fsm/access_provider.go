package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
)

// Limits of identity providers.
const (
	// MaxProviders limits the identity providers of a cluster.
	MaxProviders = 20
	// maxProviderBytes limits all fields of a provider together, including a bundle of certificates.
	maxProviderBytes = 256 << 10
)

// providerOptions adds the subject claim and the configured signing keys to providers.
const providerOptions = Version14

// PutProvider creates or replaces an identity provider. Its client secret is already encrypted.
type PutProvider struct{ Provider access.Provider }

// DeleteProvider deletes an identity provider with the logins and bindings of its users and groups.
type DeleteProvider struct{ Name string }

// ReencryptSecret replaces the stored form of a secret or of a provider's client secret after a key rotation.
// It does nothing unless the stored form is still Old, so it cannot undo a concurrent change.
type ReencryptSecret struct{ Name, Old, New string }

func providerFields(f *store.Codec, p *access.Provider) {
	store.Str(f, 1, &p.Name)
	store.Str(f, 2, &p.DisplayName)
	store.Str(f, 3, &p.Issuer)
	store.Str(f, 4, &p.ClientID)
	store.Str(f, 5, &p.ClientSecret)
	store.Str(f, 6, &p.RedirectURL)
	store.Each(f, 7, &p.Scopes, store.Str)
	store.Each(f, 8, &p.Audiences, store.Str)
	store.Each(f, 9, &p.Algorithms, store.Str)
	store.Str(f, 10, &p.GroupsClaim)
	store.Str(f, 11, &p.CA)
	store.Signed(f, 12, &p.Created)
	store.Signed(f, 13, &p.Updated)
	store.Str(f, 14, &p.SubjectClaim)
	store.Str(f, 15, &p.JWKS)
	store.Str(f, 16, &p.JWKSURL)
}

func providerRowFields(f *store.Codec, name *string, p *access.Provider) {
	if providerFields(f, p); f.Reading() {
		*name = p.Name
	}
}

func (c *PutProvider) auditTarget() string { return join(c.Provider.Name, " at ", c.Provider.Issuer) }

func (c *PutProvider) fields(f *store.Codec) { providerFields(f, &c.Provider) }

func (c *PutProvider) feature() *Feature {
	if p := &c.Provider; p.SubjectClaim != "" || p.JWKS != "" || p.JWKSURL != "" {
		return featureProviderOptions
	}
	return featureAccess
}

func (c *DeleteProvider) auditTarget() string { return c.Name }

func (c *DeleteProvider) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *ReencryptSecret) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Str(f, 2, &c.Old)
	store.Str(f, 3, &c.New)
}

func (c *DeleteProvider) validate() *Rejection { return checkName("name", c.Name, true) }

func (c *PutProvider) validate() *Rejection {
	p := &c.Provider
	if size := store.Measure(c.fields); size > maxProviderBytes {
		return tooLarge("provider", size, maxProviderBytes)
	}
	rej := first(checkAccessName("name", p.Name), checkName("displayName", p.DisplayName, false), checkName("issuer", p.Issuer, true),
		checkName("clientId", p.ClientID, false), checkText("clientSecret", p.ClientSecret), checkName("redirectUrl", p.RedirectURL, false),
		checkName("groupsClaim", p.GroupsClaim, false), checkText("ca", p.CA),
		checkName("subjectClaim", p.SubjectClaim, false), checkText("jwks", p.JWKS), checkName("jwksUrl", p.JWKSURL, false))
	for _, list := range []struct {
		field   string
		entries []string
	}{{"scopes", p.Scopes}, {"audiences", p.Audiences}, {"algorithms", p.Algorithms}} {
		for _, entry := range list.entries {
			rej = first(rej, checkName(list.field, entry, true))
		}
	}
	return rej
}

func (c *ReencryptSecret) validate() *Rejection {
	if c.New == "" || len(c.New) > maxSealed {
		return badField("new", "must have 1 to ", itoa(maxSealed), " bytes")
	}
	return first(checkName("name", c.Name, true), checkText("new", c.New))
}

func noProvider(name string) *Rejection {
	return notFound("identity provider ", quote(name), " not found")
}

func (s *State) doPutProvider(c *PutProvider) (Result, *Rejection) {
	if rej := s.needsKey(); rej != nil {
		return Result{}, rej
	}
	if selectedFeature(c) == featureProviderOptions && !s.since(providerOptions) {
		return Result{}, featureProviderOptions.Unavailable()
	}
	p := c.Provider
	old, known := s.providers.Get(p.Name)
	switch {
	case !known && s.providers.Len() >= MaxProviders:
		return Result{}, crowded(MaxProviders, "identity providers")
	case !known:
		old.Created = int64(s.now)
	case old.Issuer != p.Issuer, old.SubjectClaim != p.SubjectClaim: // the subjects of existing logins may now name other people
		dropWhere(s, s.apiTokens.Rows, func(t *access.Token) bool { return belongsTo(t.Subject, p.Name) })
	}
	p.Scopes, p.Audiences, p.Algorithms = slices.Clone(p.Scopes), slices.Clone(p.Audiences), slices.Clone(p.Algorithms)
	// Nodes key their caches by Updated, so it must increase even within one millisecond.
	p.Created, p.Updated = old.Created, max(int64(s.now), old.Updated+1)
	s.providers.Put(p.Name, p)
	return s.rulesChanged()
}

func belongsTo(x access.Subject, provider string) bool {
	name, ok := x.Provider()
	return ok && name == provider
}

func (s *State) doDeleteProvider(c *DeleteProvider) (Result, *Rejection) {
	if !s.providers.Drop(c.Name) {
		return Result{}, noProvider(c.Name)
	}
	s.dropSubjects(func(x access.Subject) bool { return belongsTo(x, c.Name) })
	return s.rulesChanged()
}

func (s *State) doReencryptSecret(c *ReencryptSecret) (Result, *Rejection) {
	if !s.since(AccessControl) {
		return Result{}, reject(Conflict, "secrets cannot be encrypted again until all nodes are upgraded")
	}
	if name, ok := strings.CutPrefix(c.Name, access.ProviderSecretPrefix); ok {
		p, known := s.providers.Get(name)
		if !known || p.ClientSecret != c.Old {
			return Result{Ignored: true}, nil
		}
		p.ClientSecret = c.New
		s.providers.Put(name, p)
		return s.tokensChanged()
	}
	x, known := s.secrets.Get(c.Name)
	if !known || x.value != c.Old {
		return Result{Ignored: !s.reencryptInternal(c)}, nil
	}
	x.value = c.New
	s.secrets.Put(c.Name, x)
	return Result{}, nil
}
