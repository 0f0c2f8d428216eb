package main

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestEmptySelectorsAreRefused(t *testing.T) {
	c := sdktest.Start(t, 1, `{"name":"ship","version":1,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	pawl := func(args ...string) (string, bool) {
		return runHere(t.Context(), append(args, "--address", c.Address(0)))
	}
	id, ok := pawl("execution", "start", "ship", "--key", "", "--correlation", "") // these set values
	if !ok {
		t.Fatal(id)
	}
	for _, line := range []string{
		"retention set --age 1s --definition", "retention set --age 1s --status", "retention remove --definition",
		"execution list", "execution list --definition", "execution list --correlation", "execution list --status", "execution list --text",
		"execution delete --force --query", "execution terminate --query", "execution signal " + id + " --ref", "execution rerun " + id + " --from",
		"task list --query", "human list --assignee", "handler list --event", "import conductor --from http://127.0.0.1:1 --name",
	} {
		for _, empty := range []string{"", " \t"} {
			if out, ok := pawl(append(strings.Fields(line), empty)...); ok || !strings.Contains(out, "is empty") {
				t.Errorf("%s %q: got %q, want a refusal", line, empty, out)
			}
		}
	}
	if out, _ := pawl("execution", "get", id); !strings.Contains(out, "RUNNING") {
		t.Errorf("got %s, want the execution to run", out)
	}
	for name, warns := range map[string]bool{"shpi": true, "ship": false} {
		if out, ok := pawl("retention", "set", "--age", "1y", "--definition", name); !ok || strings.Contains(out, "warning: no definition") != warns {
			t.Errorf("a rule for %s: got %q, want a warning: %v", name, out, warns)
		}
	}
}
