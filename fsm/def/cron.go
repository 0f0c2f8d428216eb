package def

import (
	"strconv"
	"strings"
)

// Fields of a Cron.
const (
	CronSecond = iota
	CronMinute
	CronHour
	CronDay
	CronMonth
	CronWeekday // from 0, which is Sunday
	CronYear    // counted from FirstCronYear
)

// The years that a cron expression knows.
const (
	FirstCronYear = 1970
	LastCronYear  = 2199
)

// Cron is a cron expression: what each of its fields allows.
type Cron struct {
	Fields [CronYear + 1]CronSet
	// Days that depend on the month, which the field of days allows besides.
	BeforeLast CronSet // so many days before the last one, 0 for that itself
	NearestTo  CronSet // the working day nearest to a day, 0 for the last one
	// Nth are weekdays that the field of weekdays allows besides, as NthWeekday gives them.
	Nth CronSet
	// EitherDay lets a day that is allowed by its date or its weekday do, as crontab has
	// it; otherwise it has to be by both.
	EitherDay bool
	// Repeats says that minutes are written as a rhythm, * or a step without an end.
	Repeats bool
	// Newer says that version 1 of the machine refuses the expression.
	Newer bool
	// NoSunday says that a weekday is written as 0 where Sunday is 1. Schedules that have it
	// from older versions come on Sundays.
	NoSunday bool
}

// CronSet is a set of numbers below 256.
type CronSet [4]uint64

// Has reports whether n is in the set.
func (s *CronSet) Has(n int) bool { return s[n>>6]>>(n&63)&1 != 0 }

func (s *CronSet) add(n int) { s[n>>6] |= 1 << (n & 63) }

// NthWeekday is the n-th of a weekday in its month, for Cron.Nth; n is 0 for the last.
func NthWeekday(weekday, n int) int { return 7*n + weekday }

// week says how weekdays are numbered, and with which one the week begins for a step.
type week uint8

const (
	springWeek  week = iota // six fields: from 1 = Monday to 7 = Sunday, which is 0 too
	crontabWeek             // five fields: from 0 = Sunday to 6, and 7 = Sunday
	quartzWeek              // seven fields: from 1 = Sunday to 7 = Saturday
)

// cronPart is one field of a cron expression as it is written.
type cronPart struct {
	name     string
	field    int
	min, max int
	names    string // three letters each, of min and the following
	week     week
}

// cronParts are the fields in the order of Spring's cron expressions, and Quartz's year.
var cronParts = []cronPart{
	{name: "second", field: CronSecond, max: 59},
	{name: "minute", field: CronMinute, max: 59},
	{name: "hour", field: CronHour, max: 23},
	{name: "day of month", field: CronDay, min: 1, max: 31},
	{name: "month", field: CronMonth, min: 1, max: 12, names: "JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC"},
	{name: "day of week", field: CronWeekday, max: 7, names: "SUNMONTUEWEDTHUFRISAT"},
	{name: "year", field: CronYear, min: FirstCronYear, max: LastCronYear},
}

// cronMacros are names for frequent expressions.
var cronMacros = []struct{ name, means string }{
	{"@yearly", "0 0 0 1 1 *"}, {"@annually", "0 0 0 1 1 *"}, {"@monthly", "0 0 0 1 * *"}, {"@weekly", "0 0 0 * * 0"},
	{"@daily", "0 0 0 * * *"}, {"@midnight", "0 0 0 * * *"}, {"@hourly", "0 0 * * * *"},
}

// ParseCron reads a cron expression, or a macro: of five fields as in a crontab, of six as
// Spring has them, or of seven as Quartz does. When it is not well formed, fault says what
// is wrong with it.
func ParseCron(s string) (c Cron, fault string) {
	if s == "" {
		return c, "is required: a cron expression such as 0 0 9 * * MON-FRI"
	}
	text := s
	for _, m := range cronMacros {
		if sameFold(s, m.name) {
			text = m.means
		}
	}
	var fields []string
	for field := range strings.SplitSeq(text, " ") {
		if field != "" {
			fields = append(fields, field)
		}
	}
	parts, days := cronParts, springWeek
	switch len(fields) {
	case 5: // as in a crontab, which has no seconds
		parts = parts[1:]
		c.Fields[CronSecond].add(0)
		c.EitherDay = !wild(fields[2]) && !wild(fields[4])
		days = crontabWeek
	case 6:
	case 7:
		days = quartzWeek
	default:
		return c, "found " + strconv.Itoa(len(fields)) + " fields in " + quote(s) +
			", allowed are five: minute, hour, day of month, month, day of week; six, with seconds first; or seven, with the year last"
	}
	for i, field := range fields {
		p := parts[i]
		p.week = days
		if !p.read(field, &c) {
			return c, "found " + quote(field) + " for the " + p.name + " in " + quote(s) + ", allowed is " + p.allowed()
		}
	}
	if len(fields) < 7 {
		cronParts[CronYear].read("*", &c)
	}
	return c, ""
}

func wild(field string) bool { return field[0] == '*' || field[0] == '?' }

func (p *cronPart) allowed() string {
	least := p.min
	if p.field == CronWeekday && p.week == quartzWeek {
		least = 1
	}
	s := "*, numbers from " + strconv.Itoa(least) + " to " + strconv.Itoa(p.max)
	if p.names != "" {
		s += " or names such as " + p.names[:3]
	}
	s += ", ranges, steps with / and lists with commas"
	switch p.field {
	case CronDay:
		s += ", ?, L, L-n, LW and nW"
	case CronWeekday:
		s += ", ?, nL and n#k"
	}
	return s
}

