package fsm

import (
	"cmp"
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
)

// The most specific rule decides how long an archived execution is retained: the rule for its definition and
// status, for its definition, for its status, or for all executions. Expiry is permanent on every node, even if the
// disk space is not yet freed: a later rule does not restore the execution. State therefore stores, besides the
// rules, an expiry cutoff per definition and status. Definitions that ever had a rule have their own cutoffs, and
// the empty definition stands for all others.

const (
	// usualRetention is the retention of executions that no rule covers: 30 days.
	usualRetention Millis = 30 * 86_400_000
	// MaxRetentions bounds the definitions that have rules.
	MaxRetentions = 1_000
	// retentionRows is the number of rows per definition: one for all statuses, and one per terminal status.
	retentionRows = 1 + int(Terminated-Completed) + 1
)

// Retain sets the retention limits of archived executions.
type Retain struct {
	Age    Millis // maximum time since they finished; 0: no limit
	Number uint64 // maximum count, keeping the newest; 0: no limit
	Bytes  uint64 // maximum disk space per node, keeping the newest; 0: no limit
}

// retentionKey is the scope of a row. The empty definition and status 0 mean all.
type retentionKey struct {
	definition string
	status     Status
}

func compareRetention(a, b retentionKey) int {
	return cmp.Or(strings.Compare(a.definition, b.definition), cmp.Compare(a.status, b.status))
}

// retention is a row with an optional rule and, if the key has a status, the expiry cutoff.
type retention struct {
	Retain
	rule bool
	gone Micros // executions with a Kept.LeftAt up to this time have expired
}

func retentionFields(f *store.Codec, k *retentionKey, r *retention) {
	store.Str(f, 1, &k.definition)
	store.Num(f, 2, &k.status)
	store.Signed(f, 3, &r.Age)
	store.Num(f, 4, &r.Number)
	store.Num(f, 5, &r.Bytes)
	f.Flag(6, &r.rule)
	store.Signed(f, 7, &r.gone)
}

// SetRetention sets the retention of finished executions: those of a definition, those with a status, or all that
// no more specific rule covers.
type SetRetention struct {
	Definition string // empty: all
	Status     Status // a terminal status; 0: all
	Retain
	Remove bool // deletes the rule instead
}

func (c *SetRetention) auditTarget() string { return cmp.Or(c.Definition, "all definitions") }

func (c *SetRetention) fields(f *store.Codec) {
	store.Str(f, 1, &c.Definition)
	store.Num(f, 2, &c.Status)
	store.Signed(f, 3, &c.Age)
	store.Num(f, 4, &c.Number)
	f.Flag(5, &c.Remove)
	store.Num(f, 6, &c.Bytes)
}

func (c *SetRetention) validate() *Rejection {
	switch {
	case c.Status != 0 && !c.Status.Terminal() || c.Status > Terminated:
		return badField("status", "must be COMPLETED, FAILED, TIMED_OUT or TERMINATED")
	case c.Age < 0:
		return badField("age", "must not be negative")
	}
	return checkName("definition", c.Definition, false)
}

func (s *State) doSetRetention(c *SetRetention) (Result, *Rejection) {
	k := retentionKey{definition: c.Definition, status: c.Status}
	old, _ := s.retention.Get(k)
	if c.Remove && !old.rule {
		return Result{}, notFound("retention rule not found")
	}
	s.settleRetention()
	s.noteRetentionChange()
	if !s.retention.Has(retentionKey{c.Definition, Completed}) {
		if s.retention.Len() >= MaxRetentions*retentionRows {
			return Result{}, crowded(MaxRetentions, "definitions with retention rules")
		}
		for st := Completed; st <= Terminated; st++ {
			s.retention.Put(retentionKey{c.Definition, st}, retention{gone: s.goneUntil(c.Definition, st)})
		}
	}
	now, _ := s.retention.Get(k)
	now.Retain, now.rule = c.Retain, !c.Remove
	if c.Remove {
		now.Retain = Retain{}
	}
	s.retention.Put(k, now)
	return Result{}, nil
}

// settleRetention stores the expiry cutoffs of the current rules before they change. It deletes the rows of
// definitions that have no rule and the same cutoffs as the default.
func (s *State) settleRetention() {
	var all []retentionKey
	for k := range s.retention.All() {
		all = append(all, k)
	}
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].definition == all[0].definition {
			n++
		}
		own := all[:n]
		all = all[n:]
		useful := own[0].definition == ""
		for _, k := range own {
			r, _ := s.retention.Get(k)
			useful = useful || r.rule
			if k.status == 0 {
				continue
			}
			until := s.goneUntil(k.definition, k.status)
			useful = useful || until != s.goneUntil("", k.status)
			if until != r.gone {
				r.gone = until
				s.retention.Put(k, r)
			}
		}
		for _, k := range own {
			if !useful {
				s.retention.Drop(k)
			}
		}
	}
}

// CutRetention expires the oldest executions of a rule whose count or size limit is exceeded.
type CutRetention struct {
	Definition string // Definition and Status identify the rule
	Status     Status
	Cut        Micros // executions with a Kept.LeftAt up to this time expire
}

func (c *CutRetention) auditTarget() string { return cmp.Or(c.Definition, "all definitions") }

