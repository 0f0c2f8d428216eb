package chaos

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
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

func TestEverySeedPlansTheRequiredFaults(t *testing.T) {
	calls, out, err := makeChaos(t, []fakeRun{validRun})
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for n := range uint64(2000) {
		var underLoad []plannedFault
		for _, call := range calls {
			if plan := planRun(t, strings.Fields(call), n); strings.Contains(call, "orders") {
				underLoad = append(underLoad, plan...)
			}
		}
		for _, effect := range []string{"killed", "powered off"} {
			if !slices.ContainsFunc(underLoad, func(f plannedFault) bool { return strings.HasPrefix(f.what, effect) && len(f.nodes) == 3 }) {
				t.Fatalf("seed %d: the nodes are never %s together under load", n, effect)
			}
		}
	}
}

// planRun draws the faults of a run until each has occurred. They must leave half of the time limit for recoveries.
func planRun(t *testing.T, args []string, seed uint64) (plan []plannedFault) {
	value := func(flag string) string { return args[slices.Index(args, flag)+1] }
	limit, err := time.ParseDuration(value("--all-faults-within"))
	if err != nil {
		t.Fatal(err)
	}
	s := schedule{random: rand.New(rand.NewPCG(seed, 0)), faults: strings.Split(value("--nemesis"), ","), leaderOnly: slices.Contains(args, "--leader-only")}
	nodes, missing := []*fleet.Node{{}, {}, {}}, slices.Clone(s.faults)
	for elapsed := time.Duration(0); len(missing) > 0; {
		began := elapsed + calm
		for _, f := range s.draw(nodes, nodes[len(plan)%len(nodes)]) {
			plan, elapsed = append(plan, f), max(elapsed, began+f.after+f.long)
			missing = slices.DeleteFunc(missing, func(name string) bool { return name == f.name })
		}
		if elapsed > limit/2 {
			t.Fatalf("seed %d: the faults %v take %s, want at most %s", seed, s.faults, elapsed, limit/2)
		}
	}
	return plan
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

func TestMakeChaosReportsEachConcurrentRun(t *testing.T) {
	calls, out, err := makeChaos(t, []fakeRun{{1, nil}}, "CHAOS_RUNS=leases+history+volumes")
	if len(calls) != 3 || strings.Count(out, "FAILED (exit code 1)") != 3 || err == nil {
		t.Errorf("got %d calls and error %v, want 3 failed runs\n%s", len(calls), err, out)
	}
}
