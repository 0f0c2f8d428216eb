package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// warmUp opens the nodes' connections and files before the first timed workload.
var warmUp = timedWorkload{"warm-up", 3, 16, 160}

// sample is the result of one timed run.
type sample struct {
	// The Go program prints these two fields.
	Elapsed, Median time.Duration

	cpu time.Duration // of all nodes
}

// samples holds one sample per round, by workload, for the base and then for the new build.
type samples [2]map[string][]sample

// order returns the indexes of the builds in a round. Every second round reverses them, so that a steady drift of the
// machine's speed affects both equally.
func order(round int) [2]int { return [2]int{round % 2, 1 - round%2} }

// alternate calls run with the index of each build in each round, and stops at the first error.
func (c *comparison) alternate(title string, run func(side int) error) error {
	for round := range c.rounds {
		for _, side := range order(round) {
			fmt.Fprintf(os.Stderr, "%s, round %d of %d: %s\n", title, round+1, c.rounds, c.builds[side].name)
			if err := run(side); err != nil {
				return fmt.Errorf("%s in %s: %w", title, c.builds[side].name, err)
			}
		}
	}
	return nil
}

// timeAll starts a new cluster for each build in each round, so that the rounds are independent.
func (c *comparison) timeAll(ctx context.Context) (samples, error) {
	all := samples{{}, {}}
	return all, c.alternate("timed runs", func(side int) error {
		b := c.builds[side]
		return withCluster(ctx, filepath.Join(b.dir, "pawl"), 3, func(nodes cluster) error {
			for _, w := range append([]timedWorkload{warmUp}, c.timed...) {
				s, err := w.run(ctx, b, nodes)
				if err != nil {
					return fmt.Errorf("%s: %w", w.name, err)
				}
				all[side][w.name] = append(all[side][w.name], s)
			}
			return nil
		})
	})
}

func (w timedWorkload) run(ctx context.Context, b build, nodes cluster) (s sample, err error) {
	before, err := nodes.cpuTime()
	if err != nil {
		return s, err
	}
	out, err := output(ctx, program{args: []string{filepath.Join(b.dir, "go"), nodes.address(), fmt.Sprint(w.inFlight), fmt.Sprint(w.executions), fmt.Sprint(w.steps)}})
	if err != nil {
		return s, err
	}
	after, err := nodes.cpuTime()
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(out, &s); err != nil || s.Elapsed <= 0 || s.Median <= 0 {
		return s, fmt.Errorf("the program printed %q instead of its times", out)
	}
	s.cpu = after - before
	return s, nil
}
