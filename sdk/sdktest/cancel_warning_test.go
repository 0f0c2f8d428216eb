package sdktest_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// The kit writes to standard error, so the test runs its own binary.
func TestKitWarnsOfAnIgnoredCancellationWithoutFailing(t *testing.T) {
	const child = "SDKTEST_CANCEL_CHILD"
	if os.Getenv(child) != "" {
		cancelEachHandler(t)
		return
	}
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), child+"=1")
	output, err := cmd.CombinedOutput()
	var got []string
	for _, m := range regexp.MustCompile(`warning: function (\w+) receives a cancellation at \S+cancel_warning_test.go:\d+`).FindAllSubmatch(output, -1) {
		got = append(got, string(m[1]))
	}
	if want := []string{"calls", "returns", "branch"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and warnings for %q, want warnings for %q\n%s", err, got, want, output)
	}
}

func cancelEachHandler(t *testing.T) {
	step := pawl.NewStep("fallback", func(context.Context, int) (int, error) { return 0, nil })
	functions := []*pawl.Function[int, int]{
		pawl.NewDurable("calls", func(c *pawl.Context, _ int) (int, error) {
			err := pawl.Sleep(c, time.Hour)
			return step.Must(c, 0), err
		}),
		pawl.NewDurable("returns", func(c *pawl.Context, _ int) (int, error) {
			_ = pawl.CallFailed(pawl.Sleep(c, time.Hour))
			return 0, nil
		}),
		pawl.NewDurable("branch", func(c *pawl.Context, _ int) (int, error) {
			_, _ = pawl.Spawn(c, func(c *pawl.Context) (int, error) { return 0, pawl.Sleep(c, time.Hour) }).Get()
			return 0, nil
		}),
		pawl.NewDurable("named", func(c *pawl.Context, _ int) (int, error) {
			if err := pawl.Sleep(c, time.Hour); !errors.Is(err, pawl.ErrCanceled) {
				return 0, err
			}
			return step.Call(c, 0)
		}),
		pawl.NewDurable("shielded", func(c *pawl.Context, _ int) (int, error) {
			defer pawl.Shield(c, func() { step.Must(c, 0) })
			return 0, pawl.Sleep(c, time.Hour)
		}),
		pawl.NewFunction("classic", func(c *pawl.Context, _ int) (int, error) {
			_ = pawl.Sleep(c, time.Hour)
			return step.Call(c, 0)
		}),
	}
	declarations := []pawl.Declaration{step}
	for _, f := range functions {
		declarations = append(declarations, f)
	}
	c := serve(t, declarations...)
	for _, f := range functions {
		run := sdktest.Begin(c, f, 0)
		c.Skip(time.Minute)
		if err := run.Cancel(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		_, _ = run.Wait(t.Context()) // Only the warnings matter.
	}
}
