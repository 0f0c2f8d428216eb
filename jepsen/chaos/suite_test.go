package chaos

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/jepsen/workload"
)

// fakeRun is the result of one call of a fake "pawl chaos run".
type fakeRun struct {
	code   int
	report *Report
}

// makeChaos runs "make chaos" with a fake binary that returns the results in order, and then repeats the last one.
// Without results, the binary does not exist. It returns the arguments of each call and the output of make.
func makeChaos(t *testing.T, results []fakeRun, variables ...string) (calls []string, out string, err error) {
	t.Helper()
	seed.SkipIfShort(t)
	dir := t.TempDir()
	binary := filepath.Join(dir, "pawl")
	script := "#!/bin/sh\necho \"$@\" >>\"$0.calls\"\nfor report; do :; done\nmkdir -p \"$report\"\n"
	for i, r := range results {
		report, err := json.Marshal(r.report)
		script += fmt.Sprintf("echo '%s' >\"$report/report.json\"\n[ $(wc -l <\"$0.calls\") -gt %d ] || exit %d\n", report, i+1, r.code)
		if err := errors.Join(err, os.WriteFile(binary, fmt.Appendf(nil, "%sexit %d\n", script, r.code), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	c := exec.Command("make", append(variables, "-C", "../..", "chaos", "GO=true", "CHAOS_BINARY="+binary, "CHAOS_REPORTS="+dir)...)
	c.Env = append(os.Environ(), "MAKEFLAGS=", "SECURE=")
	output, err := c.CombinedOutput()
	log, _ := os.ReadFile(binary + ".calls") // missing if there was no call
	return slices.Collect(strings.Lines(string(log))), string(output), err
}

// reportOn returns the report of a run with one guarantee.
func reportOn(f workload.Finding) *Report {
	r := &Report{Evidence: good(), Promises: []workload.Finding{f}}
	r.conclude()
	return r
}

var validRun = fakeRun{0, reportOn(workload.Finding{Checked: 1, Sharp: true})}

func TestMakeChaosRequiresEveryFaultAndWorkload(t *testing.T) {
	calls, out, err := makeChaos(t, []fakeRun{validRun})
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	requested, checksOutage := map[string][]string{}, false
	for _, call := range calls {
		if !strings.Contains(call, "--all-faults-within") || strings.Contains(call, "--profile") || strings.Contains(call, "--swarm") {
			t.Errorf("got %s, want a run that requires all its faults, with the default profile", call)
		}
		checksOutage = checksOutage || strings.Contains(call, "timers") && !strings.Contains(call, "--patience")
		args := strings.Fields(call)
		for i, value := range args[1:] {
			requested[args[i]] = append(requested[args[i]], strings.Split(value, ",")...)
		}
	}
	for flag, names := range map[string][]string{"--nemesis": Kinds(true), "--workload": append(workload.Kinds(), "orders")} {
		for _, name := range names {
			if !slices.Contains(requested[flag], name) {
				t.Errorf("no run in chaos.mk has %s %s", flag, name)
			}
		}
	}
	if !checksOutage {
		t.Error("no run checks the default outage bound with timers")
	}
}

func TestMakeChaosPassesOnlyWithAValidVerdict(t *testing.T) {
	inconclusive := fakeRun{9, reportOn(workload.Finding{})}
	for name, x := range map[string]struct {
		results []fakeRun
		calls   int
		passes  bool
	}{
		"valid":               {[]fakeRun{validRun}, 1, true},
		"no binary":           {nil, 0, false},
		"no verdict":          {[]fakeRun{{0, nil}}, 1, false},
		"failed":              {[]fakeRun{{1, nil}, validRun}, 1, false},
		"violated":            {[]fakeRun{{8, reportOn(workload.Finding{Broken: []string{"lost"}})}, validRun}, 1, false},
		"inconclusive once":   {[]fakeRun{inconclusive, validRun}, 2, true},
		"inconclusive twice":  {[]fakeRun{inconclusive, inconclusive, validRun}, 2, false},
		"missed false result": {[]fakeRun{{9, reportOn(workload.Finding{Checked: 1})}, validRun}, 1, false},
	} {
		calls, out, err := makeChaos(t, x.results, "CHAOS_RUNS=outage")
		if len(calls) != x.calls || (err == nil) != x.passes || strings.Contains(out, "repeating it once") != (x.calls == 2) {
			t.Errorf("%s: got %d calls and error %v, want %d calls and success %t\n%s", name, len(calls), err, x.calls, x.passes, out)
		}
	}
}

func TestMakeChaosContinuesAfterAFailedRunAndFails(t *testing.T) {
	if calls, out, err := makeChaos(t, []fakeRun{{1, nil}, validRun}, "CHAOS_RUNS=outage disks"); len(calls) != 2 || err == nil {
		t.Errorf("got %d calls and error %v, want 2 calls and an error\n%s", len(calls), err, out)
	}
}
