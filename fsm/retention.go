package fsm

import (
	"cmp"
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
)

// An execution that has left State is kept for as long as the closest rule says: that of its
// definition and status, of its definition, of its status, or of all. What a rule has let go of is
// gone for good, on every node, whether that has freed its bytes or not: a later rule does not bring it
// back. So State has, besides the rules, up to when those are gone that left, by definition and
// status: for the definitions that ever had a rule, and as the empty definition for all others.

const (
	// usualRetention is how long executions are kept for which no rule says otherwise: 30 days.
	usualRetention Millis = 30 * 86_400_000
	// MaxRetentions bounds the definitions that have rules.
	MaxRetentions = 1_000
	// retentionRows is what a definition takes in the table: one row, and one for each end.
	retentionRows = 1 + int(Terminated-Completed) + 1
)

// Retain is how long executions are kept, once they have left State.
type Retain struct {
	Age    Millis // since they finished; 0: for ever
	Number uint64 // only so many, the newest; 0: however many
	Bytes  uint64 // only so many on the disk of a node, of the newest; 0: however many
}

// retentionKey says what a row is for: the empty definition and status 0 mean all.
type retentionKey struct {
	definition string
	status     Status
}

func compareRetention(a, b retentionKey) int {
	return cmp.Or(strings.Compare(a.definition, b.definition), cmp.Compare(a.status, b.status))
}

// retention is a row: a rule, if there is one, and for one status what is gone already.
type retention struct {
	Retain
	rule bool
	gone Micros // those that left until then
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

// SetRetention says how long ended executions are kept: those of a definition, with a status, or
// all that no closer rule is for.
type SetRetention struct {
	Definition string // empty: all
	Status     Status // of one that has ended; 0: all
	Retain
	Remove bool // takes the rule away instead
}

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

func (c *SetRetention) do(s *State) (Result, *Rejection) {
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
			s.retention.Put(retentionKey{c.Definition, st}, retention{gone: View{s}.goneUntil(c.Definition, st)})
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

// settleRetention notes what is gone by the rules that are about to change, and forgets definitions
// that have no rule and nothing to say any more.
func (s *State) settleRetention() {
	v := View{s}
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
			until := v.goneUntil(k.definition, k.status)
			useful = useful || until != v.goneUntil("", k.status)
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

// CutRetention lets go of the oldest executions that a rule is for, being more than it keeps.
type CutRetention struct {
	Definition string // this and the next name the rule
	Status     Status
	Cut        Micros // those that left until then are kept no more
}

func (c *CutRetention) fields(f *store.Codec) {
	store.Str(f, 1, &c.Definition)
	store.Num(f, 2, &c.Status)
	store.Signed(f, 3, &c.Cut)
}

func (c *CutRetention) validate() *Rejection { return checkName("definition", c.Definition, false) }

func (c *CutRetention) do(s *State) (Result, *Rejection) {
	k := retentionKey{definition: c.Definition, status: c.Status}
	if r, _ := s.retention.Get(k); r.Number == 0 && r.Bytes == 0 {
		return Result{Repeated: true}, nil // the rule has changed meanwhile
	}
	s.cutRetention(k, c.Cut)
	s.noteRetentionChange()
	return Result{}, nil
}

// cutRetention lets go of what left until then, of all that one rule is for.
func (s *State) cutRetention(rule retentionKey, until Micros) {
	var some []retentionKey
	for k, r := range s.retention.From(retentionKey{definition: rule.definition}) {
		if rule.definition != "" && k.definition != rule.definition {
			break
		}
		if k.status != 0 && r.gone < until && (View{s}).ruleOf(k.definition, k.status) == rule {
			some = append(some, k)
		}
	}
	for _, k := range some {
		r, _ := s.retention.Get(k)
		r.gone = until
		s.retention.Put(k, r)
	}
}

// RetentionRule is how long some executions are kept.
type RetentionRule struct {
	Definition string // empty: all
	Status     Status // 0: all
	Retain
}

// Retention gives the rules by definition and status. What none is for is kept for 30 days.
func (v View) Retention() iter.Seq[RetentionRule] {
	return func(yield func(RetentionRule) bool) {
		for k, r := range v.s().retention.All() {
			if r.rule && !yield(RetentionRule{Definition: k.definition, Status: k.status, Retain: r.Retain}) {
				return
			}
		}
	}
}

// RetentionOf gives the rule for executions of a definition that ended with a status: the closest
// that there is.
func (v View) RetentionOf(definition string, status Status) RetentionRule {
	k := v.ruleOf(definition, status)
	if r, _ := v.s().retention.Get(k); r.rule {
		return RetentionRule{Definition: k.definition, Status: k.status, Retain: r.Retain}
	}
	return RetentionRule{Retain: Retain{Age: usualRetention}}
}

// ruleOf names that rule; there need not be one for all.
func (v View) ruleOf(definition string, status Status) retentionKey {
	for _, k := range [...]retentionKey{{definition, status}, {definition, 0}, {"", status}} {
		if r, _ := v.s().retention.Get(k); r.rule {
			return k
		}
	}
	return retentionKey{}
}

// goneUntil says up to when those are gone that left.
func (v View) goneUntil(definition string, status Status) Micros {
	r, own := v.s().retention.Get(retentionKey{definition, status})
	if !own {
		r, _ = v.s().retention.Get(retentionKey{"", status})
	}
	if age := v.RetentionOf(definition, status).Age; age != 0 {
		return max(r.gone, (v.Time() - age).Micros())
	}
	return r.gone
}

// Retain shows on the shelf what were if a rule changed, and let go of what left until a time.
func (x *Shelf) Retain(c *SetRetention, cut Micros) *Rejection {
	if rej := c.validate(); rej != nil {
		return rej
	}
	_, rej := c.do(x.s)
	x.s.cutRetention(retentionKey{c.Definition, c.Status}, cut)
	return rej
}

// Expiry says which executions that have left State are kept no more, as of one View, which it does
// not hold. It may be read by many goroutines at once.
type Expiry map[retentionKey]Micros

// Expiry gives that of the View.
func (v View) Expiry() Expiry {
	x := Expiry{}
	for st := Completed; st <= Terminated; st++ {
		x[retentionKey{"", st}] = v.goneUntil("", st)
	}
	for k := range v.s().retention.All() {
		if k.status != 0 {
			x[k] = v.goneUntil(k.definition, k.status)
		}
	}
	return x
}

// Expired says whether an execution that left at a time is kept no more.
func (x Expiry) Expired(definition string, status Status, left Micros) bool {
	until, own := x[retentionKey{definition, status}]
	if !own {
		until = x[retentionKey{"", status}]
	}
	return left <= until
}

// verifyRetention checks that each definition with a rule says of every end what is gone.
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
