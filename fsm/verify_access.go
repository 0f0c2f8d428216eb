package fsm

import "github.com/pawlhq/pawl/fsm/access"

// verifyAccess checks that no token or binding outlives its account, provider or role.
func (s *State) verifyAccess() error {
	rows := s.accounts.Len() + s.apiTokens.Len() + s.roles.Len() + s.bindings.Len() + s.providers.Len() + s.audit.Len()
	if s.access == nil && rows > 0 || s.access != nil && !s.since(AccessControl) {
		return broken("access tables or settings exist too early")
	}
	for id, t := range s.apiTokens.All() {
		if s.checkSubjectExists(t.Subject) != nil {
			return broken("token ", id.String(), " belongs to a deleted account or provider")
		}
	}
	for _, b := range s.bindings.All() {
		role, ok := s.roleNamed(b.Role)
		if _, unrestricted := role.WithoutPatterns(); !ok || unrestricted && len(b.Patterns) > 0 || s.checkSubjectExists(b.Subject) != nil {
			return broken("binding ", bindingTarget(&b), " has a deleted role or subject, or patterns without effect")
		}
	}
	return s.verifyAudit()
}

// verifyAudit checks that each chain is linked, and has no gap or surplus.
func (s *State) verifyAudit() error {
	total := 0
	for _, chain := range access.Chains() {
		c, previous := s.auditChain(chain), access.Record{}
		for r := range s.auditRecords(chain, 0, false) {
			if total++; r.Number > c.First && r.Previous != previous.Sum() {
				return broken("audit chain ", chain.String(), " is broken at record ", itoa(int64(r.Number)))
			}
			previous = r
		}
		if at := s.settingsOfAccess().chains[chain-1]; previous.Number != at.last || at.delivered > at.last {
			return broken("audit chain ", chain.String(), " does not end at its cursor")
		}
	}
	if total != s.audit.Len() {
		return broken("the audit log has records outside its chains")
	}
	return nil
}
