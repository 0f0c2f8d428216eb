package fsm

import (
	"crypto/sha256"
	"fmt"
	"runtime"
	"testing"
)

// waitingShapes lists kinds of waiting executions, each with the bytes of heap that one may use when it is idle.
var waitingShapes = []struct {
	name   string
	budget float64
	build  func(many int) *State
}{
	{"queue", 2000, func(many int) *State {
		return waitingState(`{"name":"a","taskReferenceName":"a","type":"SIMPLE","inputParameters":{"order":"${workflow.input.order}"}}`, many)
	}},
	{"wait", 2000, func(many int) *State {
		return waitingState(`{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"30 days"}}`, many)
	}},
	{"5x256B", 2000, func(many int) *State { return waitingAfterSteps(many, 256) }},
	{"5x2KB", 2000, func(many int) *State { return waitingAfterSteps(many, 2000) }},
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
				b.ReportMetric(float64(storedBytes(s.View()))/many, "bytes/snapshot")
				s.packUntil(2*packing.SpillRest, disk.spill)
				disk.blobs = nil
				b.ReportMetric((heapMiB()-before)*(1<<20)/many, "bytes/idle")
				b.ReportMetric(float64(disk.bytes)/many, "bytes/spilled")
				runtime.KeepAlive(s)
			}
		})
	}
}

// mustApply applies an entry, and panics if it rejects a command.
func mustApply(s *State, e *Entry) *Applied {
	e.Time, e.Work = s.now+1, MaxWork
	out := s.Apply(s.index+1, e)
	for _, r := range out.Results {
		if r.Rejection != nil {
			panic(r.Rejection)
		}
	}
	return out
}

func mustLease(s *State, q Queue) Leased {
	return mustApply(s, &Entry{Offers: []Offer{{Slot: Slot{Node: testNode, N: s.index}, Queue: q, Worker: "w"}}}).Grants[0]
}

// waitingAfterSteps returns a State with executions that wait for a signal after five steps. Each input and output has
// the given size.
func waitingAfterSteps(many, size int) *State {
	s, steps, from := New(1), "", "workflow.input"
	for i := range 5 {
		steps += fmt.Sprintf(`{"name":"a","taskReferenceName":"t%d","type":"SIMPLE","inputParameters":{"p":"${%s.p}"}},`, i, from)
		from = fmt.Sprintf("t%d.output", i)
	}
	source := `{"name":"w","version":1,"schemaVersion":2,"tasks":[` + steps + `{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`
	mustApply(s, &Entry{Commands: []*Command{{Body: &PutDefinition{Source: []byte(source)}}}})
	for range many {
		mustApply(s, &Entry{Commands: []*Command{{Body: &StartExecution{Name: "w", Input: handedPayload(size)}}}})
		for range 5 {
			g := mustLease(s, "a")
			mustApply(s, &Entry{Commands: []*Command{{Body: &CompleteTask{Task: g.Task, Lease: g.Lease, Output: handedPayload(size)}}}})
		}
	}
	return s
}

// waitingFunctions returns a State with functions that wait for a signal after 20 steps of 256 bytes.
func waitingFunctions(many int) *State {
	const steps, size = 20, 256
	s := New(1)
	mustApply(s, &Entry{Commands: []*Command{{Body: &RegisterFunction{Name: "f", Version: 1}}}})
	for range many {
		mustApply(s, &Entry{Commands: []*Command{{Body: &StartExecution{Name: "f", Input: handedPayload(size)}}}})
		g := mustLease(s, "f.v1")
		advance := func(c AdvanceFunction) *Advanced {
			c.Task, c.Lease = g.Task, g.Lease
			return mustApply(s, &Entry{Commands: []*Command{{Body: &c}}}).Results[0].Advance
		}
		var next AdvanceFunction
		for i := range uint32(steps) {
			next.Calls = []Call{localStep(fmt.Sprint("step", i))}
			next.Calls[0].Input = handedPayload(size)
			r := advance(next).Receipts[0]
			next.Known, next.Done = i, &StepResult{Task: TaskID{Exec: g.Task.Exec, Serial: r.ID}, Lease: r.Lease, Output: handedPayload(size)}
		}
		next.Calls = []Call{signalWait("go")}
		advance(next)
		advance(AdvanceFunction{Known: steps, Then: ThenSuspend})
	}
	return s
}

// waitingState returns a State with executions that wait at one step.
func waitingState(step string, many int) *State {
	s := New(1)
	index, now := uint64(1), Millis(1000)
	apply(s, &index, &now, &Entry{Commands: []*Command{{Body: &PutDefinition{Source: []byte(`{"name":"one","version":1,"schemaVersion":2,"tasks":[` + step + `]}`)}}}})
	for range many / 50 {
		e := &Entry{}
		for range 50 {
			e.Commands = append(e.Commands, &Command{Body: &StartExecution{Name: "one", Input: []byte(`{"order":"1234567"}`)}})
		}
		apply(s, &index, &now, e)
	}
	return s
}

// BenchmarkLoad measures the time per execution to read a snapshot at startup.
func BenchmarkLoad(b *testing.B) {
	const many = 100_000
	v := waitingState(`{"name":"w","taskReferenceName":"w","type":"WAIT"}`, many).View()
	rows := copyTables(v)
	for b.Loop() {
		if _, err := loadState(rows, v.Digest(), Loading{}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/many, "ns/execution")
}

// BenchmarkSizing produces the table in docs/operations.md: the size of an execution of three steps in memory, in a
// snapshot and in the log, while it waits for its first task and after it has finished.
func BenchmarkSizing(b *testing.B) {
	const many, width = manyRest, 50
	for _, size := range []int{256, 10_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			for b.Loop() {
				before, s, payload, logged := heapMiB(), New(1), handedPayload(size), 0
				carry := func(e *Entry) []Leased {
					e.Time = s.now + 1
					bytes := e.AppendTo(nil)
					logged += len(bytes)
					e, err := Decode(bytes)
					if err != nil {
						b.Fatal(err)
					}
					return s.Apply(s.index+1, e).Grants
				}
				report := func(when string) {
					b.ReportMetric((heapMiB()-before)*(1<<20)/many, "B-memory/"+when)
					b.ReportMetric(float64(storedBytes(s.View()))/many, "B-snapshot/"+when)
				}
				carry(&Entry{Commands: []*Command{{Body: &PutDefinition{Source: []byte(handedOn)}}}})
				for i := range many / width {
					e := &Entry{}
					for n := range width {
						id := sha256.Sum256(appendInt(nil, int64(i*width+n)))
						e.Commands = append(e.Commands, &Command{RequestID: RequestID(id[:16]), Body: &StartExecution{Name: "w", Input: payload}})
					}
					carry(e)
				}
				report("waiting")
				for i := range 3 * many / width {
					offers, reports := &Entry{}, &Entry{}
					for n := range width {
						offers.Offers = append(offers.Offers, Offer{Slot: Slot{Node: testNode, N: uint64(i*width + n)}, Queue: Queue("abc"[i%3:][:1]), Worker: "w"})
					}
					for _, g := range carry(offers) {
						reports.Commands = append(reports.Commands, &Command{Body: &CompleteTask{Task: g.Task, Lease: g.Lease, Output: payload}})
					}
					carry(reports)
				}
				report("ended")
				b.ReportMetric(float64(logged)/float64(s.View().Count(Completed, "")), "B-log/ended")
			}
		})
	}
}

func storedBytes(v View) (n int) {
	for t := range v.Tables() {
		for row := range t.Rows {
			n += 1 + len(row)
		}
	}
	return n
}
