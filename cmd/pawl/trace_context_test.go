package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk"
)

const exampleTraceParent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

func TestTraceVariablesThatWouldBreakARequestAreIgnored(t *testing.T) {
	t.Setenv("TRACEPARENT", exampleTraceParent+"\n")
	for state, want := range map[string]string{"a=1,b=2": "a=1,b=2", "a=\xff": "", "a=1\nb=2": "", "a=" + strings.Repeat("x", 511): ""} {
		t.Setenv("TRACESTATE", state)
		if got, want := cli.TraceFromEnvironment(), (pawl.TraceContext{Parent: exampleTraceParent, State: want}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCommandGetsOnlyTheTraceContextOfItsTask(t *testing.T) {
	worker := []string{"TRACEPARENT=worker", "A=1", "TRACESTATE=worker"}
	for trace, want := range map[pawl.TraceContext][]string{
		{}:                           {"A=1"},
		{Parent: "task"}:             {"A=1", "TRACEPARENT=task"},
		{Parent: "task", State: "s"}: {"A=1", "TRACEPARENT=task", "TRACESTATE=s"},
	} {
		if got := cli.EnvironmentWithTrace(worker, trace); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
