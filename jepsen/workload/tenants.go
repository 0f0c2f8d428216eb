package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// doRevision marks the record of a tenantRevision.
	doRevision = "revision"

	tenantPolicy = "chaos_tenants"
	// The policy has two task types. All tenants use the first.
	tenantTask, otherTenantTask = "chaos_tenant_a", "chaos_tenant_b"
	// The large tenant has an override. Each small tenant has a new key and one task, so no limit delays it.
	largeTenant, mediumTenant, smallTenant = "large", "medium", "small-"
	// tenantSlots is the concurrency of the worker. It is below the highest limit, so tenants compete for the worker.
	tenantSlots = 4
	rateWindow  = 1000 // milliseconds
	// maxOvertakes limits the leases of the large tenant while a small one waits. A weight of 2 allows 3. Each recount
	// can give the small tenant a new turn, and allows as many again.
	maxOvertakes = 3
)

// tenantLimits are the limits of one key.
type tenantLimits struct {
	Concurrency int `json:"concurrency"`
	Rate        struct {
		Limit int `json:"limit"`
	} `json:"rate"`
}

// tenantRevision is a revision of the policy, as the cluster reports it.
type tenantRevision struct {
	Number int32 `json:"number"`
	At     int64 `json:"at"` // cluster time
	tenantLimits
	Overrides map[string]tenantLimits `json:"overrides"`
}

// tenants runs tenants of three sizes under a fair policy.
var tenants = kind{
	name: "tenants", about: "run large and small tenants under a fair policy whose limits change",
	documents: []string{
		`{"name":"chaos_tenant_a","retryCount":100,"retryDelaySeconds":0}`,
		`{"name":"chaos_tenant_b","retryCount":100,"retryDelaySeconds":0}`,
		keyedFork("chaos_tenant_large", 16, tenantTask),
		keyedFork("chaos_tenant_medium", 8, tenantTask, otherTenantTask),
		keyedFork("chaos_tenant_small", 1, tenantTask),
	},
	clients: 5,
	begin: func(ctx context.Context, c *client) error {
		return c.registerPolicy(ctx, tenantDocument(keyTemplates[0], 1, 6, 6, 60, 1))
	},
	turn:   tenantTurn,
	serve:  serveTenants,
	finish: func(ctx context.Context, c *client) error { return c.recordRevisions(ctx) },
	checks: []check{
		{"No key exceeds the highest concurrency or rate limit in force", checkTenantLimits, leaseAllAtOnce},
		{"A small tenant does not wait for the backlog of a large one", checkFairness, starveSmallTenants},
	},
}

func tenantDocument(key string, concurrency, rate, largeConcurrency, largeRate, largeWeight int) string {
	return fmt.Sprintf(`{"policy":%q,"taskTypes":[%q,%q],"key":%q,"fair":true,"concurrency":%d,"rate":{"limit":%d,"seconds":1},
		"overrides":{%q:{"concurrency":%d,"rate":{"limit":%d,"seconds":1},"weight":%d}}}`,
		tenantPolicy, tenantTask, otherTenantTask, key, concurrency, rate, largeTenant, largeConcurrency, largeRate, largeWeight)
}

func tenantTurn(ctx context.Context, c *client) error {
	one := func(of ...int) int { return of[c.random.IntN(len(of))] }
	switch c.index {
	case 0:
		source := tenantDocument(keyTemplates[one(0, 1)], one(1, 2), one(6, 12), one(2, 3, 6), one(20, 40, 60), one(1, 2))
		if err := c.changePolicy(ctx, tenantPolicy, source); err != nil {
			return err
		}
		return c.recordRevisions(ctx)
	case 1, 2:
		return c.runKeyed(ctx, "chaos_tenant_large", keyedInput{Key: largeTenant})
	case 3:
		return c.runKeyed(ctx, "chaos_tenant_medium", keyedInput{Key: mediumTenant})
	}
	if err := c.runKeyed(ctx, "chaos_tenant_small", keyedInput{Key: fmt.Sprint(smallTenant, c.number())}); err != nil {
		return err
	}
	return Pause(ctx, 5*workTime)
}

// recordRevisions records the new revisions of the policy. They include the changes whose outcome was unknown.
func (c *client) recordRevisions(ctx context.Context) error {
	res, err := c.Definitions().History(ctx, &apiv1.DefinitionHistoryRequest{Kind: apiv1.DefinitionKind_POLICY, Name: tenantPolicy})
	if err != nil {
		return err
	}
	for _, r := range slices.Backward(res.Revisions) {
		if r.Revision <= c.run.revision {
			continue
		}
		revision := tenantRevision{Number: r.Revision, At: r.Created.AsTime().UnixMilli()}
		if err := json.Unmarshal([]byte(r.Source), &revision); err != nil {
			return fmt.Errorf("revision %d: %w", r.Revision, err)
		}
		c.record(doRevision, tenantPolicy, revision)
		c.run.revision = r.Revision
	}
	return nil
}

