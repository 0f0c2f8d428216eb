package builtin

import (
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// What java.time takes and refuses, asked of JDK 17 and 25; offsets are those of a July and
// a January.
func TestZonesOfSchedulesAreThoseOfJava(t *testing.T) {
	july, january := time.Date(2027, 7, 1, 0, 0, 0, 0, time.UTC), time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for id, want := range map[string]string{
		"CET": "+02:00 +01:00", "EET": "+03:00 +02:00", "WET": "+01:00 +00:00", "MET": "+02:00 +01:00", "EST5EDT": "-04:00 -05:00", "PST8PDT": "-07:00 -08:00",
		"Z": "+00:00 +00:00", "UTC": "+00:00 +00:00", "GMT": "+00:00 +00:00", "UT": "+00:00 +00:00", "GMT0": "+00:00 +00:00", "Europe/Paris": "+02:00 +01:00",
		"+2": "+02:00 +02:00", "+02": "+02:00 +02:00", "+02:00": "+02:00 +02:00", "+0200": "+02:00 +02:00", "-18:00": "-18:00 -18:00", "UTC+2": "+02:00 +02:00",
		"UTC+02:00": "+02:00 +02:00", "GMT+4": "+04:00 +04:00", "GMT-03:30": "-03:30 -03:30", "UT+1": "+01:00 +01:00", "Etc/GMT+5": "-05:00 -05:00",
		"Zulu": "+00:00 +00:00", "Singapore": "+08:00 +08:00", "Europe/Kiev": "+03:00 +02:00", "US/Pacific": "-07:00 -08:00",
	} {
		c, err := clockOf(fsm.View{}, id)
		if fault := zoneFault(id); fault != "" || err != nil {
			t.Errorf("%s: %s, %v", id, fault, err)
			continue
		}
		if got := july.In(c.Location).Format("-07:00 ") + january.In(c.Location).Format("-07:00"); got != want {
			t.Errorf("%s: got %s, want %s", id, got, want)
		}
	}
	for id, want := range map[string]string{
		"EST": "such as America/New_York", "MST": "such as America/Denver", "HST": "such as Pacific/Honolulu", "PST": "such as America/Los_Angeles",
		"CST": "such as America/Chicago", "BST": "such as Europe/London", "IST": "such as Asia/Kolkata", "JST": "such as Asia/Tokyo", "CEST": "such as Europe/Paris",
		"ROC": "such as Asia/Taipei", "europe/paris": "did you mean Europe/Paris?", "Factory": "expected an IANA", "localtime": "expected an IANA",
		"Mars/Olympus": "expected an IANA", "right/Europe/Paris": "expected an IANA", "UTCx": "expected an IANA",
	} {
		if got := zoneFault(id); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %s", id, got, want)
		}
	}
	// A schedule that was registered with an abbreviation goes on by its offset.
	if c, err := clockOf(fsm.View{}, "CST"); err != nil || july.In(c.Location).Format("-07:00") != "-06:00" {
		t.Errorf("CST of before: got %v, %v", c.Location, err)
	}
}
