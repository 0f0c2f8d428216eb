package service

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// DefaultTokenLifetime applies when a request sets no lifetime.
const DefaultTokenLifetime = 365 * 24 * time.Hour

// PutAccount creates or replaces an account. It keeps the tags, which only Conductor's API manages.
func (x *accessService) PutAccount(ctx context.Context, req *apiv1.PutAccountRequest) (*apiv1.PutAccountResponse, error) {
	before, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	old, _ := before.Account(req.Name)
	account := access.Account{Name: req.Name, Description: req.Description, Disabled: req.Disabled, Tags: old.Tags}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.PutAccount{
		Account: account, CreateOnly: req.CreateOnly, UpdateOnly: req.UpdateOnly, Roles: req.Roles, Patterns: req.Patterns,
	})
	if err != nil {
		return nil, err
	}
	resp := &apiv1.PutAccountResponse{Position: out.Position.String()}
	if replacesPatterns := !req.CreateOnly && len(req.Patterns) > 0; req.Disabled || replacesPatterns {
		resp.PendingNodes = AwaitMembers(ctx, x.node, out.Position.Index)
	} else {
		awaitOwnNode(ctx, x.node, out.Position.Index)
	}
	after := x.node.Gate.CurrentRules(ctx)
	if stored, ok := after.Account(req.Name); ok { // another caller may already have deleted it
		account = stored
	}
	resp.Account = accountMessages(after, account)[0]
	return resp, nil
}

// ListAccounts returns all accounts.
func (x *accessService) ListAccounts(ctx context.Context, _ *apiv1.ListAccountsRequest) (*apiv1.ListAccountsResponse, error) {
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	return &apiv1.ListAccountsResponse{Accounts: accountMessages(rs, rs.Accounts...)}, nil
}

// DeleteAccount deletes an account with its tokens and bindings.
func (x *accessService) DeleteAccount(ctx context.Context, req *apiv1.DeleteAccountRequest) (*apiv1.AccessChangeResponse, error) {
	return reduceAccess(ctx, x.node, req.RequestId, &fsm.DeleteAccount{Name: req.Name})
}

// accountMessages converts accounts, and adds their bindings and token counts from the access rules.
func accountMessages(rs *access.Rules, accounts ...access.Account) []*apiv1.Account {
	list := make([]*apiv1.Account, len(accounts))
	bySubject := make(map[access.Subject]*apiv1.Account, len(accounts))
	for i, a := range accounts {
		list[i] = &apiv1.Account{
			Name: a.Name, Description: wire.ValidText(a.Description), Disabled: a.Disabled,
			Created: wire.Timestamp(fsm.Millis(a.Created)), Updated: wire.Timestamp(fsm.Millis(a.Updated)), CreatedBy: wire.ValidText(string(a.CreatedBy)),
		}
		bySubject[access.AccountSubject(a.Name)] = list[i]
	}
	for _, b := range rs.Bindings {
		if m := bySubject[b.Subject]; m != nil {
			m.Bindings = append(m.Bindings, bindingMessage(b, rs.Namespace.Name))
		}
	}
	for i := range rs.Tokens {
		if m := bySubject[rs.Tokens[i].Subject]; m != nil {
			m.TokenCount++
		}
	}
	return list
}

