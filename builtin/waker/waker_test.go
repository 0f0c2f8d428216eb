package waker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const emptyResult = `{"type":"pawl.wake.result","build":"shop/1"}`

// fixture drives a Waker with one build in a synctest bubble.
type fixture struct {
	*Waker
	t       *testing.T
	queue   Queue
	streams []Stream

	mu       sync.Mutex
	response string // a request stays open if both response and err are empty
	err      error
	latency  time.Duration
	ids      []string
	seconds  []int // the time of each request
}

func withWaker(t *testing.T, test func(t *testing.T, f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f, start := &fixture{t: t, queue: Queue{Name: "q"}}, time.Now()
		f.Waker = New(Config{
			Namespace: "default",
			Log:       slog.New(slog.DiscardHandler), Streams: func(string) []Stream { return f.streams },
			Invoke: func(ctx context.Context, _, id string, _ []byte) (int, []byte, error) {
				f.mu.Lock()
				f.ids, f.seconds = append(f.ids, id), append(f.seconds, int(time.Since(start).Seconds()))
				f.mu.Unlock()
				if f.response == "" && f.err == nil {
					<-ctx.Done()
					return 0, nil, ctx.Err()
				}
				select {
				case <-time.After(f.latency):
				case <-ctx.Done():
				}
				return 200, []byte(f.response), f.err
			},
		})
		defer f.Close()
		test(t, f)
	})
}

// run updates the waker once a second.
func (f *fixture) run(seconds int) {
	for range seconds {
		f.Update(f.t.Context(), []Build{{Name: "shop/1", Max: 5, Queues: []Queue{f.queue}}})
		<-time.After(time.Second)
		synctest.Wait()
	}
}

func (f *fixture) connect(free int) {
	f.streams = nil
	for _, id := range f.ids {
		f.streams = append(f.streams, Stream{Worker: id + "/1", Queues: []string{"q"}, Free: free})
	}
}

func (f *fixture) wantWakes(seconds ...int) {
	f.t.Helper()
	if !slices.Equal(f.seconds, seconds) {
		f.t.Fatalf("wakes at %v s, want %v", f.seconds, seconds)
	}
}

func (f *fixture) wantProblem(want string) {
	f.t.Helper()
	if got := f.Statuses()["shop/1"].Problem; got != want {
		f.t.Fatalf("problem %q, want %q", got, want)
	}
}

func TestBuildWithoutStarvedTasksGetsNoWake(t *testing.T) {
	withWaker(t, func(_ *testing.T, f *fixture) {
		f.queue.Delayed, f.queue.Running = 3, 3
		f.run(600)
		f.queue.Runnable, f.streams = 3, []Stream{{Worker: "permanent", Queues: []string{"q"}, Free: 1}}
		f.run(600)
		f.wantWakes()
	})
}

func TestPoolAtMostDoublesAfterItsWorkersHaveConnected(t *testing.T) {
	withWaker(t, func(_ *testing.T, f *fixture) {
		f.queue.Runnable = 1000
		f.run(12)
		f.connect(1)
		f.run(1)
		for range 4 {
			f.connect(0)
			f.run(1)
		}
		f.wantWakes(0, 10, 13, 13, 14)
	})
}

func TestFailingEndpointBacksOffUntilItIsReset(t *testing.T) {
	withWaker(t, func(_ *testing.T, f *fixture) {
		f.err = errors.New("refused")
		for range 1200 {
			f.queue.Runnable++
			f.run(1)
		}
		f.wantProblem("refused")
		f.Reset("shop/1")
		f.wantProblem("")
		f.run(1)
		f.wantWakes(0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 811, 1111, 1200)
	})
}

func TestOverloadedEndpointGetsOneWakeAtATimeUntilAWorkerConnects(t *testing.T) {
	withWaker(t, func(_ *testing.T, f *fixture) {
		f.err, f.latency, f.queue.Runnable = errors.New("cannot connect"), 24500*time.Millisecond, 1000
		f.run(80)
		f.wantWakes(0, 10, 20, 20, 45, 72)
		f.ids = f.ids[len(f.ids)-1:]
		for range 2 {
			f.connect(0)
			f.run(1)
		}
		f.wantWakes(0, 10, 20, 20, 45, 72, 80, 81, 81)
	})
}

