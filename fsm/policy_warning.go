package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// maxWarningScan limits the steps of definitions that the warnings of one policy read.
const maxWarningScan = 200_000

// PolicyWarnings returns the probable mistakes of a valid policy: a target that nothing uses, a key that reveals a
// masked field or reads an undeclared one, a rule without a value, and the absence of any rule.
func (v View) PolicyWarnings(p *def.Policy) (warnings []def.Problem) {
	s := stateOf(v)
	warn := func(path string, parts ...string) {
		warnings = append(warnings, def.Problem{Path: path, Message: join(parts...)})
	}
	users, similar := s.policyUsers(p)
	for _, target := range p.Targets() {
		hint := ""
		if similar[target] != "" {
			hint = join("; did you mean ", quote(similar[target]), "?")
		}
		switch {
		case len(users[target]) > 0:
		case p.Workflows != nil:
			warn(targetPath(p, "workflows", target), "workflow ", quote(target), " is not registered", hint)
		case def.IsBuiltIn(target):
			warn(targetPath(p, "taskTypes", target), quote(target), " is a kind of task; a policy applies to the name of a step, not to its type")
		case !s.hasDispatched(target):
			warn(targetPath(p, "taskTypes", target), "no registered workflow uses the task type ", quote(target), ", and no function has called it", hint)
		}
		for _, plan := range users[target] {
			if field := maskedInKey(p, s.maskedFieldsOfPlan(plan)); field != "" {
				warn("key", "workflow ", quote(plan.Name), " masks the field ", quote(field), ", but keys are shown unmasked to everyone who can read executions")
				break
			}
		}
		if field := undeclaredInKey(p, users[target]); field != "" {
			warn("key", "workflow ", quote(target), " does not list ", quote(field), " in its inputParameters; starts without that field share one key")
		}
	}
	for _, rule := range []string{"circuitBreaker", "retryAfter"} {
		if value, ok := expr.Get(p.Source, rule); ok && expr.KindOf(value) == expr.Null && p.Workflows == nil {
			warn(rule, "has no value, so the rule is off; write `", rule, ": {}` to use its defaults")
		}
	}
	limited := p.Concurrency != def.Unlimited || p.Rate.Limit > 0 || len(p.Overrides) > 0
	if !limited && !p.Fair && p.Breaker == nil && p.MaxPauseSeconds == 0 && p.Debounce == nil {
		warn("", "the policy has no rule, so it only counts work and can be opened by hand")
	}
	return slices.Compact(warnings)
}

// policyUsers returns the registered definitions that use each target of a policy, and a similar name for each target.
func (s *State) policyUsers(p *def.Policy) (users map[string][]*def.Plan, similar map[string]string) {
	users, similar = map[string][]*def.Plan{}, map[string]string{}
	left, comparisons := maxWarningScan, maxWarningScan
	use := func(name string, plan *def.Plan) {
		if _, ok := slices.BinarySearch(p.Targets(), name); ok {
			users[name] = append(users[name], plan)
			return
		}
		for _, target := range p.Targets() {
			if comparisons--; comparisons > 0 && def.Similar(target, name) {
				similar[target] = name
			}
		}
	}
	for _, d := range s.definitions.All() {
		stored, _ := s.plans.Get(d.plan)
		if p.Workflows != nil {
			use(d.name, stored.compiled)
			continue
		}
		if left -= len(stored.compiled.Nodes); left < 0 {
			break
		}
		for i := range stored.compiled.Nodes {
			if n := &stored.compiled.Nodes[i]; n.Kind.Leased() {
				use(n.Name, stored.compiled)
			}
			if c := stored.compiled.Nodes[i].Compensation; c != nil {
				if undo := def.CompensationPlan(c.Step); undo != nil && undo.Nodes[0].Kind.Leased() {
					use(undo.Nodes[0].Name, stored.compiled)
				}
			}
		}
	}
	return users, similar
}

// hasDispatched reports whether a task of the type was ever queued, for example as the step of a function.
func (s *State) hasDispatched(taskType string) bool {
	for _, q := range s.queues.All() {
		if q.limit == taskType {
			return true
		}
	}
	_, counted := s.limits.Get(typeLimit(taskType))
	return counted
}

// undeclaredInKey returns an input field that the key of a workflow policy reads and that no version declares, or "".
func undeclaredInKey(p *def.Policy, versions []*def.Plan) string {
	if p.Key == nil || p.Workflows == nil || len(versions) == 0 {
		return ""
	}
	for _, ref := range p.Key.Refs() {
		field, ok := strings.CutPrefix(ref.Text, "workflow.input.")
		if end := strings.IndexAny(field, ".["); end >= 0 {
			field = field[:end]
		}
		if ok && !slices.ContainsFunc(versions, func(plan *def.Plan) bool { return mayHaveInput(plan, field) }) {
			return field
		}
	}
	return ""
}

// mayHaveInput reports whether a definition declares an input field, has a default for it, or declares no fields.
func mayHaveInput(plan *def.Plan, field string) bool {
	declared, _ := expr.Get(plan.Source, "inputParameters")
	_, hasDefault := expr.Get(plan.InputDefaults, field)
	return hasDefault || expr.Count(declared) == 0 || strings.Contains(string(declared), string(expr.AppendString(nil, field)))
}

// maskedInKey returns a masked field that the key of a policy reads, or "".
func maskedInKey(p *def.Policy, masks []string) string {
	if p.Key == nil {
		return ""
	}
	for _, ref := range p.Key.Refs() {
		for _, member := range strings.FieldsFunc(ref.Text, func(c rune) bool { return strings.ContainsRune(`.[]'" `, c) }) {
			if slices.Contains(masks, member) {
				return member
			}
		}
	}
	return ""
}
