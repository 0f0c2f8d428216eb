package scheduler

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func (r *rig) wantsWorkers(want ...Worker) {
	r.t.Helper()
	synctest.Wait()
	if got := r.s.Workers(); !reflect.DeepEqual(got, want) {
		r.t.Errorf("workers: got %+v, want %+v", got, want)
	}
}

func TestWorkerWithAStreamIsListedWhileItIsThere(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.apply(1, &fsm.Applied{})
		ctx, leave := context.WithCancel(t.Context())
		_, ch := r.park(ctx, false, 3, "b", "a")
		r.s.Deliver(grant(1, 7))
		r.wants(ch, 7, "")
		time.Sleep(time.Second)
		r.wantsWorkers(Worker{Name: "w", Queues: []fsm.Queue{"a", "b"}, Free: 2, Rate: 0.1})
		time.Sleep(speedSeconds * time.Second)
		r.wantsWorkers(Worker{Name: "w", Queues: []fsm.Queue{"a", "b"}, Free: 2})
		leave()
		r.wantsWorkers()
	})
}

func TestWorkerThatPollsIsRememberedBetweenPolls(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.apply(1, &fsm.Applied{})
		for n := range uint64(2) {
			r.park(t.Context(), true, 1, "a")
			time.Sleep(time.Second)
			r.s.Deliver(grant(n+1, fsm.Lease(n+1)))
		}
		time.Sleep(time.Second)
		r.wantsWorkers(Worker{Name: "w", Queues: []fsm.Queue{"a"}, Polls: true, Rate: 0.2, Silent: time.Second})
		time.Sleep(pollerKept + refreshEvery)
		r.wantsWorkers()
	})
}
