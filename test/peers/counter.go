package main

import (
	"fmt"
	"slices"
	"strings"
)

// counterNodes is the cluster size of the counter workload.
const counterNodes = 3

// counterKeys lists the numbers of keys: many independent keys, and one hot key.
var counterKeys = []int{1000, 1}

// counterSystems returns the systems on which the counter workload runs. It exists only in Go.
func (b *bench) counterSystems() []string {
	if !slices.Contains(b.workloads, "counter") || !slices.Contains(b.languages, "go") {
		return nil
	}
	return b.systemsWith(counterNodes)
}

// counterCells is like cells for the counter workload.
func (b *bench) counterCells(round int) (cells []cell) {
	systems := b.counterSystems()
	if round%2 == 1 {
		slices.Reverse(systems)
	}
	for _, keys := range counterKeys {
		for _, system := range systems {
			cells = append(cells, cell{"go", system, counterNodes, manyInFlight, keys})
		}
	}
	return cells
}

// counterTable returns a Markdown table with the throughput for each number of keys.
func (b *bench) counterTable(all results) string {
	systems, throughput := b.counterSystems(), metrics[0]
	table := fmt.Sprintf("%d-node counter in Go: %s\n\n%s Pawl / Restate |\n|---|%s\n",
		counterNodes, throughput.title, header("Keys", systems), strings.Repeat("--:|", len(systems)+1))
	for _, keys := range counterKeys {
		table += throughput.row(all, fmt.Sprint(keys), systems, cell{language: "go", nodes: counterNodes, keys: keys})
	}
	return table
}