func (c *CutRetention) fields(f *store.Codec) {
	store.Str(f, 1, &c.Definition)
	store.Num(f, 2, &c.Status)
	store.Signed(f, 3, &c.Cut)
}

func (c *CutRetention) validate() *Rejection { return checkName("definition", c.Definition, false) }

func (s *State) doCutRetention(c *CutRetention) (Result, *Rejection) {
	k := retentionKey{definition: c.Definition, status: c.Status}
	if r, _ := s.retention.Get(k); r.Number == 0 && r.Bytes == 0 {
		return Result{Repeated: true}, nil // the rule has changed meanwhile
	}
	s.cutRetention(k, c.Cut)
	s.noteRetentionChange()
	return Result{}, nil
}

// cutRetention advances the expiry cutoff to until for all executions that a rule covers.
func (s *State) cutRetention(rule retentionKey, until Micros) {
	var some []retentionKey
	for k, r := range s.retention.From(retentionKey{definition: rule.definition}) {
		if rule.definition != "" && k.definition != rule.definition {
			break
		}
		if k.status != 0 && r.gone < until && s.retentionKeyOf(k.definition, k.status) == rule {
			some = append(some, k)
		}
	}
	for _, k := range some {
		r, _ := s.retention.Get(k)
		r.gone = until
		s.retention.Put(k, r)
	}
}

// RetentionRule is a retention rule with its scope.
type RetentionRule struct {
	Definition string // empty: all
	Status     Status // 0: all
	Retain
}

// Retention returns the rules, ordered by definition and status. Executions without a rule are retained for 30
// days.
//
//go:noinline
func (v View) Retention() iter.Seq[RetentionRule] {
	return func(yield func(RetentionRule) bool) {
		for k, r := range stateOf(v).retention.All() {
			if r.rule && !yield(RetentionRule{Definition: k.definition, Status: k.status, Retain: r.Retain}) {
				return
			}
		}
	}
}

// RetentionOf returns the most specific rule for executions of a definition that finished with a status.
//
//go:noinline
func (v View) RetentionOf(definition string, status Status) RetentionRule {
	return stateOf(v).retentionOf(definition, status)
}

// retentionOf implements View.RetentionOf.
func (s *State) retentionOf(definition string, status Status) RetentionRule {
	k := s.retentionKeyOf(definition, status)
	if r, _ := s.retention.Get(k); r.rule {
		return RetentionRule{Definition: k.definition, Status: k.status, Retain: r.Retain}
	}
	return RetentionRule{Retain: Retain{Age: usualRetention}}
}

// retentionKeyOf returns the key of the most specific rule. The fallback is the key for all executions, which may have no
// rule.
func (s *State) retentionKeyOf(definition string, status Status) retentionKey {
	for _, k := range [...]retentionKey{{definition, status}, {definition, 0}, {"", status}} {
		if r, _ := s.retention.Get(k); r.rule {
			return k
		}
	}
	return retentionKey{}
}

// goneUntil returns the expiry cutoff: archived executions with a Kept.LeftAt up to this time have expired.
func (s *State) goneUntil(definition string, status Status) Micros {
	r, own := s.retention.Get(retentionKey{definition, status})
	if !own {
		r, _ = s.retention.Get(retentionKey{"", status})
	}
	if age := s.retentionOf(definition, status).Age; age != 0 {
		return max(r.gone, (s.now - age).Micros())
	}
	return r.gone
}

// Retain previews a rule change in the overlay, and expires the rule's executions up to cut.
func (x *Shelf) Retain(c *SetRetention, cut Micros) *Rejection {
	if rej := validateBody(c); rej != nil {
		return rej
	}
	_, rej := stateOf(x.view).doSetRetention(c)
	stateOf(x.view).cutRetention(retentionKey{c.Definition, c.Status}, cut)
	return rej
}

// Expiry holds the expiry cutoffs of archived executions as of one View, without a reference to that View. It is
// safe for concurrent reads.
type Expiry map[retentionKey]Micros

// Expiry returns the expiry cutoffs of the View.
//
//go:noinline
func (v View) Expiry() Expiry {
	return stateOf(v).expiry()
}

// expiry implements View.Expiry.
func (s *State) expiry() Expiry {
	x := Expiry{}
	for st := Completed; st <= Terminated; st++ {
		x[retentionKey{"", st}] = s.goneUntil("", st)
	}
	for k := range s.retention.All() {
		if k.status != 0 {
			x[k] = s.goneUntil(k.definition, k.status)
		}
	}
	return x
}

// Expired reports whether an archived execution has expired. left is its Kept.LeftAt.
func (x Expiry) Expired(definition string, status Status, left Micros) bool {
	until, own := x[retentionKey{definition, status}]
	if !own {
		until = x[retentionKey{"", status}]
	}
	return left <= until
}

// verifyRetention checks that each definition with a rule has an expiry cutoff for every terminal status.
func (s *State) verifyRetention() error {
	for k := range s.retention.All() {
		for st := Completed; st <= Terminated; st++ {
			if !s.retention.Has(retentionKey{k.definition, st}) {
				return broken("rule of retention of ", k.definition, ": what is gone is not known for ", st.String())
			}
		}
	}
	return nil
}
