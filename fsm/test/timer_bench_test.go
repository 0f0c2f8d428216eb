package fsm_test

import (
	"runtime/debug"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// BenchmarkTimersOfOneMoment fires simultaneous timers, each of which finishes a packed execution.
func BenchmarkTimersOfOneMoment(b *testing.B) {
	s, index, now := apply.NewState(0), uint64(0), types.Millis(1_000_000)
	apply := func(e *command.Entry) *state.Applied {
		index++
		e.Time = now
		return apply.Entry(s, index, e)
	}
	apply(&command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: []byte(
		`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"1 hour"}}]}`)}}}})
	for left := b.N; left > 0; left -= command.MaxCommands {
		var cs []*command.Command
		for range min(left, command.MaxCommands) {
			cs = append(cs, &command.Command{Body: &command.StartExecution{Name: "w"}})
		}
		apply(&command.Entry{Commands: cs})
	}
	packAll(s, nil)
	now += 2 * 3_600_000
	debug.FreeOSMemory() // as an idle node does
	b.ReportAllocs()
	b.ResetTimer()
	entries := 1
	for apply(&command.Entry{Work: 2048}).More && s.Due.Len() > 0 {
		entries++
	}
	b.ReportMetric(float64(b.N)/float64(entries), "timers/entry")
}
