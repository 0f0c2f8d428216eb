package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/fleet"
)

func TestUsageExcludesTheShortRun(t *testing.T) {
	l := load{inFlight: 1, few: 10, many: 110}
	got, err := l.perExecution(func(executions int) (runUsage, error) {
		n := float64(executions)
		return runUsage{usage{500 + 3*n, 50 + 2*n, 9 + n}, usage{7000 + 6*n, 800 + 5*n, 90 + 4*n}}, nil
	})
	if want := (runUsage{usage{3, 2, 1}, usage{6, 5, 4}}); got != want || err != nil {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}

func TestCounterThatDoesNotGrowIsAnError(t *testing.T) {
	for _, perExecution := range []runUsage{{usage{0, 1, 1}, usage{1, 1, 1}}, {usage{1, 1, 1}, usage{1, -1, 1}}} {
		got, err := load{1, 10, 110}.perExecution(func(executions int) (u runUsage, _ error) {
			for i := range u.nodes {
				u.nodes[i], u.worker[i] = perExecution.nodes[i]*float64(executions), perExecution.worker[i]*float64(executions)
			}
			return u, nil
		})
		if err == nil {
			t.Errorf("got %v, want an error", got)
		}
	}
}

// grown returns a result in which each counter of the base is 100, and the new build has the given rounds.
func grown(rounds ...runUsage) []usageResult {
	r := usageResult{workload: processWorkload{name: "process-go", program: "go"}, inFlight: 64}
	for _, u := range rounds {
		r.rounds[0], r.rounds[1] = append(r.rounds[0], runUsage{usage{100, 100, 100}, usage{100, 100, 100}}), append(r.rounds[1], u)
	}
	return []usageResult{r}
}

func TestGateRejectsEachProcessCountAboveTheLimit(t *testing.T) {
	const below, above = 99 + maxUsageGrowthPercent, 101 + maxUsageGrowthPercent
	accepted := usage{below, below, 1000}
	message := func(counter string) string {
		return fmt.Sprintf("process-go, 64 in flight: %d.0%% more %s than in 0.5.0; the limit is %d%%", above-100, counter, maxUsageGrowthPercent)
	}
	for u, want := range map[runUsage]string{
		{accepted, accepted}:                               "<nil>",
		{usage{1, 1, 1}, usage{1, 1, 1}}:                   "<nil>",
		{usage{above, 100, 100}, accepted}:                 message("node system calls"),
		{accepted, usage{100, above, 100}}:                 message("worker context switches"),
		{usage{100, above, 100}, usage{above, 100, above}}: message("node context switches") + "\n" + message("worker system calls"),
	} {
		if got := fmt.Sprint(checkUsage("0.5.0", grown(u, u))); got != want {
			t.Errorf("%v: got %s, want %s", u, got, want)
		}
	}
}

func TestOnlyTheTypeScriptWorkerHasTheHigherLimit(t *testing.T) {
	const below, above = 99 + maxTypeScriptGrowthPercent, 101 + maxTypeScriptGrowthPercent
	for u, passes := range map[runUsage]bool{
		{usage{100, 100, 100}, usage{below, below, 100}}: true,
		{usage{100, 100, 100}, usage{above, 100, 100}}:   false,
		{usage{below, 100, 100}, usage{100, 100, 100}}:   false,
	} {
		results := grown(u, u)
		results[0].workload = processWorkload{name: "process-typescript", program: "typescript"}
		if err := checkUsage("0.5.0", results); (err == nil) != passes {
			t.Errorf("%v: got %v, want passes to be %v", u, err, passes)
		}
	}
}

func TestGateUsesTheGeometricMeanOfTheRounds(t *testing.T) {
	round := func(switches float64) runUsage { return runUsage{usage{100, switches, 100}, usage{100, 100, 100}} }
	if err := checkUsage("0.5.0", grown(round(200), round(50))); err != nil {
		t.Errorf("got %v for rounds that cancel each other, want no error", err)
	}
	// The confidence interval includes 1, but a noisy measurement must not excuse the growth.
	if err := checkUsage("0.5.0", grown(round(100), round(400))); err == nil || !strings.Contains(err.Error(), "100.0% more") {
		t.Errorf("got %v, want an error for twice as many switches", err)
	}
}

func TestGateFailsIfProcessesCannotBeCounted(t *testing.T) {
	c, err := parseFlags([]string{"-gate", "-workloads", "process-go", "-builds", t.TempDir(), "old=.", "new=."})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.run(t.Context(), t.Output()); err == nil || !strings.Contains(err.Error(), "process-go in old") {
		t.Errorf("got %v, want an error for the missing server or privileges", err)
	}
}

func TestUsageTableAlsoReportsCPUTime(t *testing.T) {
	u := runUsage{usage{50, 200, 3e5}, usage{100, 100, 100}}
	got := usageTable([2]string{"old", "new"}, grown(u, u))
	for _, want := range []string{
		"| process-go, 64 in flight | Node system calls | 100.0 | 50.0 | 0.500 | 0.500 to 0.500 | better |",
		"| Node context switches | 100.0 | 200.0 | 2.000 | 2.000 to 2.000 | worse |",
		"| Node CPU time, µs | 0.1 | 300.0 |",
		"| Worker system calls | 100.0 | 100.0 | 1.000 | 1.000 to 1.000 | not significant |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant it to contain %q", got, want)
		}
	}
}

// If the file that marks the feature moves, the gate would silently measure classic functions.
func TestWorkingTreeHasForwardOnlyFunctions(t *testing.T) {
	for source, want := range map[string]bool{"../..": true, t.TempDir(): false} {
		if got, err := (build{source: source}).hasForwardOnlyFunctions(); got != want || err != nil {
			t.Errorf("%s: got %v and %v, want %v", source, got, err, want)
		}
	}
}

func TestMissingInputSchemaInvalidatesAProcessCount(t *testing.T) {
	for response, valid := range map[string]bool{
		`{"definition":{"source":"{\"inputSchema\":{}}"}}`: true,
		`{"definition":{"source":"{\"name\":\"chain\"}"}}`: false,
		`{"code":"not_found"}`:                             false,
		`Bad Gateway`:                                      false,
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, response) }))
		defer node.Close()
		nodes := cluster{leader: &fleet.Node{Client: node.Listener.Addr().String()}}
		if err := nodes.checkInputSchema(t.Context(), "chain"); (err == nil) != valid {
			t.Errorf("%s: got %v, want valid to be %v", response, err, valid)
		}
	}
}
