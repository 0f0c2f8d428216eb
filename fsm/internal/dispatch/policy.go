package dispatch

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

const (
	// MaxPolicies limits the registered policies.
	MaxPolicies = 500
	// MaxPoliciesOfType limits the policies of one task type, and with that the cost of a lease.
	MaxPoliciesOfType = 4
	// MaxPolicyTargets limits the task types and workflows of all policies together, and with that the lanes of a queue.
	MaxPolicyTargets = 2000
)

// PutPolicy creates or replaces a policy, and returns its revision. A background job applies the change to open work.
func PutPolicy(s *state.State, c *command.PutPolicy) (command.Result, *command.Rejection) {
	if !s.Since(command.Policies) {
		return command.Result{}, PoliciesUnavailable()
	}
	parsed, problems := parsePolicy(s, c.Source)
	if parsed == nil {
		return command.Result{}, invalidPolicy(problems)
	}
	ignored, rej := checkChange(s, state.DocumentPolicy, parsed.Name, &c.Change)
	if rej != nil {
		return command.Result{}, rej
	}
	p, exists := s.Policies.Get(parsed.Name)
	if same := exists && s.SameDocument(def.ShapePolicy, p.Parsed.Source, parsed.Source); same || ignored {
		restartFaultedSweep(s)
		return unchangedResult(s, state.DocumentPolicy, parsed.Name, same), nil
	}
	if problems := PolicyConflicts(s, parsed); len(problems) > 0 {
		return command.Result{}, invalidPolicy(problems)
	}
	if !exists && s.Policies.Len() >= MaxPolicies {
		return command.Result{}, state.RegistryFull(MaxPolicies, "policies")
	}
	revision := addRevision(s, state.DocumentPolicy, parsed.Name, parsed.Source, &c.Change)
	if exists {
		replacePolicy(s, s.Policies.Mut(p), parsed)
	} else {
		beginEpoch(s, s.Policies.Insert(&state.Policy{Name: parsed.Name, Parsed: parsed, Created: s.Now, Updated: s.Now, Recounting: true}))
		rescope(s, parsed, true)
	}
	s.Emit(command.Event{Kind: command.PolicyPut, Ref: parsed.Name})
	return command.Result{Version: revision}, nil
}

// DeletePolicy deletes a policy, and wakes the work that waits for its permits.
func DeletePolicy(s *state.State, c *command.DeletePolicy) (command.Result, *command.Rejection) {
	p, rej := findPolicy(s, c.Name)
	if rej == nil {
		_, rej = checkChange(s, state.DocumentPolicy, c.Name, &c.Change)
	}
	if rej != nil {
		return command.Result{}, rej
	}
	revision := addRevision(s, state.DocumentPolicy, c.Name, nil, &c.Change)
	rescope(s, p.Parsed, false)
	s.Due.Drop(p.Due)
	s.Policies.Remove(p)
	wakePolicy(s, p.Parsed)
	s.Emit(command.Event{Kind: command.PolicyDeleted, Ref: c.Name})
	return command.Result{Version: revision}, nil
}

func parsePolicy(s *state.State, source []byte) (*def.Policy, []def.Problem) {
	if s.Since(command.RateCosts) {
		return def.ParsePolicy(source)
	}
	return def.ParsePolicyWithoutCosts(source)
}

func replacePolicy(s *state.State, p *state.Policy, parsed *def.Policy) {
	old := p.Parsed
	p.Parsed, p.Updated = parsed, s.Now
	counted := slices.Equal(old.TaskTypes, parsed.TaskTypes) && slices.Equal(old.Workflows, parsed.Workflows) &&
		(old.Key == nil) == (parsed.Key == nil) && (old.Key == nil || bytes.Equal(old.Key.Raw(), parsed.Key.Raw()))
	if !counted || old.Fair != parsed.Fair || old.FailsFast() != parsed.FailsFast() {
		p.Recounting = p.Recounting || !counted
		rescope(s, old, false)
		rescope(s, parsed, true)
	}
	wakePolicy(s, old) // the end of the recount wakes the new targets
}

