package builtin

import (
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/builtin/zone"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
)

// places are where clocks show the time that an abbreviation is mostly used for. It may be
// that of several places, and with summer time there it is wrong for half of the year.
var places = map[string]string{
	"ACST": "Australia/Adelaide", "ACDT": "Australia/Adelaide", "AEST": "Australia/Sydney", "AEDT": "Australia/Sydney", "AWST": "Australia/Perth",
	"AST": "America/Halifax", "ADT": "America/Halifax", "AKST": "America/Anchorage", "AKDT": "America/Anchorage", "BRT": "America/Sao_Paulo",
	"BST": "Europe/London", "CAT": "Africa/Maputo", "CST": "America/Chicago", "CDT": "America/Chicago", "CEST": "Europe/Paris", "EAT": "Africa/Nairobi",
	"EEST": "Europe/Athens", "EST": "America/New_York", "EDT": "America/New_York", "HKT": "Asia/Hong_Kong", "HST": "Pacific/Honolulu", "IST": "Asia/Kolkata",
	"JST": "Asia/Tokyo", "KST": "Asia/Seoul", "MSK": "Europe/Moscow", "MST": "America/Denver", "MDT": "America/Denver", "NST": "America/St_Johns",
	"NZST": "Pacific/Auckland", "NZDT": "Pacific/Auckland", "PST": "America/Los_Angeles", "PDT": "America/Los_Angeles", "ROC": "Asia/Taipei",
	"SAST": "Africa/Johannesburg", "SGT": "Asia/Singapore", "WEST": "Europe/Lisbon",
}

// zoneFault says what is wrong with the zone of a schedule: "" for names and offsets that
// java.time takes, and for offsets that are written a little otherwise.
func zoneFault(id string) string {
	found := "found " + strconv.Quote(cut(id)) + ", "
	if place := places[id]; place != "" {
		return found + "which is not a time zone: use an IANA name, such as " + place + ", or an offset such as -06:00"
	}
	if _, ok := fixedZone(id); ok {
		return "" // how far it may be is known where schedules are read
	}
	if _, err := zone.Current().Load(id); err == nil && id != "Factory" {
		return ""
	}
	if name := zone.Named(id); name != "" && name != id {
		return found + "did you mean " + name + "?"
	}
	return found + "expected an IANA time zone name or an offset, such as Europe/Paris or +02:00"
}

// fixedZone reads an offset: Z, +02:00, UTC+2, GMT-03:30 and the like.
func fixedZone(id string) (*time.Location, bool) {
	offset := id
	if rest, ok := strings.CutPrefix(id, "UT"); ok && !strings.HasPrefix(rest, "C") {
		offset = "UTC" + rest
	}
	millis, ok := def.ZoneOffset(offset)
	if !ok {
		return nil, false
	}
	return time.FixedZone(id, int(millis/1000)), true
}

// clock is what a schedule's zone means.
type clock struct {
	*time.Location
	// news are rules that State does not know yet, or only older ones.
	news *fsm.ZoneRules
}

// clockOf finds a schedule's zone: by the rules that the cluster has planned by, or by those
// of this node when they are newer.
func clockOf(v fsm.View, id string) (clock, error) {
	if at, ok := fixedZone(id); ok {
		return clock{Location: at}, nil
	}
	known, _ := v.Zone(id)
	data := zone.Current()
	if release, _ := zone.Number(data.Release); release <= known.Release {
		at, err := zone.Parse(id, known.Data)
		return clock{Location: at}, err
	} else if raw, err := data.Read(id); err == nil {
		at, err := zone.Parse(id, raw)
		return clock{Location: at, news: &fsm.ZoneRules{Name: id, Release: release, Data: raw}}, err
	}
	at, err := location(id) // an abbreviation, which older versions took
	return clock{Location: at}, err
}
