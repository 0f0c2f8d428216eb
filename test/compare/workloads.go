package main

import (
	"fmt"
	"slices"
	"strings"
)

// countedWorkload runs under valgrind, once with few executions and once with many.
type countedWorkload struct {
	name string
	// program is a file in the directory of a build.
	program string
	// argument selects the workload of the program apply, or the style of the program python.
	argument string
	// steps is the number of steps per execution if the count is per step, and 0 if it is per execution.
	steps int
	// inFlight is the number of a worker's concurrent executions. With more than 8, the slower SDKs can miss their heartbeats under valgrind.
	inFlight int
	// few must include the warm-up, because only the executions after it are counted.
	few, many int
}

var countedWorkloads = []countedWorkload{
	{"apply-json-3", "apply", "json-3", 3, 0, 256, 1280},
	{"apply-json-20", "apply", "json-20", 20, 0, 128, 384},
	{"apply-function-3", "apply", "function-3", 3, 0, 256, 1280},
	{"apply-function-20", "apply", "function-20", 20, 0, 128, 384},
	// The number of finished executions in State is constant after 2,000 executions, and all keys are used after 10,000.
	{"apply-policy-off", "apply", "no-policy", 3, 0, 2560, 3840},
	{"apply-policy-on", "apply", "policy", 3, 0, 10240, 11520},
	{"worker-go", "go", "", 0, 64, 256, 2304},
	{"worker-python-def", "python", "def", 0, 8, 64, 320},
	{"worker-python-async", "python", "async", 0, 8, 64, 320},
	{"worker-typescript", "typescript", "", 0, 8, 512, 2048},
}

func (w countedWorkload) needsServer() bool { return w.program != "apply" }

// processWorkload runs a worker against a cluster, while the kernel counts the system calls and context switches of both.
type processWorkload struct {
	name string
	// program is a file in the directory of a build, and style selects the style of the program python.
	program, style string
	nodes          int
	// loads run in this order on the same cluster. The light load comes first, before the nodes have work in the background.
	loads []load
}

// function returns the name of the worker's function. The Go program appends the number of steps.
func (w processWorkload) function() string {
	if w.program == "go" {
		return "chain3"
	}
	return "chain"
}

// load is a number of concurrent executions, with the executions of a short and of a long run.
type load struct{ inFlight, few, many int }

var processWorkloads = []processWorkload{
	{"process-go", "go", "", 1, []load{{1, 10, 160}, {64, 128, 2176}}},
	{"process-python-def", "python", "def", 1, []load{{1, 40, 190}, {64, 128, 1152}}},
	{"process-python-async", "python", "async", 1, []load{{1, 40, 190}, {64, 128, 2176}}},
	{"process-typescript", "typescript", "", 1, []load{{1, 40, 340}, {64, 512, 4608}}},
	{"process-cluster", "go", "", 3, []load{{1, 10, 160}, {64, 128, 1664}}},
}

// timedWorkload runs the Go program against three nodes.
type timedWorkload struct {
	name                        string
	steps, inFlight, executions int
}

// Each workload takes two to three seconds on two cores. The latency comes first, before the nodes have work in the background.
var timedWorkloads = []timedWorkload{
	{"cluster-latency", 3, 1, 200},
	{"cluster-3", 3, 64, 2560},
	{"cluster-20", 20, 64, 512},
}

// selectWorkloads selects the workloads whose names equal an item of list, or start with it and a hyphen.
func (c *comparison) selectWorkloads(measure, list string) error {
	split := func(s string) []string { return strings.Fields(strings.ReplaceAll(s, ",", " ")) }
	kinds, items := split(measure), split(list)
	for _, kind := range kinds {
		if !slices.Contains([]string{"counts", "processes", "times"}, kind) {
			return fmt.Errorf("measure has %q; choose from counts, processes and times", kind)
		}
	}
	unused, available := slices.Clone(items), []string(nil)
	selected := func(kind, name string) bool {
		if len(kinds) > 0 && !slices.Contains(kinds, kind) {
			return false
		}
		matches := func(item string) bool { return strings.HasPrefix(name+"-", item+"-") }
		unused, available = slices.DeleteFunc(unused, matches), append(available, name)
		return len(items) == 0 || slices.ContainsFunc(items, matches)
	}
	for _, w := range countedWorkloads {
		if selected("counts", w.name) {
			c.counted = append(c.counted, w)
		}
	}
	for _, w := range processWorkloads {
		if selected("processes", w.name) {
			c.processes = append(c.processes, w)
		}
	}
	for _, w := range timedWorkloads {
		if selected("times", w.name) {
			c.timed = append(c.timed, w)
		}
	}
	if len(unused) > 0 {
		return fmt.Errorf("no workload matches %q; choose from %s", unused[0], strings.Join(available, ", "))
	}
	return nil
}

// files returns the files that the selected workloads need in the directory of each build. compare.mk has their rules.
func (c *comparison) files() (files []string) {
	for _, w := range c.counted {
		if files = append(files, w.program); w.needsServer() && c.server == "" {
			files = append(files, "pawl")
		}
	}
	for _, w := range c.processes {
		files = append(files, w.program, "pawl")
	}
	if len(c.timed) > 0 {
		files = append(files, "go", "pawl")
	}
	slices.Sort(files)
	return slices.Compact(files)
}
