package fsm_test

import (
	"fmt"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

func testToken(id access.TokenID, subject access.Subject, groups ...access.Subject) *command.IssueToken {
	return &command.IssueToken{Token: access.Token{Credential: access.Credential{ID: id, Hash: access.Hash{byte(id)}}, Subject: subject, Groups: groups}, LifetimeMillis: 60_000}
}

// accessSetUp puts a row into every access table.
func accessSetUp() []command.Body {
	return []command.Body{
		&command.RequireKey{Enforce: true},
		&command.PutRole{Role: access.Role{Name: "r0", Description: "d", Permissions: []access.Permission{access.TaskWork}}},
		&command.PutAccount{Account: access.Account{Name: "a0", Description: "d", Tags: []access.Tag{{Key: "k", Value: "v"}}}, Roles: []string{"r0"}, Patterns: []string{"hot*"}},
		&command.PutProvider{Provider: access.Provider{Name: "p0", Issuer: "https://issuer.test", ClientID: "c", ClientSecret: "old", Audiences: []string{"pawl"}}},
		testToken(1, "account:a0"), testToken(2, "user:p0/u", "group:p0/g"), &command.SetAuditSink{Sink: "webhook:w"},
	}
}

// everyAccessCommand returns one command of each kind that came with access control, and a stamped command.
func everyAccessCommand(id types.ExecID) (out []*command.Command) {
	binding := access.Binding{Subject: "cert:c", Role: "worker", Patterns: []string{"a", "b*"}}
	for _, b := range append(accessSetUp(),
		&command.SetAccessMode{Enforced: true}, &command.PutAccount{Account: access.Account{Name: "a", Disabled: true}, CreateOnly: true, UpdateOnly: true}, &command.DeleteAccount{Name: "a"},
		&command.RevokeTokens{ID: 1, Subject: "account:a", Logins: true, All: true}, &command.SetTokenStatus{ID: 1, Disabled: true}, &command.DeleteRole{Name: "r"},
		&command.PutBinding{Binding: binding, Add: true}, &command.DeleteBinding{Binding: binding}, &command.DeleteProvider{Name: "p"},
		&command.PutProvider{Provider: access.Provider{Name: "p", DisplayName: "P", Issuer: "i", RedirectURL: "r", Scopes: []string{"s"}, Algorithms: []string{"RS256"}, GroupsClaim: "g", CA: "ca"}},
		&command.ReencryptSecret{Name: "S", Old: "o", New: "n"}, &command.RecordOperation{Action: "backup.create", Target: "t"},
		&command.RecordDenials{Denials: []command.Denial{{Subject: "account:a", Token: 1, Source: "s", Operation: "o", Reason: "r", Count: 2}}},
		&command.AcknowledgeAudit{Sink: "webhook:w", Chain: access.ChainWork, Number: 3},
	) {
		out = append(out, &command.Command{Body: b})
	}
	return append(out, &command.Command{Body: &command.PauseExecution{Exec: id}, Principal: "account:a",
		Stamp: command.AccessStamp{RulesAt: 2, Credential: 1, Queues: []string{"a", admin.WaitingTasks}, Operation: "o", Source: "s"}})
}

// setUpAccess makes half of the histories run in a cluster that requires its key.
func (c *chaos) setUpAccess() {
	if !c.a.Since(command.AccessControl) || c.r.IntN(2) == 0 {
		return
	}
	for _, b := range accessSetUp() {
		c.must(b)
		c.met.done[fmt.Sprintf("%T", b)]++
	}
}

// stamped gives a command the stamp of a random caller, which is sometimes outdated or restricted.
func (c *chaos) stamped(cmd *command.Command) *command.Command {
	if c.a.Access == nil || c.r.IntN(3) == 0 {
		return cmd
	}
	cmd.Stamp.RulesAt = c.a.Access.Revision()
	switch c.r.IntN(12) {
	case 0:
		cmd.Stamp.RulesAt--
	case 1:
		cmd.Stamp.Credential = access.TokenID(1 + c.r.IntN(3))
	case 2, 3:
		cmd.Stamp.Queues = [][]string{{"hot*"}, {access.Everything}, {admin.WaitingTasks}}[c.r.IntN(3)]
	}
	if admin.NeedsPrincipal(cmd.Body) {
		cmd.Principal, cmd.Stamp.Operation, cmd.Stamp.Source = "account:a0", "random", "127.0.0.1"
	}
	return cmd
}

// accessCommand returns a random command over few names, so that objects are often deleted and created again.
func (c *chaos) accessCommand() command.Body {
	name := func(prefix string) string { return fmt.Sprint(prefix, c.r.IntN(2)) }
	id, coin := access.TokenID(1+c.r.IntN(4)), c.r.IntN(2) == 0
	subject := []access.Subject{access.AccountSubject(name("a")), access.UserSubject(name("p"), "u")}[c.r.IntN(2)]
	binding := access.Binding{Subject: subject, Role: []string{name("r"), "worker", "viewer"}[c.r.IntN(3)], Patterns: []string{name("q"), "q2"}[:c.r.IntN(3)]}
	bodies := []command.Body{
		&command.SetAccessMode{Enforced: coin}, &command.PutAccount{Account: access.Account{Name: name("a"), Disabled: coin}, Roles: []string{binding.Role}}, &command.DeleteAccount{Name: name("a")},
		testToken(id, subject), &command.RevokeTokens{ID: id}, &command.RevokeTokens{Subject: subject}, &command.SetTokenStatus{ID: id, Disabled: coin},
		&command.PutRole{Role: access.Role{Name: name("r"), Permissions: []access.Permission{access.TaskWork, access.AuditRead}[:1+c.r.IntN(2)]}}, &command.DeleteRole{Name: name("r")},
		&command.PutBinding{Binding: binding, Add: coin}, &command.PutBinding{Binding: binding}, &command.DeleteBinding{Binding: binding},
		&command.PutProvider{Provider: access.Provider{Name: name("p"), Issuer: name("https://issuer"), ClientSecret: "old"}}, &command.DeleteProvider{Name: name("p")},
		&command.ReencryptSecret{Name: access.ProviderSecretPrefix + name("p"), Old: "old", New: "new"}, &command.RecordOperation{Action: "backup.create"},
		&command.RecordDenials{Denials: []command.Denial{{Subject: subject, Count: 1}}}, &command.SetAuditSink{Sink: name("webhook:w")},
		&command.AcknowledgeAudit{Sink: name("webhook:w"), Chain: access.Chain(1 + c.r.IntN(state.AuditChains)), Number: c.r.Uint64N(9)},
	}
	return bodies[c.r.IntN(len(bodies))]
}
