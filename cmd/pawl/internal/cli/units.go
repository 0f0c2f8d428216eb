package cli

import (
	"math"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
)

// ages are the age units that are longer than those of time.ParseDuration.
var ages = []struct {
	unit    string
	seconds int64
}{{"y", 365 * 86_400}, {"w", 7 * 86_400}, {"d", 86_400}}

// ParseAge returns an age in seconds. An empty text or 0 means no limit.
func ParseAge(text string) (int64, error) {
	if text == "" || text == "0" {
		return 0, nil
	}
	for _, u := range ages {
		if n, err := strconv.ParseInt(strings.TrimSuffix(text, u.unit), 10, 64); strings.HasSuffix(text, u.unit) && err == nil && n > 0 && n <= math.MaxInt32/366 {
			return n * u.seconds, nil
		}
	}
	if d, err := time.ParseDuration(text); err == nil && d > 0 {
		return WholeSeconds(d), nil
	}
	return 0, Usagef("age: %q is not a duration; use a value such as 90m, 12h, 30d, 8w or 1y, or 0 for forever", text)
}

// AgeText formats an age in seconds, or returns "any" for 0.
func AgeText(seconds int64) string {
	switch {
	case seconds == 0:
		return "any"
	case seconds%86_400 == 0:
		return strconv.FormatInt(seconds/86_400, 10) + "d"
	}
	return (time.Duration(seconds) * time.Second).String()
}

// WholeSeconds rounds up, so that a short duration does not become zero.
func WholeSeconds(d time.Duration) int64 { return int64(math.Ceil(d.Seconds())) }

// Elapsed formats the time since t, or returns "-" if t is nil.
func Elapsed(t *timestamppb.Timestamp, now time.Time) string {
	return TextOrDash(t != nil, max(0, now.Sub(t.AsTime())).Truncate(time.Second).String())
}

// sizes are the units of bytes, the largest first.
var sizes = []struct {
	unit  string
	bytes float64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"TB", 1e12}, {"GB", 1e9}, {"MB", 1e6}, {"KB", 1e3}, {"kB", 1e3}, {"B", 1}}

// ParseSize returns the number of bytes of a size with an optional unit. An empty text means 0.
func ParseSize(text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	number, unit := text, 1.0
	for _, u := range sizes {
		if rest, ok := strings.CutSuffix(text, u.unit); ok {
			number, unit = rest, u.bytes
			break
		}
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || !(n*unit >= 1) || n*unit >= 1<<63 {
		return 0, Usagef("bytes: %q is not a size; use a value such as 500MB, 10GiB or 1.5TiB", text)
	}
	return uint64(n * unit), nil
}

// SizeText formats a number of bytes with a binary unit.
func SizeText(bytes uint64) string {
	for _, u := range sizes[:4] {
		if float64(bytes) >= u.bytes {
			return strconv.FormatFloat(math.Round(float64(bytes)/u.bytes*10)/10, 'f', -1, 64) + " " + u.unit
		}
	}
	return strconv.FormatUint(bytes, 10) + " B"
}
