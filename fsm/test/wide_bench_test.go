package fsm_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// wideFork starts a dynamic fork of n steps of one task type, and the join behind it, and
// leases so many of them.
func wideFork(s *state.State, index *uint64, now *types.Millis, n, leased int) (types.ExecID, []command.Leased) {
	applyNext(s, index, now, &command.Entry{Commands: []*command.Command{
		{Body: &command.PutDefinition{Source: []byte(`{"name":"fork","version":1,"schemaVersion":2,"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"a","forkTaskInputs":"${workflow.input.list}"}},
 {"name":"j","taskReferenceName":"j","type":"JOIN"}]}`)}}}})
	list := []byte(`{"list":[`)
	for i := range n {
		if i > 0 {
			list = append(list, ',')
		}
		list = fmt.Appendf(list, `{"i":%d}`, i)
	}
	*index++
	*now += 2
	out := apply.Entry(s, *index, &command.Entry{Time: *now, Work: command.MaxWork, Commands: []*command.Command{{Body: &command.StartExecution{Name: "fork", Input: append(list, "]}"...)}}}})
	for out.More {
		*index++
		*now += 2
		out = apply.Entry(s, *index, &command.Entry{Time: *now, Work: command.MaxWork})
	}
	id, _, _ := s.Executions.Max()
	slot, grants := uint64(0), []command.Leased(nil)
	for len(grants) < min(n, leased) {
		e := &command.Entry{}
		for range command.MaxOffers {
			slot++
			e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: testNode, N: slot}, Queue: "a", Worker: "w"})
		}
		got := applyNext(s, index, now, e)
		if len(got) == 0 {
			break
		}
		grants = append(grants, got...)
	}
	return id, grants
}

// heapMiB is the memory that is in use.
func heapMiB() float64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / (1 << 20)
}

// BenchmarkWholeFork runs dynamic forks from start to end: made, every task leased and
// completed, joined. It reports the time of one task, the memory of a task that is
// open, and the longest entry.
func BenchmarkWholeFork(b *testing.B) {
	for _, width := range []int{1_000, 10_000, 100_000} {
		b.Run(fmt.Sprint(width), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				before := heapMiB()
				b.StartTimer()
				s := apply.NewState(1)
				index, now := uint64(1), types.Millis(1000)
				id, grants := wideFork(s, &index, &now, width, width)
				if len(grants) != width {
					b.Fatalf("%d of %d tasks leased", len(grants), width)
				}
				b.StopTimer()
				open := heapMiB()
				b.StartTimer()
				longest := time.Duration(0)
				for at := 0; at < width; at += 64 {
					e := &command.Entry{Work: 256}
					for _, g := range grants[at:min(at+64, width)] {
						e.Commands = append(e.Commands, &command.Command{Body: &command.CompleteTask{Task: g.Task, Lease: g.Lease, Output: []byte(`{"ok":true}`)}})
					}
					began := time.Now()
					applyNext(s, &index, &now, e)
					longest = max(longest, time.Since(began))
				}
				if e, _ := s.Executions.Get(id); e.Status != types.Completed {
					b.Fatalf("the execution is %s", e.Status)
				}
				b.ReportMetric((open-before)*1024/float64(width), "KiB/task")
				b.ReportMetric(float64(longest.Microseconds()), "µs/64-completions")
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*width), "µs/task")
		})
	}
}

// BenchmarkFinishOne completes single tasks of forks of several widths. The rows that one
// touches do not depend on the width, and the list that is forked over enters the digest
// by its hash.
func BenchmarkFinishOne(b *testing.B) {
	for _, width := range []int{100, 1_000, 10_000, 100_000} {
		b.Run(fmt.Sprint(width), func(b *testing.B) {
			s := apply.NewState(1)
			index, now := uint64(1), types.Millis(1000)
			_, grants := wideFork(s, &index, &now, width, width)
			i := 0
			for b.Loop() {
				if i == len(grants) {
					b.StopTimer()
					_, grants = wideFork(s, &index, &now, width, width)
					i = 0
					b.StartTimer()
				}
				g := grants[i]
				i++
				applyNext(s, &index, &now, &command.Entry{Commands: []*command.Command{{Body: &command.CompleteTask{Task: g.Task, Lease: g.Lease, Output: []byte(`{"ok":true}`)}}}})
			}
		})
	}
}

// BenchmarkWholeLoop runs a loop of 10,000 iterations of one worker's step.
func BenchmarkWholeLoop(b *testing.B) {
	const iterations = 10_000
	for b.Loop() {
		s := apply.NewState(1)
		index, now, slot := uint64(1), types.Millis(1000), uint64(0)
		applyNext(s, &index, &now, &command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: []byte(`{"name":"loop","version":1,"schemaVersion":2,"tasks":[
 {"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l['iteration'] < 10000","loopOver":[
  {"name":"a","taskReferenceName":"x","type":"SIMPLE","inputParameters":{"i":"${l.output.iteration}"}}]}]}`)}}}})
		offer := func() []command.Offer {
			slot++
			return []command.Offer{{Slot: command.Slot{Node: testNode, N: slot}, Queue: "a", Worker: "w"}}
		}
		grants := applyNext(s, &index, &now, &command.Entry{Offers: offer(), Commands: []*command.Command{{Body: &command.StartExecution{Name: "loop"}}}})
		n := 0
		for ; len(grants) == 1; n++ {
			grants = applyNext(s, &index, &now, &command.Entry{Offers: offer(), Commands: []*command.Command{{Body: &command.CompleteTask{Task: grants[0].Task, Lease: grants[0].Lease, Output: []byte(`{"ok":true}`)}}}})
		}
		if n != iterations {
			b.Fatalf("%d iterations", n)
		}
		b.StopTimer()
		b.ReportMetric(heapMiB()*1024/iterations, "KiB/iteration")
		b.StartTimer()
		runtime.KeepAlive(s)
	}
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*iterations), "µs/iteration")
}
