package service

import (
	"context"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/oidc"
)

// discoveryTimeout limits the check of a new provider, so that the response arrives within wire.DefaultDeadline.
const discoveryTimeout = 5 * time.Second

// providers serves ProviderService.
type providers struct{ node *node.Node }

// Put creates or replaces a provider. Its client secret is encrypted before it is proposed.
func (x *providers) Put(ctx context.Context, req *apiv1.PutProviderRequest) (*apiv1.PutProviderResponse, error) {
	d, err := parseProvider(req.Source)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	rules, err := x.node.Gate.Rules(ctx)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	p := d.Provider
	old, replaces := rules.Provider(p.Name)
	if p.ClientSecret, err = x.encryptedSecret(d, &old); err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.PutProvider{Provider: p})
	if err != nil {
		return nil, err
	}
	stored, _ := x.node.Gate.CurrentRules(ctx).Provider(p.Name)
	p.Created, p.Updated = stored.Created, stored.Updated
	check, cancel := context.WithTimeout(ctx, wire.PollTimeout(ctx, int32(discoveryTimeout.Milliseconds())))
	defer cancel()
	warnings := x.node.Issuers.Check(check, p)
	if replaces && old.Issuer != p.Issuer {
		warnings = append(warnings, "the issuer has changed: all logins of this provider are revoked, and its bindings now apply to the users and groups of the new issuer")
	}
	if replaces && old.SubjectClaim != p.SubjectClaim {
		warnings = append(warnings, "subject_claim has changed: all logins of this provider are revoked, and its user bindings now match the new claim")
	}
	// Each node verifies JWTs with its own copy of the provider.
	if pending := AwaitMembers(ctx, x.node, out.Position.Index); len(pending) > 0 {
		warnings = append(warnings, "these nodes have not applied the change yet: "+strings.Join(pending, ", "))
	}
	return &apiv1.PutProviderResponse{Provider: providerMessage(&p), Warnings: warnings, Position: out.Position.String()}, nil
}

func parseProvider(source string) (*oidc.Document, error) {
	raw, err := sourceOf(source)
	if err != nil {
		return nil, err
	}
	d, problems := oidc.ParseDocument(raw)
	if d != nil {
		return d, nil
	}
	rejection := &fsm.Rejection{Code: fsm.InvalidDefinition, Message: "the provider is invalid"}
	for _, p := range problems {
		rejection.Problems = append(rejection.Problems, fsm.Problem{Path: p.Field, Message: p.Message})
	}
	return nil, rejection
}

// encryptedSecret returns the client secret to store. A document without one keeps the old secret, but only for
// the same issuer and client. Otherwise a new issuer could be used to read the secret.
func (x *providers) encryptedSecret(d *oidc.Document, old *access.Provider) (encrypted string, err error) {
	p, secret := &d.Provider, ""
	switch {
	case d.ClientSecret != nil:
		secret = *d.ClientSecret
	case old.ClientSecret == "" || p.ClientID == "":
	case old.Issuer != p.Issuer || old.ClientID != p.ClientID:
		return "", wire.BadField("client_secret", `required when issuer or client_id changes; use "" for a public client`)
	default: // The secret is encrypted again, so that this change cannot undo a concurrent key rotation.
		secret, err = x.node.Deps.Secrets.Open(p.SecretName(), old.ClientSecret)
	}
	if err == nil && secret != "" {
		encrypted, err = x.node.Deps.Secrets.Seal(p.SecretName(), secret)
	}
	if err != nil {
		return "", &fsm.Rejection{Code: fsm.Conflict, Message: err.Error()}
	}
	return encrypted, nil
}

// List returns all providers without their client secrets.
func (x *providers) List(ctx context.Context, _ *apiv1.ListProvidersRequest) (*apiv1.ListProvidersResponse, error) {
	rules, err := x.node.Gate.Rules(ctx)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	resp := &apiv1.ListProvidersResponse{}
	for i := range rules.Providers {
		resp.Providers = append(resp.Providers, providerMessage(&rules.Providers[i]))
	}
	return resp, nil
}

// Delete deletes a provider with the logins and bindings of its users and groups.
func (x *providers) Delete(ctx context.Context, req *apiv1.DeleteProviderRequest) (*apiv1.AccessChangeResponse, error) {
	return reduceAccess(ctx, x.node, req.RequestId, &fsm.DeleteProvider{Name: req.Name})
}

// emailWarnings reports a binding to an email address that logins are unlikely to match. It is not an error,
// because some providers use an address as sub.
func emailWarnings(rules *access.Rules, subject access.Subject) []string {
	name, _ := subject.Provider()
	p, _ := rules.Provider(name)
	address, isUser := strings.CutPrefix(string(subject), string(access.UserSubject(name, "")))
	switch {
	case !isUser || !strings.Contains(address, "@"):
	case p.SubjectClaim == oidc.EmailClaim && address != oidc.NormalizeEmail(address):
		return []string{"this binding will never match; write the address in lower case"}
	case p.SubjectClaim != oidc.EmailClaim && p.ClientID != "":
		return []string{"provider " + name + ` does not identify users by email address; set "subject_claim: email", or this binding may never match`}
	}
	return nil
}

func providerMessage(p *access.Provider) *apiv1.Provider {
	return &apiv1.Provider{
		Name: p.Name, DisplayName: p.DisplayName, Issuer: p.Issuer, ClientId: p.ClientID, HasClientSecret: p.ClientSecret != "",
		RedirectUrl: p.RedirectURL, Scopes: p.Scopes, Audiences: p.Audiences, Algorithms: p.Algorithms, GroupsClaim: p.GroupsClaim, Ca: p.CA,
		SubjectClaim: p.SubjectClaim, Jwks: p.JWKS, JwksUrl: p.JWKSURL,
		Created: wire.Timestamp(fsm.Millis(p.Created)), Updated: wire.Timestamp(fsm.Millis(p.Updated)),
	}
}
