package verify

import (
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// verifyAccess checks that no token or binding outlives its account, provider or role.
func verifyAccess(s *state.State) error {
	rows := s.Accounts.Len() + s.APITokens.Len() + s.Roles.Len() + s.Bindings.Len() + s.Providers.Len() + s.Audit.Len()
	if s.Access == nil && rows > 0 || s.Access != nil && !s.Since(command.AccessControl) {
		return state.InvariantError("access tables or settings exist too early")
	}
	for id, t := range s.APITokens.All() {
		if admin.CheckSubjectExists(s, t.Subject) != nil {
			return state.InvariantError("token ", id.String(), " belongs to a deleted account or provider")
		}
	}
	for _, b := range s.Bindings.All() {
		role, ok := admin.RoleNamed(s, b.Role)
		if _, unrestricted := role.WithoutPatterns(); !ok || unrestricted && len(b.Patterns) > 0 || admin.CheckSubjectExists(s, b.Subject) != nil {
			return state.InvariantError("binding ", command.BindingTarget(&b), " has a deleted role or subject, or patterns without effect")
		}
	}
	return verifyAudit(s)
}

// verifyAudit checks that each chain is linked, and has no gap or surplus.
func verifyAudit(s *state.State) error {
	total := 0
	for _, chain := range access.Chains() {
		c, previous := admin.DescribeAuditChain(s, chain), access.Record{}
		for r := range admin.AuditRecords(s, chain, 0, false) {
			if total++; r.Number > c.First && r.Previous != previous.Sum() {
				return state.InvariantError("audit chain ", chain.String(), " is broken at record ", command.Itoa(int64(r.Number)))
			}
			previous = r
		}
		if at := admin.SettingsOfAccess(s).Chains[chain-1]; previous.Number != at.Last || at.Delivered > at.Last {
			return state.InvariantError("audit chain ", chain.String(), " does not end at its cursor")
		}
	}
	if total != s.Audit.Len() {
		return state.InvariantError("the audit log has records outside its chains")
	}
	return nil
}
