package chaos

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/workload"
)

func TestMemoryCapKillsOnlyTheNodeThatExceedsIt(t *testing.T) {
	f, err := fleet.New(t.TempDir(), 2, "lan")
	if err != nil {
		t.Fatal(err)
	}
	small, large := f.Nodes[0], f.Nodes[1]
	small.Program, small.Args = "sleep", []string{"600"}
	large.Program, large.Args = "dd", []string{"if=/dev/zero", "of=/dev/null", "bs=128M"} // fills a buffer of that size
	for _, p := range f.Nodes {
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
		defer p.Kill()
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r := &Run{Fleet: f, Clients: &workload.Run{Kinds: []string{workload.PressureKind}}}
	if err := r.enforceMemoryCap(ctx, 64<<20); err == nil || !strings.Contains(err.Error(), large.Name+" ran out of memory") {
		t.Errorf("got %v, want an error for %s", err, large.Name)
	}
	if !small.Running() || large.Running() {
		t.Errorf("running: got %t below the cap and %t above it, want true and false", small.Running(), large.Running())
	}
}
