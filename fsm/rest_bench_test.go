package fsm

import (
	"testing"
)

// BenchmarkWaiting is the memory of executions that wait: in a queue, and for a signal of time.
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

// waitingState has executions that wait at one step.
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

// BenchmarkLoad is the time that a start takes to read a snapshot, by execution.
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