// read adds what the text of a field allows, and reports whether it is well formed.
func (p *cronPart) read(s string, c *Cron) bool {
	if s == "?" && (p.field == CronDay || p.field == CronWeekday) {
		s = "*"
	}
	for item := range strings.SplitSeq(s, ",") {
		if !p.special(item, c) && !p.item(item, c) {
			return false
		}
	}
	return true
}

// item reads *, a value or a range, each with a step if need be. A value with a step
// goes on to the end of the field.
func (p *cronPart) item(s string, c *Cron) bool {
	base, step, stepped := strings.Cut(s, "/")
	by := 1
	if stepped {
		n, ok := digitsOnly(step, 9)
		if !ok || n < 1 {
			return false
		}
		by = n
		c.Newer = c.Newer || n > p.max
	}
	low, high, isRange := strings.Cut(base, "-")
	from, to, ok := p.min, p.max, true
	switch {
	case p.field != CronWeekday:
	case p.week == quartzWeek:
		to = 6
	case p.week == springWeek:
		from = 1
	}
	if base != "*" {
		if from, ok = p.value(low, c); !ok {
			return false
		}
		if isRange {
			if to, ok = p.value(high, c); ok {
				from, to = p.around(from, to, c)
			}
		} else if !stepped {
			to = from
		}
	}
	if p.field == CronMinute && !isRange && (stepped || base == "*") {
		c.Repeats = true
	}
	for n := from; n <= to; n += by {
		p.add(n, c)
	}
	return ok && from <= to
}

// around lets a range go on at the beginning of the field behind its end: over a Sunday, and
// in Quartz in all fields but the year.
func (p *cronPart) around(from, to int, c *Cron) (int, int) {
	switch {
	case p.week == quartzWeek && from > to && p.field != CronYear:
		c.Newer = true
		if p.field == CronWeekday {
			return from, to + 7
		}
		return from, to + p.max - p.min + 1
	case p.week != quartzWeek && p.field == CronWeekday && from != to:
		return from % 7, (to+6)%7 + 1 // Sunday begins a range as 0 and ends it as 7
	}
	return from, to
}

// add allows a value of the field, or what it is when the field begins anew behind its end.
func (p *cronPart) add(n int, c *Cron) {
	switch {
	case p.field == CronWeekday:
		n %= 7
	case p.field == CronYear:
		n -= FirstCronYear
	case n > p.max:
		n -= p.max - p.min + 1
	}
	c.Fields[p.field].add(n)
}

// special reads days that depend on the month.
func (p *cronPart) special(s string, c *Cron) bool {
	switch p.field {
	case CronDay:
		return p.monthDay(upper(s), c)
	case CronWeekday:
		return p.weekDay(upper(s), c)
	}
	return false
}

// monthDay reads the last day of the month, days before it, and working days.
func (p *cronPart) monthDay(s string, c *Cron) bool {
	switch s {
	case "L":
		c.BeforeLast.add(0)
		return true
	case "LW":
		c.NearestTo.add(0)
		return true
	}
	if before, ok := strings.CutPrefix(s, "L-"); ok {
		n, isNumber := digitsOnly(before, 4)
		if isNumber = isNumber && n >= 1 && n < p.max; isNumber {
			c.BeforeLast.add(n)
		}
		return isNumber
	}
	day, ok := strings.CutSuffix(s, "W")
	n, isNumber := digitsOnly(day, 4)
	if ok = ok && isNumber && n >= p.min && n <= p.max; ok {
		c.NearestTo.add(n)
	}
	return ok
}

// weekDay reads the last of a weekday in the month, or its n-th.
func (p *cronPart) weekDay(s string, c *Cron) bool {
	day, nth, ok := strings.Cut(s, "#")
	if s == "L" && p.week == quartzWeek { // the last day of its week
		c.Newer = true
		p.add(6, c)
		return true
	}
	n, isNumber := digitsOnly(nth, 4)
	if ok {
		ok = isNumber && n >= 1 && n <= 5
	} else {
		day, ok = strings.CutSuffix(s, "L")
	}
	weekday, known := p.value(day, c)
	if ok = ok && known; ok {
		c.Nth.add(NthWeekday(weekday%7, n))
	}
	return ok
}

// value reads a number or a name. Weekdays are counted from 0, which is Sunday, however they
// are written.
func (p *cronPart) value(s string, c *Cron) (int, bool) {
	if n, ok := digitsOnly(s, 4); ok {
		ok = n >= p.min && n <= p.max
		if p.field == CronWeekday && p.week == quartzWeek {
			c.NoSunday = c.NoSunday || n == 0
			n = max(0, n-1)
		}
		return n, ok
	}
	if len(s) == 3 {
		if i := strings.Index(p.names, upper(s)); i >= 0 && i%3 == 0 {
			return p.min + i/3, true
		}
	}
	return 0, false
}

// digitsOnly reads a number of at most so many digits.
func digitsOnly(s string, most int) (int, bool) {
	if s == "" || len(s) > most {
		return 0, false
	}
	n := 0
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return 0, false
		}
		n = n*10 + int(s[i]-'0')
	}
	return n, true
}

// upper raises ASCII letters.
func upper(s string) string {
	b := []byte(s)
	for i, c := range b {
		if c >= 'a' && c <= 'z' {
			b[i] = c - 'a' + 'A'
		}
	}
	return string(b)
}
