package main

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/judge"
)

func TestVerdictOfALossEndsTheDemoWithAnError(t *testing.T) {
	cmd := newRoot()
	cmd.SetOut(&strings.Builder{})
	cmd.SetErr(&strings.Builder{})
	for _, v := range []*judge.Verdict{{Lost: 1}, {CompletedTwice: 1}, {Functions: &judge.FunctionVerdict{Wrong: 1}}} {
		if err := tellVerdict(cmd, &globals{output: "json"}, v, "somewhere"); exitCode(err) != exitFailed {
			t.Errorf("%+v ends with %v; want exit code 1", *v, err)
		}
	}
	if err := tellVerdict(cmd, &globals{output: "json"}, &judge.Verdict{}, "somewhere"); err != nil {
		t.Errorf("a good run ends with %v", err)
	}
}
