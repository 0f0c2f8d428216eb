package view

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// PolicyInfo describes a registered policy. It is read only.
type PolicyInfo struct {
	Name             string
	Revision         uint32
	Created, Updated types.Millis
	Policy           *def.Policy
	Hold             *state.Hold // of all keys
	// Recounting says that the policy grants nothing until the running work has been counted after a change.
	Recounting bool
}

// PolicyUsage sums up the keys of a policy.
type PolicyUsage struct {
	Running, Waiting int // tasks, or executions for a policy with workflows
	Keys             int // with open work, a hold, or a recent lease or failure
	OpenBreakers     int // open or half-open
	// OldestWaiting is the longest wait among the next tasks or executions of up to 10,000 keys.
	OldestWaiting types.Millis
}

// KeyInfo describes one key of a policy.
type KeyInfo struct {
	Key              string
	Running, Waiting int
	OldestWaiting    types.Millis // the wait of its next task or execution
	Limits           def.KeyLimits
	UnitsUsed        int64 // in the current window, including reservations; 0 unless the rate has a cost
	// Blocked is the Why word of the rule that leaves the key no permit, or "". Until is the time at which that ends
	// by itself, or 0.
	Blocked           string
	Until             types.Millis
	Breaker           BreakerState
	Failures, Results int // among the results that the breaker remembers
	LastFailedWorker  string
	Hold              *state.Hold // of the key, or else of its policy
}

// BreakerState is the state of a key's circuit breaker.
type BreakerState uint8

// The states of a circuit breaker.
const (
	BreakerNone BreakerState = iota // the policy has no circuit breaker
	BreakerClosed
	BreakerOpen
	BreakerHalfOpen // a probe is running, or may start
)

// String returns the state as the API spells it.
func (b BreakerState) String() string { return [...]string{"", "closed", "open", "half_open"}[b] }

const (
	// MaxPolicyKeys limits the keys that View.PolicyKeys returns.
	MaxPolicyKeys = 1000
	// maxOldestScan limits the keys whose first task PolicyUsage reads for OldestWaiting.
	maxOldestScan = 10_000
)

// PolicyByName returns a registered policy.
func (v View) PolicyByName(name string) (PolicyInfo, bool) {
	p, ok := StateOf(v).Policies.Get(name)
	if !ok {
		return PolicyInfo{}, false
	}
	return v.policy(p), true
}

// Policies returns all policies, ordered by name.
//
//go:noinline
func (v View) Policies() iter.Seq[PolicyInfo] { return infos(StateOf(v).Policies.All(), v.policy) }

func (v View) policy(p *state.Policy) PolicyInfo {
	revision, _ := StateOf(v).NewestRevision(state.DocumentPolicy, p.Name)
	return PolicyInfo{Name: p.Name, Revision: revision, Created: p.Created, Updated: p.Updated, Policy: p.Parsed, Hold: p.Hold, Recounting: p.Recounting}
}

// limitsOfPolicy returns the limits of all active keys of a policy.
func limitsOfPolicy(s *state.State, p *state.Policy) iter.Seq[*state.Limit] {
	return func(yield func(*state.Limit) bool) {
		prefix := dispatch.PolicyLimit(p.Parsed, "")
		for k, l := range s.Limits.From(prefix) {
			if !k.HasPrefix(prefix) || !yield(l) {
				return
			}
		}
	}
}

// PolicyUsage returns the totals of a policy. It reads each of its keys.
func (v View) PolicyUsage(name string) (u PolicyUsage) {
	s := StateOf(v)
	p, ok := s.Policies.Get(name)
	if !ok {
		return u
	}
	scanned := 0
	for l := range limitsOfPolicy(s, p) {
		waiting := dispatch.WaitingAt(s, l)
		u.Keys, u.Running, u.Waiting = u.Keys+1, u.Running+int(l.Inflight), u.Waiting+waiting
		if l.State != nil && dispatch.KeyStateOf(l, p).Breaker.FirstProbe != 0 {
			u.OpenBreakers++
		}
		if waiting > 0 && scanned < maxOldestScan {
			scanned++
			u.OldestWaiting = max(u.OldestWaiting, oldestWait(s, l, p))
		}
	}
	return u
}

