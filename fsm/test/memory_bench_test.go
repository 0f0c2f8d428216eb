package fsm_test

import (
	"crypto/sha256"
	"fmt"
	"runtime"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// waitingShapes lists kinds of waiting executions, each with the bytes of heap that one may use when it is idle.
var waitingShapes = []struct {
	name   string
	budget float64
	build  func(many int) *state.State
}{
	{"queue", 2000, func(many int) *state.State {
		return waitingState(`{"name":"a","taskReferenceName":"a","type":"SIMPLE","inputParameters":{"order":"${workflow.input.order}"}}`, many)
	}},
	{"wait", 2000, func(many int) *state.State {
		return waitingState(`{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"30 days"}}`, many)
	}},
	{"5x256B", 2000, func(many int) *state.State { return waitingAfterSteps(many, 256) }},
	{"5x2KB", 2000, func(many int) *state.State { return waitingAfterSteps(many, 2000) }},
	{"function20x256B", 8000, waitingFunctions},
}

// BenchmarkWaiting measures the heap of a waiting execution when it is new and after ten idle minutes, and its size on disk.
func BenchmarkWaiting(b *testing.B) {
	const many = 10_000
	for _, shape := range waitingShapes {
		b.Run(shape.name, func(b *testing.B) {
			for b.Loop() {
				before, disk := heapMiB(), newSpillRecorder()
				s := shape.build(many)
				b.ReportMetric((heapMiB()-before)*(1<<20)/many, "bytes/new")
				b.ReportMetric(float64(storedBytes(view.Snapshot(s)))/many, "bytes/snapshot")
				packUntil(s, 2*archive.DefaultPacking.SpillRest, disk.spill)
				disk.blobs = nil
				b.ReportMetric((heapMiB()-before)*(1<<20)/many, "bytes/idle")
				b.ReportMetric(float64(disk.bytes)/many, "bytes/spilled")
				runtime.KeepAlive(s)
			}
		})
	}
}

// mustApply applies an entry, and panics if it rejects a command.
func mustApply(s *state.State, e *command.Entry) *state.Applied {
	e.Time, e.Work = s.Now+1, command.MaxWork
	out := apply.Entry(s, s.Index+1, e)
	for _, r := range out.Results {
		if r.Rejection != nil {
			panic(r.Rejection)
		}
	}
	return out
}

func mustLease(s *state.State, q command.Queue) command.Leased {
	return mustApply(s, &command.Entry{Offers: []command.Offer{{Slot: command.Slot{Node: testNode, N: s.Index}, Queue: q, Worker: "w"}}}).Grants[0]
}

// waitingAfterSteps returns a State with executions that wait for a signal after five steps. Each input and output has
// the given size.
func waitingAfterSteps(many, size int) *state.State {
	s, steps, from := apply.NewState(1), "", "workflow.input"
	for i := range 5 {
		steps += fmt.Sprintf(`{"name":"a","taskReferenceName":"t%d","type":"SIMPLE","inputParameters":{"p":"${%s.p}"}},`, i, from)
		from = fmt.Sprintf("t%d.output", i)
	}
	source := `{"name":"w","version":1,"schemaVersion":2,"tasks":[` + steps + `{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`
	mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: []byte(source)}}}})
	for range many {
		mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "w", Input: handedPayload(size)}}}})
		for range 5 {
			g := mustLease(s, "a")
			mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &command.CompleteTask{Task: g.Task, Lease: g.Lease, Output: handedPayload(size)}}}})
		}
	}
	return s
}

