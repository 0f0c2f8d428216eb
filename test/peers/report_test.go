package main

import (
	"strings"
	"testing"
)

func TestReportComparesMediansWithTheFasterPeer(t *testing.T) {
	b := &bench{languages: []string{"go", "python"}, systems: allSystems}
	got := b.report(results{
		{"go", "pawl", 64}:     {{PerSecond: 700}, {PerSecond: 500}},
		{"go", "dbos", 64}:     {{PerSecond: 100}},
		{"go", "restate", 64}:  {{PerSecond: 900}, {PerSecond: 10}, {PerSecond: 200}},
		{"go", "pawl", 1}:      {{P50: 3}},
		{"go", "dbos", 1}:      {{P50: 2}},
		{"go", "restate", 1}:   {{P50: 6}},
		{"python", "pawl", 64}: {{PerSecond: 50}},
		{"python", "dbos", 64}: {{PerSecond: 5}},
	})
	for _, want := range []string{
		"| Go | 600 (500 to 700) | 100 | 200 (10 to 900) | 3.00 |\n",
		"| Go | 3.00 | 2.00 | 6.00 | 1.50 |\n",
		"| Python | 50 | 5 | failed | |\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant the row %s", got, want)
		}
	}
}
