package behaviour

import (
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// B153: with concurrentExecLimit 2 a batch poll for ten never leaves more than two tasks
// in flight, and all complete in the end.
func TestB153ConcurrencyLimit(t *testing.T) {
	w := begin(t)
	refs := []string{"t1", "t2", "t3", "t4", "t5", "t6"}
	var branches [][]m
	for _, ref := range refs {
		branches = append(branches, list(simple(ref, m{"name": "limited"})))
	}
	w.define(flow("f", fork("fork", branches...), join("join", refs...)))
	w.taskType("limited", m{"concurrentExecLimit": 2})
	r := w.start("f", nil)
	done := 0
	for done < 6 {
		batch := w.polls("limited", 10)
		inFlight := 0
		for _, task := range r.records() {
			if task.Name == "limited" && task.Status == fsm.TaskStatusInProgress {
				inFlight++
			}
		}
		if inFlight != 2 || len(batch) == 0 {
			t.Fatalf("%d in flight after %d were handed out, want 2", inFlight, len(batch))
		}
		w.wantNothing("limited")
		// One or both end before the next poll.
		for _, l := range batch[:1+w.rng.IntN(len(batch))] {
			w.must(&fsm.CompleteTask{Task: l.Task, Lease: l.Lease})
			delete(w.held, l.Task)
			done++
		}
		for task, l := range w.held {
			w.must(&fsm.CompleteTask{Task: task, Lease: l.Lease})
			delete(w.held, task)
			done++
		}
	}
	r.wantN(fsm.Completed, 8)
}

// B154: when a concurrency slot is released by success, failure, timeout, cancellation or the end of a
// workflow, the waiting task is dispatched immediately.
func TestB154FreedSlotIsUsedAtOnce(t *testing.T) {
	w := begin(t)
	w.taskType("t1", m{"concurrentExecLimit": 1, "responseTimeoutSeconds": 10})
	w.define(flow("f", simple("t1")), flow("two", fork("fork", list(simple("t1")), list(simple("bad"))), join("join", "t1", "bad")))
	w.taskTypes(0, "bad")
	for name, end := range map[string]func(r *run, l fsm.Leased){
		"success": func(r *run, l fsm.Leased) { w.must(&fsm.CompleteTask{Task: l.Task, Lease: l.Lease}) },
		"failure": func(r *run, l fsm.Leased) { w.must(&fsm.FailTask{Task: l.Task, Lease: l.Lease}) },
		"callback": func(r *run, l fsm.Leased) {
			w.must(&fsm.ProgressTask{Task: l.Task, Lease: l.Lease, CallbackSeconds: 600})
		},
		"update":       func(r *run, l fsm.Leased) { r.update("t1", fsm.TaskStatusCompleted, nil) },
		"time-out":     func(r *run, l fsm.Leased) { w.pass(10 * time.Second) },
		"cancellation": func(r *run, l fsm.Leased) { r.fail("bad", "no") },
		"end":          func(r *run, l fsm.Leased) { r.terminate("enough") },
	} {
		holder := w.start("two", nil)
		l := w.mustPoll("t1")
		waiting := w.start("f", nil)
		w.wantNothing("t1")
		end(holder, l)
		if got, ok := w.poll("t1"); !ok || got.Task.Exec != waiting.id {
			t.Fatalf("after %s: polled %s (%v), want the task of %s", name, got.Task, ok, waiting.id)
		}
		waiting.terminate("next")
		if !holder.info().Status.Terminal() {
			holder.terminate("next")
		}
	}
}

// B155: with a rate limit of one in ten seconds the second poll is empty until the window
// has passed.
func TestB155RateLimit(t *testing.T) {
	w := begin(t)
	w.define(flow("f", simple("limited")))
	w.taskType("limited", m{"rateLimitPerFrequency": 1, "rateLimitFrequencyInSeconds": 10})
	first := w.start("f", nil)
	second := w.start("f", nil)
	const queue = "limited"
	if l := w.mustPoll(queue); l.Task.Exec != first.id {
		t.Errorf("polled %s first", l.Task)
	}
	first.complete(queue, nil)
	w.wantNothing(queue)
	w.pass(9999 * time.Millisecond)
	w.wantNothing(queue)
	w.pass(time.Millisecond)
	if l := w.mustPoll(queue); l.Task.Exec != second.id {
		t.Errorf("polled %s, want that of %s", l.Task, second.id)
	}
	second.complete(queue, nil)
	second.wantStatus(fsm.Completed)
}

// B156: a rate limit also applies to a custom task type: the second workflow stays RUNNING with its task
// SCHEDULED.
func TestB156RateLimitOfOwnTypes(t *testing.T) {
	w := begin(t)
	w.define(flow("f", step("CUSTOM", "limited")))
	w.taskType("limited", m{"rateLimitPerFrequency": 1, "rateLimitFrequencyInSeconds": 10})
	first := w.start("f", nil)
	second := w.start("f", nil)
	const ref = "limited"
	first.want(fsm.Running, ref+" SCHEDULED")
	queue := string(first.task(ref).Queue)
	if queue != "CUSTOM" {
		t.Errorf("the queue is %s, want the type CUSTOM", queue)
	}
	l := w.mustPoll(queue)
	w.must(&fsm.CompleteTask{Task: l.Task, Lease: l.Lease})
	first.wantStatus(fsm.Completed)
	w.wantNothing(queue)
	second.want(fsm.Running, ref+" SCHEDULED")
	w.pass(10 * time.Second)
	w.mustPoll(queue)
}

// asked marks queues as asked for by workers now.
func (w *world) asked(queues ...fsm.Queue) {
	w.t.Helper()
	w.apply(&fsm.Entry{Work: fsm.MaxWork, Seen: queues})
}

// queueOf starts f with domains and gives the queue of its task t1.
func (w *world) queueOf(domains ...fsm.Domain) fsm.Queue {
	w.t.Helper()
	return w.startWith(&fsm.StartExecution{Name: "f", Domains: domains}).task("t1").Queue
}

// B157: in a list of domains, the first domain with recently active workers is used. If none is active,
// NO_DOMAIN selects the plain queue; without NO_DOMAIN, the last domain is used.
func TestB157FirstActiveDomainWins(t *testing.T) {
	w := begin(t)
	w.define(flow("f", simple("t1")))
	want := func(domains string, queue fsm.Queue) {
		t.Helper()
		if got := w.queueOf(fsm.Domain{Type: "t1", Domain: domains}); got != queue {
			t.Errorf("domains %q: queue %s, want %s", domains, got, queue)
		}
	}
	want("d1,d2,NO_DOMAIN", "t1")
	want("d1,d2", "d2:t1")
	w.asked("d2:t1")
	want("d1,d2,NO_DOMAIN", "d2:t1")
	w.asked("d1:t1")
	want("d1,d2,NO_DOMAIN", "d1:t1")
	w.pass(time.Minute)
	want("d1,d2,NO_DOMAIN", "t1")
	want("d1,d2", "d2:t1")
}

// B158: the domain for a specific task type overrides the wildcard domain.
func TestB158DomainOfATypeWins(t *testing.T) {
	w := begin(t)
	w.define(flow("f", fork("fork", list(simple("t1")), list(simple("task2"))), join("join", "t1", "task2")))
	r := w.startWith(&fsm.StartExecution{Name: "f", Domains: []fsm.Domain{{Type: "*", Domain: "mydomain"}, {Type: "task2", Domain: "a,NO_DOMAIN"}}})
	if q := r.task("t1").Queue; q != "mydomain:t1" {
		t.Errorf("t1 is in %s, want mydomain:t1", q)
	}
	if q := r.task("task2").Queue; q != "task2" {
		t.Errorf("task2 is in %s, want task2", q)
	}
	w.wantNothing("t1")
	if l := w.mustPoll("mydomain:t1"); l.Task != r.task("t1").ID {
		t.Errorf("polled %s", l.Task)
	}
}

// B159: batch polls dispatch each of eight tasks once, and then return nothing.
func TestB159BatchPollsHandOutEachTaskOnce(t *testing.T) {
	w := begin(t)
	w.define(flow("f", simple("t1")))
	for range 8 {
		w.start("f", nil)
	}
	seen := map[fsm.TaskID]bool{}
	for _, n := range []int{3, 4, 10, 10} {
		for _, l := range w.polls("t1", n) {
			if seen[l.Task] {
				t.Errorf("%s was handed out twice", l.Task)
			}
			seen[l.Task] = true
		}
	}
	if len(seen) != 8 {
		t.Errorf("%d tasks were handed out, want 8", len(seen))
	}
}

// B160: a task whose delivery to a worker fails is not lost. It returns to its position in the queue, and a
// later poll receives it.
func TestB160FailedHandOutLosesNothing(t *testing.T) {
	w := begin(t)
	w.define(flow("f", simple("t1")))
	first, second := w.start("f", nil), w.start("f", nil)
	lost := w.mustPoll("t1")
	w.must(&fsm.ReturnLease{Task: lost.Task, Lease: lost.Lease})
	first.want(fsm.Running, "t1 SCHEDULED")
	if l := w.mustPoll("t1"); l.Task != first.task("t1").ID || l.Lease <= lost.Lease {
		t.Errorf("polled %s with lease %s, want %s with a later one than %s", l.Task, l.Lease, first.task("t1").ID, lost.Lease)
	}
	if l := w.mustPoll("t1"); l.Task != second.task("t1").ID {
		t.Errorf("polled %s, want %s", l.Task, second.task("t1").ID)
	}
	w.wantNothing("t1")
}
