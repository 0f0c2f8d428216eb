package fsm

import (
	"crypto/sha256"
	"fmt"
	"testing"
)

// BenchmarkWaiting measures the memory of executions that wait in a queue or for a timer.
func BenchmarkWaiting(b *testing.B) {
	for name, step := range map[string]string{
		"queue": `{"name":"a","taskReferenceName":"a","type":"SIMPLE","inputParameters":{"order":"${workflow.input.order}"}}`,
		"wait":  `{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"30 days"}}`,
	} {
		b.Run(name, func(b *testing.B) {
			const many = 100_000
			for b.Loop() {
				b.StopTimer()
				before := heapMiB()
				b.StartTimer()
				s := waitingState(step, many)
				b.StopTimer()
				b.ReportMetric((heapMiB()-before)*(1<<20)/many, "bytes/new")
				s.packAll(nil)
				b.ReportMetric((heapMiB()-before)*(1<<20)/many, "bytes/resting")
				b.StartTimer()
				s.Index()
			}
		})
	}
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
		if _, err := Load(rows, v.Digest(), Loading{}); err != nil {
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
