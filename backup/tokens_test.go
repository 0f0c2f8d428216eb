package backup

import (
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

func TestRestoreDeletesLoginsAndOptionallyAllTokens(t *testing.T) {
	for revoke, want := range map[bool][]access.Subject{false: {"account:a"}, true: nil} {
		s := fsm.NewMachine(0)
		var commands []*fsm.Command
		for _, body := range []fsm.Body{
			&fsm.RequireKey{Enforce: true}, &fsm.PutAccount{Account: access.Account{Name: "a"}, Roles: []string{"admin"}},
			&fsm.PutProvider{Provider: access.Provider{Name: "sso", Issuer: "https://issuer.test"}},
			&fsm.IssueToken{Token: access.Token{Credential: access.Credential{ID: 1}, Subject: "account:a"}},
			&fsm.IssueToken{Token: access.Token{Credential: access.Credential{ID: 2}, Subject: "user:sso/ann"}, LifetimeMillis: 1000},
		} {
			commands = append(commands, &fsm.Command{Body: body})
		}
		s.Apply(1, &fsm.Entry{Commands: commands})
		b := &Backup{Info: Info{Index: 1}, RevokeTokens: revoke, state: s}
		if got := b.AccountTokens(); got != 1 {
			t.Errorf("got %d account tokens, want 1", got)
		}
		if err := b.detach(); err != nil {
			t.Fatal(err)
		}
		p := s.View().AccessRules()
		var got []access.Subject
		for _, token := range p.Tokens {
			got = append(got, token.Subject)
		}
		if !slices.Equal(got, want) || !p.Enforced || len(p.Bindings) != 1 {
			t.Errorf("RevokeTokens %v: got the tokens of %v, the mode enforced %v and %d bindings; want %v, true and 1", revoke, got, p.Enforced, len(p.Bindings), want)
		}
	}
}

func TestRestoreCountsAndRevokesTheTokensOfEveryNamespace(t *testing.T) {
	s := fsm.NewMachine(0)
	s.Apply(1, &fsm.Entry{Commands: []*fsm.Command{
		{Body: &fsm.RaiseVersion{To: fsm.Newest, ValueSecret: make([]byte, fsm.ValueSecretSize)}}, {Body: &fsm.RequireKey{Enforce: true}},
		{Body: &fsm.CreateNamespace{Settings: access.NamespaceSettings{Name: "billing"}}},
	}})
	billing := s.View().AccessRules().Named("billing").Namespace.Number
	s.Apply(2, &fsm.Entry{Commands: []*fsm.Command{
		fsm.NewCommand(billing, &fsm.PutAccount{Account: access.Account{Name: "a"}}),
		fsm.NewCommand(billing, &fsm.IssueToken{Token: access.Token{Credential: access.Credential{ID: 1}, Subject: "account:a"}}),
	}})
	b := &Backup{Info: Info{Index: 2}, RevokeTokens: true, state: s}
	if got := b.AccountTokens(); got != 1 {
		t.Errorf("got %d account tokens, want 1", got)
	}
	if err := b.detach(); err != nil {
		t.Fatal(err)
	}
	if got := s.View().AccessRules().In(billing).Tokens; len(got) != 0 {
		t.Errorf("got the tokens %v after the restore, want none", got)
	}
}
