package workload

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	breakerPolicy = "chaos_breakers"
	// tripFailures and openMillis are the same in all revisions of the policy.
	tripFailures = 3
	openMillis   = 1000
	// rememberMillis is the lowest maxOpenSeconds. A breaker may delete its results after this time without a new one.
	rememberMillis = 2000
)

// breakers runs forks whose provider is down at first. Each execution has its own key.
var breakers = kind{
	name: "breakers", about: "call providers that are down for a while, under a circuit breaker whose settings change",
	documents: []string{
		// A step uses at most tripFailures attempts until the trip, and one more if a failure is reported late.
		`{"name":"chaos_provider","retryCount":4,"retryDelaySeconds":0}`,
		keyedFork("chaos_breaker", 4, "chaos_provider"),
	},
	clients: 4,
	begin: func(ctx context.Context, c *client) error {
		return c.registerPolicy(ctx, breakerDocument(keyTemplates[0], tripFailures, 2, 1))
	},
	turn: func(ctx context.Context, c *client) error {
		if r := c.random; c.index == 0 {
			return c.changePolicy(ctx, breakerPolicy, breakerDocument(keyTemplates[r.IntN(2)], tripFailures+r.IntN(8), 2+r.IntN(2), 1+r.IntN(3)))
		}
		// The first probe fails after the longer outage.
		return c.runKeyed(ctx, "chaos_breaker", keyedInput{Key: fmt.Sprint("provider-", c.number()), OutageMillis: 500 + openMillis*int64(c.index%2)})
	},
	serve: serveProviders,
	checks: []check{
		{"After a circuit breaker trips, only probes are leased", checkProbes, leaseWhileOpen},
		{"No execution fails while a circuit breaker waits for its provider", checkOutagesAreSurvived, failAnExecution},
	},
}

func breakerDocument(key string, of, maxOpenSeconds, probes int) string {
	return fmt.Sprintf(`{"policy":%q,"taskTypes":["chaos_provider"],"key":%q,
		"circuitBreaker":{"failures":%d,"of":%d,"openSeconds":%d,"maxOpenSeconds":%d,"probes":%d}}`,
		breakerPolicy, key, tripFailures, of, openMillis/1000, maxOpenSeconds, probes)
}

// serveProviders runs the worker. The outage of a provider starts with its first call and lasts for at least
// tripFailures calls, and the provider never fails after it.
func serveProviders(ctx, load context.Context, c *client) error {
	type provider struct {
		calls int
		upAt  time.Time
	}
	var mu sync.Mutex
	providers := map[string]provider{}
	down := func(in keyedInput) bool {
		mu.Lock()
		defer mu.Unlock()
		p := providers[in.Key]
		if p.calls++; p.calls == 1 {
			p.upAt = time.Now().Add(time.Duration(in.OutageMillis) * time.Millisecond)
		}
		providers[in.Key] = p
		return p.calls <= tripFailures || time.Now().Before(p.upAt) && load.Err() == nil
	}
	w := pawl.NewWorker(c.Client, pawl.WithBuild(""), pawl.WithConcurrency(16), pawl.WithLeaseTime(2*workerLease))
	pawl.Handle(w, "chaos_provider", func(ctx context.Context, t *pawl.Task[keyedInput]) (struct{}, error) {
		if err := Pause(ctx, workTime); err != nil || !down(t.Input) {
			return struct{}{}, err
		}
		return struct{}{}, errors.New("the provider is down")
	})
	return w.Run(ctx)
}

// openInterval returns the times between which the breaker of a key was certainly open or half-open: from its trip to
// the first success. known is false if the tasks do not show when the breaker tripped.
func openInterval(tasks []judge.SeenTask) (trip, success int64, known bool) {
	var failures []int64
	success, lost := int64(math.MaxInt64), int64(math.MaxInt64)
	for _, t := range tasks {
		switch t.Status {
		case "FAILED":
			failures = append(failures, t.Ended)
		case "COMPLETED":
			success = min(success, t.Ended)
		case "TIMED_OUT":
			lost = min(lost, t.Ended)
		}
	}
	if slices.Sort(failures); len(failures) < tripFailures {
		return 0, 0, false
	}
	trip = failures[tripFailures-1]
	return trip, success, trip < min(success, lost) && trip-failures[0] < rememberMillis
}

