package builtin

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/internal/testwait"
)

const (
	production = fsm.DefaultNamespace
	staging    = types.FirstNamespace
	preview    = types.FirstNamespace + 1
)

// oldestFirst leases the oldest task to any free slot of its queue, which is the worst order for a namespace that arrives late.
type oldestFirst struct {
	desk

	guard   sync.Mutex
	streams []*testStream
	waiting []fsm.Leased
	running map[fsm.Namespace]int
	peak    map[fsm.Namespace]int
	done    map[fsm.Namespace]int
}

type testStream struct {
	queues []fsm.Queue // nil after the stream has ended
	free   int
	leases chan fsm.Leased
}

func (s *oldestFirst) Park(ctx context.Context, spec fsm.SlotSpec) (fsm.StreamID, <-chan fsm.Leased, error) {
	s.guard.Lock()
	defer s.guard.Unlock()
	stream := &testStream{spec.Queues, spec.Credit, make(chan fsm.Leased, 1024)}
	s.streams = append(s.streams, stream)
	context.AfterFunc(ctx, func() {
		s.guard.Lock()
		defer s.guard.Unlock()
		stream.queues = nil
		close(stream.leases)
	})
	s.dispatchLocked()
	return fsm.StreamID(len(s.streams)), stream.leases, nil
}

func (s *oldestFirst) Credit(id fsm.StreamID, n int) {
	s.guard.Lock()
	defer s.guard.Unlock()
	s.streams[id-1].free += n
	s.dispatchLocked()
}

func (s *oldestFirst) dispatchLocked() {
	s.waiting = slices.DeleteFunc(s.waiting, func(l fsm.Leased) bool {
		for _, stream := range s.streams {
			if stream.free > 0 && slices.Contains(stream.queues, fsm.ScopeAll(l.Task.Namespace(), []fsm.Queue{l.Queue})[0]) {
				stream.free--
				stream.leases <- l
				return true
			}
		}
		return false
	})
}

// add queues calls of a duration, and returns when all goroutines are blocked.
func (s *oldestFirst) add(n fsm.Namespace, count int, duration time.Duration) {
	s.guard.Lock()
	for range count {
		task := fsm.TaskID{Exec: fsm.ExecID{Hi: uint64(n)}, Serial: 1}
		s.waiting = append(s.waiting, fsm.Leased{Task: task, Lease: 1, Queue: "$http", Input: []byte(duration.String())})
	}
	s.dispatchLocked()
	s.guard.Unlock()
	synctest.Wait()
}

func (s *oldestFirst) call(ctx context.Context, l fsm.Leased) (fsm.Body, bool) {
	n := l.Task.Namespace()
	s.guard.Lock()
	s.running[n]++
	s.peak[n] = max(s.peak[n], s.running[n])
	s.guard.Unlock()
	duration, _ := time.ParseDuration(string(l.Input)) // add has written it.
	done := syncx.Sleep(ctx, duration)
	s.guard.Lock()
	defer s.guard.Unlock()
	s.running[n]--
	s.done[n]++
	return &fsm.CompleteTask{Task: l.Task, Lease: l.Lease}, done
}

func (s *oldestFirst) want(t *testing.T, name string, counts map[fsm.Namespace]int, n fsm.Namespace, want int) {
	t.Helper()
	synctest.Wait()
	s.guard.Lock()
	defer s.guard.Unlock()
	if counts[n] != want {
		t.Errorf("namespace %d: got %d for the %s, want %d", n, counts[n], name, want)
	}
}

// withNamespaces runs a test in a bubble, with workers for the default namespace and a number of others.
func withNamespaces(t *testing.T, others int, test func(*testing.T, *oldestFirst)) {
	synctest.Test(t, func(t *testing.T) {
		s := &oldestFirst{running: map[fsm.Namespace]int{}, peak: map[fsm.Namespace]int{}, done: map[fsm.Namespace]int{}}
		kind := []Kind{{Queues: []fsm.Queue{"$http"}, Room: httpRoom, Renew: true, Do: s.call, Failure: failTask}}
		kinds := map[fsm.Namespace][]Kind{production: kind}
		for i := range others {
			kinds[staging+fsm.Namespace(i)] = kind
		}
		w := NewNamespaceWorkers("me", s, s, slog.New(slog.DiscardHandler), func() map[fsm.Namespace][]Kind { return kinds })
		go w.Run(t.Context(), nil)
		synctest.Wait()
		test(t, s)
	})
}

func TestNamespaceThatIsAloneKeepsExactlyAllSlots(t *testing.T) {
	for _, others := range []int{0, 2} {
		withNamespaces(t, others, func(t *testing.T, s *oldestFirst) {
			s.add(production, 5*httpRoom, 20*time.Second)
			time.Sleep(100 * time.Second)
			s.want(t, "finished calls", s.done, production, 5*httpRoom)
			s.want(t, "most concurrent calls", s.peak, production, httpRoom)

			time.Sleep(2 * openPause)
			s.guard.Lock()
			defer s.guard.Unlock()
			if open := slices.DeleteFunc(slices.Clone(s.streams[1:]), func(x *testStream) bool { return x.queues == nil }); len(open) > 0 {
				t.Errorf("got %d reserve streams on an idle node, want none", len(open))
			}
		})
	}
}

func TestNamespaceDoesNotWaitForTheLongCallsOfOthers(t *testing.T) {
	withNamespaces(t, 2, func(t *testing.T, s *oldestFirst) {
		const reserve = httpRoom / reserveDivisor
		s.add(staging, 600, 20*time.Second)
		s.add(preview, 600, 20*time.Second)
		s.want(t, "running calls", s.running, staging, httpRoom)
		s.want(t, "running calls", s.running, preview, reserve)
		for round := 1; round <= 3; round++ { // The later rounds start after the shared slots have changed hands.
			s.add(production, 3*reserve, 100*time.Millisecond)
			time.Sleep(300 * time.Millisecond)
			s.want(t, "finished calls", s.done, production, round*3*reserve)
			time.Sleep(21 * time.Second)
		}
	})
}

func TestReserveSlotsOfManyNamespacesAreBounded(t *testing.T) {
	const others = 63
	withNamespaces(t, others, func(t *testing.T, s *oldestFirst) {
		s.add(production, 200, time.Minute)
		for i := range fsm.Namespace(others) {
			s.add(staging+i, 10, time.Minute)
			s.want(t, "running calls", s.running, staging+i, maxReserveFactor*httpRoom/(others+1))
		}
	})
}

func TestScriptDoesNotWaitForTheEndlessScriptsOfAnotherNamespace(t *testing.T) {
	p := newPool(t, time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	var endless sync.WaitGroup
	defer endless.Wait()
	defer cancel()
	for range waitingJobs * p.Children() {
		endless.Go(func() { _, _ = p.Evaluate(ctx, Job{Language: JavaScript, Source: "for (;;) {}", namespace: staging}) }) // It is canceled.
	}
	testwait.Until(t, "the endless scripts have all children", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.totalJobs == waitingJobs*p.Children() && len(p.room) == cap(p.room)
	})
	if len(p.spare) != 0 {
		t.Error("a namespace that is alone has taken the spare child")
	}
	limited, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	if o, err := p.Evaluate(limited, Job{Language: JavaScript, Source: "1 + 1"}); err != nil || string(o.Result) != "2" {
		t.Errorf("got %s, %v; want 2", o.Result, err)
	}
}
