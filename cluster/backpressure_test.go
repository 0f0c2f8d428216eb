package cluster

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// Live heaps in MiB, under a limit of 100 MiB.
const ampleHeap, fullHeap, criticalHeap, exhaustedHeap = 10, 75, 90, 97

// testHeap reports freed memory only after a collection, as the runtime does.
type testHeap struct{ measured, actual atomic.Uint64 }

func (h *testHeap) measure() (live, limit uint64) { return h.measured.Load() << 20, 100 << 20 }
func (h *testHeap) collect()                      { h.measured.Store(h.actual.Load()) }

// resize changes the heap, and waits until all nodes know.
func (h *testHeap) resize(mib uint64) {
	h.actual.Store(mib)
	h.measured.Store(max(mib, h.measured.Load()))
	time.Sleep(5 * time.Second)
}

// withHeap runs a test on three nodes, of which only the first uses memory.
func withHeap(t *testing.T, test func(t *testing.T, c *testCluster, heap *testHeap)) {
	inBubble(t, func(t *testing.T) {
		heap, unused := new(testHeap), new(testHeap)
		c := newCluster(t, 3, func(i int, n *node) {
			if n.cfg.heap = unused; i == 0 {
				n.cfg.heap = heap
			}
		})
		defer c.stopAll()
		l := c.leader()
		c.until(time.Minute, "the newest State version", func() bool { return l.p.Replica.since(fsm.Newest) })
		wantAdmitted(t, l, &fsm.Command{Body: &fsm.PutDefinition{Source: []byte(`{"name":"x","tasks":[{"name":"a","taskReferenceName":"a","type":"WAIT"},
			{"name":"b","taskReferenceName":"b","type":"WAIT","pawl":{"keepSignals":true}}]}`)}})
		test(t, c, heap)
	})
}

func wantAdmitted(t *testing.T, n *node, c *fsm.Command) fsm.Result {
	t.Helper()
	out, err := n.p.Proposer.Propose(t.Context(), c)
	if err != nil || out.Result.Rejection != nil {
		t.Fatalf("%T: got %v and %v, want success", c.Body, err, out.Result.Rejection)
	}
	return out.Result
}

func wantOverloaded(t *testing.T, n *node, b fsm.Body) {
	t.Helper()
	async := make(chan error, 1)
	n.p.Proposer.ProposeAsync(&fsm.Command{Body: b}, func(_ fsm.Outcome, err error) { async <- err })
	_, err := n.p.Proposer.Propose(t.Context(), &fsm.Command{Body: b})
	for _, err := range []error{err, <-async} {
		if e, ok := errors.AsType[*fsm.OverloadedError](err); !ok || e.RetryAfter <= 0 {
			t.Errorf("%T: got %v, want an overload error with a delay", b, err)
		}
	}
}

func objectOfKiB(n int) []byte { return []byte(`{"x":"` + strings.Repeat("x", n<<10) + `"}`) }

func TestShortageRefusesInputButNotAwaitedSignals(t *testing.T) {
	withHeap(t, func(t *testing.T, c *testCluster, heap *testHeap) {
		n := c.nodes[1]
		first, second := wantAdmitted(t, n, aStart).Exec, wantAdmitted(t, n, aStart).Exec
		heap.resize(fullHeap)
		wantOverloaded(t, n, aStart.Body)
		wantOverloaded(t, n, &fsm.RestartExecution{Exec: first})
		wantAdmitted(t, n, &fsm.Command{Body: &fsm.Signal{Exec: first, Ref: "b", Output: objectOfKiB(100)}})
		wantOverloaded(t, n, &fsm.Signal{Exec: second, Ref: "b", Output: objectOfKiB(100)})
		wantAdmitted(t, n, put("small"))

		heap.resize(criticalHeap)
		wantOverloaded(t, n, &fsm.Signal{Exec: second, Ref: "b"})
		wantOverloaded(t, n, &fsm.PushMessage{Exec: second})
		wantOverloaded(t, n, put("another").Body)
		wantAdmitted(t, n, &fsm.Command{Body: &fsm.Signal{Exec: first, Ref: "a", Output: objectOfKiB(100)}})
		wantAdmitted(t, n, &fsm.Command{Body: &fsm.TerminateExecution{Exec: second}})

		heap.resize(ampleHeap)
		wantAdmitted(t, n, aStart)
		if used := n.p.Proposer.async.used.Load(); used != 0 {
			t.Errorf("got %d reserved bytes, want 0", used)
		}
	})
}

