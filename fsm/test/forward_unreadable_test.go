package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

func TestOfferPassesTheOtherKeptSignalsToConcurrentWaits(t *testing.T) {
	f := newDurableRun(t)
	f.makes(signalWait("approval"))
	for range 2 {
		f.must(&command.Signal{Exec: f.id, Ref: "approval", Output: []byte(`{}`)})
		f.reports(command.AdvanceFunction{Notes: noteOn("approval", command.NoteRejectedSignal)})
	}
	f.makes(signalWait("approval__2"))
	f.wantOutcome("approval__2", state.CallOpen)

	f.must(&command.ResolveCall{Exec: f.id, Ref: "approval", Action: command.ResolveAgain})
	f.wantOutcome("approval", state.CallCompleted)
	f.wantOutcome("approval__2", state.CallCompleted)
}

// With 0.6.0, an operator fixes the code, may retry the execution, and sends a rejected signal again. An earlier offer would deliver it twice.
func TestKeptSignalIsNotOfferedUnlessAsked(t *testing.T) {
	f := newDurableRun(t)
	f.makes(signalWait("invoice"))
	f.must(&command.Signal{Exec: f.id, Ref: "invoice", Output: []byte(`{}`)})
	f.reports(command.AdvanceFunction{Notes: noteOn("invoice", command.NoteRejectedSignal)})
	f.tick(48 * 3_600_000)
	f.must(&command.RetryExecution{Exec: f.id})
	f.wantOutcome("invoice", state.CallOpen)

	f.must(&command.Signal{Exec: f.id, Ref: "invoice", Output: []byte(`{}`)})
	f.wantOutcome("invoice", state.CallCompleted)
	f.makes(signalWait("invoice__2"))
	f.wantRefused(command.Conflict, &command.ResolveCall{Exec: f.id, Ref: "invoice", Action: command.ResolveAgain})
	f.wantOutcome("invoice__2", state.CallOpen)
}

// A function of 0.6.0 that catches the timeout waits again, and then receives the signal that its sender repeats.
func TestKeptSignalIsNotOfferedAtTheDeadline(t *testing.T) {
	f := newDurableRun(t)
	wait := signalWait("invoice")
	wait.Millis = 60_000
	f.makes(wait)
	f.must(&command.Signal{Exec: f.id, Ref: "invoice", Output: []byte(`{}`)})
	f.reports(command.AdvanceFunction{Notes: noteOn("invoice", command.NoteRejectedSignal)})
	f.tick(60_000)
	f.wantOutcome("invoice", state.CallTimedOut)
	f.makes(signalWait("invoice__2"))
	f.wantOutcome("invoice__2", state.CallOpen)
}

func TestOverdueWaitOffersItsSignalWithoutAnOperator(t *testing.T) {
	f := newDurableRun(t)
	wait := signalWait("invoice")
	wait.Millis = 60_000
	f.makes(wait)
	f.must(&command.Signal{Exec: f.id, Ref: "invoice", Output: []byte(`{}`)})
	f.reports(command.AdvanceFunction{Notes: noteOn("invoice", command.NoteRejectedSignal)})
	f.tick(60_000)
	f.reports(command.AdvanceFunction{Notes: noteOn("invoice", command.NoteRejectedSignal)})
	f.wantOutcome("invoice", state.CallOpen)
	f.tick(5000)
	f.wantOutcome("invoice", state.CallCompleted)
}