func TestStalledTaskBacksOffButDoesNotDelayNewTasks(t *testing.T) {
	for _, next := range []Queue{{Runnable: 2}, {Runnable: 1, Delayed: 2}} {
		withWaker(t, func(_ *testing.T, f *fixture) {
			f.response, f.queue = emptyResult, Queue{Runnable: 1, Delayed: 1}
			f.run(40)
			f.wantProblem(noProgress)
			f.queue = next
			f.run(10)
			f.wantWakes(0, 1, 3, 7, 15, 31, 40)
			f.queue = Queue{}
			f.run(1)
			f.wantProblem("")
		})
	}
}

func TestHeldTasksGetRareWakesThatDoNotDelayRunnableTasks(t *testing.T) {
	withWaker(t, func(_ *testing.T, f *fixture) {
		f.response, f.queue.Held = emptyResult, 100
		f.run(1000)
		f.wantProblem("")
		f.queue.Runnable = 1
		f.run(1)
		f.wantWakes(5, 15, 35, 75, 155, 315, 615, 915, 1000)
	})
}

func TestQueueOfOtherWorkersDoesNotGrowThePool(t *testing.T) {
	withWaker(t, func(_ *testing.T, f *fixture) {
		f.queue = Queue{Name: "gpu", Runnable: 100}
		f.run(1)
		f.connect(64)
		f.run(100)
		f.wantWakes(0)
	})
}

func TestSilentRequestIsCanceled(t *testing.T) {
	withWaker(t, func(_ *testing.T, f *fixture) {
		f.queue.Runnable = 1
		f.run(62)
		f.wantProblem(errNoWorker.Error())
	})
}

func TestRequestsSurviveAResignationAndCountInTheNextTerm(t *testing.T) {
	withWaker(t, func(t *testing.T, f *fixture) {
		f.queue.Runnable = 1000
		for range 4 {
			f.run(1)
			f.connect(0)
		}
		f.Update(t.Context(), nil)
		f.run(100)
		f.wantWakes(0, 1, 2, 2, 3)
		if len(f.open) != 5 {
			t.Errorf("%d open requests, want 5", len(f.open))
		}
	})
}

func TestProbeRefusesOtherServersAndBuilds(t *testing.T) {
	for response, want := range map[string]string{
		`{"error":"confidential"}`:                     "without the response of a Pawl handler",
		`{"type":"pawl.wake.result"}`:                  "PAWL_BUILD=shop/1",
		`{"type":"pawl.wake.result","build":"shop/2"}`: "runs the build shop/2",

		`{"type":"pawl.wake.result","build":"shop/1","namespace":"staging"}`: "serves the namespace staging, but this build is in default",
	} {
		withWaker(t, func(t *testing.T, f *fixture) {
			f.response = response
			if err := f.Probe(t.Context(), "shop/1", ""); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "confidential") {
				t.Errorf("%s: got %v, want %q", response, err, want)
			}
		})
	}
}

func TestLostResponseOfAConnectedWorkerNamesTheTimeLimit(t *testing.T) {
	for _, c := range []struct {
		response string
		err      error
		want     bool
	}{
		{"", errors.New("EOF"), true},
		{"the error page of a gateway", nil, true},
		{`{"type":"pawl.wake.result","build":"shop/2"}`, nil, false},
	} {
		withWaker(t, func(t *testing.T, f *fixture) {
			f.response, f.err, f.latency, f.queue.Runnable = c.response, c.err, 1500*time.Millisecond, 1
			f.run(1)
			f.connect(1)
			f.run(1)
			if got := f.Statuses()["shop/1"].Problem; got == "" || strings.Contains(got, "step_budget") != c.want {
				t.Errorf("got %q, want advice about step_budget: %v", got, c.want)
			}
		})
	}
}
