package doctor

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/meter"
)

// nodeWithMetrics returns a node that started 1,000 seconds ago.
func nodeWithMetrics(t *testing.T, addr, metrics string) *node {
	t.Helper()
	text := fmt.Sprintf("process_start_time_seconds %d\n%s\n", time.Now().Unix()-1000, metrics)
	text = regexp.MustCompile(`(?m)^(\w+_(?:bytes|seconds|total)) `).ReplaceAllString(text, "# TYPE $1 gauge\n$0")
	m, err := meter.Read(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return &node{addr: addr, metrics: m}
}

func TestCapacityNamesTheNearestLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			metrics, want string
			warnings      int
		}{
			{"pawl_memory_live_bytes 90\npawl_memory_limit_bytes 100", "memory, 90% used (apply time 0%, snapshot time 0%)", 0},
			{"pawl_disk_size_bytes 100\npawl_disk_free_bytes 60\npawl_disk_needed_bytes 10", "disk, 50% used (memory 10%,", 0},
			{"# TYPE pawl_apply_seconds histogram\npawl_apply_seconds_sum 630\npawl_apply_seconds_count 10", "apply time, 90% used", 1},
			{"pawl_snapshot_bytes 2e10", "snapshot time, 99% used", 1},
		} {
			var r Report
			r.capacity([]*node{{addr: "down"}, nodeWithMetrics(t, "busy", c.metrics), nodeWithMetrics(t, "idle", "pawl_memory_live_bytes 10\npawl_memory_limit_bytes 100")})
			if got := r.CapacitySummary(); !strings.HasPrefix(got, "nearest limit: "+c.want) || r.Capacity[0].Node != "busy" || len(r.Findings) != c.warnings {
				t.Errorf("got %q and %+v, want %q on the busy node and %d warnings", got, r, c.want, c.warnings)
			}
		}
	})
}

func TestCaughtPanicIsAWarning(t *testing.T) {
	var r Report
	r.examine(nodeWithMetrics(t, "a", "pawl_apply_panics_total 1"))
	if r.Worst() != Warning || !strings.Contains(r.Findings[0].What, "1 panic") {
		t.Errorf("got %+v, want a warning about the panic", r.Findings)
	}
}
