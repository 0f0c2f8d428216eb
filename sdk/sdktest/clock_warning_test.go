package sdktest_test

import (
	"bytes"
	"log/slog"
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// The kit writes to standard error, so the test runs its own binary.
func TestKitAndCheckWarnOfTheClockWithoutFailing(t *testing.T) {
	const child = "SDKTEST_CLOCK_CHILD"
	if os.Getenv(child) != "" {
		useTheClock(t)
		return
	}
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), child+"=1")
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("the test has failed: %v\n%s", err, output)
	}
	want := `(?s)^sdktest: warning: function Meter.read reads the system clock at \S+clock_warning_test.go:\d+, .*pawl.Now.*` +
		`function rental reads .*function=Meter.read location=\S+_test.go:\d+ .*function=rental location=`
	if !regexp.MustCompile(want).Match(output) || bytes.Count(output, []byte("reads the system clock")) != 4 {
		t.Errorf("got the output\n%s\nwant two warnings from the kit, and two from Check", output)
	}
}

func useTheClock(t *testing.T) {
	rental := pawl.NewFunction("rental", func(*pawl.Context, int) (bool, error) {
		return time.Now().IsZero(), nil
	}, pawl.StrictFunction())
	read := pawl.NewMethod(pawl.NewEntity[struct{ At time.Time }]("Meter"), "read",
		func(_ *pawl.Context, state *struct{ At time.Time }, _ int) (bool, error) {
			return time.Since(state.At) > 0, nil
		})
	c := serve(t, rental, read)
	c.Serve(sdktest.Only(rental))
	client, err := pawl.Dial(t.Context(), pawl.WithAddresses(c.Address(0)), pawl.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, nil))))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if findings, err := pawl.Check(t.Context(), client, "", rental, read); len(findings) != 0 || err != nil {
		t.Errorf("Check: got %v and %v, want no findings", findings, err)
	}
}
