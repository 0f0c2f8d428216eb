package main

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestVerbsAreTriedDryAndTracedWithTheirReasons(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	addr := sdktest.Start(t, 1).Address(0)
	s := shell{t, []string{"PAWL_ADDR=" + addr}}
	s.want(0, "definition", "apply", write(t, "a.json", threeSteps("house")))
	id := strings.TrimSpace(s.want(0, "execution", "start", "house").out)
	task := id[:len(id)-1] + "1"
	if out, ok := post(t.Context(), []string{"-H", "Content-Type: application/json", "-d", "wet paint", "http://" + addr + "/api/tasks/" + task + "/log"}); !ok {
		t.Fatal(out)
	}
	for _, c := range []struct {
		code            int
		line, out, errs string
	}{
		{0, "execution pause ID --dry-run", "would be paused", ""},
		{cli.ExitRefused, "execution resume ID --dry-run", "", "not PAUSED"},
		{cli.ExitFailed, "execution resume ID --dry-run " + id, "not PAUSED", "2 of 2 executions would be refused"},
		{cli.ExitRefused, "human assign --dry-run " + task + " ann", "", "only a HUMAN task"},
		{0, "execution retry --query status=RUNNING --dry-run", id + "\n", "0 of 1 executions would be retried"},
		{0, "execution retry --query status=RUNNING --dry-run -o json", `"code":"conflict"`, ""},
		{0, "execution trace ID", "", "no interventions"},
		{0, "execution pause ID --reason rain", "paused", ""},
		{0, "execution resume --query status=PAUSED --reason sun", "resumed", ""},
		{0, "execution terminate ID", "terminated", ""},
		{0, "execution rerun ID --dry-run --from " + task, "would be rerun", ""},
		{0, "execution trace ID", "rain", ""},
		{0, "execution trace ID -o json", `"reason":"sun"`, ""},
		{0, "task logs " + task, "Z  wet paint\n", ""},
		{cli.ExitRefused, "human escalate " + task, "", "only a HUMAN task"},
	} {
		if r := s.want(c.code, strings.Fields(strings.Replace(c.line, "ID", id, 1))...); !strings.Contains(r.out, c.out) || !strings.Contains(r.errs, c.errs) {
			t.Errorf("%s: got %q and %q, want %q and %q in them", c.line, r.out, r.errs, c.out, c.errs)
		}
	}
}