// PolicyConflicts returns the reasons why a valid policy does not fit the other documents.
func PolicyConflicts(s *state.State, p *def.Policy) (problems []def.Problem) {
	field, added := "taskTypes", 0
	if p.Workflows != nil {
		field = "workflows"
	}
	add := func(path string, parts ...string) {
		problems = append(problems, def.Problem{Path: path, Message: command.Join(parts...)})
	}
	for _, target := range p.Targets() {
		sc, known := s.Scopes.Get(state.ScopeKey{Workflow: p.Workflows != nil, Name: target})
		if !known || sc.OnlyInherits() {
			added++
		}
		others := slices.DeleteFunc(slices.Clone(sc.Policies), func(name string) bool { return name == p.Name })
		switch path := TargetPath(p, field, target); {
		case p.Workflows != nil && len(others) > 0:
			add(path, "workflow ", command.Quote(target), " already has the policy ", command.Quote(others[0]), "; a workflow can have one policy")
		case p.Workflows != nil && IsMethodName(s, target):
			add(path, command.Quote(target), " is a method of an entity, and ", state.MethodLimitAdvice)
		case p.Workflows != nil && hasRateLimitConfig(s, target):
			add(path, "workflow ", command.Quote(target), " has a rateLimitConfig; remove it from the definition first, because a workflow cannot have both")
		case len(others) >= MaxPoliciesOfType:
			add(path, "task type ", command.Quote(target), " already has ", command.Itoa(MaxPoliciesOfType), " policies, which is the maximum")
		case p.Fair && len(others) > 0 && PolicyNamed(s, others[0]).Parsed.Fair:
			add("fair", "task type ", command.Quote(target), " already has the fair policy ", command.Quote(others[0]), "; a task type can have one")
		}
	}
	if added > 0 && namedTargets(s)+added > MaxPolicyTargets {
		add(field, "all policies together can name at most ", command.Itoa(MaxPolicyTargets), " task types and workflows")
	}
	return problems
}

// RefuseSecondLimit rejects a definition with a rateLimitConfig if a policy applies to it.
func RefuseSecondLimit(s *state.State, compiled *def.Plan) *command.Rejection {
	p := StartPolicy(s, compiled.Name)
	if p == nil || compiled.Quota == nil {
		return nil
	}
	return command.Invalid([]def.Problem{{Path: "rateLimitConfig", Message: command.Join("policy ", command.Quote(p.Name),
		" already limits this workflow; remove rateLimitConfig or the policy, because a workflow cannot have both")}})
}

func hasRateLimitConfig(s *state.State, workflow string) bool {
	d, ok := build.LookupDefinition(s, workflow, 0)
	if !ok {
		return false
	}
	p, _ := s.Plans.Get(d.Plan)
	return p.Compiled.Quota != nil
}

// TargetPath returns the path of a task type or workflow in the document of a policy.
func TargetPath(p *def.Policy, field, target string) string {
	return command.Join(field, "[", command.Itoa(int64(p.Position(target))), "]")
}

func invalidPolicy(problems []def.Problem) *command.Rejection {
	rej := command.Reject(command.InvalidDefinition, "the policy is not valid")
	rej.Problems = command.Invalid(problems).Problems
	return rej
}

// PoliciesUnavailable returns the rejection for a policy in a cluster that has not reached Policies.
func PoliciesUnavailable() *command.Rejection { return command.FeaturePolicies.Unavailable() }

// PolicyNamed returns a registered policy. It panics if the policy does not exist.
func PolicyNamed(s *state.State, name string) *state.Policy {
	p, ok := s.Policies.Get(name)
	if !ok {
		panic("fsm: reference to a policy that does not exist")
	}
	return p
}

func findPolicy(s *state.State, name string) (*state.Policy, *command.Rejection) {
	p, ok := s.Policies.Get(name)
	switch {
	case !s.Since(command.Policies):
		return nil, PoliciesUnavailable()
	case !ok:
		return nil, state.NotFound("policy ", command.Quote(name), " not found")
	}
	return p, nil
}
