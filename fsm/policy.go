package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// Policies is the State version from which policies can be registered.
const Policies = Version11

const (
	// MaxPolicies limits the registered policies.
	MaxPolicies = 500
	// MaxPoliciesOfType limits the policies of one task type, and with that the cost of a lease.
	MaxPoliciesOfType = 4
	// MaxPolicyTargets limits the task types and workflows of all policies together, and with that the lanes of a queue.
	MaxPolicyTargets = 2000
	// MaxPolicyBytes limits one document. Its revisions take up to MaxRevisions times as much.
	MaxPolicyBytes = 512 << 10
)

// PoliciesUnavailable returns the rejection for a policy in a cluster that has not reached Policies.
func PoliciesUnavailable() *Rejection { return featurePolicies.Unavailable() }

// policy is a registered policy.
type policy struct {
	store.Meta
	name             string
	created, updated Millis
	parsed           *def.Policy
	// recounting is set from a change of its key or its targets until the running work has been counted again.
	// Nothing is leased or started in the meantime.
	recounting bool
	hold       *Hold  // of all keys
	due        dueKey // armed for the end of the hold
	releasedAt Millis // when the last hold ended
	// epoch and epochLease are set when the policy is created and when all its keys are closed; see keyState.
	epoch      uint64
	epochLease Lease
	hashedKeys bool // an erasure has hashed one of its keys
}

func (p *policy) Key() string { return p.name }

func (p *policy) Fields(f *store.Codec) {
	store.Str(f, 1, &p.name)
	store.Signed(f, 2, &p.created)
	store.Signed(f, 3, &p.updated)
	store.Parsed(f, 4, &p.parsed, func(x *def.Policy) []byte { return x.Source }, def.ParsePolicy)
	f.Flag(5, &p.recounting)
	store.Optional(f, 6, &p.hold, (*Hold).fields)
	store.Signed(f, 7, &p.due.at)
	store.Num(f, 8, &p.due.tie)
	store.Signed(f, 9, &p.releasedAt)
	store.Num(f, 10, &p.epoch)
	store.Num(f, 11, &p.epochLease)
	f.Flag(12, &p.hashedKeys)
}

func (s *State) policyNamed(name string) *policy {
	p, ok := s.policies.Get(name)
	if !ok {
		panic("fsm: reference to a policy that does not exist")
	}
	return p
}

func (s *State) findPolicy(name string) (*policy, *Rejection) {
	p, ok := s.policies.Get(name)
	switch {
	case !s.since(Policies):
		return nil, PoliciesUnavailable()
	case !ok:
		return nil, notFound("policy ", quote(name), " not found")
	}
	return p, nil
}

// policyPermits returns the permits of a policy as a whole, which has none while it is held or recounting.
func (s *State) policyPermits(p *policy) permits {
	switch {
	case p == nil:
	case p.hold != nil:
		return permits{why: WhyHold, until: p.hold.Until}
	case p.recounting:
		return permits{why: WhyAgenda}
	}
	return unlimited
}

// wakePolicy applies a change of a policy to all its keys.
func (s *State) wakePolicy(p *def.Policy) {
	s.touchTypes(p)
	s.wakeLimits(policyLimit(p, ""))
}

// scopeKey names a task type or a workflow that a policy applies to.
type scopeKey struct {
	workflow bool
	name     string
}

// scope lists the policies of a task type or a workflow. It is never changed in place.
type scope struct {
	// policies has the fair policy first and those without a key last. A workflow has at most one. It is empty
	// only if pending or inherited is set.
	policies []string
	// revision changes whenever the tasks of the type need new limits.
	revision uint32
	// pending says that the executions of the workflow need new limits.
	pending bool
	// inherited names the fair policy that orders the tasks of a function; see limit_function.go.
	inherited string
}

func compareScope(a, b scopeKey) int {
	switch {
	case a.workflow == b.workflow:
		return cmp.Compare(a.name, b.name)
	case a.workflow:
		return 1
	}
	return -1
}

func scopeFields(f *store.Codec, k *scopeKey, sc *scope) {
	f.Flag(1, &k.workflow)
	store.Str(f, 2, &k.name)
	store.Each(f, 3, &sc.policies, store.Str)
	store.Num(f, 4, &sc.revision)
	f.Flag(5, &sc.pending)
	store.Str(f, 6, &sc.inherited)
}

