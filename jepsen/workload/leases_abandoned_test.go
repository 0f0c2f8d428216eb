package workload

import (
	"testing"

	"github.com/pawlhq/pawl/jepsen/judge"
)

func TestOnlyAvailableTimeMakesATimeoutLate(t *testing.T) {
	for name, c := range map[string]struct {
		outage, probeGap, delay int64
		late                    bool
	}{
		"short outage":                    {6_000, 250, 6_000, false},
		"long grace after a short outage": {6_000, 250, 30_000, true},
		"long outage":                     {45_000, 250, 45_000, false},
		"slow machine":                    {6_000, 700, 300_000, false},
	} {
		tasks := []judge.SeenTask{{Ref: abandonedName, Polls: 1, Started: 1, Ended: c.outage + c.delay}}
		for at := c.outage; at < tasks[0].Ended; at += c.probeGap {
			tasks = append(tasks, judge.SeenTask{Ref: probeName, Scheduled: at})
		}
		f := examine(&History{Seen: []judge.Seen{{Tasks: tasks}}}, LeasesKind, "", checkAbandonedLeases, delayAbandonedLease)
		if (len(f.Broken) > 0) != c.late || f.Checked != 1 || !f.Sharp {
			t.Errorf("%s: got %+v, want a violation: %t", name, f, c.late)
		}
	}
}
