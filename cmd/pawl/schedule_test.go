package main

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestScheduleIsSteeredFromTheCommandLine(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	s.want(0, "definition", "apply", write(t, "a.json", "["+oneStep("tidy", "1", "paint")+`,{"name":"paint","retryCount":0}]`))
	file := write(t, "s.json", `{"name":"nightly","cronExpression":"0 0 3 1 1 ? 2199","zoneId":"Europe/Paris","startWorkflowRequest":{"name":"tidy"}}`)
	if out := s.want(0, "schedule", "next", "--file", file).out; strings.Count(out, "2199-01-01T02:00:00Z") != 1 {
		t.Errorf("next of a file: got %s", out)
	}
	s.want(0, "schedule", "put", file)
	if out := s.want(0, "schedule", "get", "nightly").out; !strings.Contains(out, "Europe/Paris") {
		t.Errorf("get: %s", out)
	}
	id := strings.TrimSpace(s.want(0, "schedule", "run", "nightly").out)
	if out := s.want(0, "schedule", "runs", "nightly").out; !strings.Contains(out, "EXECUTED") || !strings.Contains(out, id) {
		t.Errorf("runs: got %s, want %s in it", out, id)
	}
	s.want(cli.ExitRefused, "schedule", "resume", "nightly")
	s.want(0, "schedule", "pause", "nightly", "--reason", "holidays")
	if out := s.want(0, "schedule", "list").out; !strings.Contains(out, "holidays") {
		t.Errorf("list: %s", out)
	}
	if got := s.want(0, "schedule", "next", "nightly").errs; !strings.Contains(got, "nightly is paused") {
		t.Errorf("next: got %q on standard error, want a warning about the pause", got)
	}
	s.want(0, "schedule", "resume", "nightly")
	if got := s.want(0, "schedule", "next", "nightly", "--count", "3").errs; got != "" {
		t.Errorf("next: got %q on standard error, want nothing", got)
	}
	s.want(0, "schedule", "delete", "nightly")
	for _, verb := range []string{"get", "delete", "pause", "resume", "run", "next", "runs"} {
		s.want(cli.ExitNotFound, "schedule", verb, "nightly")
	}
	past := write(t, "past.json", `{"name":"past","cronExpression":"0 0 3 1 1 ? 2020","startWorkflowRequest":{"name":"tidy"}}`)
	lost := write(t, "lost.yaml", "name: lost\ncronExpression: '@daily'\nstartWorkflowRequest: {name: untidy}\n")
	for file, want := range map[string]string{past: "past has no future run times", lost: "is not registered", file: ""} {
		if got := s.want(0, "schedule", "put", file).errs; !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q on standard error, want %q", file, got, want)
		}
	}
	s.want(cli.ExitRefused, "schedule", "put", write(t, "never.json", `{"name":"never","cronExpression":"0 0 3 30 2 ?","startWorkflowRequest":{"name":"tidy"}}`))
	s.want(cli.ExitUsage, "schedule", "next")
	s.want(cli.ExitRefused, "schedule", "put", write(t, "bad.json", `{"name":"bad","cronExpression":"0 0 25 * * *"}`))
}
