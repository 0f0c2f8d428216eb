package main

import (
	"strings"
	"testing"
)

func TestReportComparesMediansWithTheFasterPeer(t *testing.T) {
	b := &bench{workloads: []string{"chain"}, languages: []string{"go", "python"}, systems: allSystems}
	got := b.report(results{
		{"go", "pawl", 1, 64, 0}:     {{PerSecond: 700}, {PerSecond: 500}},
		{"go", "dbos", 1, 64, 0}:     {{PerSecond: 100}},
		{"go", "restate", 1, 64, 0}:  {{PerSecond: 900}, {PerSecond: 10}, {PerSecond: 200}},
		{"go", "pawl", 1, 1, 0}:      {{P50: 3}},
		{"go", "dbos", 1, 1, 0}:      {{P50: 2}},
		{"go", "restate", 1, 1, 0}:   {{P50: 6}},
		{"python", "pawl", 1, 64, 0}: {{PerSecond: 50}},
		{"python", "dbos", 1, 64, 0}: {{PerSecond: 5}},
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

func TestReportComparesOnlyEqualClusterSizes(t *testing.T) {
	b := &bench{workloads: []string{"chain"}, languages: []string{"go"}, systems: allSystems}
	got := b.report(results{
		{"go", "pawl", 1, 64, 0}:    {{PerSecond: 900}},
		{"go", "dbos", 1, 64, 0}:    {{PerSecond: 450}},
		{"go", "restate", 1, 64, 0}: {{PerSecond: 300}},
		{"go", "pawl", 3, 64, 0}:    {{PerSecond: 500}},
		{"go", "restate", 3, 64, 0}: {{PerSecond: 100}},
	})
	const title = "-node setup: executions per second with 64 in flight. Higher is better.\n\n"
	for _, want := range []string{
		"1" + title + "| Language | Pawl | DBOS | Restate | Pawl / faster peer |\n|---|--:|--:|--:|--:|\n| Go | 900 | 450 | 300 | 2.00 |\n",
		"3" + title + "| Language | Pawl | Restate | Pawl / Restate |\n|---|--:|--:|--:|\n| Go | 500 | 100 | 5.00 |\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant the table\n%s", got, want)
		}
	}
}