// oldestWait returns the longest wait among the next tasks or the next execution of a limit.
func oldestWait(s *state.State, l *state.Limit, p *state.Policy) types.Millis {
	since := s.Now
	note := func(id types.TaskID, ok bool) {
		if t, found := s.Tasks.Get(id); ok && found {
			since = min(since, t.Ready)
		}
	}
	if id, ok := dispatch.FirstParked(s, l.Name); ok {
		e, _ := s.Executions.Get(id)
		since = max(e.Created, e.LastRetried)
	}
	for i := range l.Waitlists {
		k, ok := dispatch.FirstMember(s, &l.Waitlists[i])
		note(k.Task, ok)
	}
	if p.Parsed.Key != nil {
		return s.Now - since
	}
	for _, name := range p.Parsed.TaskTypes {
		for q, lane := range dispatch.LanesOf(s, name) {
			k, ok := dispatch.FirstOfLane(s, q, lane)
			note(k.Task, ok)
		}
	}
	return s.Now - since
}

// PolicyKeys returns up to most keys of a policy. Keys with a hold, a tripped breaker or a pause come first, and
// then those with the most open work.
func (v View) PolicyKeys(name string, most int) []KeyInfo {
	s := StateOf(v)
	p, ok := s.Policies.Get(name)
	if most = min(most, MaxPolicyKeys); !ok || most <= 0 {
		return nil
	}
	type ranked struct {
		l      *state.Limit
		weight int64
	}
	var top []ranked
	least := int64(-1)
	trim := func() {
		slices.SortFunc(top, func(a, b ranked) int { return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(a.l.Name, b.l.Name)) })
		if len(top) >= most {
			top, least = top[:most], top[most-1].weight
		}
	}
	for l := range limitsOfPolicy(s, p) {
		weight := int64(l.Inflight) + int64(dispatch.WaitingAt(s, l))
		if dispatch.StatePermits(s, l, p) != dispatch.Unlimited {
			weight += 1 << 40
		}
		if weight <= least {
			continue
		}
		if top = append(top, ranked{l, weight}); len(top) == 2*most {
			trim()
		}
	}
	trim()
	keys := make([]KeyInfo, len(top))
	for i, x := range top {
		keys[i] = keyInfo(s, x.l)
	}
	return keys
}

// PolicyKey returns one key of a policy, which need not be active. It reports whether the policy exists.
func (v View) PolicyKey(name, key string) (KeyInfo, bool) {
	p, ok := StateOf(v).Policies.Get(name)
	if !ok {
		return KeyInfo{}, false
	}
	k, _ := dispatch.NamedLimit(StateOf(v), p, key)
	return keyInfo(StateOf(v), dispatch.LimitOrUnused(StateOf(v), k)), true
}

// keyInfo describes the limit of a policy that exists.
func keyInfo(s *state.State, l *state.Limit) KeyInfo {
	r := dispatch.RuleOf(s, l.Name)
	p, ks := r.Policy, dispatch.KeyStateOf(l, r.Policy)
	_, key := l.Name.Split()
	next, _ := dispatch.FirstParked(s, l.Name)
	i := KeyInfo{
		Key: key, Running: int(l.Inflight), Waiting: dispatch.WaitingAt(s, l), OldestWaiting: oldestWait(s, l, p),
		Limits: p.Parsed.LimitsOf(key), Hold: cmp.Or(ks.Hold.Active(s.Now), p.Hold), LastFailedWorker: ks.Breaker.Worker,
	}
	if free := dispatch.StartPermits(s, l, r, next); free.Free == 0 && free.Why != state.WhyAgenda {
		i.Blocked, i.Until = free.Why, free.Until
	}
	if r.Cost != nil {
		i.UnitsUsed = dispatch.UnitsUsed(s, l, r)
	}
	if c := p.Parsed.Breaker; c != nil {
		i.Breaker = breakerState(&ks.Breaker, s.Now)
		i.Failures, i.Results = ks.Breaker.Recent(c, s.Now)
	}
	return i
}

func breakerState(b *state.Breaker, now types.Millis) BreakerState {
	switch {
	case !b.Tripped():
		return BreakerClosed
	case b.Probe == 0 && now < b.Until:
		return BreakerOpen
	}
	return BreakerHalfOpen
}

// PolicyConflicts returns the reasons why command.PutPolicy would refuse a valid document.
//
//go:noinline
func (v View) PolicyConflicts(p *def.Policy) []def.Problem {
	return dispatch.PolicyConflicts(StateOf(v), p)
}

