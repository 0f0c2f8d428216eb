package main

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/doctor"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
)

// diagnose runs the command and returns its findings, except those about this machine's capacity.
func diagnose(t *testing.T, args ...string) (found []string, code int) {
	t.Helper()
	r := runPawl(t, nil, "", append([]string{"doctor", "-o", "json"}, args...)...)
	var report doctor.Report
	if err := json.Unmarshal([]byte(r.out), &report); err != nil {
		t.Fatalf("%v: %s%s", err, r.out, r.errs)
	}
	for _, f := range report.Findings {
		if f.Fix == "" {
			t.Errorf("nothing is said of how to fix that %s", f.What)
		}
		if f.Fix != "docs/operations.md#disk-and-memory-limits" {
			found = append(found, string(f.Level)+" "+f.Node+": "+f.What)
		}
	}
	return found, r.code
}

// filesIn returns the files in a directory.
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		all[path] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestDoctorSaysWhatToMend(t *testing.T) {
	f, ctx := startFleet(t, 3)
	a, b, c := f.Nodes[0], f.Nodes[1], f.Nodes[2]
	newCrowd(t, ctx, f.Addresses()).starts(t, ctx, 3)
	if found, code := diagnose(t, "--address", a.Client); len(found) > 0 || code == operate.ExitBroken {
		t.Errorf("of a sound cluster: exit code %d, %q", code, found)
	}
	if found, _ := diagnose(t, "--data", b.Dir); len(found) != 1 || !strings.Contains(found[0], "warning : a running node is using this directory") {
		t.Errorf("of the folder of a running node: %q", found)
	}
	if r := runPawl(t, nil, "", "queue", "pause", "nobody", "--address", a.Client); r.code != 0 {
		t.Fatal(r.errs)
	}
	if found, _ := diagnose(t, "--address", a.Client); len(found) != 1 || !strings.Contains(found[0], "is paused with 3 tasks") {
		t.Errorf("with a paused queue: %q", found)
	}
	stopped(t, c)
	found, code := diagnose(t, "--address", a.Client)
	for code != operate.ExitBroken && ctx.Err() == nil { // the other nodes heard from it a moment ago
		found, code = diagnose(t, "--address", a.Client)
	}
	if code != operate.ExitBroken || len(found) != 2 || !strings.HasPrefix(found[0], "broken "+c.Client+": the node is unreachable from the other nodes; one more failure would lose the quorum") {
		t.Errorf("with a node that is gone: exit code %d, %q", code, found)
	}
	before := filesIn(t, c.Dir)
	if found, code := diagnose(t, "--data", c.Dir); len(found) > 0 || code == operate.ExitBroken {
		t.Errorf("of a sound folder: exit code %d, %q", code, found)
	}
	after := filesIn(t, c.Dir)
	if len(after) != len(before) {
		t.Errorf("the folder had %d files and has %d", len(before), len(after))
	}
	for name, text := range before {
		if after[name] != text {
			t.Errorf("%s was changed", name)
		}
	}
	move(t, filepath.Join(c.Dir, "witness"), c.Dir+".away")
	if found, code := diagnose(t, "--data", c.Dir); code != operate.ExitBroken || len(found) != 1 || !strings.Contains(found[0], "witness is missing") {
		t.Errorf("without the witness: exit code %d, %q", code, found)
	}
	if found, code := diagnose(t, "--data", c.Dir+".none"); code != operate.ExitBroken || len(found) != 1 || !strings.Contains(found[0], "does not exist") {
		t.Errorf("of nothing: exit code %d, %q", code, found)
	}
	if found, code := diagnose(t, "--address", c.Client); code != operate.ExitBroken || len(found) != 1 || !strings.Contains(found[0], "does not respond") {
		t.Errorf("without a cluster: exit code %d, %q", code, found)
	}
}
