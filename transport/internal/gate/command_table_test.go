package gate

import (
	"encoding/hex"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// The requirement updateTask ignores the caller's patterns, so the state machine must check them.
func TestTaskPermissionAdmitsExactlyTheWorkerReports(t *testing.T) {
	recorded, err := os.ReadFile("../../../fsm/test/testdata/commands.golden") // it has every command
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(recorded)) {
		encoded, hexErr := hex.DecodeString(strings.Fields(line)[1])
		entry, err := fsm.Decode(encoded)
		if err := errors.Join(hexErr, err); err != nil {
			t.Fatal(err)
		}
		body := entry.Commands[0].Body
		if q, _ := commandRequirement(body); (q == &updateTask) != fsm.IsWorkerReport(body) {
			t.Errorf("%T must have both the requirement updateTask and the declaration workerTasks, or neither", body)
		}
	}
}
