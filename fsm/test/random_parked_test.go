package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomParkedCalls runs random functions whose steps are often parked, so that Verify sees parked calls under
// every operation. It also checks that only ResolveParked queues a parked attempt, and that none times out.
func TestRandomParkedCalls(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 10)
	next := map[types.TaskStatus]int{}
	for i := range runs {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) { parkedHistory(t, first+i, next) })
	}
	t.Logf("statuses after parking: %v", next)
	for _, status := range []types.TaskStatus{types.TaskStatusScheduled, types.TaskStatusCompleted, types.TaskStatusTimedOut, types.TaskStatusCanceled} {
		if next[status] == 0 && runs >= 10 {
			t.Errorf("no parked attempt became %s", status)
		}
	}
}

func parkedHistory(t *testing.T, seed uint64, next map[types.TaskStatus]int) {
	c := newChaos(t, seed, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
	if c.a.Version < command.Newest {
		c.must(&command.RaiseVersion{To: command.Newest})
	}
	c.setUp()
	c.functionShare = 80
	for _, name := range []string{"s1", "s2", "HTTP"} {
		c.taskType(`{"name":"` + name + `","park":true,"retryCount":0,"totalTimeoutSeconds":1}`)
	}
	for n := range 200 {
		var parked []types.TaskID
		for k := range c.a.ParkedCalls.All() {
			if k.Step == "" {
				parked = append(parked, k.Task)
			}
		}
		if n%8 == 0 {
			e := &command.Entry{Commands: []*command.Command{{Body: c.parkingCommand()}}}
			c.note(e, c.apply(e))
			(&prober{chaos: c, v: view.Snapshot(c.a), met: map[string]int{}}).probe()
		} else {
			c.step()
			c.leaseFunctions()
		}
		for _, id := range parked {
			k, ok := c.a.Tasks.Get(id)
			if !ok || k.IsParkedCall() {
				continue
			}
			resumed := c.a.CallOf(k).Call.ResumedRetry >= k.Retry
			if next[k.Status]++; !resumed && (k.Polls > 0 || k.Status != types.TaskStatusCanceled && !k.Unfenced) {
				t.Fatalf("index %d: the parked attempt %s became %s without an operator", c.index, id, k.Status)
			}
		}
	}
	c.rest()
}