func TestShortageAnswersRepeatedCalls(t *testing.T) {
	withHeap(t, func(t *testing.T, c *testCluster, heap *testHeap) {
		first := map[*fsm.Command]fsm.ExecID{}
		for _, command := range []*fsm.Command{
			{Body: aStart.Body, RequestID: fsm.RequestID{1}},
			{Body: &fsm.StartExecution{Name: "x", Key: "k", Strategy: fsm.ReturnExisting}},
			{Body: &fsm.PublishEvent{Event: "conductor:e", ID: "1", Payload: []byte("{}")}},
			{Body: &fsm.RegisterFunction{Name: "f", Version: 1}},
		} {
			first[command] = wantAdmitted(t, c.nodes[0], command).Exec
		}
		heap.resize(criticalHeap)
		for _, n := range c.nodes {
			for command, want := range first {
				if got := wantAdmitted(t, n, command); got.Exec != want || !got.Repeated {
					t.Errorf("%T: got %+v, want a repeat with the id %s", command.Body, got, want)
				}
			}
			wantOverloaded(t, n, &fsm.StartExecution{Name: "x", Key: "new", Strategy: fsm.ReturnExisting})
		}
	})
}

func TestShortageEndsWhenTheFullNodeStops(t *testing.T) {
	withHeap(t, func(t *testing.T, c *testCluster, heap *testHeap) {
		heap.resize(fullHeap)
		wantOverloaded(t, c.nodes[1], aStart.Body)
		c.nodes[0].stop()
		time.Sleep(2 * aliveFor)
		wantAdmitted(t, c.leader(), aStart)
	})
}

func criticalBackpressure() *backpressure {
	b := new(backpressure)
	b.set(&shortage{critical: true})
	return b
}

func TestShortageScreensEveryGrowingCommand(t *testing.T) {
	for name, body := range fsm.CommandTypes() {
		if bulk, ok := body.(*fsm.Bulk); ok {
			bulk.Verb = fsm.BulkRestart
		}
		growth := fsm.GrowthOf(body)
		want := growth != fsm.NoGrowth && growth != fsm.FinishesWork && name != "Piece" && name != "ProgressTask"
		if _, s := criticalBackpressure().screen(&fsm.Command{Body: body}); (s != nil) != want {
			t.Errorf("%s: got screened %t, want %t", name, s != nil, want)
		}
	}
}

func TestShortageAcceptsAStepResultWithoutLeasingTheNextStep(t *testing.T) {
	sent := &fsm.AdvanceFunction{Done: &fsm.StepResult{}, Calls: []fsm.Call{{Local: true}}}
	c, s := criticalBackpressure().screen(&fsm.Command{Body: sent})
	if got := c.Body.(*fsm.AdvanceFunction); s != nil || got.Done == nil || got.Calls[0].Local || !sent.Calls[0].Local {
		t.Errorf("got %+v and %v, want an admitted copy without local calls", got, s)
	}
}

// greedyStamper makes as many offers as it may.
type greedyStamper struct{ Stamper }

func (greedyStamper) Stamp(_ []*fsm.Command, max int) fsm.Stamp {
	return fsm.Stamp{Offers: make([]fsm.Offer, max)}
}

