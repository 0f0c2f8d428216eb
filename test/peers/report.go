package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/test/peers/go/load"
)

var titles = map[string]string{
	"go": "Go", "python": "Python", "typescript": "TypeScript", "pawl": "Pawl", "dbos": "DBOS", "restate": "Restate",
}

// results holds the result of each successful round.
type results map[cell][]load.Result

// metric describes one table for each cluster size.
type metric struct {
	title    string
	inFlight int
	format   string
	value    func(load.Result) float64
	best     func([]float64) float64
}

var metrics = []metric{
	{fmt.Sprintf("executions per second with %d in flight. Higher is better.", manyInFlight),
		manyInFlight, "%.0f", func(r load.Result) float64 { return r.PerSecond }, slices.Max[[]float64]},
	{"median latency in ms with one execution in flight. Lower is better.",
		1, "%.2f", func(r load.Result) float64 { return r.P50 }, slices.Min[[]float64]},
}

// report returns a Markdown table for each cluster size and metric.
func (b *bench) report(all results) string {
	var tables []string
	for _, nodes := range b.chainSizes() {
		systems := b.systemsWith(nodes)
		if len(systems) == 0 {
			continue
		}
		peer := "faster peer"
		if len(systems) == 2 && systems[0] == "pawl" {
			peer = titles[systems[1]]
		}
		for _, m := range metrics {
			table := fmt.Sprintf("%d-node setup: %s\n\n%s Pawl / %s |\n", nodes, m.title, header("Language", systems), peer)
			table += "|---|" + strings.Repeat("--:|", len(systems)+1) + "\n"
			for _, language := range b.languages {
				table += m.row(all, titles[language], systems, cell{language: language, nodes: nodes})
			}
			tables = append(tables, table)
		}
	}
	if len(b.counterSystems()) > 0 {
		tables = append(tables, b.counterTable(all))
	}
	return strings.Join(tables, "\n")
}

func header(first string, systems []string) string {
	line := "| " + first + " |"
	for _, system := range systems {
		line += " " + titles[system] + " |"
	}
	return line
}

// row shows the median and the range of the rounds for each system. It shows a ratio only if Pawl and
// all selected peers have a result, because a missing peer may be the faster one.
func (m metric) row(all results, title string, systems []string, c cell) string {
	line, complete := "| "+title+" |", true
	var pawl float64
	var peers []float64
	for _, system := range systems {
		var values []float64
		c.system, c.inFlight = system, m.inFlight
		for _, r := range all[c] {
			values = append(values, m.value(r))
		}
		n := len(values)
		if n == 0 {
			line, complete = line+" failed |", false
			continue
		}
		slices.Sort(values)
		median := (values[(n-1)/2] + values[n/2]) / 2
		line += fmt.Sprintf(" "+m.format, median)
		if n > 1 {
			line += fmt.Sprintf(" ("+m.format+" to "+m.format+")", values[0], values[n-1])
		}
		line += " |"
		if system == "pawl" {
			pawl = median
		} else {
			peers = append(peers, median)
		}
	}
	if !complete || pawl == 0 || len(peers) == 0 {
		return line + " |\n"
	}
	return fmt.Sprintf("%s %.2f |\n", line, pawl/m.best(peers))
}
