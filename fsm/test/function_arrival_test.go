package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func TestWaitsThatEndTogetherAreJournaledInArrivalOrder(t *testing.T) {
	for _, test := range []struct {
		f              protocol2Run
		rules          command.FunctionRules
		entry, arrival uint32
	}{{newProtocol2Run(t), command.Rules04, 1, 1}, {newVersion13Run(t), command.RulesUnspecified, 2, 0}} {
		test.f.signal("b", `{}`)
		test.f.signal("a", `{}`)
		test.f.report(command.AdvanceFunction{Rules: test.rules, Calls: []command.Call{signalWait("a"), signalWait("b")}})
		if c := test.f.recorded("b"); c.Entry != test.entry || c.Arrival != test.arrival {
			t.Errorf("got %+v, want the entry %d and the arrival number %d", c, test.entry, test.arrival)
		}
	}
}

func TestReportReturnsItsMessagesEvenWithoutBudget(t *testing.T) {
	f := newProtocol2Run(t)
	f.signal("a", `{}`)
	entry, other := &command.Entry{}, f.startFunction("f")
	for i := range command.MaxCommands - 1 {
		load := &command.AdvanceFunction{Task: other.lease.Task, Lease: other.lease.Lease}
		for j := range max(function.AlwaysAdmittedCalls, command.MaxAdvanceCalls-i) {
			load.Calls = append(load.Calls, command.Call{Ref: fmt.Sprint("sleep", i, "_", j), Kind: def.CallSleep, Name: "sleep", Millis: 60_000})
		}
		entry.Commands = append(entry.Commands, &command.Command{Body: load})
	}
	report := &command.AdvanceFunction{Task: f.lease.Task, Lease: f.lease.Lease, Protocol: 2, Rules: command.Rules04, Calls: []command.Call{signalWait("a")}}
	entry.Commands = append(entry.Commands, &command.Command{Body: report})
	result := f.apply(entry).Results[command.MaxCommands-1]
	if e, _ := f.a.Find(f.id); !e.Advancing || result.Rejection != nil || result.Advance.Entries != 1 {
		t.Fatalf("got %+v and advancing=%t, want one journal entry and an exhausted budget", result, e.Advancing)
	}
	f.tick(1)
	f.wantCalls("a completed 1")
}

func TestReorderedResultIsRecordedAndRefusesOlderWorkers(t *testing.T) {
	f := newProtocol2Run(t)
	for _, name := range []string{"a", "a", "b"} {
		f.signal(name, `{}`)
	}
	for _, name := range []string{"b", "a"} {
		f.report(command.AdvanceFunction{Rules: command.Rules04, Calls: []command.Call{signalWait(name)}})
	}
	want := func(deliverAt uint32, refused bool) {
		t.Helper()
		_, older := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id, Protocol: 2})
		page, rej := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id, Protocol: 2, OrderedInbox: true})
		if rej != nil || page.Calls[1].DeliverAt != deliverAt || (older != nil) != refused {
			t.Fatalf("got %+v, %v and %v for an older worker; want deliverAt %d and refused=%t", page, rej, older, deliverAt, refused)
		}
	}
	want(0, false)
	for _, invalid := range []uint32{0, 3} {
		wantRejected(t, f.tryReport(command.AdvanceFunction{Notes: []command.CallNote{{Ref: "a", Kind: command.NoteReordered, DeliverAt: invalid}}}), command.Malformed, "deliver_at")
	}
	note := command.CallNote{Ref: "a", Kind: command.NoteReordered, DeliverAt: 1}
	f.report(command.AdvanceFunction{Notes: []command.CallNote{note}})
	want(1, true)
	for range 2 { // The note must not apply to the next signal, even if the report is repeated.
		f.report(command.AdvanceFunction{Known: 2, Notes: []command.CallNote{note, {Ref: "a", Kind: command.NoteRejectedSignal}}})
		want(0, true)
	}
}