func TestShortageThrottlesLeasesByTheirResults(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for kib, want := range map[int]int{0: 20, 144: 2} {
			b, got := criticalBackpressure(), 0
			var results []*fsm.Command
			for range 96 {
				offers := b.stamp(greedyStamper{}, results).Offers
				got, results = got+len(offers), nil
				for range offers {
					results = append(results, &fsm.Command{Body: &fsm.CompleteTask{Output: objectOfKiB(kib)}})
				}
				time.Sleep(100 * time.Millisecond)
			}
			if got != want {
				t.Errorf("results of %d KiB: got %d leases, want %d", kib, got, want)
			}
		}
	})
}

func TestShortageStopsLeasesWhileMemoryIsExhausted(t *testing.T) {
	withHeap(t, func(t *testing.T, c *testCluster, heap *testHeap) {
		for _, n := range c.nodes {
			heap.resize(ampleHeap)
			id := wantAdmitted(t, n, aStart).Exec
			heap.resize(exhaustedHeap)
			if got := len(n.p.Proposer.backpressure.stamp(greedyStamper{}, nil).Offers); got != 0 {
				t.Errorf("got %d offers, want 0", got)
			}
			if got := n.p.Space.shortage().reason; !strings.Contains(got, "pawl execution terminate") {
				t.Errorf("got the reason %q, want the next command", got)
			}
			wantAdmitted(t, n, &fsm.Command{Body: &fsm.TerminateExecution{Exec: id}})
			wantAdmitted(t, n, &fsm.Command{Body: &fsm.DeleteExecution{Exec: id}})
			heap.resize(criticalHeap)
			if len(n.p.Proposer.backpressure.stamp(greedyStamper{}, nil).Offers) == 0 {
				t.Error("got no offer after memory was freed")
			}
		}
	})
}

func TestShortageDelaysAStreamForALimitedTime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, began := criticalBackpressure(), time.Now()
		b.large[classOutput] = throttle{balance: -maxDebt, refilled: began}
		for !b.take(&fsm.Command{Body: &fsm.AppendChunks{Chunks: [][]byte{objectOfKiB(100)}}}, classOutput, b.shortage.Load()) {
			time.Sleep(time.Second)
		}
		if got := time.Since(began); got != maxChunkDelay {
			t.Errorf("got a delay of %s, want %s", got, maxChunkDelay)
		}
	})
}

func TestAsyncCommandsInFlightAreLimitedByBytes(t *testing.T) {
	withHeap(t, func(t *testing.T, c *testCluster, _ *testHeap) {
		p, errs := c.leader().p.Proposer, make(chan error, 4)
		p.async.limit = 250 << 10
		p.pause(true)
		for _, kib := range []int{100, 100, 100, 1} {
			p.ProposeAsync(&fsm.Command{Body: &fsm.StartExecution{Name: "x", Input: objectOfKiB(kib)}}, func(_ fsm.Outcome, err error) { errs <- err })
		}
		p.pause(false)
		if first, rest := <-errs, errors.Join(<-errs, <-errs, <-errs); !errors.Is(first, errBuffersFull) || rest != nil || p.async.used.Load() != 0 {
			t.Errorf("got %v, %v and %d reserved bytes, want one refusal and 0 bytes", first, rest, p.async.used.Load())
		}
	})
}

func TestShortageLetsALargeResultWaitForItsBuffer(t *testing.T) {
	withHeap(t, func(t *testing.T, c *testCluster, _ *testHeap) {
		n := c.leader()
		id := wantAdmitted(t, n, aStart).Exec
		n.p.Proposer.large.reserve(largeBytes)
		wantOverloaded(t, n, &fsm.StartExecution{Name: "x", Input: objectOfKiB(1100)})
		time.AfterFunc(time.Second, func() { n.p.Proposer.large.release(largeBytes) })
		wantAdmitted(t, n, &fsm.Command{Body: &fsm.UpdateTask{Exec: id, Ref: "a", Status: fsm.TaskStatusCompleted, Output: objectOfKiB(1100)}})
	})
}
