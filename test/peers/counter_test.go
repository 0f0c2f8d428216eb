package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/test/peers/go/load"
)

func TestCounterReportsManyKeysAndOneHotKey(t *testing.T) {
	b := &bench{workloads: []string{"counter"}, languages: allLanguages, systems: allSystems}
	all := results{}
	for i, c := range b.cells(0) {
		all[c] = []load.Result{{PerSecond: []float64{900, 300, 100, 200}[i]}}
	}
	if got, want := b.report(all), "| 1000 | 900 | 300 | 3.00 |\n| 1 | 100 | 200 | 0.50 |\n"; !strings.HasSuffix(got, want) || strings.Contains(got, "setup") {
		t.Errorf("got\n%s\nwant only the rows\n%s", got, want)
	}
}

func TestCounterDetectsALostIncrement(t *testing.T) {
	for _, loses := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			counts, calls := map[string]int64{}, 0
			err := load.Settings{Keys: 3, InFlight: 1, Seconds: 1}.MeasureCounter(func(key string, in load.Count) (load.Count, error) {
				time.Sleep(100 * time.Millisecond) // The time is virtual.
				out := load.Count{N: counts[key] + in.N}
				if calls++; calls != 5 || !loses {
					counts[key] = out.N
				}
				return out, nil
			})
			if (err != nil) != loses {
				t.Errorf("got %v, want an error: %v", err, loses)
			}
		})
	}
}
