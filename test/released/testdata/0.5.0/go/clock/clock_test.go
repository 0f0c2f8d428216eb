// A program of 0.5.0 that a check of the system clock is most likely to break.
package clock

import (
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestStrictFunctionMayLogTheTime(t *testing.T) {
	timed := pawl.NewFunction("timed", func(c *pawl.Context, _ int) (bool, error) {
		started := time.Now()
		defer func() { c.Logger().Info("finished", "after", time.Since(started)) }()
		return pawl.WaitFor[bool](c, "go")
	}, pawl.StrictFunction())
	cluster := sdktest.Serve(t)
	run := sdktest.Begin(cluster, timed, 0)
	cluster.Skip(0)
	if findings, err := pawl.Check(t.Context(), cluster.Client, ""); len(findings) != 0 || err != nil {
		t.Errorf("Check: got %v and %v, want no findings", findings, err)
	}
	if err := run.Signal(t.Context(), "go", true); err != nil {
		t.Fatal(err)
	}
	if got, err := sdktest.Wait(cluster, run); !got || err != nil {
		t.Errorf("got %v and %v, want true", got, err)
	}
}