// IssueToken creates a token. Only the hash of its secret is proposed.
func (x *accessService) IssueToken(ctx context.Context, req *apiv1.IssueTokenRequest) (*apiv1.IssueTokenResponse, error) {
	lifetime := fsm.Millis(cmp.Or(seconds(req.TtlSeconds), DefaultTokenLifetime).Milliseconds())
	switch {
	case req.Account == "":
		return nil, wire.ChangeError(wire.BadField("account", "required"))
	case req.NoExpiry && req.TtlSeconds != 0:
		return nil, wire.ChangeError(wire.BadField("ttlSeconds", "cannot be combined with noExpiry"))
	case lifetime < 0 || lifetime > fsm.MaxTokenLifetime:
		return nil, wire.ChangeError(wire.BadField("ttlSeconds", "must be between 1 second and 100 years, or 0 for 365 days"))
	case req.NoExpiry:
		lifetime = 0
	}
	var random [access.TokenRandomBytes]byte
	_, _ = rand.Read(random[:]) // it never fails
	text, credential := access.NewToken(random)
	token := access.Token{Credential: credential, Subject: access.AccountSubject(req.Account), Description: req.Description}
	out, err := x.node.Change(ctx, "", &fsm.IssueToken{Token: token, LifetimeMillis: lifetime})
	if err != nil {
		return nil, err
	}
	// The response has the only copy of the secret, so a node that lags estimates the times instead of failing.
	awaitOwnNode(ctx, x.node, out.Position.Index)
	if stored, ok := x.node.Gate.CurrentRules(ctx).Token(token.ID); ok {
		token = stored
	} else if token.Created, token.CreatedBy = x.node.Gate.Now(), gate.CallerOf(ctx).Subject; lifetime != 0 {
		token.Expires = token.Created + int64(lifetime)
	}
	_, secret, _ := access.SplitToken(text)
	return &apiv1.IssueTokenResponse{Secret: text, ConductorSecret: secret, Token: tokenMessage(&token, token.Created), Position: out.Position.String()}, nil
}

// ListTokens returns tokens and logins, newest first.
func (x *accessService) ListTokens(ctx context.Context, req *apiv1.ListTokensRequest) (*apiv1.ListTokensResponse, error) {
	namespace := gate.NamespaceNameOf(ctx)
	if err := checkSubjectFilter(req.Subject); err != nil {
		return nil, wire.ReadError(err)
	}
	subject := access.Subject(req.Subject).Absolute(namespace).Relative(namespace)
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	resp, now := &apiv1.ListTokensResponse{Warning: describeTokenOwner(access.Subject(req.Subject), namespace)}, x.node.Gate.Now()
	for i := range rs.Tokens {
		if t := &rs.Tokens[i]; req.Subject == "" || t.Subject == subject {
			resp.Tokens = append(resp.Tokens, tokenMessage(t, now))
		}
	}
	slices.SortStableFunc(resp.Tokens, func(a, b *apiv1.Token) int { return b.Created.AsTime().Compare(a.Created.AsTime()) })
	return resp, nil
}

// RevokeToken deletes one token, or all tokens of a subject.
func (x *accessService) RevokeToken(ctx context.Context, req *apiv1.RevokeTokenRequest) (*apiv1.AccessChangeResponse, error) {
	id, ok := access.ParseTokenID(req.Id)
	switch {
	case (req.Id == "") == (req.Subject == ""):
		return nil, wire.ChangeError(wire.BadField("id", "exactly one of id and subject is required"))
	case req.Id != "" && !ok: // The value is not quoted, because it may be a whole token.
		return nil, wire.ChangeError(wire.BadField("id", "must be the 16 hexadecimal digits that follow "+access.TokenPrefix+" in the token"))
	}
	if namespace := gate.NamespaceNameOf(ctx); namespace != fsm.DefaultNamespaceName { // The default namespace can revoke any token.
		if problem := describeTokenOwner(access.Subject(req.Subject), namespace); problem != "" {
			return nil, wire.ChangeError(&fsm.Rejection{Code: fsm.NotFound, Message: problem})
		}
	}
	return reduceAccess(ctx, x.node, req.RequestId, &fsm.RevokeTokens{ID: id, Subject: access.Subject(req.Subject)})
}

