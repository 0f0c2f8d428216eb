package run

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/jepsen/load"
)

// An incident needs two orders, because half of them are canceled. The ledger keeps all effects in memory.
const minIncidentOrders, maxIncidentOrders = 2, 1_000_000

func addIncidentBenchFlags(c *cobra.Command, f *benchFlags) {
	c.Flags().BoolVar(&f.incident, "incident", false, "measure a provider's outage instead")
	c.Flags().IntSliceVar(&f.orders, "orders", []int{10_000, 100_000}, "with --incident, stalled orders of each run")
}

// incidentBench returns the sizes of "pawl bench --incident", or nil for another benchmark.
func (f *benchFlags) incidentBench() ([]int, error) {
	switch {
	case !f.incident:
		return nil, nil
	case f.functions || f.policies:
		return nil, cli.Usagef("--incident, --functions and --policies are separate benchmarks; choose one")
	case len(f.orders) == 0 || slices.Min(f.orders) < minIncidentOrders || slices.Max(f.orders) > maxIncidentOrders:
		return nil, cli.Usagef("--orders: found %v, want numbers from %d to %d", f.orders, minIncidentOrders, maxIncidentOrders)
	}
	return f.orders, nil
}

// writeIncidents prints the results of "pawl bench --incident", with a column for each size.
func writeIncidents(b *strings.Builder, incidents []load.Incident) {
	cells := func(name string, cell func(load.Incident) string) []string {
		row := []string{name}
		for _, x := range incidents {
			row = append(row, cell(x))
		}
		return row
	}
	t := cli.NewTable(b, cells("STALLED ORDERS", func(x load.Incident) string { return fmt.Sprint(x.Orders) })...)
	row := func(name, format string, value func(load.Incident) float64) {
		t.Row(cells(name, func(x load.Incident) string { return fmt.Sprintf(format, value(x)) })...)
	}
	row("p99 of another function, before the outage", "%.0f ms", func(x load.Incident) float64 { return x.NormalP99 })
	row("p99 while the stalled calls fail at once", "%.0f ms", func(x load.Incident) float64 { return x.FailingP99 })
	row("p99 while the stalled calls hang", "%.0f ms", func(x load.Incident) float64 { return x.HangingP99 })
	for i, view := range incidents[0].Views {
		row("nodes' CPU time for "+view.Name, "%.1f ms", func(x load.Incident) float64 { return x.Views[i].Millis })
	}
	row("memory of a node", "%.0f MB", func(x load.Incident) float64 { return x.MemoryMB })
	if incidents[0].FailoverMillis > 0 {
		row("failover", "%.0f ms", func(x load.Incident) float64 { return x.FailoverMillis })
		row("restart of the killed leader", "%.1f s", func(x load.Incident) float64 { return x.RestartSeconds })
	}
	bulk := func(c load.BulkCommand) string {
		return fmt.Sprintf("%d in %.1f s, first after %.1f s", c.Executions, c.Seconds, c.FirstSeconds)
	}
	t.Row(cells("retry --query", func(x load.Incident) string { return bulk(x.Retry) })...)
	t.Row(cells("cancel --query", func(x load.Incident) string { return bulk(x.Cancel) })...)
	t.Row(cells("ledger, each effect once", func(x load.Incident) string { return fmt.Sprintf("%d shipped, %d refunded", x.Shipped, x.Refunded) })...)
	_ = t.Flush() // into memory
	b.WriteByte('\n')
}
