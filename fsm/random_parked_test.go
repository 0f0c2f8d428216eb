package fsm

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomParkedCalls runs random functions whose steps are often parked, so that Verify sees parked calls under
// every operation. It also checks that only ResolveParked queues a parked attempt, and that none times out.
func TestRandomParkedCalls(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 10)
	next := map[TaskStatus]int{}
	for i := range runs {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) { parkedHistory(t, first+i, next) })
	}
	t.Logf("statuses after parking: %v", next)
	for _, status := range []TaskStatus{TaskStatusScheduled, TaskStatusCompleted, TaskStatusTimedOut, TaskStatusCanceled} {
		if next[status] == 0 && runs >= 10 {
			t.Errorf("no parked attempt became %s", status)
		}
	}
}

func parkedHistory(t *testing.T, seed uint64, next map[TaskStatus]int) {
	c := newChaos(t, seed, &coverage{done: map[string]int{}, refused: map[Code]int{}})
	if c.a.version < Newest {
		c.must(&RaiseVersion{To: Newest})
	}
	c.setUp()
	c.functionShare = 80
	for _, name := range []string{"s1", "s2", "HTTP"} {
		c.taskType(`{"name":"` + name + `","park":true,"retryCount":0,"totalTimeoutSeconds":1}`)
	}
	for n := range 200 {
		var parked []TaskID
		for k := range c.a.parkedCalls.All() {
			if k.step == "" {
				parked = append(parked, k.task)
			}
		}
		if n%8 == 0 {
			e := &Entry{Commands: []*Command{{Body: c.parkingCommand()}}}
			c.note(e, c.apply(e))
			(&prober{chaos: c, v: c.a.View(), met: map[string]int{}}).probe()
		} else {
			c.step()
			c.leaseFunctions()
		}
		for _, id := range parked {
			k, ok := c.a.tasks.Get(id)
			if !ok || k.isParkedCall() {
				continue
			}
			resumed := c.a.callOf(k).call.resumedRetry >= k.retry
			if next[k.status]++; !resumed && (k.polls > 0 || k.status != TaskStatusCanceled && !k.unfenced) {
				t.Fatalf("index %d: the parked attempt %s became %s without an operator", c.index, id, k.status)
			}
		}
	}
	c.rest()
}
