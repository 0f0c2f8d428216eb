package chaos

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestPanicDuringADiskFaultFailsTheRun(t *testing.T) {
	seed.SkipIfShort(t)
	f, err := fleet.New(t.TempDir(), 1, "lan")
	if err != nil {
		t.Fatal(err)
	}
	p := f.Nodes[0]
	p.Program, p.Args = "sh", []string{"-c", "exit 2"} // the exit code of a Go panic
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	fault := plannedFault{kind: find("disk-fail"), nodes: f.Nodes}
	if felt(t.Context(), p, fault.order) {
		t.Error("the panic confirmed the fault")
	}
	if err := fault.awaitRecovery(t.Context()); err == nil || !strings.Contains(err.Error(), "unexpected exit code 2") {
		t.Errorf("got %v, want an error that names the exit code", err)
	}
}
