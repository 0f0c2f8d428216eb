package main

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/run"
	"github.com/pawlhq/pawl/jepsen/judge"
)

func TestVerdictOfALossEndsTheDemoWithAnError(t *testing.T) {
	cmd := newRoot()
	cmd.SetOut(&strings.Builder{})
	cmd.SetErr(&strings.Builder{})
	for _, v := range []*judge.Verdict{{Lost: 1}, {CompletedTwice: 1}, {Functions: &judge.FunctionVerdict{Wrong: 1}}} {
		if err := run.PrintVerdict(cmd, &cli.Globals{Output: "json"}, v, "somewhere"); cli.ExitCode(err) != cli.ExitFailed {
			t.Errorf("%+v ends with %v; want exit code 1", *v, err)
		}
	}
	if err := run.PrintVerdict(cmd, &cli.Globals{Output: "json"}, &judge.Verdict{}, "somewhere"); err != nil {
		t.Errorf("a good run ends with %v", err)
	}
}
