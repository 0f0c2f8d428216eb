package main

import (
	"fmt"
	"strings"

	"github.com/pawlhq/pawl/jepsen/load"
)

// writeFunctions prints the results of "pawl bench --functions".
func writeFunctions(b *strings.Builder, f *load.Functions) {
	t := newTable(b, "STEPS", "IN FLIGHT", "STEPS/S", "OF JSON", "P50 MS", "OF JSON", "NODES CPU", "WORKER CPU")
	percent := func(function, json float64) string { return fmt.Sprintf("%.0f%%", 100*function/json) }
	for _, c := range f.Comparisons {
		fn, json := c.Function, c.JSON
		t.row(fmt.Sprint(c.Steps), fmt.Sprint(fn.InFlight), fmt.Sprintf("%.0f", fn.StepsPerSec), percent(fn.StepsPerSec, json.StepsPerSec),
			fmt.Sprintf("%.2f", fn.Millis.P50), percent(fn.Millis.P50, json.Millis.P50), percent(fn.NodesCPU, json.NodesCPU), percent(fn.OthersCPU, json.OthersCPU))
	}
	_ = t.flush() // into memory
	fmt.Fprintf(b, "\nCPU is per step, relative to the JSON workflow.\n%d steps in one execution: first tenth %.0f ms, last tenth %.0f ms, replay %.0f ms\n",
		f.Long.Steps, f.Long.FirstMillis, f.Long.LastMillis, f.Long.ReplayMillis)
	if s := f.Suspended; s != nil {
		fmt.Fprintf(b, "%d suspended functions: %d bytes each on a node; the worker used %.0f MB, and %.0f MB at a tenth\n",
			s.Executions, s.NodeBytes, s.WorkerAllMB, s.WorkerTenthMB)
	}
}
