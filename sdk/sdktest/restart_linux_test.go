package sdktest_test

import (
	"context"
	"os/exec"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// Each child process briefly has a copy of the node's listeners.
func TestNodeRestartsWhileTheTestStartsProcesses(t *testing.T) {
	seed.SkipIfShort(t)
	c := sdktest.Start(t, 1)
	var starting sync.WaitGroup
	defer starting.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range 4 {
		starting.Go(func() {
			for ctx.Err() == nil {
				if err := exec.Command("true").Run(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for i := 0; i < 20 && !t.Failed(); i++ {
		c.Kill(0)
		c.Restart(0)
	}
}
