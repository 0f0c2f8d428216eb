package main

import (
	"slices"
	"testing"
)

func TestEqualSetupsRunBackToBackInAlternatingOrder(t *testing.T) {
	b := &bench{languages: []string{"go"}, systems: allSystems}
	groups := [][]cell{
		{{"go", "pawl", 1, 64}, {"go", "dbos", 1, 64}, {"go", "restate", 1, 64}},
		{{"go", "pawl", 1, 1}, {"go", "dbos", 1, 1}, {"go", "restate", 1, 1}},
		{{"go", "pawl", 3, 64}, {"go", "restate", 3, 64}},
		{{"go", "pawl", 3, 1}, {"go", "restate", 3, 1}},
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
