package fsm

import "github.com/pawlhq/pawl/fsm/def"

// rulesAreStored is the State version from which an execution keeps the rules of its first report.
const rulesAreStored = Version18

// followedRules returns the rules of a function that has reported. If its reports predate rulesAreStored, the protocol
// identifies the release of its SDK.
func (x *functionState) followedRules() FunctionRules {
	switch {
	case x.rules != RulesUnspecified:
		return x.rules
	case x.protocol2:
		return Rules04
	}
	return Rules03
}

// knownRules returns RulesUnspecified until the function has reported, and then followedRules.
func (s *State) knownRules(e *execution) FunctionRules {
	if x := e.function; s.since(rulesAreStored) && (x.rules != RulesUnspecified || x.protocol2 || s.needsReplay(e)) {
		return x.followedRules()
	}
	return RulesUnspecified
}

// adoptRules stores the rules of the first report, and the strictness of the newest. It must run before adoptProtocol.
func (s *State) adoptRules(e *execution, c *AdvanceFunction) {
	if !s.since(rulesAreStored) {
		return
	}
	x, selected := e.function, Rules04
	if c.Rules == Rules03 || c.Protocol < FunctionProtocol {
		selected = Rules03
	}
	if x.rules = s.knownRules(e); x.rules == RulesUnspecified {
		x.rules = selected
	}
	x.rulesDiffer, x.strict = x.rules != selected, c.Strict
}

// mustReadRules reports whether a worker must read the journal even if it is empty, because its code may select other rules.
func (x *functionState) mustReadRules() bool { return x.rules == Rules03 || x.rulesDiffer }

// noteStrictCall marks a function and its open ancestors as having made a strict call. The caller may change e.
func (s *State) noteStrictCall(e *execution) {
	if e.function.strictCalls {
		return
	}
	e.function.strictCalls = true
	for p := s.parentOf(e); p != nil && !p.status.Terminal(); e, p = p, s.parentOf(p) {
		if t, ok := s.findTask(e.parent); ok && p.isCall(t) {
			s.fragments.Mut(s.callOf(t)).call.strictChild = true
			s.noteStrictCall(s.executions.Mut(p))
			return
		}
	}
}

// inheritStrictCalls marks a call that has joined an execution with strict calls. The caller may change e.
func (s *State) inheritStrictCalls(e *execution, t *task, child *execution) {
	if child.function == nil || !child.function.strictCalls || !e.isCall(t) {
		return
	}
	if f := s.callOf(t); f.call.kind == def.CallChild && !f.call.strictChild {
		s.fragments.Mut(f).call.strictChild = true
		s.noteStrictCall(e)
	}
}
