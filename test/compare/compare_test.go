package main

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
)

func TestProfileYieldsItsInstructionTotal(t *testing.T) {
	const head = "desc: I1 cache: 32768 B, 64 B, 8-way associative\ncmd: apply json-3 256\n"
	got, err := parseProfile(head + "events: Ir \nfl=main.go\nfn=main.main\n12 7\nsummary: 12345678901\n")
	if got != 12345678901 || err != nil {
		t.Errorf("got %d and %v, want 12345678901", got, err)
	}
	for name, text := range map[string]string{
		"empty":             "",
		"no summary":        head + "events: Ir\n12 7\n",
		"truncated summary": head + "events: Ir\nsummary: 123",
		"another event":     head + "events: Dr\nsummary: 123\n",
	} {
		if got, err := parseProfile(text); err == nil {
			t.Errorf("%s: got %d, want an error", name, got)
		}
	}
}

func TestCPUTimeIsReadAfterTheProgramName(t *testing.T) {
	got, err := parseCPUTime("42 (a) b) S 1 42 42 0 -1 4194560 900 0 3 0 150 25 7 7 20 0 9 0\n")
	if want := 1750 * time.Millisecond; got != want || err != nil {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
	if got, err := parseCPUTime("42 (pawl) S 1"); err == nil {
		t.Errorf("got %v for a truncated status, want an error", got)
	}
}

func TestCountExcludesTheShortRun(t *testing.T) {
	for steps, want := range map[int]float64{0: 600, 3: 200} {
		w := countedWorkload{steps: steps, few: 10, many: 110}
		if got, err := w.perUnit(1_000_000, 1_060_000); got != want || err != nil {
			t.Errorf("%d steps: got %v and %v, want %v", steps, got, err, want)
		}
		if got, err := w.perUnit(1_000_000, 1_000_000); err == nil {
			t.Errorf("%d steps: got %v for equal totals, want an error", steps, got)
		}
	}
}

func TestExpiredLeaseInvalidatesACount(t *testing.T) {
	for metric, valid := range map[string]bool{"pawl_leases_expired_total 0": true, "pawl_leases_expired_total 64": false, "pawl_other_total 0": false} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "# TYPE\n%s\n", metric) }))
		defer node.Close()
		nodes := cluster{leader: &fleet.Node{Client: node.Listener.Addr().String()}}
		if err := nodes.checkLeases(t.Context()); (err == nil) != valid {
			t.Errorf("%s: got %v, want valid to be %v", metric, err, valid)
		}
	}
}

func counted(name string, base, changed float64) count {
	return count{countedWorkload{name: name, steps: 3}, [2]float64{base, changed}}
}

func TestGateRejectsEachCountAboveFivePercent(t *testing.T) {
	counts := []count{counted("faster", 1000, 100), counted("equal", 1000, 1000), counted("at-the-limit", 1000, 1050)}
	if err := checkCounts("0.4.0", counts); err != nil {
		t.Errorf("got %v, want no error", err)
	}
	err := checkCounts("0.4.0", append(counts, counted("slower", 1000, 1051), counted("slowest", 1000, 2000)))
	const want = "slower takes 5.1% more instructions than in 0.4.0; the limit is 5%\n" +
		"slowest takes 100.0% more instructions than in 0.4.0; the limit is 5%"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestGateFailsIfAWorkloadCannotBeCounted(t *testing.T) {
	c, err := parseFlags([]string{"-gate", "-workloads", "apply-json-3", "-builds", t.TempDir(), "old=.", "new=."})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.run(t.Context(), t.Output()); err == nil || !strings.Contains(err.Error(), "count apply-json-3 in old") {
		t.Errorf("got %v, want an error for the missing program", err)
	}
}

func TestRatioHasStudentsInterval(t *testing.T) {
	// The logarithms of the ratios are 0.1, 0.2 and 0.3, so the margin is 4.303 × 0.1 / √3.
	got := pairedRatio([]float64{1, 10, 100}, []float64{math.Exp(0.1), 10 * math.Exp(0.2), 100 * math.Exp(0.3)})
	want := interval{1.2214, 0.9527, 1.5659}
	if max(math.Abs(got.value-want.value), math.Abs(got.low-want.low), math.Abs(got.high-want.high)) > 1e-4 {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestStudentTMatchesPublishedValues(t *testing.T) {
	for degrees, want := range map[int]float64{1: 12.706, 7: 2.365, 8: 2.306, 9: 2.262, 15: 2.131, 30: 2.042, 120: 1.980} {
		if got := studentT(degrees); math.Abs(got/want-1) > 0.001 {
			t.Errorf("%d degrees of freedom: got %v, want %v", degrees, got, want)
		}
	}
}

func TestRoundsAlternateTheOrderOfTheBuilds(t *testing.T) {
	if got, want := [][2]int{order(0), order(1), order(2)}, [][2]int{{0, 1}, {1, 0}, {0, 1}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTablesShowRatiosAndSignificantChanges(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	names := [2]string{"old", "new"}
	got := countsTable(names, []count{counted("apply-policy-off", 1000, 900), counted("apply-policy-on", 1200, 990)}) +
		timesTable(names, []timedWorkload{{"one", 2, 1, 500}, {"many", 2, 64, 500}}, samples{
			{"one": {{s, 2 * ms, s}, {s, 4 * ms, s}}, "many": {{2 * s, ms, s}, {4 * s, ms, s}}},
			{"one": {{s, ms, 2 * s}, {s, 2 * ms, s / 2}}, "many": {{s, ms, 2 * s}, {2 * s, ms, 2 * s}}},
		})
	for _, want := range []string{
		"| apply-policy-on | step | 1200 | 990 | 0.825 |",
		"The policy adds 20.0% in old, and 10.0% in new.",
		"| one | Median latency, ms | 3.00 | 1.50 | 0.500 | 0.500 to 0.500 | better |",
		"| not significant |\n| many | Steps per second | 375 | 750 | 2.000 | 2.000 to 2.000 | better |",
		"| many | Node CPU time per step, µs | 1000 | 2000 | 2.000 | 2.000 to 2.000 | worse |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant it to contain %q", got, want)
		}
	}
}

func TestOnlyTheSelectedWorkloadsAreBuilt(t *testing.T) {
	for flags, want := range map[string]string{
		"":                   "apply go pawl python typescript",
		"-measure times":     "go pawl",
		"-measure processes": "go pawl python typescript",
		"-measure counts,processes -workloads apply,process-go": "apply go pawl",
		"-workloads apply":                     "apply",
		"-workloads apply-json,worker-go":      "apply go pawl",
		"-workloads worker-python -pawl /pawl": "python",
	} {
		c, err := parseFlags(strings.Fields("-needs " + flags))
		if err != nil {
			t.Fatalf("%q: %v", flags, err)
		}
		if got := strings.Join(c.files(), " "); got != want {
			t.Errorf("%q: got %q, want %q", flags, got, want)
		}
	}
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	for flags, want := range map[string]string{
		"-measure all":                       "choose from counts, processes and times",
		"-workloads apply-json-2":            `no workload matches "apply-json-2"`,
		"-measure counts -workloads cluster": `no workload matches "cluster"`,
		"-rounds 1":                          "at least 2",
		"-gate -measure times":               "at least one instruction count",
		"-pawl /pawl":                        "MEASURE=counts",
		"-pawl /pawl -measure processes":     "MEASURE=counts",
		"old=.":                              "two builds",
	} {
		if _, err := parseFlags(strings.Fields(flags)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", flags, err, want)
		}
	}
}
