package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
)

// oneMoment starts executions with a WAIT task whose timers are all due at the next entry.
func (w *twin) oneMoment(n int) {
	w.t.Helper()
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[
	 {"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"1 hour"}},{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`)
	for range n / command.MaxCommands {
		e := &command.Entry{}
		for range command.MaxCommands {
			e.Commands = append(e.Commands, &command.Command{Body: &command.StartExecution{Name: "w"}})
		}
		w.apply(e)
	}
	w.now += 3_600_000
}

// Simultaneous timers are spread over several entries. Each entry also applies its commands, dispatches tasks and
// runs background work.
func TestTimersOfOneMomentHoldNothingUp(t *testing.T) {
	const timers, work = 8 * command.MaxCommands, 256
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(strings.Replace(forkedWide, `"forkTaskName":"a"`, `"forkTaskName":"swept"`, 1), steps("one", 1))
	id := w.start("forked", `{"i":[`+strings.TrimSuffix(strings.Repeat("1,", 7000), ",")+`]}`)
	w.settle()
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.TerminateExecution{Exec: id}}}}) // creates background work
	w.oneMoment(timers)
	entries, swept, fired := 0, 0, 0
	for more := true; more; entries++ {
		w.slot++
		n, out := w.changes(&command.Entry{Work: work, Commands: []*command.Command{{Body: &command.StartExecution{Name: "one"}}},
			Offers: []command.Offer{{Slot: command.Slot{Node: testNode, N: w.slot}, Queue: "a"}}})
		if most := 16 * work; n > most {
			t.Fatalf("entry %d changed %d rows and records for %d units of work, want at most %d", entries, n, work, most)
		}
		if out.Results[0].Rejection != nil || len(out.Grants) != 1 {
			t.Fatalf("entry %d: start %v, %d leases", entries, out.Results[0].Rejection, len(out.Grants))
		}
		for _, e := range out.Events {
			if e.Kind == command.TaskCompleted {
				fired++
			}
		}
		if swept == 0 && w.a.Agenda.Len() == 0 {
			swept = entries
		}
		more = out.More
	}
	t.Logf("%d timers in %d entries, swept after %d", fired, entries, swept)
	if fired != timers || entries < timers/work || entries > 8*timers/work {
		t.Errorf("%d of %d timers fired in %d entries", fired, timers, entries)
	}
	if swept == 0 || swept > entries*3/4 {
		t.Errorf("the agenda was worked off with entry %d of %d, want it to go on beside the timers", swept, entries)
	}
}

func TestExecutionsThatLeaveMakeWayForLateTimers(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"n","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	w.must(&command.SetStay{For: command.MinStay})
	for range 20 {
		w.start("n", `{}`)
	}
	w.oneMoment(4 * command.MaxCommands)
	w.now++
	left := func() int { return len(w.apply(&command.Entry{Work: 512}).Left) }
	if n := left(); n != 0 {
		t.Errorf("%d left while timers were late", n)
	}
	w.now += archive.YieldsFor
	if n := left(); n != 20 {
		t.Errorf("%d left half a minute later, want 20", n)
	}
}
