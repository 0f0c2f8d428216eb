package command

import (
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
)

// maxProviderBytes limits all fields of a provider together, including a bundle of certificates.
const maxProviderBytes = 256 << 10

// PutProvider creates or replaces an identity provider. Its client secret is already encrypted.
type PutProvider struct{ Provider access.Provider }

func (c *PutProvider) feature() *Feature {
	if p := &c.Provider; p.SubjectClaim != "" || p.JWKS != "" || p.JWKSURL != "" {
		return FeatureProviderOptions
	}
	return FeatureAccess
}

func (c *PutProvider) auditTarget() string { return Join(c.Provider.Name, " at ", c.Provider.Issuer) }

func (c *PutProvider) fields(f *store.Codec) { ProviderFields(f, &c.Provider) }

func (c *PutProvider) validate() *Rejection {
	p := &c.Provider
	if size := store.Measure(c.fields); size > maxProviderBytes {
		return RejectTooLarge("provider", size, maxProviderBytes)
	}
	rej := FirstRejection(checkAccessName("name", p.Name), CheckName("displayName", p.DisplayName, false), CheckName("issuer", p.Issuer, true),
		CheckName("clientId", p.ClientID, false), checkText("clientSecret", p.ClientSecret), CheckName("redirectUrl", p.RedirectURL, false),
		CheckName("groupsClaim", p.GroupsClaim, false), checkText("ca", p.CA),
		CheckName("subjectClaim", p.SubjectClaim, false), checkText("jwks", p.JWKS), CheckName("jwksUrl", p.JWKSURL, false))
	for _, list := range []struct {
		field   string
		entries []string
	}{{"scopes", p.Scopes}, {"audiences", p.Audiences}, {"algorithms", p.Algorithms}} {
		for _, entry := range list.entries {
			rej = FirstRejection(rej, CheckName(list.field, entry, true))
		}
	}
	return rej
}

// DeleteProvider deletes an identity provider with the logins and bindings of its users and groups.
type DeleteProvider struct{ Name string }

func (c *DeleteProvider) auditTarget() string { return c.Name }

func (c *DeleteProvider) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteProvider) validate() *Rejection { return CheckName("name", c.Name, true) }

// ProviderFields encodes or decodes an identity provider.
func ProviderFields(f *store.Codec, p *access.Provider) {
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
