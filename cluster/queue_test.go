package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// Clients with a two-second timeout send three times the capacity. The queue completes requests in time at full
// capacity, and rejects the others at once with a retry delay. Ten seconds later the queue is empty.
func TestOverloadedQueueAnswersInTimeWhatItTakes(t *testing.T) {
	const (
		step     = 10 * time.Millisecond
		capacity = 10 // per step: 1,000 per second, so a full queue would take four seconds
		patient  = 2 * time.Second
		flood    = 30 * time.Second
	)
	q := queue{max: defaultNormal, patience: maxQueued}
	now, inTime, longest := time.Unix(0, 0), 0, time.Duration(0)
	round := func(arrivals int) (refused int) {
		now = now.Add(step)
		for range arrivals {
			if q.push(item{since: now, until: now.Add(patient)}) {
				continue
			}
			refused++
			if after := q.refusal(now).RetryAfter; after < 50 || after > 5000 {
				t.Fatalf("told to come again in %d ms", after)
			}
		}
		b := batch{maxItems: capacity, maxSize: 1 << 20}
		b.fill(&q, capacity, 1<<20, func(it *item) bool { return now.Before(it.until) })
		for _, it := range b.items {
			if now.Sub(time.Unix(0, 0)) > 5*time.Second { // the initial burst is accepted
				longest = max(longest, now.Sub(it.since))
			}
		}
		inTime += len(b.items)
		return refused
	}
	refused, steps := 0, int(flood/step)
	for range steps {
		refused += round(3 * capacity)
	}
	if want := steps * capacity; inTime != want {
		t.Errorf("%d commands were done in time, want %d", inTime, want)
	}
	if longest > maxQueued+100*time.Millisecond {
		t.Errorf("one waited for %s", longest)
	}
	if least := steps*2*capacity - defaultNormal; refused < least {
		t.Errorf("%d were refused, want at least %d", refused, least)
	}
	for range int(10 * time.Second / step) {
		if round(capacity/2) > 0 && q.len() < spared {
			t.Fatal("refused without need")
		}
	}
	if q.len() > 0 {
		t.Errorf("%d wait ten seconds later", q.len())
	}
}

// A burst may use the whole queue. A stall of several seconds, such as a slow disk, causes no rejections while the
// queue is short.
func TestQueueTakesBurstsAndIsPatientWithAFew(t *testing.T) {
	q, now := queue{max: defaultNormal, patience: maxQueued}, time.Unix(0, 0)
	for i := range defaultNormal {
		if !q.push(item{since: now}) {
			t.Fatalf("command %d of a burst was refused", i)
		}
	}
	q.drain()
	for i := range spared {
		if !q.push(item{since: now.Add(time.Duration(i) * time.Minute)}) {
			t.Fatalf("command %d was refused", i)
		}
	}
	if q.push(item{since: now.Add(24 * time.Hour)}) {
		t.Error("one more was taken")
	}
}

func TestNodeRefusesByItselfWhileTheLeaderIsCrowded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c loadShedder
		c.note(&fsm.OverloadedError{Reason: "the deadline expired in the queue", RetryAfter: 1000})
		c.note(nil)
		if err := c.refusal(); err != nil {
			t.Fatalf("refused with room: %v", err)
		}
		c.note(&fsm.OverloadedError{Reason: queueFull, RetryAfter: 800})
		var full *fsm.OverloadedError
		if err := c.refusal(); !errors.As(err, &full) || full.RetryAfter != 800 {
			t.Errorf("got %v, want a refusal for 800 ms", err)
		}
		time.Sleep(200 * time.Millisecond) // a quarter of that
		if err := c.refusal(); err != nil {
			t.Errorf("still refused: %v", err)
		}
	})
}
