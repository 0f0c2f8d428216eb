package fsm

import (
	"cmp"
	"math"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// The idempotency keys of a method are scoped by its entity key, and those of a request by its target. The indexes of
// State and of the archive hold scoped keys. The execution stores the key as it was sent, and the scope separately.

func hasScopedKeys(p *def.Plan) bool { return p.Entity != "" || p.RequestTo != "" }

// keyScope returns the scope for a start with an input. It returns "" if the plan has no scopes or the input names none.
func (s *State) keyScope(p *def.Plan, input []byte) string {
	if !hasScopedKeys(p) || !s.since(Interaction) {
		return ""
	}
	q, scope := request{in: input}, ""
	if p.Entity != "" {
		scope, _ = entityKeyOf(input)
	} else {
		scope = cmp.Or(q.text("key"), q.text("id"))
	}
	if len(scope) > MaxName {
		return ""
	}
	return scope
}

// scopedKey returns the indexed form of a key. The length of the scope makes that form unambiguous.
func scopedKey(scope, key string) string {
	if scope == "" || key == "" {
		return key
	}
	return join("\x00", itoa(int64(len(scope))), ":", scope, key)
}

// keyInScope returns the scoped idempotency key of an execution, or "".
func (e *execution) keyInScope() string { return scopedKey(e.options().keyScope, e.idempotencyKey) }

func (e *execution) holdsKey() bool { return e.idempotencyKey != "" && !e.hasReleasedKey() }

// indexedKey is keyInScope, but returns "" for a released key.
func (e *execution) indexedKey() string {
	if !e.holdsKey() {
		return ""
	}
	return e.keyInScope()
}

// startKeyFor returns the scoped key for a start of a plan.
func (s *State) startKeyFor(p *def.Plan, key string, input []byte) startKey {
	return startKey{name: p.Name, key: scopedKey(s.keyScope(p, input), key)}
}

// startKeyOf returns the scoped key of a start without compiling an inline definition, which cannot have scopes.
func (s *State) startKeyOf(c *StartExecution) startKey {
	if p := s.planNamed(c.Name, c.Version); p != nil && len(c.Definition) == 0 {
		return s.startKeyFor(p, c.Key, c.Input)
	}
	return startKey{name: c.definitionName(), key: c.Key}
}

// planNamed returns the plan of a registered definition, or nil.
func (s *State) planNamed(name string, version int32) *def.Plan {
	d, ok := s.lookup(name, version)
	if !ok {
		return nil
	}
	p, _ := s.plans.Get(d.plan)
	return p.compiled
}

// FindByKey returns the open execution with an idempotency key, or else the newest one in State or in past, which may
// be nil. The error is a Rejection if there is none, or if an argument is invalid.
func (v View) FindByKey(definition, key, scope string, past Past) (ExecID, error) {
	s := stateOf(v)
	if rej := first(checkName("definition", definition, true), checkName("key", key, true), checkName("scope", scope, false)); rej != nil {
		return ExecID{}, rej
	}
	switch p := s.planNamed(definition, 0); {
	case p == nil:
	case hasScopedKeys(p) && scope == "":
		return ExecID{}, badField("scope", "is required for ", quote(definition), "; pass the entity's key, or the key or id of the request's target")
	case !hasScopedKeys(p) && scope != "":
		return ExecID{}, badField("scope", "must be empty, because ", quote(definition), " is neither a method nor a request")
	}
	holder, certain := s.holderInState(startKey{name: definition, key: scopedKey(scope, key)}, ReturnExisting)
	if !certain && past != nil {
		archived, err := NewestArchived(past, StartKey{Definition: definition, Key: scopedKey(scope, key)})
		if err != nil {
			return ExecID{}, err
		}
		if archived.Compare(holder) > 0 {
			holder = archived
		}
	}
	if holder.IsZero() {
		return ExecID{}, notFound("no execution of ", quote(definition), " has the key ", quote(key))
	}
	return holder, nil
}

// KeyIsUsed reports whether an execution in State or in past, which may be nil, has the key of a start.
func (v View) KeyIsUsed(c *StartExecution, past Past) (bool, error) {
	key := stateOf(v).startKeyOf(c)
	if holder, certain := stateOf(v).holderInState(key, ReturnExisting); certain || !holder.IsZero() || past == nil {
		return !holder.IsZero(), nil
	}
	holder, err := NewestArchived(past, StartKey{Definition: key.name, Key: key.key})
	return !holder.IsZero(), err
}

// NewestArchived returns the newest archived execution with a key, or the zero id.
func NewestArchived(past Past, key StartKey) (newest ExecID, _ error) {
	term := key.Term()
	cursor := past.Scan(PastQuery{Any: [][]uint64{{term}}, Key: term, Definitions: []string{key.Definition}, From: math.MinInt64, To: math.MaxInt64})
	defer cursor.Close()
	for {
		k, err := cursor.Next()
		if err != nil || k == nil {
			return newest, err
		}
		if !HasKey(k, key.Definition, key.Key) {
			continue
		}
		if k.Exec.Compare(newest) > 0 {
			newest = k.Exec
		}
		if !MayHaveRestarted(k) { // the scan is by start time, so all that follow have lower ids
			return newest, nil
		}
	}
}

// childKeyToLookUp returns the scoped key of a child whose task waits for an archive lookup.
func (s *State) childKeyToLookUp(e *execution, t *task, n *def.Node) startKey {
	if e.isCall(t) {
		c := &s.callOf(t).call
		return s.startKeyOf(&StartExecution{Name: c.name, Version: c.version, Key: c.options().key, Input: t.input.bytes()})
	}
	p, _, failure := s.childPlan(e, t, n, &childArgs{})
	v, _ := s.evaluate(e, t, n.SubKey)
	key, _ := expr.Unquote(v)
	if failure != "" {
		return startKey{key: key}
	}
	return s.startKeyFor(p.compiled, key, childInput(t.input).bytes())
}