// taskScope returns the scope of a task type. It is zero if the type has no policy.
func (s *State) taskScope(name string) scope {
	if s.scopes.Len() == 0 {
		return scope{}
	}
	sc, _ := s.scopes.Get(scopeKey{name: name})
	return sc
}

// startPolicy returns the policy of a workflow, or nil.
func (s *State) startPolicy(workflow string) *policy {
	if s.scopes.Len() == 0 {
		return nil
	}
	if sc, _ := s.scopes.Get(scopeKey{workflow: true, name: workflow}); len(sc.policies) > 0 {
		return s.policyNamed(sc.policies[0])
	}
	return nil
}

// rescope adds a policy to the scopes of its targets, or removes it from them.
func (s *State) rescope(p *def.Policy, add bool) {
	order := func(name string) int {
		switch x := s.policyNamed(name).parsed; {
		case x.Fair:
			return 0
		case x.Key != nil:
			return 1
		}
		return 2
	}
	if !add && p.Fair {
		s.disinherit(p)
	}
	s.scopeRevision++
	for _, target := range p.Targets() {
		k := scopeKey{workflow: p.Workflows != nil, name: target}
		sc, _ := s.scopes.Get(k)
		names := slices.DeleteFunc(slices.Clone(sc.policies), func(name string) bool { return name == p.Name })
		if add {
			names = append(names, p.Name)
			slices.SortFunc(names, func(a, b string) int { return cmp.Or(order(a)-order(b), cmp.Compare(a, b)) })
		}
		if add && p.Fair {
			sc.inherited = ""
		}
		if len(names) == 0 && !k.workflow && sc.inherited == "" {
			s.scopes.Drop(k)
			continue
		}
		s.scopes.Put(k, scope{policies: names, revision: s.scopeRevision, pending: k.workflow, inherited: sc.inherited})
	}
	s.spend(len(p.Targets()))
	s.beginSweep()
}

// PutPolicy registers or replaces a policy. It applies to open work too. Result.Version is its revision.
type PutPolicy struct {
	Source []byte
	Change Change
}

func (c *PutPolicy) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	changeField(f, 2, &c.Change)
}

func (c *PutPolicy) validate() *Rejection {
	if len(c.Source) > MaxPolicyBytes {
		return tooLarge("source", len(c.Source), MaxPolicyBytes)
	}
	return first(checkSource(c.Source), c.Change.validate())
}

func (s *State) doPutPolicy(c *PutPolicy) (Result, *Rejection) {
	if !s.since(Policies) {
		return Result{}, PoliciesUnavailable()
	}
	parsed, problems := s.parsePolicy(c.Source)
	if parsed == nil {
		return Result{}, invalidPolicy(problems)
	}
	ignored, rej := s.checkChange(DocumentPolicy, parsed.Name, &c.Change)
	if rej != nil {
		return Result{}, rej
	}
	p, exists := s.policies.Get(parsed.Name)
	if same := exists && s.same(def.ShapePolicy, p.parsed.Source, parsed.Source); same || ignored {
		s.restartFaultedSweep()
		return s.unchangedResult(DocumentPolicy, parsed.Name, same), nil
	}
	if problems := s.policyConflicts(parsed); len(problems) > 0 {
		return Result{}, invalidPolicy(problems)
	}
	if !exists && s.policies.Len() >= MaxPolicies {
		return Result{}, crowded(MaxPolicies, "policies")
	}
	revision := s.addRevision(DocumentPolicy, parsed.Name, parsed.Source, &c.Change)
	if exists {
		s.replacePolicy(s.policies.Mut(p), parsed)
	} else {
		s.beginEpoch(s.policies.Insert(&policy{name: parsed.Name, parsed: parsed, created: s.now, updated: s.now, recounting: true}))
		s.rescope(parsed, true)
	}
	s.emit(Event{Kind: PolicyPut, Ref: parsed.Name})
	return Result{Version: revision}, nil
}

func invalidPolicy(problems []def.Problem) *Rejection {
	rej := reject(InvalidDefinition, "the policy is not valid")
	rej.Problems = Invalid(problems).Problems
	return rej
}

