package fsm

import (
	"fmt"

	"github.com/pawlhq/pawl/fsm/access"
)

func testToken(id access.TokenID, subject access.Subject, groups ...access.Subject) *IssueToken {
	return &IssueToken{Token: access.Token{Credential: access.Credential{ID: id, Hash: access.Hash{byte(id)}}, Subject: subject, Groups: groups}, LifetimeMillis: 60_000}
}

// accessSetUp puts a row into every access table.
func accessSetUp() []Body {
	return []Body{
		&RequireKey{Enforce: true},
		&PutRole{Role: access.Role{Name: "r0", Description: "d", Permissions: []access.Permission{access.TaskWork}}},
		&PutAccount{Account: access.Account{Name: "a0", Description: "d", Tags: []access.Tag{{Key: "k", Value: "v"}}}, Roles: []string{"r0"}, Patterns: []string{"hot*"}},
		&PutProvider{Provider: access.Provider{Name: "p0", Issuer: "https://issuer.test", ClientID: "c", ClientSecret: "old", Audiences: []string{"pawl"}}},
		testToken(1, "account:a0"), testToken(2, "user:p0/u", "group:p0/g"), &SetAuditSink{Sink: "webhook:w"},
	}
}

// everyAccessCommand returns one command of each kind that came with access control, and a stamped command.
func everyAccessCommand(id ExecID) (out []*Command) {
	binding := access.Binding{Subject: "cert:c", Role: "worker", Patterns: []string{"a", "b*"}}
	for _, b := range append(accessSetUp(),
		&SetAccessMode{Enforced: true}, &PutAccount{Account: access.Account{Name: "a", Disabled: true}, CreateOnly: true, UpdateOnly: true}, &DeleteAccount{Name: "a"},
		&RevokeTokens{ID: 1, Subject: "account:a", Logins: true, All: true}, &SetTokenStatus{ID: 1, Disabled: true}, &DeleteRole{Name: "r"},
		&PutBinding{Binding: binding, Add: true}, &DeleteBinding{Binding: binding}, &DeleteProvider{Name: "p"},
		&PutProvider{Provider: access.Provider{Name: "p", DisplayName: "P", Issuer: "i", RedirectURL: "r", Scopes: []string{"s"}, Algorithms: []string{"RS256"}, GroupsClaim: "g", CA: "ca"}},
		&ReencryptSecret{Name: "S", Old: "o", New: "n"}, &RecordOperation{Action: "backup.create", Target: "t"},
		&RecordDenials{Denials: []Denial{{Subject: "account:a", Token: 1, Source: "s", Operation: "o", Reason: "r", Count: 2}}},
		&AcknowledgeAudit{Sink: "webhook:w", Chain: access.ChainWork, Number: 3},
	) {
		out = append(out, &Command{Body: b})
	}
	return append(out, &Command{Body: &PauseExecution{Exec: id}, Principal: "account:a",
		Stamp: AccessStamp{RulesAt: 2, Credential: 1, Queues: []string{"a", WaitingTasks}, Operation: "o", Source: "s"}})
}

// setUpAccess makes half of the histories run in a cluster that requires its key.
func (c *chaos) setUpAccess() {
	if !c.a.since(AccessControl) || c.r.IntN(2) == 0 {
		return
	}
	for _, b := range accessSetUp() {
		c.must(b)
		c.met.done[fmt.Sprintf("%T", b)]++
	}
}

// stamped gives a command the stamp of a random caller, which is sometimes outdated or restricted.
func (c *chaos) stamped(cmd *Command) *Command {
	if c.a.access == nil || c.r.IntN(3) == 0 {
		return cmd
	}
	cmd.Stamp.RulesAt = c.a.access.revision()
	switch c.r.IntN(12) {
	case 0:
		cmd.Stamp.RulesAt--
	case 1:
		cmd.Stamp.Credential = access.TokenID(1 + c.r.IntN(3))
	case 2, 3:
		cmd.Stamp.Queues = [][]string{{"hot*"}, {access.Everything}, {WaitingTasks}}[c.r.IntN(3)]
	}
	if NeedsPrincipal(cmd.Body) {
		cmd.Principal, cmd.Stamp.Operation, cmd.Stamp.Source = "account:a0", "random", "127.0.0.1"
	}
	return cmd
}

// accessCommand returns a random command over few names, so that objects are often deleted and created again.
func (c *chaos) accessCommand() Body {
	name := func(prefix string) string { return fmt.Sprint(prefix, c.r.IntN(2)) }
	id, coin := access.TokenID(1+c.r.IntN(4)), c.r.IntN(2) == 0
	subject := []access.Subject{access.AccountSubject(name("a")), access.UserSubject(name("p"), "u")}[c.r.IntN(2)]
	binding := access.Binding{Subject: subject, Role: []string{name("r"), "worker", "viewer"}[c.r.IntN(3)], Patterns: []string{name("q"), "q2"}[:c.r.IntN(3)]}
	bodies := []Body{
		&SetAccessMode{Enforced: coin}, &PutAccount{Account: access.Account{Name: name("a"), Disabled: coin}, Roles: []string{binding.Role}}, &DeleteAccount{Name: name("a")},
		testToken(id, subject), &RevokeTokens{ID: id}, &RevokeTokens{Subject: subject}, &SetTokenStatus{ID: id, Disabled: coin},
		&PutRole{Role: access.Role{Name: name("r"), Permissions: []access.Permission{access.TaskWork, access.AuditRead}[:1+c.r.IntN(2)]}}, &DeleteRole{Name: name("r")},
		&PutBinding{Binding: binding, Add: coin}, &PutBinding{Binding: binding}, &DeleteBinding{Binding: binding},
		&PutProvider{Provider: access.Provider{Name: name("p"), Issuer: name("https://issuer"), ClientSecret: "old"}}, &DeleteProvider{Name: name("p")},
		&ReencryptSecret{Name: access.ProviderSecretPrefix + name("p"), Old: "old", New: "new"}, &RecordOperation{Action: "backup.create"},
		&RecordDenials{Denials: []Denial{{Subject: subject, Count: 1}}}, &SetAuditSink{Sink: name("webhook:w")},
		&AcknowledgeAudit{Sink: name("webhook:w"), Chain: access.Chain(1 + c.r.IntN(auditChains)), Number: c.r.Uint64N(9)},
	}
	return bodies[c.r.IntN(len(bodies))]
}