// Revisions returns the revisions of a policy or a task type, newest first. A deleted document has revisions too.
//
//go:noinline
func (v View) Revisions(kind state.DocumentKind, name string) iter.Seq[dispatch.Revision] {
	return func(yield func(dispatch.Revision) bool) {
		n, r := StateOf(v).CurrentRevision(kind, name)
		for ok := n > 0; ok; r, ok = StateOf(v).Revisions.Get(state.RevisionKey{Kind: kind, Name: name, Number: uint64(n)}) {
			if !yield(dispatch.Revision{Number: n, At: r.At, By: r.By, Reason: r.Reason, Default: r.IsDefault, Source: r.Source.Given()}) {
				return
			}
			n--
		}
	}
}

// HasIdleKeys reports whether command.HashIdleKeys is available and would hash a key.
func (v View) HasIdleKeys() bool {
	for _, l := range StateOf(v).Limits.From(dispatch.FirstPolicyLimit) {
		if dispatch.IsIdleKey(StateOf(v), l) {
			return StateOf(v).Since(command.IdleKeysAreHashed)
		}
	}
	return false
}

// PolicyWarnings returns the probable mistakes of a valid policy: a target that nothing uses, a key that reveals a
// masked field or reads an undeclared one, a rule without a value, and the absence of any rule.
func (v View) PolicyWarnings(p *def.Policy) (warnings []def.Problem) {
	s := StateOf(v)
	warn := func(path string, parts ...string) {
		warnings = append(warnings, def.Problem{Path: path, Message: command.Join(parts...)})
	}
	users, similar := policyUsers(s, p)
	for _, target := range p.Targets() {
		hint := ""
		if similar[target] != "" {
			hint = command.Join("; did you mean ", command.Quote(similar[target]), "?")
		}
		switch {
		case len(users[target]) > 0:
		case p.Workflows != nil:
			warn(dispatch.TargetPath(p, "workflows", target), "workflow ", command.Quote(target), " is not registered", hint)
		case def.IsBuiltIn(target):
			warn(dispatch.TargetPath(p, "taskTypes", target), command.Quote(target), " is a kind of task; a policy applies to the name of a step, not to its type")
		case !hasDispatched(s, target):
			warn(dispatch.TargetPath(p, "taskTypes", target), "no registered workflow uses the task type ", command.Quote(target), ", and no function has called it", hint)
		}
		for _, plan := range users[target] {
			if field := maskedInKey(p, s.MaskedFieldsOfPlan(plan)); field != "" {
				warn("key", "workflow ", command.Quote(plan.Name), " masks the field ", command.Quote(field), ", but keys are shown unmasked to everyone who can read executions")
				break
			}
		}
		if field := undeclaredInKey(p, users[target]); field != "" {
			warn("key", "workflow ", command.Quote(target), " does not list ", command.Quote(field), " in its inputParameters; starts without that field share one key")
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

// maxWarningScan limits the steps of definitions that the warnings of one policy read.
const maxWarningScan = 200_000

// policyUsers returns the registered definitions that use each target of a policy, and a similar name for each target.
func policyUsers(s *state.State, p *def.Policy) (users map[string][]*def.Plan, similar map[string]string) {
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
	for _, d := range s.Definitions.All() {
		stored, _ := s.Plans.Get(d.Plan)
		if p.Workflows != nil {
			use(d.Name, stored.Compiled)
			continue
		}
		if left -= len(stored.Compiled.Nodes); left < 0 {
			break
		}
		for i := range stored.Compiled.Nodes {
			if n := &stored.Compiled.Nodes[i]; n.Kind.Leased() {
				use(n.Name, stored.Compiled)
			}
			if c := stored.Compiled.Nodes[i].Compensation; c != nil {
				if undo := def.CompensationPlan(c.Step); undo != nil && undo.Nodes[0].Kind.Leased() {
					use(undo.Nodes[0].Name, stored.Compiled)
				}
			}
		}
	}
	return users, similar
}

// hasDispatched reports whether a task of the type was ever queued, for example as the step of a function.
func hasDispatched(s *state.State, taskType string) bool {
	for _, q := range s.Queues.All() {
		if q.Limit == taskType {
			return true
		}
	}
	_, counted := s.Limits.Get(dispatch.TypeLimit(taskType))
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
