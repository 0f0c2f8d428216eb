package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/load"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// The values of the results depend on the machine.
func TestBenchTakesItsFigures(t *testing.T) {
	seed.SkipIfShort(t)
	got := runWithin(t, 5*time.Minute, nil, "", "bench", "-o", "json", "--nodes", "1", "--profile", "lan", "--seconds", "1",
		"--size", "50", "--soak", "1s", "--kills", "0", "--waiting", "0", "--timers", "0", "--flood=false")
	var f load.Figures
	if err := json.Unmarshal([]byte(got.out), &f); err != nil {
		t.Fatalf("%v: %+v", err, got)
	}
	if len(f.Loads) != 3 || len(f.REST) != 2 || len(f.Soak) != 1 || f.Machine.JSON <= 0 || f.Shapes.WideFork <= 0 ||
		f.Shapes.BacklogTenth > f.Shapes.Backlog || f.Search.Executions < 50+int64(f.Loads[2].Executions) {
		t.Errorf("got\n%swant all that was asked for, and every execution counted", figuresText(&f))
	}
}

func TestBenchComparesFunctionsWithJSON(t *testing.T) {
	seed.SkipIfShort(t)
	got := runWithin(t, 5*time.Minute, nil, "", "bench", "--functions", "--brief", "-o", "json", "--nodes", "1", "--profile", "lan", "--waiting", "20")
	var f load.Figures
	if err := json.Unmarshal([]byte(got.out), &f); err != nil || f.Functions == nil {
		t.Fatalf("%v: %+v", err, got)
	}
	text := figuresText(&f)
	if len(f.Functions.Comparisons) != 4 || f.Functions.Long.ReplayMillis <= 0 ||
		!strings.Contains(text, "100 steps in one execution") || !strings.Contains(text, "20 suspended functions") {
		t.Errorf("got\n%swant four comparisons, a replay of 100 steps and 20 suspended functions", text)
	}
	for _, c := range f.Functions.Comparisons {
		if c.Function.StepsPerSec <= 0 || c.JSON.StepsPerSec <= 0 {
			t.Errorf("got %+v, want executions of both the function and the JSON workflow", c)
		}
	}
}
