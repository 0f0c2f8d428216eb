package cron_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/builtin/cron"
	zones "github.com/pawlhq/pawl/builtin/zone"
	"github.com/pawlhq/pawl/fsm/def"
)

var rewrite = flag.Bool("rewrite", false, "write what the zones give into their file")

func zone(t testing.TB, name string) *time.Location {
	t.Helper()
	loc, err := zones.BuiltIn().Load(name)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return loc
}

func parse(t testing.TB, text string) cron.Expression {
	t.Helper()
	e, err := cron.Parse(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return e
}

func TestNextTimes(t *testing.T) {
	const layout = "2006-01-02 15:04:05 Mon"
	for _, c := range []struct{ expression, after, want string }{
		{"0 0 9 * * MON-FRI", "2026-01-02 09:00:00 Fri", "2026-01-05 09:00:00 Mon"},
		{"0 0 9 * * MON-FRI", "2026-01-02 08:59:59 Fri", "2026-01-02 09:00:00 Fri"},
		{"0 9 * * *", "2026-01-02 09:00:00 Fri", "2026-01-03 09:00:00 Sat"},
		{"*/15 * * * *", "2026-01-02 09:00:01 Fri", "2026-01-02 09:15:00 Fri"},
		{"0 0 13 * 5", "2026-01-09 00:00:00 Fri", "2026-01-13 00:00:00 Tue"}, // crontab: the 13th or a Friday
		{"0 0 0 13 * FRI", "2026-01-09 00:00:00 Fri", "2026-02-13 00:00:00 Fri"},
		{"59 59 23 31 12 ?", "2026-12-31 23:59:59 Thu", "2027-12-31 23:59:59 Fri"},
		{"0 0 0 29 2 ?", "2026-01-01 00:00:00 Thu", "2028-02-29 00:00:00 Tue"},
		{"0 0 0 29 2 MON", "2088-03-01 00:00:00 Mon", "2112-02-29 00:00:00 Mon"},
		{"0 0 0 L * *", "2026-02-01 00:00:00 Sun", "2026-02-28 00:00:00 Sat"},
		{"0 0 0 L-1 2 *", "2028-02-01 00:00:00 Tue", "2028-02-28 00:00:00 Mon"},
		{"0 0 0 LW * *", "2026-02-01 00:00:00 Sun", "2026-02-27 00:00:00 Fri"},
		{"0 0 0 LW 5 *", "2026-01-01 00:00:00 Thu", "2026-05-29 00:00:00 Fri"}, // the 31st is a Sunday
		{"0 0 0 1W * *", "2026-08-01 00:00:00 Sat", "2026-08-03 00:00:00 Mon"}, // never in the month before
		{"0 0 0 15W * *", "2026-08-01 00:00:00 Sat", "2026-08-14 00:00:00 Fri"},
		{"0 0 0 15W * *", "2026-11-01 00:00:00 Sun", "2026-11-16 00:00:00 Mon"},
		{"0 0 0 31W 5 *", "2026-05-01 00:00:00 Fri", "2026-05-29 00:00:00 Fri"}, // nor in the one after
		{"0 0 0 ? * 5L", "2026-01-01 00:00:00 Thu", "2026-01-30 00:00:00 Fri"},
		{"0 0 0 ? * MON#1", "2026-01-06 00:00:00 Tue", "2026-02-02 00:00:00 Mon"},
		{"0 0 0 ? * 0#5", "2026-01-01 00:00:00 Thu", "2026-03-29 00:00:00 Sun"},
		{"0 0 0 * * SAT-SUN", "2026-01-03 00:00:00 Sat", "2026-01-04 00:00:00 Sun"},
		{"0 0 0 * * 7-1", "2026-01-04 00:00:00 Sun", "2026-01-05 00:00:00 Mon"},
		{"0 0 12 1 1 ? 2030-2040/5", "2030-01-01 12:00:00 Tue", "2035-01-01 12:00:00 Mon"},
		{"0 0 12 1 1 ? 2030", "2030-01-01 12:00:00 Tue", ""},
		{"0 0 0 30 2 *", "2026-01-01 00:00:00 Thu", ""},
		{"@hourly", "2026-01-01 00:00:00 Thu", "2026-01-01 01:00:00 Thu"},
		{"@weekly", "2026-01-01 00:00:00 Thu", "2026-01-04 00:00:00 Sun"},
		{"* * * * * *", "1812-01-01 00:00:00 Wed", "1970-01-01 00:00:00 Thu"},
	} {
		after, err := time.Parse(layout, c.after)
		if err != nil {
			t.Fatal(err)
		}
		e := parse(t, c.expression)
		got := ""
		if next := e.Next(after.Add(time.Millisecond)); !next.IsZero() {
			got = next.Format(layout)
		}
		if got != c.want {
			t.Errorf("%s after %s: got %q, want %q", c.expression, c.after, got, c.want)
		}
	}
}

// Weekdays are numbered as where the form comes from: a crontab, Spring, or Quartz.
func TestWeekdaysOfFiveSixAndSevenFields(t *testing.T) {
	for text, want := range map[string]string{
		"0 0 * * */2": "Sun Tue Thu Sat", "0 0 * * */3": "Sun Wed Sat", "0 0 * * 0": "Sun", "0 0 * * 7": "Sun", "0 0 * * 1-5": "Mon Tue Wed Thu Fri",
		"0 0 * * 5-7": "Sun Fri Sat", "0 0 * * 0-6": "Sun Mon Tue Wed Thu Fri Sat", "0 0 * * 0-7": "Sun Mon Tue Wed Thu Fri Sat", "0 0 * * 1-5/2": "Mon Wed Fri",
		"0 0 * * mon,wed": "Mon Wed", "0 0 * * SUN-TUE": "Sun Mon Tue", "0 0 * * *": "Sun Mon Tue Wed Thu Fri Sat", "0 0 * * 6,0": "Sun Sat",
		"0 0 0 * * */2": "Sun Mon Wed Fri", "0 0 0 * * 0": "Sun", "0 0 0 * * 7": "Sun", "0 0 0 * * 1-5": "Mon Tue Wed Thu Fri", "0 0 0 * * 2/2": "Tue Thu Sat",
		"0 0 0 ? * 2-6 *": "Mon Tue Wed Thu Fri", "0 0 0 ? * 1 *": "Sun", "0 0 0 ? * 7 *": "Sat", "0 0 0 ? * */2 *": "Sun Tue Thu Sat", "0 0 0 ? * 2/2 *": "Mon Wed Fri",
		"0 0 0 ? * MON-FRI *": "Mon Tue Wed Thu Fri", "0 0 0 ? * FRI-MON *": "Sun Mon Fri Sat", "0 0 0 ? * 6-2 *": "Sun Mon Fri Sat", "0 0 0 ? * L *": "Sat",
		"0 0 0 ? * 1,7 2026": "Sun Sat",
	} {
		e := parse(t, text)
		at, got := time.Date(2026, 2, 28, 12, 0, 0, 0, time.UTC), "" // a Saturday
		for range 7 {
			if at = e.Next(at); at.After(time.Date(2026, 3, 7, 12, 0, 0, 0, time.UTC)) {
				break
			}
			got += at.Format(" Mon")
		}
		if got = strings.TrimSpace(got); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	for text, want := range map[string]string{ // days of the month
		"0 0 0 ? * 6L *": "27", "0 0 0 ? * FRIL *": "27", "0 0 0 ? * 6#3 *": "20", "0 0 0 ? * 1#1 *": "01", "0 0 0 ? * 5L": "27", "0 0 0 ? * 5#3": "20",
		"0 0 0 LW * ? 2026-2027": "31", "0 0 0 15W * ? *": "16", "0 0 0 L-3 * ? *": "28", "0 0 0 30-2 * ? *": "01",
	} {
		e := parse(t, text)
		if got := e.Next(time.Date(2026, 2, 28, 12, 0, 0, 0, time.UTC)).Format("02"); got != want {
			t.Errorf("%s: got the %s, want the %s", text, got, want)
		}
	}
}

func TestExpressionsThatNeverComeAreFaults(t *testing.T) {
	for text, want := range map[string]string{
		"0 0 0 30 2 *": "never matches", "0 0 0 31 4,6,9,11 ?": "never matches", "0 0 0 29 2 ? 2027": "never matches", "0 0 0 ? 2 MON#5 2027": "never matches",
		"0 0 9 ? * 0 *": "with seven fields 1 is Sunday", "0 0 9 ? * 0-4 *": "with seven fields 1 is Sunday", "0 0 25 * * *": "found \"25\"",
		"0 0 0 29 2 *": "", "0 0 0 30 2 1": "never matches", "0 0 30 2 1": "", "0 0 0 1 1 ? 2020": "",
	} {
		if got := cron.Fault(text); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// The standard library knows no end of the offset that holds on such a day.
func TestYearsEndAfterALeapDay(t *testing.T) {
	at := time.Date(2028, 12, 31, 10, 0, 0, 0, zone(t, "America/New_York"))
	e := parse(t, "0 0 9 * * *")
	if next, want := e.Next(at), at.Add(23*time.Hour); !next.Equal(want) {
		t.Errorf("got %s, want %s", next, want)
	}
}

// changes are zones with a date up to which their last change forward and their last
// change back are looked at.
var changes = []struct{ zone, before string }{
	{"Africa/Cairo", "2026"}, {"Africa/Casablanca", "2026"}, {"America/Asuncion", "2026"}, {"America/Campo_Grande", "2026"},
	{"America/Caracas", "2026"}, {"America/Halifax", "2026"}, {"America/Havana", "2026"}, {"America/Los_Angeles", "2026"},
	{"America/Mexico_City", "2026"}, {"America/New_York", "2026"}, {"America/Nuuk", "2026"}, {"America/Santiago", "2026"},
	{"America/Sao_Paulo", "2026"}, {"America/Scoresbysund", "2024"}, {"America/St_Johns", "2011"}, {"Antarctica/Troll", "2026"},
	{"Asia/Amman", "2022"}, {"Asia/Baku", "2026"}, {"Asia/Beirut", "2026"}, {"Asia/Damascus", "2022"}, {"Asia/Gaza", "2023"},
	{"Asia/Jerusalem", "2026"}, {"Asia/Pyongyang", "2026"}, {"Asia/Tehran", "2026"}, {"Asia/Ulaanbaatar", "2026"},
	{"Atlantic/Azores", "2026"}, {"Australia/Adelaide", "2026"}, {"Australia/Lord_Howe", "2026"}, {"Australia/Sydney", "2026"},
	{"Europe/Dublin", "2026"}, {"Europe/Istanbul", "2026"}, {"Europe/London", "2026"}, {"Europe/Moscow", "2026"},
	{"Europe/Paris", "2026"}, {"Europe/Volgograd", "2026"}, {"Pacific/Apia", "2012"}, {"Pacific/Auckland", "2026"},
	{"Pacific/Chatham", "2026"}, {"Pacific/Easter", "2026"}, {"Pacific/Fiji", "2026"}, {"Pacific/Kwajalein", "1994"}, {"Pacific/Norfolk", "2026"},
}

// lastChanges finds the last change forward and the last one back before a year.
func lastChanges(t testing.TB, loc *time.Location, year string) (out []time.Time) {
	at, err := time.ParseInLocation("2006", year, loc)
	if err != nil {
		t.Fatal(err)
	}
	forward, back := false, false
	for !forward || !back {
		begin, _ := at.ZoneBounds()
		if begin.Year() < def.FirstCronYear {
			break
		}
		at = begin.Add(-time.Second)
		switch by := moved(begin); {
		case by > 0 && !forward:
			forward, out = true, append(out, begin)
		case by < 0 && !back:
			back, out = true, append(out, begin)
		}
	}
	slices.SortFunc(out, time.Time.Compare)
	return out
}

// moved is how far a change sets the clocks forward.
func moved(change time.Time) time.Duration {
	_, before := change.Add(-time.Second).Zone()
	_, after := change.Zone()
	return time.Duration(after-before) * time.Second
}

// TestTimesOverChangesOfClocks compares what comes around changes of clocks with what
// was recorded: once a day in the middle of what is skipped or comes twice, in a rhythm,
// and every second hour.
func TestTimesOverChangesOfClocks(t *testing.T) {
	var b strings.Builder
	for _, c := range changes {
		loc := zone(t, c.zone)
		for _, change := range lastChanges(t, loc, c.before) {
			by := moved(change)
			_, offset := change.Add(-time.Second).Zone()
			middle := change.UTC().Add(time.Duration(offset)*time.Second + by/2)
			fmt.Fprintf(&b, "%s %s, clocks move by %s\n", c.zone, change.Format("2006-01-02 15:04:05 -07:00"), by)
			for _, text := range []string{
				fmt.Sprintf("0 %d %d * * *", middle.Minute(), middle.Hour()), fmt.Sprintf("0 %d * * * *", middle.Minute()),
				fmt.Sprintf("0 */20 %d * * *", middle.Hour()), "0 0 */2 * * *"} {
				e := parse(t, text)
				fmt.Fprintf(&b, "  %-17s", text)
				for at := e.Next(change.Add(-3 * time.Hour)); at.Before(change.Add(3 * time.Hour)); at = e.Next(at) {
					b.WriteString(at.Format("  2T15:04:05-07:00"))
				}
				b.WriteByte('\n')
			}
		}
	}
	const path = "testdata/zones.golden"
	if *rewrite {
		if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), b.String()); diff != "" {
		t.Errorf("times differ (-recorded +now):\n%s", diff)
	}
}
