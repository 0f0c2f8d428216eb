package dispatch

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// TaskScope returns the scope of a task type. It is zero if the type has no policy.
func TaskScope(s *state.State, name string) state.Scope {
	if s.Scopes.Len() == 0 {
		return state.Scope{}
	}
	sc, _ := s.Scopes.Get(state.ScopeKey{Name: name})
	return sc
}

// StartPolicy returns the policy of a workflow, or nil.
func StartPolicy(s *state.State, workflow string) *state.Policy {
	if s.Scopes.Len() == 0 {
		return nil
	}
	if sc, _ := s.Scopes.Get(state.ScopeKey{Workflow: true, Name: workflow}); len(sc.Policies) > 0 {
		return PolicyNamed(s, sc.Policies[0])
	}
	return nil
}

// rescope adds a policy to the scopes of its targets, or removes it from them.
func rescope(s *state.State, p *def.Policy, add bool) {
	order := func(name string) int {
		switch x := PolicyNamed(s, name).Parsed; {
		case x.Fair:
			return 0
		case x.Key != nil:
			return 1
		}
		return 2
	}
	if !add && p.Fair {
		disinherit(s, p)
	}
	s.ScopeRevision++
	for _, target := range p.Targets() {
		k := state.ScopeKey{Workflow: p.Workflows != nil, Name: target}
		sc, _ := s.Scopes.Get(k)
		names := slices.DeleteFunc(slices.Clone(sc.Policies), func(name string) bool { return name == p.Name })
		if add {
			names = append(names, p.Name)
			slices.SortFunc(names, func(a, b string) int { return cmp.Or(order(a)-order(b), cmp.Compare(a, b)) })
		}
		if add && p.Fair {
			sc.Inherited = ""
		}
		if len(names) == 0 && !k.Workflow && sc.Inherited == "" {
			s.Scopes.Drop(k)
			continue
		}
		s.Scopes.Put(k, state.Scope{Policies: names, Revision: s.ScopeRevision, Pending: k.Workflow, Inherited: sc.Inherited})
	}
	s.Spend(len(p.Targets()))
	s.BeginSweep()
}

// The backlog of a function waits in the function's own queue, before any of its steps exists. The task type of a
// function therefore inherits the fair order of the first step with a fair policy that it calls. It inherits only the
// key and the weights: a function that held a permit of its own step would deadlock.

// functionsInheritFairness is the State version from which the fair policy of a step also orders its function.
const functionsInheritFairness = command.Version14

// maxScopes limits all scopes, including those of functions that only inherit a fair order.
const maxScopes = 2 * MaxPolicyTargets

// InheritFairness gives a function the fair order of a task type that it calls, unless it has a fair order already.
func InheritFairness(s *state.State, e *state.Execution, called string) {
	policies := TaskScope(s, called).Policies
	if len(policies) == 0 || !PolicyNamed(s, policies[0]).Parsed.Fair || !s.Since(functionsInheritFairness) {
		return
	}
	fn, ok := s.FunctionTask(e)
	if !ok {
		return
	}
	name := s.NodeOf(e, fn.Node).Name
	if IsFair(s, name) || s.Scopes.Len() >= maxScopes {
		return
	}
	setInherited(s, name, policies[0])
	s.BeginSweep()
}

// disinherit removes the fair order of a policy from all functions. They inherit it again with their next call.
func disinherit(s *state.State, p *def.Policy) {
	var functions []string
	for k, sc := range s.Scopes.All() {
		if sc.Inherited == p.Name {
			functions = append(functions, k.Name)
		}
	}
	for _, name := range functions {
		setInherited(s, name, "")
	}
}

func setInherited(s *state.State, taskType, policy string) {
	k, sc := state.ScopeKey{Name: taskType}, TaskScope(s, taskType)
	if policy == "" && len(sc.Policies) == 0 {
		s.Scopes.Drop(k)
		return
	}
	s.ScopeRevision++
	sc.Inherited, sc.Revision = policy, s.ScopeRevision
	s.Scopes.Put(k, sc)
}

// namedTargets returns the number of scopes that count against MaxPolicyTargets.
func namedTargets(s *state.State) (n int) {
	for _, sc := range s.Scopes.All() {
		if !sc.OnlyInherits() {
			n++
		}
	}
	return n
}
