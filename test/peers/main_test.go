package main

import (
	"slices"
	"testing"
)

func TestEqualSetupsRunBackToBackInAlternatingOrder(t *testing.T) {
	b := &bench{workloads: []string{"chain"}, languages: []string{"go"}, systems: allSystems}
	groups := [][]cell{
		{{"go", "pawl", 1, 64, 0}, {"go", "dbos", 1, 64, 0}, {"go", "restate", 1, 64, 0}},
		{{"go", "pawl", 1, 1, 0}, {"go", "dbos", 1, 1, 0}, {"go", "restate", 1, 1, 0}},
		{{"go", "pawl", 3, 64, 0}, {"go", "restate", 3, 64, 0}},
		{{"go", "pawl", 3, 1, 0}, {"go", "restate", 3, 1, 0}},
	}
	for round := range 3 {
		if got, want := b.cells(round), slices.Concat(groups...); !slices.Equal(got, want) {
			t.Errorf("round %d: got %v, want %v", round, got, want)
		}
		for _, group := range groups {
			slices.Reverse(group)
		}
	}
}
