package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const sixSecondPoll = `,"retryCount":0,"pollTimeoutSeconds":6`

// returnPayment leases a payment to the worker w, and returns it after three seconds.
func returnPayment(w *twin, byWorker bool) {
	l := w.pollShort("pay", defaultLease)
	w.tick(3_000)
	w.must(&command.ReturnLease{Task: l.Task, Lease: l.Lease, ByWorker: byWorker})
}

func blockWorker(w *twin, worker string, seconds int) {
	for range seconds {
		w.tick(1_000)
		w.must(&command.RecordBlockedWorker{Worker: worker, Queues: []command.Queue{"unknown", "pay"}})
	}
}

func wantPollTimeoutAfter(w *twin, id types.ExecID, d types.Millis) {
	w.t.Helper()
	w.tick(d - 1)
	w.wantTable(id, "1 pay SCHEDULED")
	w.tick(1)
	w.wantTable(id, "1 pay TIMED_OUT")
}

func TestPollTimeoutRestartsOnlyIfTheWorkerReturnsTheTask(t *testing.T) {
	for byWorker, want := range map[bool]types.Millis{true: 6_000, false: 3_000} {
		w := newTwin(t)
		id := startPayment(w, sixSecondPoll)
		returnPayment(w, byWorker)
		wantPollTimeoutAfter(w, id, want)
	}
}

func TestPollTimeoutRestartsOnlyAfterTheUpgrade(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version19, command.Version19
	id := startPayment(w, sixSecondPoll)
	returnPayment(w, true)
	wantPollTimeoutAfter(w, id, 3_000)

	id = w.start("bill", `{}`)
	returnPayment(w, false)
	w.must(&command.RaiseVersion{To: command.Version20})
	returnPayment(w, true)
	wantPollTimeoutAfter(w, id, 6_000)
}

func TestBlockedWorkerPausesOnlyThePollTimeoutsOfItsReturnedTasks(t *testing.T) {
	w := newTwin(t)
	returned := startPayment(w, sixSecondPoll)
	returnPayment(w, true)
	neverLeased := w.start("bill", `{}`)
	blockWorker(w, "w", 30)
	w.wantTable(neverLeased, "1 pay TIMED_OUT")
	blockWorker(w, "other", 5) // The first worker has died, and its last record expires after two seconds.
	wantPollTimeoutAfter(w, returned, 3_000)
}

func TestPausedPollTimeoutSurvivesAFailover(t *testing.T) {
	// A worker that does not reconnect gets only the grace period.
	for blockedSeconds, want := range map[int]types.Millis{0: 20_000, 90: 8_000} {
		w := newTwin(t)
		id := startPayment(w, sixSecondPoll)
		returnPayment(w, true)
		blockWorker(w, "w", 10)
		w.now += 20_000
		w.must(&command.BeginTerm{Node: testNode, Boot: 1, Gap: 20_000})
		blockWorker(w, "w", blockedSeconds)
		wantPollTimeoutAfter(w, id, want)
	}
}

func TestWorkerThatNeverRecoversDelaysAPollTimeoutByAnHour(t *testing.T) {
	for name, stayBusy := range map[string]func(*twin){
		"blocked":   func(w *twin) { blockWorker(w, "w", 3) },
		"returning": func(w *twin) { returnPayment(w, true) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwin(t)
			id := startPayment(w, `,"retryCount":0,"pollTimeoutSeconds":120`)
			returnPayment(w, true)
			for range 63 {
				w.tick(57_000)
				stayBusy(w)
			}
			wantPollTimeoutAfter(w, id, 57_000) // The last restart was one hour after the original deadline.
		})
	}
}

func TestQueueKeepsOnlyTheMostRecentReturningWorkers(t *testing.T) {
	w := newTwin(t)
	startPayment(w, sixSecondPoll)
	w.start("bill", `{}`)
	for i := range 65 {
		w.slot++
		offer := command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: w.slot}, Queue: "pay", Worker: fmt.Sprint(i)}
		l := w.apply(&command.Entry{Work: command.MaxWork, Offers: []command.Offer{offer}}).Grants[0]
		w.must(&command.ReturnLease{Task: l.Task, Lease: l.Lease, ByWorker: true})
	}
	for worker, want := range map[string]int{"0": 0, "1": 1, "64": 1} {
		if got := view.Snapshot(w.a).QueuesWithReturnedTasks(worker, []command.Queue{"pay"}); len(got) != want {
			t.Errorf("worker %s: got the queues %v, want %d", worker, got, want)
		}
	}
}
