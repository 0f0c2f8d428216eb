package search

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/query"
)

// Lengths of time in milliseconds.
const (
	second = 1000
	minute = 60 * second
	day    = 24 * 60 * minute
	// endOf1970 is above every date written as 20270131 and every time in seconds since 1970.
	endOf1970 = 365 * day
)

const timeForms = "milliseconds since 1970, 2027-01-31, '2027-01-31 18:30', 2027-01-31T18:30:00Z, or -1h30m for 90 minutes ago"

// period is the time that a value names, with both ends included.
type period struct {
	first, last Literal
	date        bool
}

// compileTime compiles a condition on a time. A date covers its whole day with every operator. A time
// of day covers its minute or second in a test for equality, and is an instant as a bound.
func (f *filter) compileTime(n *query.Node, c Condition) (Condition, error) {
	var ranges []Condition
	exact := true
	for i, v := range n.Values {
		p, err := f.period(v)
		if err != nil {
			return c, err
		}
		bound := p.first
		if p.date && (n.Op == query.Greater || n.Op == query.LessOrEqual || n.Op == query.Between && i == 1) {
			bound = p.last
		}
		c.Values = append(c.Values, bound)
		ranges = append(ranges, c.with(query.Between, p.first, p.last))
		exact = exact && p.first.Num == p.last.Num
	}
	switch {
	case exact:
	case n.Op == query.NotEqual:
		ends := ranges[0].Values
		return Condition{Op: query.Or, Kids: []Condition{c.with(query.Less, ends[0]), c.with(query.Greater, ends[1]), c.with(query.IsNull)}}, nil
	case n.Op == query.Equal:
		return ranges[0], nil
	case n.Op == query.In:
		return Condition{Op: query.Or, Kids: ranges}, nil
	}
	return c, nil
}

// with returns another condition on the same field.
func (c *Condition) with(op query.Op, values ...Literal) Condition {
	return Condition{Op: op, Field: c.Field, Kind: c.Kind, Values: values}
}

// period parses a time: a number, a duration before now, or a date with an optional time of day.
func (f *filter) period(v query.Value) (period, error) {
	at := func(millis int64) Literal { return Literal{Value: v, Num: millis, Whole: true, real: float64(millis)} }
	if l := (Literal{Value: v}); l.number() {
		// Conductor's clients send 0 for "any time". A simulated clock may really be in 1970.
		if l.real != 0 && l.real < endOf1970 && f.now >= endOf1970 {
			return period{}, &query.Error{At: v.At, Found: v.Text, Want: "a time after 1970, because a number counts milliseconds; write " + timeForms}
		}
		return period{first: l, last: l}, nil
	}
	if wall, length, ok := wallClock(v.Text); ok {
		first := f.instant(wall)
		if length == day { // a day on which the clocks change has 23 or 25 hours
			return period{at(first), at(f.instant(wall+day) - 1), true}, nil
		}
		return period{first: at(first), last: at(first + length - 1)}, nil
	}
	millis, ok := def.ParseInstant(v.Text)
	if ago, before := strings.CutPrefix(v.Text, "-"); before {
		millis, ok = def.ParseDuration(ago)
		millis = f.now - millis
	} else if !ok {
		millis, ok, _ = def.ParseUntil(v.Text)
	}
	if !ok {
		return period{}, &query.Error{At: v.At, Found: v.Text, Want: "a time: " + timeForms}
	}
	return period{first: at(millis), last: at(millis)}, nil
}

// wallClock parses a date or time that has no zone. It returns the time as if it were in UTC, and the
// length of its smallest unit.
func wallClock(text string) (wall, length int64, ok bool) {
	date, clock, _ := strings.Cut(strings.Trim(strings.Replace(text, "T", " ", 1), blanks), " ")
	switch clock = strings.Trim(clock, blanks); {
	case strings.ContainsAny(date, blanks), strings.ContainsAny(clock, blanks): // a zone follows
		return 0, 0, false
	case clock == "":
		wall, ok, _ = def.ParseUntil(date)
		return wall, day, ok
	}
	if wall, ok, _ = def.ParseUntil(date + " " + clock); ok {
		return wall, minute, true
	}
	wall, ok = def.ParseInstant(date + "T" + clock + "Z")
	if strings.Contains(clock, ".") {
		return wall, 1, ok
	}
	return wall, second, ok
}

// instant converts a wall-clock time in the query's zone to milliseconds since 1970.
func (f *filter) instant(wall int64) int64 {
	if f.zone == nil {
		return wall
	}
	return f.zone(wall)
}
