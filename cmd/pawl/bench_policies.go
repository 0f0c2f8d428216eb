package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/jepsen/load"
)

// maxBenchKeys limits the keys or tasks that are in memory at the same time.
const maxBenchKeys = 10_000_000

func addPolicyBenchFlags(c *cobra.Command, f *benchFlags) {
	c.Flags().BoolVar(&f.policies, "policies", false, "measure the cost of a fair policy with limits by key instead")
	c.Flags().IntSliceVar(&f.policySizes.Keys, "active-keys", []int{10_000, 1_000_000}, "with --policies, numbers of active keys for the throughput test; 0 skips it and the memory test")
	c.Flags().IntVar(&f.policySizes.Backlog, "backlog", 1_000_000, "with --policies, queued tasks of the large tenant in the fairness test; 0 skips the test")
	c.Flags().IntVar(&f.policySizes.Churn, "churn", 1_000_000, "with --policies, number of keys that are used once and expire; 0 skips the test")
}

// policyBench returns the sizes of "pawl bench --policies", or nil for another benchmark.
func (f *benchFlags) policyBench() (*load.PolicySizes, error) {
	sizes := f.policySizes
	sizes.Keys = slices.DeleteFunc(slices.Clone(sizes.Keys), func(n int) bool { return n == 0 })
	switch {
	case !f.policies:
		return nil, nil
	case f.functions:
		return nil, usagef("--policies and --functions are separate benchmarks; choose one")
	case slices.ContainsFunc(sizes.Keys, func(n int) bool { return n < 0 || n > maxBenchKeys }):
		return nil, usagef("--active-keys: found %v, want numbers from 0 to %d", sizes.Keys, maxBenchKeys)
	case sizes.Backlog < 0 || sizes.Backlog > maxBenchKeys:
		return nil, usagef("--backlog: found %d, want 0 to %d", sizes.Backlog, maxBenchKeys)
	case sizes.Churn < 0:
		return nil, usagef("--churn: found %d, want 0 or more", sizes.Churn)
	}
	return &sizes, nil
}

// writePolicyResults prints the results of "pawl bench --policies".
func writePolicyResults(b *strings.Builder, p *load.Policies) {
	if len(p.Throughput) > 0 {
		t := newTable(b, "ACTIVE KEYS", "STEPS/S", "PLAIN STEPS/S", "OF PLAIN", "P99 MS", "PLAIN P99 MS", "NODES CPU")
		for _, l := range p.Throughput {
			t.row(fmt.Sprint(l.Keys), fmt.Sprintf("%.0f", l.Policy.StepsPerSec), fmt.Sprintf("%.0f", l.Plain.StepsPerSec), fmt.Sprintf("%.0f%%", 100*l.Policy.StepsPerSec/l.Plain.StepsPerSec),
				fmt.Sprintf("%.0f", l.Policy.Millis.P99), fmt.Sprintf("%.0f", l.Plain.Millis.P99), fmt.Sprintf("%.0f%%", 100*l.Policy.NodesCPU/l.Plain.NodesCPU))
		}
		_ = t.flush() // into memory
		b.WriteString("\nCPU is per step, relative to the same load without a policy.\n")
	}
	if f := p.Fairness; f != nil {
		fmt.Fprintf(b, "state machine, a tenant with %d queued tasks, then one with %d: all %[2]d were among the next %d leases\n", f.Backlog, f.Tasks, f.Leases)
	}
	if m := p.Memory; m != nil {
		fmt.Fprintf(b, "state machine, %d keys with one task: %d bytes each while it is queued, %d while it runs\n", m.Keys, m.QueuedBytes, m.RunningBytes)
	}
	if c := p.Churn; c != nil {
		fmt.Fprintf(b, "state machine, after %d keys were used once: %d keys, %d rows and %.2f MB are left\n", c.Keys, c.KeysLeft, c.RowsLeft, float64(c.BytesLeft)/1e6)
	}
}
