package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// A worker matches a record by its defaults only if it can read the record's input. It must then set AfterNewField,
// which an older State cannot store.
func TestCallsHaveInputsOnlyIfTheStateCanStoreAfterNewField(t *testing.T) {
	f := newDurableRun(t)
	call := distinctStep("pay", 1)
	call.AfterNewField = true
	f.makes(call)
	for version, want := range map[command.Version]bool{command.Version19: false, command.Version20: true} {
		f.a.Version = version
		page, rej := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id, Inputs: true})
		if rej != nil || len(page.Calls) != 1 || !page.Calls[0].AfterNewField || (len(page.Calls[0].Input) > 0) != want {
			t.Errorf("version %d: got %+v, %v; want an input: %v", version, page.Calls, rej, want)
		}
	}
	f.a.Version = f.b.Version
}