// serveTenants runs a worker that is killed repeatedly, so that lost leases hold permits.
func serveTenants(ctx, load context.Context, c *client) (err error) {
	for random := rand.New(rand.NewPCG(c.run.Seed, tenantSlots)); err == nil && ctx.Err() == nil; {
		w := pawl.NewWorker(c.Client, pawl.WithBuild(""), pawl.WithConcurrency(tenantSlots), pawl.WithLeaseTime(workerLease))
		for _, name := range []string{tenantTask, otherTenantTask} {
			pawl.Handle(w, name, func(ctx context.Context, _ *pawl.Task[keyedInput]) (struct{}, error) {
				return struct{}{}, Pause(ctx, 3*workTime)
			})
		}
		err = runUntilKilled(ctx, load, w, time.Duration(random.Int64N(int64(2*meanWorkerLife))))
	}
	return err
}

// tenantRevisions lists the recorded revisions, oldest first.
type tenantRevisions []tenantRevision

func revisionsOf(h *History) (all tenantRevisions) {
	for _, o := range h.Ops {
		var r tenantRevision
		if o.Do == doRevision && json.Unmarshal([]byte(o.Value), &r) == nil {
			all = append(all, r)
		}
	}
	return all
}

// inForce returns the revisions that were in force at any time in an interval, which includes both its ends. complete
// is false if a revision in the interval may not have been recorded.
func (all tenantRevisions) inForce(from, to int64) (part tenantRevisions, complete bool) {
	first := max(0, sort.Search(len(all), func(i int) bool { return all[i].At >= from })-1)
	end := sort.Search(len(all), func(i int) bool { return all[i].At > to })
	if first >= end {
		return nil, false
	}
	next := min(end, len(all)-1)
	return all[first:end], int(all[next].Number-all[first].Number) == next-first && (all[first].At < from || all[first].Number == 1)
}

// highest returns the highest limits of a key in an interval.
func (all tenantRevisions) highest(key string, from, to int64) (concurrency, rate int) {
	part, complete := all.inForce(from, to)
	if !complete {
		return math.MaxInt, math.MaxInt
	}
	for _, r := range part {
		l, overridden := r.Overrides[key]
		if !overridden {
			l = r.tenantLimits
		}
		concurrency, rate = max(concurrency, l.Concurrency), max(rate, l.Rate.Limit)
	}
	return concurrency, rate
}

// checkTenantLimits checks the limits at each lease. A lower limit revokes no lease, so it applies only to later ones.
func checkTenantLimits(h *History) Finding {
	var f Finding
	revisions := revisionsOf(h)
	for key, executions := range executionsByKey(h) {
		tasks := leasedTasks(executions...)
		var running []judge.SeenTask
		oldest := 0 // the first task in the rate window
		for i, t := range tasks {
			f.Checked++
			running = slices.DeleteFunc(append(running, t), func(r judge.SeenTask) bool { return !heldAt(r, t.Started) })
			if limit, _ := revisions.highest(key, t.Started, t.Started); heldAt(t, t.Started) && len(running) > limit {
				f.broken("key %s had %d leases when task %s started, and its limit was %d", key, len(running), t.ID, limit)
			}
			for tasks[oldest].Started <= t.Started-rateWindow {
				oldest++
			}
			if _, limit := revisions.highest(key, t.Started-rateWindow, t.Started); i+1-oldest > limit {
				f.broken("key %s got %d leases in the second up to task %s, and its limit was %d", key, i+1-oldest, t.ID, limit)
			}
		}
	}
	f.Note = fmt.Sprintf("%d revisions of the policy", len(revisions))
	return f
}

// checkFairness counts the leases of the large tenant while the first attempt of a small tenant waits.
func checkFairness(h *History) Finding {
	var f Finding
	byKey, revisions, most := executionsByKey(h), revisionsOf(h), 0
	large := leasedTasks(byKey[largeTenant]...)
	leasesBefore := func(at int64) int {
		return sort.Search(len(large), func(i int) bool { return large[i].Started >= at })
	}
	for key, executions := range byKey {
		if !strings.HasPrefix(key, smallTenant) {
			continue
		}
		f.Checked++
		tasks := leasedTasks(executions...)
		if s := executions[0]; s.Status != "COMPLETED" || len(tasks) == 0 {
			f.broken("execution %s of a small tenant is %s", s.Execution, s.Status)
			continue
		}
		t := tasks[0]
		// The count includes the revision from before the wait, whose recount may still be running.
		part, complete := revisions.inForce(t.Scheduled, t.Started)
		overtakes := leasesBefore(t.Started) - leasesBefore(t.Scheduled+1)
		if most = max(most, overtakes); complete && overtakes > maxOvertakes*(1+len(part)) {
			f.broken("the large tenant got %d leases while task %s of a small tenant waited", overtakes, t.ID)
		}
	}
	f.Note = fmt.Sprintf("a small tenant waited for up to %d leases of the large one", most)
	return f
}

// starveSmallTenants leases the tasks of small tenants after all others, and lets the policy stay unchanged.
func starveSmallTenants(h *History) bool {
	small := map[string]bool{}
	h.Ops = slices.DeleteFunc(h.Ops, func(o Op) bool {
		small[o.Of] = small[o.Of] || o.Do == doPlan && strings.HasPrefix(o.Value, smallTenant)
		return o.Do == doRevision
	})
	h.Ops = append(h.Ops, Op{Do: doRevision, Value: asJSON(tenantRevision{Number: 1})})
	return falsifyTasks(h, func(s *judge.Seen, t *judge.SeenTask) {
		if small[s.Execution] {
			t.Scheduled, t.Started = 1, math.MaxInt64/2
		}
	})
}
