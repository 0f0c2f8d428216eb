package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

// usage holds the values of the kernel's counters for a group of processes.
type usage [3]float64

// These are the indexes of a usage.
const (
	systemCalls = iota
	// contextSwitches counts only voluntary switches. Involuntary ones mostly depend on the machine's other load.
	contextSwitches
	cpuNanoseconds
)

// runUsage is the usage of all nodes and of the worker during a run, or during one execution.
type runUsage struct{ nodes, worker usage }

// usageResult has the usage per execution in each round, for the base and then for the new build.
type usageResult struct {
	workload processWorkload
	inFlight int
	rounds   [2][]runUsage
}

// countProcesses measures the selected workloads in alternating rounds. After a failure, it returns the results of the earlier workloads.
func (c *comparison) countProcesses(ctx context.Context) (all []usageResult, err error) {
	for _, w := range c.processes {
		results := make([]usageResult, len(w.loads))
		for i, l := range w.loads {
			results[i] = usageResult{workload: w, inFlight: l.inFlight}
		}
		err := c.alternate(w.name, func(side int) error {
			perLoad, err := c.countRound(ctx, c.builds[side], w)
			for i, u := range perLoad {
				results[i].rounds[side] = append(results[i].rounds[side], u)
			}
			return err
		})
		if err != nil {
			return all, err
		}
		all = append(all, results...)
	}
	return all, nil
}

// countRound starts a new cluster, and returns the usage per execution for each load of w.
func (c *comparison) countRound(ctx context.Context, b build, w processWorkload) (perLoad []runUsage, err error) {
	forwardOnly, err := b.hasForwardOnlyFunctions()
	if err != nil {
		return nil, err
	}
	worker := func(nodes cluster, inFlight, executions int) program {
		p := c.worker(b, w.program, w.style, nodes.address(), inFlight, executions)
		if forwardOnly {
			p.env = append(p.env, "FORWARD_ONLY=1")
		}
		return p
	}
	err = withCounters(func(readNodes func() (usage, error)) error {
		return withCluster(ctx, filepath.Join(b.dir, "pawl"), w.nodes, func(nodes cluster) error {
			// This run registers the function, starts the nodes' child processes and fills Python's bytecode cache.
			if _, err := countRun(ctx, worker(nodes, warmUp.inFlight, warmUp.inFlight), readNodes); err != nil {
				return err
			}
			for _, l := range w.loads {
				u, err := l.perExecution(func(executions int) (runUsage, error) {
					return countRun(ctx, worker(nodes, l.inFlight, executions), readNodes)
				})
				if err != nil {
					return fmt.Errorf("%d in flight: %w", l.inFlight, err)
				}
				perLoad = append(perLoad, u)
			}
			if forwardOnly {
				return errors.Join(nodes.checkLeases(ctx), nodes.checkInputSchema(ctx, w.function()))
			}
			return nodes.checkLeases(ctx)
		})
	})
	return perLoad, err
}

// countRun runs a worker until it exits.
func countRun(ctx context.Context, worker program, readNodes func() (usage, error)) (u runUsage, err error) {
	err = withCounters(func(readWorker func() (usage, error)) error {
		before, err := readNodes()
		if err != nil {
			return err
		}
		if _, err := output(ctx, worker); err != nil {
			return err
		}
		if u.nodes, err = readNodes(); err != nil {
			return err
		}
		for i := range u.nodes {
			u.nodes[i] -= before[i]
		}
		u.worker, err = readWorker()
		return err
	})
	return u, err
}

// perExecution subtracts a short run from a long one, which cancels the start-up and the warm-up of the worker.
func (l load) perExecution(run func(executions int) (runUsage, error)) (u runUsage, err error) {
	short, err := run(l.few)
	if err != nil {
		return u, err
	}
	long, err := run(l.many)
	if err != nil {
		return u, err
	}
	for i := range u.nodes {
		u.nodes[i] = (long.nodes[i] - short.nodes[i]) / float64(l.many-l.few)
		u.worker[i] = (long.worker[i] - short.worker[i]) / float64(l.many-l.few)
		if u.nodes[i] <= 0 || u.worker[i] <= 0 {
			return u, fmt.Errorf("a counter did not grow: %d executions used %.0f, and %d used %.0f", l.few, short, l.many, long)
		}
	}
	return u, nil
}

// hasForwardOnlyFunctions reports whether the build's SDKs can declare forward-only functions, which exist since 0.6.0.
// compare.mk checks the same file.
func (b build) hasForwardOnlyFunctions() (bool, error) {
	_, err := os.Stat(filepath.Join(b.source, "sdk/durable.go"))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// checkInputSchema returns an error unless a function has an input schema. Without one, the counts would omit the validation.
func (c cluster) checkInputSchema(ctx context.Context, function string) error {
	query := url.Values{"encoding": {"json"}, "message": {fmt.Sprintf(`{"name":%q}`, function)}}
	body, err := c.get(ctx, "/pawl.api.v1.DefinitionService/Get?"+query.Encode())
	if err != nil {
		return err
	}
	var response struct{ Definition struct{ Source string } }
	if err := json.Unmarshal(body, &response); err != nil || !strings.Contains(response.Definition.Source, `"inputSchema"`) {
		return fmt.Errorf("the function %s has no input schema, so the nodes have not validated its input: %s", function, body)
	}
	return nil
}
