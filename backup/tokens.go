package backup

import "github.com/pawlhq/pawl/fsm"

// AccountTokens returns the number of account tokens in the backup. A restore keeps them unless
// RevokeTokens is set, so a token that was revoked after the backup becomes valid again.
func (b *Backup) AccountTokens() (n int) {
	for _, t := range b.state.View().AccessRules().Tokens {
		if !t.IsLogin() {
			n++
		}
	}
	return n
}

// revocation returns the command that deletes the logins of a restored cluster, and with RevokeTokens
// all tokens. A backup without tokens gets none, because its State version may not know the command.
func (b *Backup) revocation() []*fsm.Command {
	if len(b.state.View().AccessRules().Tokens) == 0 {
		return nil
	}
	return []*fsm.Command{{Body: &fsm.RevokeTokens{All: b.RevokeTokens, Logins: !b.RevokeTokens}}}
}