// waitingFunctions returns a State with functions that wait for a signal after 20 steps of 256 bytes.
func waitingFunctions(many int) *state.State {
	const steps, size = 20, 256
	s := apply.NewState(1)
	mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &command.RegisterFunction{Name: "f", Version: 1}}}})
	for range many {
		mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "f", Input: handedPayload(size)}}}})
		g := mustLease(s, "f.v1")
		advance := func(c command.AdvanceFunction) *command.Advanced {
			c.Task, c.Lease = g.Task, g.Lease
			return mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &c}}}).Results[0].Advance
		}
		var next command.AdvanceFunction
		for i := range uint32(steps) {
			next.Calls = []command.Call{localStep(fmt.Sprint("step", i))}
			next.Calls[0].Input = handedPayload(size)
			r := advance(next).Receipts[0]
			next.Known, next.Done = i, &command.StepResult{Task: types.TaskID{Exec: g.Task.Exec, Serial: r.ID}, Lease: r.Lease, Output: handedPayload(size)}
		}
		next.Calls = []command.Call{signalWait("go")}
		advance(next)
		advance(command.AdvanceFunction{Known: steps, Then: command.ThenSuspend})
	}
	return s
}

// waitingState returns a State with executions that wait at one step.
func waitingState(step string, many int) *state.State {
	s := apply.NewState(1)
	index, now := uint64(1), types.Millis(1000)
	applyNext(s, &index, &now, &command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: []byte(`{"name":"one","version":1,"schemaVersion":2,"tasks":[` + step + `]}`)}}}})
	for range many / 50 {
		e := &command.Entry{}
		for range 50 {
			e.Commands = append(e.Commands, &command.Command{Body: &command.StartExecution{Name: "one", Input: []byte(`{"order":"1234567"}`)}})
		}
		applyNext(s, &index, &now, e)
	}
	return s
}

// BenchmarkLoad measures the time per execution to read a snapshot at startup.
func BenchmarkLoad(b *testing.B) {
	const many = 100_000
	v := view.Snapshot(waitingState(`{"name":"w","taskReferenceName":"w","type":"WAIT"}`, many))
	rows := copyTables(v)
	for b.Loop() {
		if _, err := apply.LoadState(rows, v.Digest(), store.Loading{}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/many, "ns/execution")
}

// BenchmarkSizing produces the table in docs/operations.md: the size of an execution of three steps in memory, in a
// snapshot and in the log, while it waits for its first task and after it has finished.
func BenchmarkSizing(b *testing.B) {
	const many, width = archive.ManyRest, 50
	for _, size := range []int{256, 10_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			for b.Loop() {
				before, s, payload, logged := heapMiB(), apply.NewState(1), handedPayload(size), 0
				carry := func(e *command.Entry) []command.Leased {
					e.Time = s.Now + 1
					bytes := e.AppendTo(nil)
					logged += len(bytes)
					e, err := command.Decode(bytes)
					if err != nil {
						b.Fatal(err)
					}
					return apply.Entry(s, s.Index+1, e).Grants
				}
				report := func(when string) {
					b.ReportMetric((heapMiB()-before)*(1<<20)/many, "B-memory/"+when)
					b.ReportMetric(float64(storedBytes(view.Snapshot(s)))/many, "B-snapshot/"+when)
				}
				carry(&command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: []byte(handedOn)}}}})
				for i := range many / width {
					e := &command.Entry{}
					for n := range width {
						id := sha256.Sum256(command.AppendInt(nil, int64(i*width+n)))
						e.Commands = append(e.Commands, &command.Command{RequestID: command.RequestID(id[:16]), Body: &command.StartExecution{Name: "w", Input: payload}})
					}
					carry(e)
				}
				report("waiting")
				for i := range 3 * many / width {
					offers, reports := &command.Entry{}, &command.Entry{}
					for n := range width {
						offers.Offers = append(offers.Offers, command.Offer{Slot: command.Slot{Node: testNode, N: uint64(i*width + n)}, Queue: command.Queue("abc"[i%3:][:1]), Worker: "w"})
					}
					for _, g := range carry(offers) {
						reports.Commands = append(reports.Commands, &command.Command{Body: &command.CompleteTask{Task: g.Task, Lease: g.Lease, Output: payload}})
					}
					carry(reports)
				}
				report("ended")
				b.ReportMetric(float64(logged)/float64(view.Snapshot(s).Count(types.Completed, "")), "B-log/ended")
			}
		})
	}
}

func storedBytes(v view.View) (n int) {
	for t := range v.Tables() {
		for row := range t.Rows {
			n += 1 + len(row)
		}
	}
	return n
}
