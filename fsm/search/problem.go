package search

import (
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm/query"
)

// The problem fields select the few executions that need an operator. Free text ignores
// them, and their usual values have no terms, because history that was archived by older versions has none either.

func (f Field) isProblem() bool { return f.isStall() || f.isProblemCount() }

// isStall reports whether f describes a stall. A parked call is one.
func (f Field) isStall() bool {
	return f == Stalled || f == StalledAt || f == ParkedCalls || f == Parked
}

// IsBool reports whether the values of f are true and false.
func (f Field) IsBool() bool { return f == Stalled || f == Parked }

// RequiresStall reports whether c selects only stalled executions, or only their parked attempts.
func (c *Condition) RequiresStall() bool { return c.Field.isStall() && c.RequiresProblem(c.Field) }

// isProblemCount reports whether f is a problem field that a finished execution keeps.
func (f Field) isProblemCount() bool {
	return f == FailedCompensations || f == UnknownOutcomes || f == AssumedRetries || f == DifferentInputs || f == RemainingEffects || f == UndeliveredCalls ||
		f == CaughtCancellations
}

// Bool returns the value of a field that is true or false.
func Bool(b bool) Value { return Text(strconv.FormatBool(b)) }

// RequiresProblem reports whether c tests the problem field f, and rejects every execution without that problem.
func (c *Condition) RequiresProblem(f Field) bool { return c.Field == f && !c.holds(healthy{}) }

// UsesOnly reports whether c tests no other fields.
func (c *Condition) UsesOnly(fields ...Field) bool {
	if c.Op != query.And && c.Op != query.Or {
		return slices.Contains(fields, c.Field)
	}
	return !slices.ContainsFunc(c.Kids, func(kid Condition) bool { return !kid.UsesOnly(fields...) })
}

// Holds reports whether a record satisfies c.
func (c *Condition) Holds(x Subject) bool { return c.holds(x) }

// healthy is an execution without problems.
type healthy struct{}

func (healthy) Size() int { return 0 }

func (healthy) Value(f Field) Value {
	if f.IsBool() {
		return Bool(false)
	}
	return Value{Null: f == StalledAt}
}

// addProblem adds the term of a problem field. Stalled has none, because it changes independently of the execution's record.
func (t *Terms) addProblem(x Subject, f Field) {
	if f.isProblemCount() && x.Value(f).Num > 0 {
		t.AddValue(f, "")
	}
}

// problemTerms is oneOf for a condition on a problem field.
func (c *Condition) problemTerms() []uint64 {
	if c.Field.isProblemCount() && c.RequiresProblem(c.Field) {
		return []uint64{ValueTerm(c.Field, "")}
	}
	return nil
}

// boolean converts the literal to lower case, and reports whether it is true or false.
func (l *Literal) boolean() bool {
	upper := query.Fold(l.Text)
	text := strconv.FormatBool(upper == "TRUE")
	l.Value = query.Value{At: l.At, Text: text, Parts: []string{text}}
	return upper == "TRUE" || upper == "FALSE"
}
