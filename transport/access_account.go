package transport

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// defaultTokenLifetime applies when a request sets no lifetime.
const defaultTokenLifetime = 365 * 24 * time.Hour

// PutAccount creates or replaces an account. It keeps the tags, which only Conductor's API manages.
func (x *accessService) PutAccount(ctx context.Context, req *apiv1.PutAccountRequest) (*apiv1.PutAccountResponse, error) {
	before, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	old, _ := before.Account(req.Name)
	account := access.Account{Name: req.Name, Description: req.Description, Disabled: req.Disabled, Tags: old.Tags}
	out, err := x.s.change(ctx, req.RequestId, &fsm.PutAccount{
		Account: account, CreateOnly: req.CreateOnly, UpdateOnly: req.UpdateOnly, Roles: req.Roles, Patterns: req.Patterns,
	})
	if err != nil {
		return nil, err
	}
	resp := &apiv1.PutAccountResponse{Position: out.Position.String()}
	if replacesPatterns := !req.CreateOnly && len(req.Patterns) > 0; req.Disabled || replacesPatterns {
		resp.PendingNodes = x.s.awaitMembers(ctx, out.Position.Index)
	} else {
		x.s.awaitOwnNode(ctx, out.Position.Index)
	}
	after := x.s.gate.currentRules()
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
	return x.s.reduceAccess(ctx, req.RequestId, &fsm.DeleteAccount{Name: req.Name})
}

// accountMessages converts accounts, and adds their bindings and token counts from the access rules.
func accountMessages(rs *access.Rules, accounts ...access.Account) []*apiv1.Account {
	list := make([]*apiv1.Account, len(accounts))
	bySubject := make(map[access.Subject]*apiv1.Account, len(accounts))
	for i, a := range accounts {
		list[i] = &apiv1.Account{
			Name: a.Name, Description: validText(a.Description), Disabled: a.Disabled,
			Created: instant(fsm.Millis(a.Created)), Updated: instant(fsm.Millis(a.Updated)), CreatedBy: validText(string(a.CreatedBy)),
		}
		bySubject[access.AccountSubject(a.Name)] = list[i]
	}
	for _, b := range rs.Bindings {
		if m := bySubject[b.Subject]; m != nil {
			m.Bindings = append(m.Bindings, bindingMessage(b))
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
	lifetime := fsm.Millis(cmp.Or(seconds(req.TtlSeconds), defaultTokenLifetime).Milliseconds())
	switch {
	case req.Account == "":
		return nil, changeError(badField("account", "required"))
	case req.NoExpiry && req.TtlSeconds != 0:
		return nil, changeError(badField("ttlSeconds", "cannot be combined with noExpiry"))
	case lifetime < 0 || lifetime > fsm.MaxTokenLifetime:
		return nil, changeError(badField("ttlSeconds", "must be between 1 second and 100 years, or 0 for 365 days"))
	case req.NoExpiry:
		lifetime = 0
	}
	var random [access.TokenRandomBytes]byte
	_, _ = rand.Read(random[:]) // it never fails
	text, credential := access.NewToken(random)
	token := access.Token{Credential: credential, Subject: access.AccountSubject(req.Account), Description: req.Description}
	out, err := x.s.change(ctx, "", &fsm.IssueToken{Token: token, LifetimeMillis: lifetime})
	if err != nil {
		return nil, err
	}
	// The response has the only copy of the secret, so a node that lags estimates the times instead of failing.
	x.s.awaitOwnNode(ctx, out.Position.Index)
	if stored, ok := x.s.gate.currentRules().Token(token.ID); ok {
		token = stored
	} else if token.Created, token.CreatedBy = x.s.gate.now(), callerOf(ctx).Subject; lifetime != 0 {
		token.Expires = token.Created + int64(lifetime)
	}
	_, secret, _ := access.SplitToken(text)
	return &apiv1.IssueTokenResponse{Secret: text, ConductorSecret: secret, Token: tokenMessage(&token, token.Created), Position: out.Position.String()}, nil
}

// ListTokens returns tokens and logins, newest first.
func (x *accessService) ListTokens(ctx context.Context, req *apiv1.ListTokensRequest) (*apiv1.ListTokensResponse, error) {
	if err := checkSubjectFilter(req.Subject); err != nil {
		return nil, readError(err)
	}
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	resp, now := &apiv1.ListTokensResponse{}, x.s.gate.now()
	for i := range rs.Tokens {
		if t := &rs.Tokens[i]; req.Subject == "" || t.Subject == access.Subject(req.Subject) {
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
		return nil, changeError(badField("id", "exactly one of id and subject is required"))
	case req.Id != "" && !ok: // The value is not quoted, because it may be a whole token.
		return nil, changeError(badField("id", "must be the 16 hexadecimal digits that follow "+access.TokenPrefix+" in the token"))
	}
	return x.s.reduceAccess(ctx, req.RequestId, &fsm.RevokeTokens{ID: id, Subject: access.Subject(req.Subject)})
}

// tokenMessage describes a token at a time. It omits the hash.
func tokenMessage(t *access.Token, now int64) *apiv1.Token {
	return &apiv1.Token{
		Id: t.ID.String(), Subject: validText(string(t.Subject)), Description: validText(t.Description), Groups: convertTexts[string](t.Groups),
		Disabled: t.Disabled, Created: instant(fsm.Millis(t.Created)), CreatedBy: validText(string(t.CreatedBy)),
		Expires: instant(fsm.Millis(t.Expires)), Expired: t.Expires != 0 && now >= t.Expires,
	}
}
