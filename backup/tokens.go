package backup

import (
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// AccountTokens returns the number of account tokens in the backup. A restore keeps them unless
// RevokeTokens is set, so a token that was revoked after the backup becomes valid again.
func (b *Backup) AccountTokens() int {
	ofAccounts, _ := b.countTokens()
	return ofAccounts
}

// ExternalGrants returns the number of bindings of users, groups and client certificates in all namespaces. RevokeTokens
// does not affect these subjects, so a role that was removed after the backup applies to them again.
func (b *Backup) ExternalGrants() (n int) {
	for _, rules := range b.state.View().AccessRules().EachNamespace() {
		for _, binding := range rules.Bindings {
			if binding.Subject.Kind() != access.KindAccount {
				n++
			}
		}
	}
	return n
}

// revocation returns the command that deletes the logins of a restored cluster, and with RevokeTokens
// all tokens. A backup without tokens gets none, because its State version may not know the command.
func (b *Backup) revocation() []*fsm.Command {
	if _, all := b.countTokens(); all == 0 {
		return nil
	}
	return []*fsm.Command{{Body: &fsm.RevokeTokens{All: b.RevokeTokens, Logins: !b.RevokeTokens}}}
}

// countTokens counts the tokens of all namespaces. The second result includes logins.
func (b *Backup) countTokens() (ofAccounts, all int) {
	for _, rules := range b.state.View().AccessRules().EachNamespace() {
		for _, t := range rules.Tokens {
			if all++; !t.IsLogin() {
				ofAccounts++
			}
		}
	}
	return ofAccounts, all
}