// blockedInterval returns the times between which a probe allows no other lease: while it runs, for at most the open
// time, and for the open time after its failure.
func blockedInterval(probe judge.SeenTask, tasks []judge.SeenTask) (running, reopened [2]int64) {
	if probe.Polls == 1 {
		running = [2]int64{probe.Started, min(probe.Ended, probe.Started+openMillis)}
	}
	// The failure of a slow probe is ignored if another probe has failed in the meantime.
	outdated := slices.ContainsFunc(tasks, func(t judge.SeenTask) bool {
		return t.ID != probe.ID && probe.Started <= t.Ended && t.Ended <= probe.Ended
	})
	if probe.Status == "FAILED" && !outdated {
		reopened = [2]int64{probe.Ended, probe.Ended + openMillis}
	}
	return running, reopened
}

func checkProbes(h *History) Finding {
	var f Finding
	probes := 0
	for key, executions := range executionsByKey(h) {
		tasks := leasedTasks(executions...)
		trip, success, known := openInterval(tasks)
		if !known {
			continue
		}
		f.Checked++
		later := slices.DeleteFunc(slices.Clone(tasks), func(t judge.SeenTask) bool { return t.Started <= trip || t.Started >= success })
		probes += len(later)
		for i, t := range later {
			if t.Started < trip+openMillis {
				f.broken("task %s was leased %d ms after the breaker of key %s tripped", t.ID, t.Started-trip, key)
			}
			for _, probe := range later[:i] {
				running, reopened := blockedInterval(probe, tasks)
				if t.Started < running[1] && (t.Started > running[0] || heldAt(t, t.Started)) {
					f.broken("task %s was leased while probe %s of key %s was running", t.ID, probe.ID, key)
				}
				if reopened[0] < t.Started && t.Started < reopened[1] {
					f.broken("task %s was leased %d ms after probe %s of key %s failed", t.ID, t.Started-probe.Ended, probe.ID, key)
				}
			}
		}
	}
	f.Note = fmt.Sprintf("%d probes", probes)
	return f
}

// outageIsCovered reports whether the breaker must bring an execution through the outage. Lost leases use attempts,
// and so do failures that are too far apart to trip the breaker.
func outageIsCovered(s *judge.Seen) bool {
	tasks := leasedTasks(s)
	_, _, known := openInterval(tasks)
	return known && !slices.ContainsFunc(tasks, func(t judge.SeenTask) bool { return t.Status == "TIMED_OUT" })
}

func checkOutagesAreSurvived(h *History) Finding {
	var f Finding
	skipped := 0
	for _, s := range h.first() {
		if !outageIsCovered(s) {
			skipped++
		} else if f.Checked++; s.Status != "COMPLETED" {
			f.broken("execution %s is %s", s.Execution, s.Status)
		}
	}
	f.Note = fmt.Sprintf("%d executions were skipped because of lost leases or delayed results", skipped)
	return f
}

// leaseWhileOpen moves the leases after each trip to its next millisecond.
func leaseWhileOpen(h *History) bool {
	trips := map[string]int64{}
	for id, s := range h.first() {
		trips[id], _, _ = openInterval(leasedTasks(s))
	}
	return falsifyTasks(h, func(s *judge.Seen, t *judge.SeenTask) { t.Started = min(t.Started, trips[s.Execution]+1) })
}

func failAnExecution(h *History) bool {
	i := slices.IndexFunc(h.Seen, func(s judge.Seen) bool { return outageIsCovered(&s) })
	if i >= 0 {
		h.Seen[i].Status = "FAILED"
	}
	return i >= 0
}
