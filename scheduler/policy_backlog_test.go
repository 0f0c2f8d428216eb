package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

const (
	waitingRounds = 300
	// pollPeriod is the number of rounds between the requests of a polling worker.
	pollPeriod = 8
	// maxOvertakes is the bound of the property. A polling worker needs one request to be noticed and one to take its
	// task. In the meantime, each of up to three permits is leased at most every second round.
	maxOvertakes = 2 * pollPeriod * 3 / 2
)

// TestWaitingIsBounded checks that the oldest task of a queue with a live worker is overtaken by a bounded number of
// newer tasks of its priority. Four types share random policies: t0 always has a backlog, t1 and t2 have one task at a
// time, and t3 has an old task but no worker.
func TestWaitingIsBounded(t *testing.T) {
	first, worst := seed.Of(t), 0
	for i := range seed.Runs(t, 150) {
		t.Run(fmt.Sprint("PAWL_SEED=", first+i), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newWaitingSim(t, first+i)
				defer s.close()
				s.runRounds()
				worst = max(worst, s.worst)
			})
		})
	}
	t.Logf("a task was overtaken at most %d times", worst)
}

type waitingSim struct {
	*sim
	polled        []fsm.Queue    // the queues of polling workers
	queued        map[string]int // requested and not yet leased, by type
	tasks         []*waitingTask // oldest first
	checked       int            // log records
	leased, worst int
}

type waitingTask struct {
	exec      fsm.ExecID
	taskType  string
	overtaken int
}

func newWaitingSim(t *testing.T, seed uint64) *waitingSim {
	s := &waitingSim{sim: newSim(t, seed), queued: map[string]int{}}
	s.waiting, s.faults = nil, false
	for i := range 4 {
		s.submit(&fsm.PutDefinition{Source: fmt.Appendf(nil, `{"name":"t%d","schemaVersion":2,"tasks":[{"name":"t%[1]d","taskReferenceName":"a"}]}`, i)})
	}
	keys := []string{``, `,"key":"${workflow.input.provider}"`, `,"key":"${workflow.input.tenant}"`, `,"key":"${workflow.input.tenant}","fair":true`}
	for _, i := range s.r.Perm(len(keys))[:1+s.r.IntN(3)] {
		source := fmt.Appendf(nil, `{"policy":"p%d","taskTypes":["t0","t1","t2","t3"],"concurrency":%d%s}`, i, 1+s.r.IntN(3), keys[i])
		t.Logf("%s", source)
		s.submit(&fsm.PutPolicy{Source: source})
	}
	shared := []fsm.Queue{"t0"}
	for _, q := range []fsm.Queue{"t1", "t2"} {
		switch s.r.IntN(3) {
		case 0:
			shared = append(shared, q)
		case 1:
			s.park([]fsm.Queue{q}, false, 1)
		default:
			s.polled = append(s.polled, q)
		}
	}
	t.Logf("one worker serves %v, and polling workers serve %v", shared, s.polled)
	s.park(shared, false, 1+s.r.IntN(5))
	return s
}

func (s *waitingSim) submit(b fsm.Body) { s.waiting = append(s.waiting, &fsm.Command{Body: b}) }

// fill starts executions until a type has n waiting tasks.
func (s *waitingSim) fill(taskType string, n, tenant int) {
	for ; s.queued[taskType] < n; s.queued[taskType]++ {
		s.submit(&fsm.StartExecution{Name: taskType, Input: fmt.Appendf(nil, `{"provider":"p","tenant":%d}`, tenant)})
	}
}

func (s *waitingSim) runRounds() {
	s.fill("t3", 1, 0)
	election := s.r.IntN(2 * waitingRounds)
	for round := range waitingRounds {
		s.fill("t0", 8, 0)
		s.fill("t1", 1, 0)
		s.fill("t2", 1, s.r.IntN(2))
		s.poll(round % pollPeriod)
		if round == election {
			s.elect()
		}
		s.round(true)
		s.checkLog()
		time.Sleep(50 * time.Millisecond)
	}
	if s.leased < 2*maxOvertakes {
		s.t.Fatalf("got %d leases, want at least %d", s.leased, 2*maxOvertakes)
	}
}

// poll opens the requests of the polling workers for two rounds of each period.
func (s *waitingSim) poll(phase int) {
	for _, q := range s.polled {
		if phase == 0 {
			s.park([]fsm.Queue{q}, true, 1)
		}
	}
	for _, w := range s.workers {
		if phase == 2 && w.once {
			w.cancel()
			synctest.Wait()
		}
	}
}

func (s *waitingSim) checkLog() {
	for ; s.checked < s.done; s.checked++ {
		r := s.log[s.checked]
		for i, c := range r.entry.Commands {
			res := r.batch.Applied.Results[i]
			if res.Rejection != nil {
				s.t.Fatalf("%T was rejected: %v", c.Body, res.Rejection)
			}
			if start, ok := c.Body.(*fsm.StartExecution); ok && start.Name != "t3" {
				s.tasks = append(s.tasks, &waitingTask{exec: res.Exec, taskType: start.Name})
			}
		}
		for _, g := range r.batch.Applied.Grants {
			s.checkLease(g)
		}
	}
}

func (s *waitingSim) checkLease(g fsm.Leased) {
	i := slices.IndexFunc(s.tasks, func(x *waitingTask) bool { return x.exec == g.Task.Exec })
	if i < 0 { // an earlier lease of the task was returned
		return
	}
	for n, older := range s.tasks[:i] {
		if slices.ContainsFunc(s.tasks[:n], func(x *waitingTask) bool { return x.taskType == older.taskType }) {
			continue // it waits for the earlier tasks of its queue, and each of them has the same bound
		}
		older.overtaken++
		if s.worst = max(s.worst, older.overtaken); s.worst > maxOvertakes {
			s.t.Fatalf("a task of %s was overtaken %d times, want at most %d", older.taskType, s.worst, maxOvertakes)
		}
	}
	s.leased++
	s.queued[s.tasks[i].taskType]--
	s.tasks = slices.Delete(s.tasks, i, i+1)
}
