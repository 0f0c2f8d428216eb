package archive

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The most specific rule decides how long an archived execution is retained: the rule for its definition and
// status, for its definition, for its status, or for all executions. Expiry is permanent on every node, even if the
// disk space is not yet freed: a later rule does not restore the execution. State therefore stores, besides the
// rules, an expiry cutoff per definition and status. Definitions that ever had a rule have their own cutoffs, and
// the empty definition stands for all others.

const (
	// MaxRetentions bounds the definitions that have rules.
	MaxRetentions = 1_000
	// retentionRows is the number of rows per definition: one for all statuses, and one per terminal status.
	retentionRows = 1 + int(types.Terminated-types.Completed) + 1
)

// SetRetention sets or removes a retention rule. Executions that have already expired stay expired.
func SetRetention(s *state.State, c *command.SetRetention) (command.Result, *command.Rejection) {
	k := state.RetentionKey{Definition: c.Definition, Status: c.Status}
	old, _ := s.Retention.Get(k)
	if c.Remove && !old.Rule {
		return command.Result{}, state.NotFound("retention rule not found")
	}
	settleRetention(s)
	noteRetentionChange(s)
	if !s.Retention.Has(state.RetentionKey{Definition: c.Definition, Status: types.Completed}) {
		if s.Retention.Len() >= MaxRetentions*retentionRows {
			return command.Result{}, state.RegistryFull(MaxRetentions, "definitions with retention rules")
		}
		for st := types.Completed; st <= types.Terminated; st++ {
			s.Retention.Put(state.RetentionKey{Definition: c.Definition, Status: st}, state.Retention{Gone: s.GoneUntil(c.Definition, st)})
		}
	}
	now, _ := s.Retention.Get(k)
	now.Retain, now.Rule = c.Retain, !c.Remove
	if c.Remove {
		now.Retain = command.Retain{}
	}
	s.Retention.Put(k, now)
	return command.Result{}, nil
}

// settleRetention stores the expiry cutoffs of the current rules before they change. It deletes the rows of
// definitions that have no rule and the same cutoffs as the default.
func settleRetention(s *state.State) {
	var all []state.RetentionKey
	for k := range s.Retention.All() {
		all = append(all, k)
	}
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].Definition == all[0].Definition {
			n++
		}
		own := all[:n]
		all = all[n:]
		useful := own[0].Definition == ""
		for _, k := range own {
			r, _ := s.Retention.Get(k)
			useful = useful || r.Rule
			if k.Status == 0 {
				continue
			}
			until := s.GoneUntil(k.Definition, k.Status)
			useful = useful || until != s.GoneUntil("", k.Status)
			if until != r.Gone {
				r.Gone = until
				s.Retention.Put(k, r)
			}
		}
		for _, k := range own {
			if !useful {
				s.Retention.Drop(k)
			}
		}
	}
}

// CutRetention expires the oldest executions of a rule that limits their number or size. It does nothing if the rule no
// longer has such a limit.
func CutRetention(s *state.State, c *command.CutRetention) (command.Result, *command.Rejection) {
	k := state.RetentionKey{Definition: c.Definition, Status: c.Status}
	if r, _ := s.Retention.Get(k); r.Number == 0 && r.Bytes == 0 {
		return command.Result{Repeated: true}, nil // the rule has changed meanwhile
	}
	AdvanceCutoff(s, k, c.Cut)
	noteRetentionChange(s)
	return command.Result{}, nil
}

// AdvanceCutoff advances the expiry cutoff to until for all executions that a rule covers.
func AdvanceCutoff(s *state.State, rule state.RetentionKey, until types.Micros) {
	var some []state.RetentionKey
	for k, r := range s.Retention.From(state.RetentionKey{Definition: rule.Definition}) {
		if rule.Definition != "" && k.Definition != rule.Definition {
			break
		}
		if k.Status != 0 && r.Gone < until && s.RetentionKeyOf(k.Definition, k.Status) == rule {
			some = append(some, k)
		}
	}
	for _, k := range some {
		r, _ := s.Retention.Get(k)
		r.Gone = until
		s.Retention.Put(k, r)
	}
}

// Expiry holds the expiry cutoffs of archived executions as of one View, without a reference to that View. It covers all
// namespaces, so its definitions are scoped. It is safe for concurrent reads.
type Expiry map[state.RetentionKey]types.Micros

// CurrentExpiry returns the expiry cutoffs at the current time of s.
func CurrentExpiry(s *state.State) Expiry {
	x := Expiry{}
	for _, data := range s.AllNamespaces() {
		own := s.In(data.Namespace)
		add := func(definition string, status types.Status) {
			x[state.RetentionKey{Definition: types.Scope(own.Namespace, definition), Status: status}] = own.GoneUntil(definition, status)
		}
		for status := types.Completed; status <= types.Terminated; status++ {
			add("", status)
		}
		for k := range own.Retention.All() {
			if k.Status != 0 {
				add(k.Definition, k.Status)
			}
		}
	}
	for n, r := range s.Namespaces.All() { // A deleted namespace had no unexpired execution.
		for status := types.Completed; r.DeletedAt != 0 && status <= types.Terminated; status++ {
			x[state.RetentionKey{Definition: types.Scope(n, ""), Status: status}] = r.DeletedAt
		}
	}
	return x
}

// Expired reports whether an archived execution has expired. definition is scoped, and left is its Kept.LeftAt.
func (x Expiry) Expired(definition string, status types.Status, left types.Micros) bool {
	if until, own := x[state.RetentionKey{Definition: definition, Status: status}]; own {
		return left <= until
	}
	n, _ := types.Unscope(definition)
	return left <= x[state.RetentionKey{Definition: types.Scope(n, ""), Status: status}]
}
