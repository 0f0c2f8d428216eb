package meter

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
)

func TestTextIsWhatPrometheusReads(t *testing.T) {
	var calls Calls
	calls.Observe("start", "ok", 700*time.Microsecond)
	calls.Observe("start", "ok", time.Millisecond) // a bound is part of its bucket
	calls.Observe("start", "ok", time.Hour)
	var refused Reasons
	refused.Add("busy")
	all := append(calls.Samples(CallTimes), refused.Samples(Refusals)...)
	got, err := Text(append(all, DiskFree.Is(123456789012), Waiting.Is(0.25, "a\"b\\c\nd\xff"), Waiting.Is(1, "ü"), LeaderKnown.Holds(true)))
	if err != nil {
		t.Error(err)
	}
	read, err := Read(strings.NewReader(got))
	if mean, times := read.Mean(CallTimes, "start", "ok"); err != nil || times != 3 || mean < 1200 || mean > 1201 {
		t.Errorf("read %v seconds, %d times: %v", mean, times, err)
	}
	if free, busy := read.Value(DiskFree), read.Value(Refusals, "busy"); free != 123456789012 || busy != 1 || read.Value(Term) != 0 {
		t.Errorf("read %v free bytes and %v refusals", free, busy)
	}
	for _, want := range []string{
		"# HELP pawl_disk_free_bytes Free disk space for the data directory, in bytes.\n# TYPE pawl_disk_free_bytes gauge\npawl_disk_free_bytes 1.23456789012e+11\n",
		"pawl_tasks_waiting{queue=\"a\\\"b\\\\c\\nd\ufffd\"} 0.25\npawl_tasks_waiting{queue=\"ü\"} 1\n",
		"# TYPE pawl_calls_seconds histogram\n", "pawl_refusals_total{reason=\"busy\"} 1\n", "pawl_raft_leader_known 1\n",
		"pawl_calls_seconds_bucket{call=\"start\",code=\"ok\",le=\"0.0005\"} 0\npawl_calls_seconds_bucket{call=\"start\",code=\"ok\",le=\"0.001\"} 2\n",
		"pawl_calls_seconds_bucket{call=\"start\",code=\"ok\",le=\"60\"} 2\npawl_calls_seconds_bucket{call=\"start\",code=\"ok\",le=\"+Inf\"} 3\n",
		"pawl_calls_seconds_sum{call=\"start\",code=\"ok\"} 3600.0017\npawl_calls_seconds_count{call=\"start\",code=\"ok\"} 3\n",
		"\ngo_goroutines ", "\nprocess_start_time_seconds ",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwithout\n%s", got, want)
		}
	}
}

// One figure at a time: so no other can hide what is wrong with it.
func TestFiguresAreNamedAsPrometheusAsks(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range Parts() {
		for _, f := range p.Figures {
			if seen[f.Name] {
				t.Errorf("%s stands in the table twice", f.Name)
			}
			seen[f.Name] = true
			labels := make([]string, len(f.Labels))
			one := []Sample{nil}
			if f.Kind == Durations {
				one[0] = f.Took(new(Histogram), labels...)
			} else {
				one[0] = f.Is(1, labels...)
			}
			text, err := Text(one)
			if err != nil {
				t.Errorf("%s: %v", f.Name, err)
			}
			problems, err := promlint.New(strings.NewReader(text)).Lint()
			if err != nil || len(problems) > 0 {
				t.Errorf("%s: %v %v", f.Name, problems, err)
			}
		}
	}
}

func TestKindsThatAreTooManyAreCountedTogether(t *testing.T) {
	var r Reasons
	var adding sync.WaitGroup
	for n := range 4 {
		adding.Go(func() {
			for i := range maxKinds {
				r.Add(strconv.Itoa(n*maxKinds + i))
			}
		})
	}
	adding.Wait()
	if got := len(r.Samples(Refusals)); got > maxKinds+1 {
		t.Errorf("%d kinds, want %d", got, maxKinds+1)
	}
	text, err := Text(r.Samples(Refusals))
	if err != nil || !strings.Contains(text, `{reason="other"}`) {
		t.Errorf("%v: the rest is not counted", err)
	}
}
