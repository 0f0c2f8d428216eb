// Package cron tells when the times of a cron expression come, in any zone and over
// changes of its clocks. It knows no present: callers say after which instant. Anyone
// may call it at the same time.
//
// A local time that a change of clocks skips comes at the first instant after the gap,
// together with all others in it. One that there is twice comes once, the first time.
// What is a rhythm goes on through both: expressions for every hour skip and repeat
// what clocks show, and minutes written as * or as a step are repeated.
package cron

import (
	"errors"
	"math/bits"
	"strconv"
	"time"

	"github.com/pawlhq/pawl/fsm/def"
)

// Expression is a cron expression. The zero value has no times.
type Expression struct {
	def.Cron
	hourly bool // every hour is allowed
}

// Parse reads an expression of five, six or seven fields, or a macro such as @daily. The
// error says what is wrong and what is allowed.
func Parse(text string) (Expression, error) {
	c, fault := def.ParseCron(text)
	if fault != "" {
		return Expression{}, errors.New(fault)
	}
	return Expression{Cron: c, hourly: bits.OnesCount64(c.Fields[def.CronHour][0]) == 24}, nil
}

// Fault says why a schedule should not be registered with an expression, "" when it may be: it
// is not well formed, it has no time in any year, or it has a weekday that there is not.
func Fault(text string) string {
	e, err := Parse(text)
	if err != nil {
		return err.Error()
	}
	if e.NoSunday {
		return "found 0 for the day of week in " + strconv.Quote(text) + ": with seven fields 1 is Sunday and 7 is Saturday, as in Quartz"
	}
	if e.Next(time.Time{}).IsZero() {
		return strconv.Quote(text) + " never matches: no year has such a day"
	}
	return ""
}

// Next gives the first time after an instant, in the zone of that; the zero time when
// there is none before the year after def.LastCronYear.
func (e *Expression) Next(after time.Time) time.Time {
	at := after.Truncate(time.Second)
	begin, end := bounds(at)
	from := later(reading(at).Add(time.Second), e.shown(begin))
	next, ok := e.match(from)
	for ok {
		t := at.Add(next.Sub(reading(at)))
		if end.IsZero() || t.Before(end) {
			return t
		}
		at = end
		if next.Before(reading(at)) && !e.hourly {
			return at // it was skipped
		}
		was := from
		if from = later(reading(at), e.shown(at)); from.Before(was) || next.Before(from) {
			next, ok = e.match(from)
		}
		_, end = bounds(at)
	}
	return time.Time{}
}

// bounds are instants around t between which clocks are not changed; end is after t, or
// zero when they never are again. On the last day of a leap year the standard library
// may give an end that has passed.
func bounds(t time.Time) (begin, end time.Time) {
	if begin, end = t.ZoneBounds(); !end.IsZero() && !end.After(t) {
		end = t.Add(24 * time.Hour)
	}
	return begin, end
}

// reading is what clocks show at t, as if it were UTC.
func reading(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// shown is the reading up to which clocks that are changed at an instant have shown
// everything that is not to come again; the zero time when there is no change, or when
// everything may come again.
func (e *Expression) shown(change time.Time) time.Time {
	if change.IsZero() || e.hourly || e.Repeats {
		return time.Time{}
	}
	return reading(change.Add(-time.Second)).Add(time.Second)
}

// match finds the first reading from one on that the expression allows.
func (e *Expression) match(at time.Time) (time.Time, bool) {
	for at.Year() < def.FirstCronYear {
		at = time.Date(def.FirstCronYear, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	for at.Year() <= def.LastCronYear {
		year, month, day := at.Date()
		switch {
		case !e.Fields[def.CronYear].Has(year - def.FirstCronYear):
			at = time.Date(year+1, 1, 1, 0, 0, 0, 0, time.UTC)
		case !e.Fields[def.CronMonth].Has(int(month)):
			at = time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
		default:
			if e.onDay(at) {
				if h, m, s, ok := e.clock(at.Clock()); ok {
					return time.Date(year, month, day, h, m, s, 0, time.UTC), true
				}
			}
			at = time.Date(year, month, day+1, 0, 0, 0, 0, time.UTC)
		}
	}
	return time.Time{}, false
}

// clock finds the first time of a day from one on that the expression allows.
func (e *Expression) clock(h, m, s int) (hour, minute, second int, ok bool) {
	for ; h < 24; h, m, s = h+1, 0, 0 {
		for ; m < 60 && e.Fields[def.CronHour].Has(h); m, s = m+1, 0 {
			for ; s < 60 && e.Fields[def.CronMinute].Has(m); s++ {
				if e.Fields[def.CronSecond].Has(s) {
					return h, m, s, true
				}
			}
		}
	}
	return 0, 0, 0, false
}

// onDay reports whether the expression allows the day of a reading.
func (e *Expression) onDay(at time.Time) bool {
	day, weekday := at.Day(), int(at.Weekday())
	last := time.Date(at.Year(), at.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day()
	byDate := e.Fields[def.CronDay].Has(day) || e.BeforeLast.Has(last-day) || e.nearest(day, weekday, last)
	byWeekday := e.Fields[def.CronWeekday].Has(weekday) || e.Nth.Has(def.NthWeekday(weekday, (day+6)/7)) ||
		day+7 > last && e.Nth.Has(def.NthWeekday(weekday, 0))
	if e.EitherDay {
		return byDate || byWeekday
	}
	return byDate && byWeekday
}

// nearest reports whether a day is the working day nearest to one that the expression
// names. It never lies in another month.
func (e *Expression) nearest(day, weekday, last int) bool {
	near := &e.NearestTo
	switch time.Weekday(weekday) {
	case time.Saturday, time.Sunday:
		return false
	case time.Monday: // for the Sunday before, and for a Saturday that is the first
		if day > 1 && near.Has(day-1) || day == 3 && near.Has(1) {
			return true
		}
	case time.Friday: // for the Saturday after, and for a Sunday that is the last
		if day < last && near.Has(day+1) || day+2 == last && near.Has(last) {
			return true
		}
		if day+2 >= last && near.Has(0) {
			return true
		}
	}
	return near.Has(day) || day == last && near.Has(0)
}
