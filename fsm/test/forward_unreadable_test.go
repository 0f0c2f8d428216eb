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

	f.tick(5000)
	f.wantOutcome("approval", state.CallCompleted)
	f.wantOutcome("approval__2", state.CallCompleted)
}
