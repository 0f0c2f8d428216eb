package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// This file has the parts that the workloads tenants, breakers and bursts share. In each of them, client 0 is an
// operator who keeps changing the policies.

const (
	// doChange marks a change of a policy. Of is the policy.
	doChange = "change policy"
	// changeEvery is the mean time between two changes by one operator.
	changeEvery = time.Second
	// policiesWithin limits the wait until a cluster supports policies.
	policiesWithin = 30 * time.Second
)

// keyTemplates yield the same key in all policy workloads. A change from one to the other keeps the keys, but the
// cluster must count the open work again.
var keyTemplates = [2]string{"${workflow.input.key}", "${workflow.correlationId}"}

// keyedInput is the input of the executions and tasks of the policy workloads.
type keyedInput struct {
	Key string `json:"key"`
	// OutageMillis is the time for which the key's provider is down, in the breakers workload.
	OutageMillis int64 `json:"outage,omitempty"`
}

// keyedFork returns a workflow with parallel tasks, whose types alternate.
func keyedFork(name string, width int, types ...string) string {
	branches := make([]string, width)
	for i := range branches {
		branches[i] = fmt.Sprintf(`[{"name":%q,"taskReferenceName":"t%d","inputParameters":{"key":"${workflow.input.key}","outage":"${workflow.input.outage}"}}]`,
			types[i%len(types)], i)
	}
	return fmt.Sprintf(`{"name":%q,"version":1,"tasks":[{"name":"fork","taskReferenceName":"fork","type":"FORK_JOIN","forkTasks":[%s]},
		{"name":"join","taskReferenceName":"join","type":"JOIN"}]}`, name, strings.Join(branches, ","))
}

// registerPolicy registers the first revision of a policy. A cluster rejects policies until all its nodes have
// reported a version that supports them, so the call is repeated until then.
func (c *client) registerPolicy(ctx context.Context, source string) error {
	for deadline := time.Now().Add(policiesWithin); ; {
		_, err := c.Definitions().Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: source})
		if !errors.Is(err, pawl.ErrConflict) || time.Now().After(deadline) {
			return err
		}
		if err := Pause(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// changePolicy waits for a random time, and replaces a policy.
func (c *client) changePolicy(ctx context.Context, name, source string) error {
	if err := Pause(ctx, changeEvery/2+time.Duration(c.random.Int64N(int64(changeEvery)))); err != nil {
		return err
	}
	return c.op(Op{Do: doChange, Of: name}, func(*Op) error {
		_, err := c.Definitions().Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: source})
		return err
	})
}

// runKeyed runs an execution to its end, and records its key.
func (c *client) runKeyed(ctx context.Context, definition string, in keyedInput) error {
	e, err := c.start(ctx, definition, in, pawl.WithCorrelation(in.Key))
	if err != nil {
		return err
	}
	_ = c.op(Op{Do: doPlan, Of: e.ID, Value: in.Key}, func(*Op) error { return nil })
	return c.end(ctx, e)
}

// executionsByKey returns the executions that runKeyed has started.
func executionsByKey(h *History) map[string][]*judge.Seen {
	out, first := map[string][]*judge.Seen{}, h.first()
	for _, o := range h.Ops {
		if s := first[o.Of]; o.Do == doPlan && s != nil {
			out[o.Value] = append(out[o.Value], s)
		}
	}
	return out
}

// leasedTasks returns the tasks of some executions that a worker has leased, ordered by their first lease.
func leasedTasks(executions ...*judge.Seen) (tasks []judge.SeenTask) {
	for _, s := range executions {
		for _, t := range s.Tasks {
			if t.Polls > 0 {
				tasks = append(tasks, t)
			}
		}
	}
	slices.SortStableFunc(tasks, func(a, b judge.SeenTask) int { return int(a.Started - b.Started) })
	return tasks
}

// heldAt reports whether a task certainly had a lease at the end of a millisecond.
func heldAt(t judge.SeenTask, at int64) bool { return t.Polls == 1 && t.Started <= at && at < t.Ended }

// falsifyTasks changes a copy of each leased task. It reports whether there was one.
func falsifyTasks(h *History, change func(s *judge.Seen, t *judge.SeenTask)) (found bool) {
	for i := range h.Seen {
		s := &h.Seen[i]
		s.Tasks = slices.Clone(s.Tasks)
		for j := range s.Tasks {
			if t := &s.Tasks[j]; t.Polls > 0 {
				change(s, t)
				found = true
			}
		}
	}
	return found
}

// leaseAllAtOnce lets all tasks run at the same time, when the last execution has ended.
func leaseAllAtOnce(h *History) bool {
	var end int64
	for _, s := range h.Seen {
		end = max(end, s.Ended)
	}
	return falsifyTasks(h, func(_ *judge.Seen, t *judge.SeenTask) { t.Polls, t.Started, t.Ended = 1, end, end+1 })
}