// describeTokenOwner returns "" unless another namespace manages the tokens of a subject. An empty result alone would
// wrongly suggest that the subject has no access.
func describeTokenOwner(subject access.Subject, namespace string) string {
	owner := subject.Absolute(namespace).AccountNamespace()
	if kind := subject.Kind(); owner == namespace || kind != access.KindUser && kind != access.KindAccount {
		return ""
	}
	problem := "the tokens of " + string(subject) + " belong to the namespace " + owner + ", and can be listed or revoked only there"
	if subject.Kind() == access.KindUser {
		problem = "the logins of " + string(subject) + " are valid in all namespaces, and can be listed or revoked only in the namespace default"
	}
	if owner == fsm.DefaultNamespaceName {
		problem += "; to end its access to " + namespace + " now, remove its roles there with `pawl ungrant ROLE SUBJECT`, and check those of its groups"
	}
	return wire.ValidText(problem)
}

// tokenMessage describes a token at a time. It omits the hash.
func tokenMessage(t *access.Token, now int64) *apiv1.Token {
	return &apiv1.Token{
		Id: t.ID.String(), Subject: wire.ValidText(string(t.Subject)), Description: wire.ValidText(t.Description), Groups: ConvertTexts[string](t.Groups),
		Disabled: t.Disabled, Created: wire.Timestamp(fsm.Millis(t.Created)), CreatedBy: wire.ValidText(string(t.CreatedBy)),
		Expires: wire.Timestamp(fsm.Millis(t.Expires)), Expired: t.Expires != 0 && now >= t.Expires,
	}
}

const (
	// expiryNotice is how long before its expiry a token causes a warning.
	expiryNotice = 30 * 24 * time.Hour
	// shortLifetime is the longest lifetime of a token that is meant to expire, and so causes no warning.
	shortLifetime = 24 * time.Hour
	// maxExpiryWarnings limits the tokens that a status response names.
	maxExpiryWarnings = 10
)

// expiringTokens returns the usable tokens of accounts that expire within expiryNotice.
func expiringTokens(rs *access.Rules, now int64) (tokens []access.Token) {
	for i := range rs.Tokens {
		t := &rs.Tokens[i]
		longLived := !t.IsLogin() && t.Expires-t.Created > shortLifetime.Milliseconds()
		if longLived && t.Expires-now <= expiryNotice.Milliseconds() && rs.Check(&access.Caller{Token: t.ID, Expires: t.Expires}, now) == nil {
			tokens = append(tokens, *t)
		}
	}
	return tokens
}

// expiryWarnings describes the tokens of some namespaces that expire soon, with absolute subjects.
func expiryWarnings(now int64, namespaces ...*access.Rules) (warnings []string) {
	var tokens []access.Token
	for _, rs := range namespaces {
		for _, t := range expiringTokens(rs, now) {
			t.Subject = t.Subject.Absolute(rs.Namespace.Name)
			tokens = append(tokens, t)
		}
	}
	slices.SortStableFunc(tokens, func(a, b access.Token) int { return cmp.Compare(a.Expires, b.Expires) })
	for _, t := range tokens[:min(len(tokens), maxExpiryWarnings)] {
		warnings = append(warnings, fmt.Sprintf("token %s of %s expires at %s", t.ID, t.Subject, time.UnixMilli(t.Expires).UTC().Format(time.RFC3339)))
	}
	if len(tokens) > maxExpiryWarnings {
		warnings = append(warnings, fmt.Sprintf("tokens that expire within 30 days: %d in total", len(tokens)))
	}
	return warnings
}

// AccessMetrics returns the number of tokens that expire soon, and the backlog of the audit sink.
func AccessMetrics(ctx context.Context, n *node.Node) (samples []meter.Sample) {
	rs := n.Gate.CurrentRules(ctx)
	for _, x := range rs.Namespaces {
		expiring := meter.TokensExpiring.Is(float64(len(expiringTokens(rs.In(x.Number), n.Gate.Now()))))
		samples = append(samples, meter.InNamespace(x.Name, []meter.Sample{expiring})...)
	}
	v, _ := n.Gate.Stale(ctx)
	for _, chain := range access.Chains() {
		backlog := uint64(0)
		if c := v.AuditChain(chain); v.AuditSink() != "" {
			backlog = c.Last - c.Delivered
		}
		samples = append(samples, meter.AuditBacklog.Is(float64(backlog), chain.String()))
	}
	return samples
}
