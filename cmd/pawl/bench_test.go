package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/run"
	"github.com/pawlhq/pawl/jepsen/load"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// The values of the results depend on the machine.
func TestBenchTakesItsFigures(t *testing.T) {
	seed.SkipIfShort(t)
	got := runWithin(t, 5*time.Minute, nil, "", "bench", "-o", "json", "--nodes", "1", "--profile", "lan", "--brief", "--seconds", "50",
		"--size", "50", "--soak", "1s", "--kills", "0", "--waiting", "0", "--timers", "0", "--flood=false")
	var f load.Figures
	if err := json.Unmarshal([]byte(got.out), &f); err != nil {
		t.Fatalf("%v: %+v", err, got)
	}
	if len(f.Loads) != 3 || len(f.REST) != 2 || len(f.Soak) != 1 || f.Machine.JSON <= 0 || f.Shapes.WideFork <= 0 ||
		f.Shapes.BacklogTenth > f.Shapes.Backlog || f.Search.Executions < 50+int64(f.Loads[2].Executions) {
		t.Errorf("got\n%swant all that was asked for, and every execution counted", run.BenchReport(&f))
	}
}

func TestBenchComparesFunctionsWithJSON(t *testing.T) {
	seed.SkipIfShort(t)
	got := runWithin(t, 5*time.Minute, nil, "", "bench", "--functions", "--brief", "-o", "json", "--nodes", "1", "--profile", "lan", "--waiting", "20")
	var f load.Figures
	if err := json.Unmarshal([]byte(got.out), &f); err != nil || f.Functions == nil {
		t.Fatalf("%v: %+v", err, got)
	}
	text := run.BenchReport(&f)
	if len(f.Functions.Comparisons) != 4 || f.Functions.Long.ReplayMillis <= 0 ||
		!strings.Contains(text, "100 steps in one execution") || !strings.Contains(text, "20 suspended functions") {
		t.Errorf("got\n%swant four comparisons, a replay of 100 steps and 20 suspended functions", text)
	}
	if _, table, _ := strings.Cut(text, "forward-only functions"); !strings.Contains(table, "STEPS/S") {
		t.Errorf("got\n%swant a table for forward-only functions", text)
	}
	for _, c := range f.Functions.Comparisons {
		if c.Function.StepsPerSec <= 0 || c.ForwardOnly.StepsPerSec <= 0 || c.JSON.StepsPerSec <= 0 {
			t.Errorf("got %+v, want executions of both functions and of the JSON workflow", c)
		}
	}
}

func TestBenchMeasuresPolicies(t *testing.T) {
	for _, args := range [][]string{{"--active-keys", "5,-1"}, {"--backlog", "-1"}, {"--churn", "-1"}, {"--functions"}} {
		if r := runPawl(t, nil, "", append([]string{"bench", "--policies"}, args...)...); r.code != cli.ExitUsage || !strings.Contains(r.errs, args[0]) {
			t.Errorf("%v: got %+v, want a usage error that names the flag", args, r)
		}
	}
	seed.SkipIfShort(t)
	got := runWithin(t, 5*time.Minute, nil, "", "bench", "--policies", "--brief", "-o", "json", "--nodes", "1", "--profile", "lan",
		"--active-keys", "300", "--backlog", "100", "--churn", "100")
	var f load.Figures
	if err := json.Unmarshal([]byte(got.out), &f); err != nil || f.Policies == nil || len(f.Policies.Throughput) != 1 {
		t.Fatalf("%v: %+v", err, got)
	}
	if l := f.Policies.Throughput[0]; l.Keys != 300 || l.Policy.StepsPerSec <= 0 || l.Plain.StepsPerSec <= 0 {
		t.Errorf("got %+v, want 300 active keys, and executions with and without the policy", l)
	}
	text := run.BenchReport(&f)
	for _, want := range []string{"100 queued tasks, then one with 10", "300 keys with one task", "100 keys were used once: 0 keys"} {
		if !strings.Contains(text, want) {
			t.Errorf("got\n%swant %q", text, want)
		}
	}
}

func TestBenchRunsAnIncident(t *testing.T) {
	for _, args := range [][]string{{"--orders", "10,1"}, {"--functions"}, {"--policies"}} {
		if r := runPawl(t, nil, "", append([]string{"bench", "--incident"}, args...)...); r.code != cli.ExitUsage || !strings.Contains(r.errs, args[0]) {
			t.Errorf("%v: got %+v, want a usage error that names the flag", args, r)
		}
	}
	seed.SkipIfShort(t)
	got := runWithin(t, 5*time.Minute, nil, "", "bench", "--incident", "--brief", "-o", "json", "--orders", "200")
	var f load.Figures
	if err := json.Unmarshal([]byte(got.out), &f); err != nil || len(f.Incidents) != 1 {
		t.Fatalf("%v: %+v", err, got)
	}
	x := f.Incidents[0]
	if x.Retry.Executions != 200 || x.Refunded < 100 || x.Shipped+x.Refunded != 200 || x.FailoverMillis <= 0 || len(x.Views) != 5 {
		t.Errorf("got\n%swant 200 retried orders, of which half are refunded, a failover and five views", run.BenchReport(&f))
	}
}
