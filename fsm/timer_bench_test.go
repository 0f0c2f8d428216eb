package fsm

import (
	"runtime/debug"
	"testing"
)

// BenchmarkTimersOfOneMoment fires simultaneous timers, each of which finishes a packed execution.
func BenchmarkTimersOfOneMoment(b *testing.B) {
	s, index, now := New(0), uint64(0), Millis(1_000_000)
	apply := func(e *Entry) *Applied {
		index++
		e.Time = now
		return s.Apply(index, e)
	}
	apply(&Entry{Commands: []*Command{{Body: &PutDefinition{Source: []byte(
		`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"1 hour"}}]}`)}}}})
	for left := b.N; left > 0; left -= MaxCommands {
		var cs []*Command
		for range min(left, MaxCommands) {
			cs = append(cs, &Command{Body: &StartExecution{Name: "w"}})
		}
		apply(&Entry{Commands: cs})
	}
	s.packAll(nil)
	now += 2 * 3_600_000
	debug.FreeOSMemory() // as an idle node does
	b.ReportAllocs()
	b.ResetTimer()
	entries := 1
	for apply(&Entry{Work: 2048}).More && s.due.Len() > 0 {
		entries++
	}
	b.ReportMetric(float64(b.N)/float64(entries), "timers/entry")
}
