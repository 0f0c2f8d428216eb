package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
)

// One client leases a task and never reports on it. Meanwhile, it runs probes: executions that end in the entry that
// starts them. Their times show when the cluster was available. The checker uses only these times, so a slow machine
// can weaken the check, but does not add to the measured delay.

const (
	abandonedName = "chaos_abandoned"
	probeName     = "chaos_lease_probe"
	probeInterval = 200 * time.Millisecond
	// abandonFor is the time after which the client terminates the execution. It is below endWithin.
	abandonFor = 40 * time.Second
	// maxRound limits the share of abandonFor that one outage can use.
	maxRound = 5 * time.Second
)

// The checker's times are in milliseconds.
const (
	abandonedTimeout = 1_000
	shortestGrace    = 5_000
	// steadyGap is the distance between probes below which no commit can have taken a second.
	steadyGap = 500
	// recoveryTime does not count after a longer gap, because workers get time to reconnect after an election.
	recoveryTime = 3_000
	// graceTolerance covers elections that were too brief to delay a probe.
	graceTolerance = 15_000
)

var abandonedDocuments = []string{
	fmt.Sprintf(`{"name":%q,"responseTimeoutSeconds":%d,"retryCount":0}`, abandonedName, abandonedTimeout/1000),
	fmt.Sprintf(`{"name":%q,"version":1,"tasks":[{"name":%[1]q,"taskReferenceName":%[1]q}]}`, abandonedName),
	fmt.Sprintf(`{"name":%q,"version":1,"tasks":[{"name":"probe","taskReferenceName":%[1]q,"type":"NOOP"}]}`, probeName),
}

// abandonLease leases a task, and runs probes until the task has timed out.
func (c *client) abandonLease(ctx context.Context) error {
	e, err := c.start(ctx, abandonedName, struct{}{})
	if err != nil {
		return err
	}
	for waited := time.Duration(0); waited < abandonFor; {
		began := time.Now()
		if _, err := c.call(ctx, http.MethodGet, "/api/tasks/poll/batch/"+abandonedName+"?count=1&timeout=50&workerid=dead", nil); err != nil {
			return err
		}
		_, _ = c.start(ctx, probeName, struct{}{}) // a failed probe counts as an outage
		if running, err := c.isRunning(ctx, e.ID); err != nil || !running {
			return err
		}
		if err := Pause(ctx, probeInterval); err != nil {
			return err
		}
		waited += min(time.Since(began), maxRound)
	}
	_, _ = c.call(ctx, http.MethodDelete, "/api/workflow/"+e.ID, nil) // fails if the task has just timed out
	return c.end(ctx, e)
}

// isRunning reads the status of an execution over REST.
func (c *client) isRunning(ctx context.Context, id string) (bool, error) {
	b, err := c.call(ctx, http.MethodGet, "/api/workflow/"+id+"?includeTasks=false", nil)
	if err != nil {
		return false, err
	}
	var e struct {
		Status string `json:"status"`
	}
	err = json.Unmarshal(b, &e)
	return e.Status == "RUNNING", err
}

// checkAbandonedLeases checks that no abandoned task outlived its timeout by more than one grace period of available time.
func checkAbandonedLeases(h *History) Finding {
	var f Finding
	var abandoned []judge.SeenTask
	probes := []int64{h.Began}
	for _, s := range h.first() {
		for _, t := range s.Tasks {
			if t.Ref == probeName {
				probes = append(probes, t.Scheduled)
			} else if isAbandoned(t) {
				abandoned = append(abandoned, t)
			}
		}
	}
	slices.Sort(probes)
	var longestDelay int64
	for _, t := range abandoned {
		f.Checked++
		deadline := t.Started + abandonedTimeout
		longestDelay = max(longestDelay, t.Ended-deadline)
		if available, outage := availability(probes, deadline, t.Ended); available > max(shortestGrace, outage)+graceTolerance {
			f.broken("task %s stayed open for %d ms of available time after its timeout, but no outage exceeded %d ms", t.ID, available, outage)
		}
	}
	f.Note = fmt.Sprintf("longest delay %d ms", longestDelay)
	return f
}

// isAbandoned excludes a task with several leases, because only the start of the first is known.
func isAbandoned(t judge.SeenTask) bool {
	return t.Ref == abandonedName && t.Polls == 1 && t.Ended != 0
}

// availability returns a lower bound of the available time in an interval, and an upper bound of the longest outage
// before its end. An outage can span two gaps, because a probe gets its time before it is committed.
func availability(probes []int64, from, to int64) (available, longestOutage int64) {
	for i := 1; i < len(probes) && probes[i] <= to; i++ {
		longestOutage = max(longestOutage, probes[i]-probes[max(0, i-2)])
		if probes[i]-probes[i-1] >= steadyGap {
			from = max(from, probes[i]+recoveryTime)
		}
		available += max(0, probes[i]-max(from, probes[i-1]))
	}
	return available, longestOutage
}

// delayAbandonedLease adds a copy of an abandoned task that stays open while the cluster is available.
func delayAbandonedLease(h *History) bool {
	for _, s := range h.Seen {
		if len(s.Tasks) == 0 || !isAbandoned(s.Tasks[0]) {
			continue
		}
		late := s.Tasks[0]
		late.Ended += max(late.Started-h.Began, h.Began-late.Started) + 2*(shortestGrace+graceTolerance)
		tasks := []judge.SeenTask{late}
		for at := late.Started; at < late.Ended; at += steadyGap - 1 {
			tasks = append(tasks, judge.SeenTask{Ref: probeName, Scheduled: at})
		}
		h.Seen = append(h.Seen, judge.Seen{Execution: "injected", Tasks: tasks})
		return true
	}
	return false
}