func (s *State) replacePolicy(p *policy, parsed *def.Policy) {
	old := p.parsed
	p.parsed, p.updated = parsed, s.now
	counted := slices.Equal(old.TaskTypes, parsed.TaskTypes) && slices.Equal(old.Workflows, parsed.Workflows) &&
		(old.Key == nil) == (parsed.Key == nil) && (old.Key == nil || bytes.Equal(old.Key.Raw(), parsed.Key.Raw()))
	if !counted || old.Fair != parsed.Fair || old.FailsFast() != parsed.FailsFast() {
		p.recounting = p.recounting || !counted
		s.rescope(old, false)
		s.rescope(parsed, true)
	}
	s.wakePolicy(old) // the end of the recount wakes the new targets
}

// policyConflicts returns the reasons why a valid policy does not fit the other documents.
func (s *State) policyConflicts(p *def.Policy) (problems []def.Problem) {
	field, added := "taskTypes", 0
	if p.Workflows != nil {
		field = "workflows"
	}
	add := func(path string, parts ...string) {
		problems = append(problems, def.Problem{Path: path, Message: join(parts...)})
	}
	for _, target := range p.Targets() {
		sc, known := s.scopes.Get(scopeKey{workflow: p.Workflows != nil, name: target})
		if !known || sc.onlyInherits() {
			added++
		}
		others := slices.DeleteFunc(slices.Clone(sc.policies), func(name string) bool { return name == p.Name })
		switch path := targetPath(p, field, target); {
		case p.Workflows != nil && len(others) > 0:
			add(path, "workflow ", quote(target), " already has the policy ", quote(others[0]), "; a workflow can have one policy")
		case p.Workflows != nil && s.isMethodName(target):
			add(path, quote(target), " is a method of an entity, and ", methodLimitAdvice)
		case p.Workflows != nil && s.hasRateLimitConfig(target):
			add(path, "workflow ", quote(target), " has a rateLimitConfig; remove it from the definition first, because a workflow cannot have both")
		case len(others) >= MaxPoliciesOfType:
			add(path, "task type ", quote(target), " already has ", itoa(MaxPoliciesOfType), " policies, which is the maximum")
		case p.Fair && len(others) > 0 && s.policyNamed(others[0]).parsed.Fair:
			add("fair", "task type ", quote(target), " already has the fair policy ", quote(others[0]), "; a task type can have one")
		}
	}
	if added > 0 && s.namedTargets()+added > MaxPolicyTargets {
		add(field, "all policies together can name at most ", itoa(MaxPolicyTargets), " task types and workflows")
	}
	return problems
}

// targetPath returns the path of a task type or workflow in the document of a policy.
func targetPath(p *def.Policy, field, target string) string {
	return join(field, "[", itoa(int64(p.Position(target))), "]")
}

func (s *State) hasRateLimitConfig(workflow string) bool {
	d, ok := s.lookup(workflow, 0)
	if !ok {
		return false
	}
	p, _ := s.plans.Get(d.plan)
	return p.compiled.Quota != nil
}

// refuseSecondLimit rejects a definition with a rateLimitConfig if a policy applies to it.
func (s *State) refuseSecondLimit(compiled *def.Plan) *Rejection {
	p := s.startPolicy(compiled.Name)
	if p == nil || compiled.Quota == nil {
		return nil
	}
	return Invalid([]def.Problem{{Path: "rateLimitConfig", Message: join("policy ", quote(p.name),
		" already limits this workflow; remove rateLimitConfig or the policy, because a workflow cannot have both")}})
}

// DeletePolicy removes a policy and releases all work that it holds. Result.Version is the revision of the deletion.
type DeletePolicy struct {
	Name   string
	Change Change
}

func (c *DeletePolicy) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	changeField(f, 2, &c.Change)
}

func (c *DeletePolicy) validate() *Rejection {
	return first(checkName("name", c.Name, true), c.Change.validate())
}

func (s *State) doDeletePolicy(c *DeletePolicy) (Result, *Rejection) {
	p, rej := s.findPolicy(c.Name)
	if rej == nil {
		_, rej = s.checkChange(DocumentPolicy, c.Name, &c.Change)
	}
	if rej != nil {
		return Result{}, rej
	}
	revision := s.addRevision(DocumentPolicy, c.Name, nil, &c.Change)
	s.rescope(p.parsed, false)
	s.due.Drop(p.due)
	s.policies.Remove(p)
	s.wakePolicy(p.parsed)
	s.emit(Event{Kind: PolicyDeleted, Ref: c.Name})
	return Result{Version: revision}, nil
}
