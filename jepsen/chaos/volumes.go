package chaos

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/workload"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// volumesFault replaces the volumes of all nodes in turn. It needs a run of its own, because auto-join works
// neither through the fault-injecting network nor together with join tokens.
const volumesFault = "volumes"

// The ballast is incompressible history. A new node needs at least a second to copy it, so it usually
// becomes a voter first.
const (
	ballastExecutions = 40
	ballastBytes      = 512 << 10 // for each execution
	ballastDefinition = `{"name":"chaos_ballast","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`
)

// CheckFaults returns an error if a run cannot inject the given faults.
func CheckFaults(faults, workloads []string, secure bool) error {
	if slices.Contains(faults, volumesFault) && (len(faults) > 1 || !secure || !slices.Contains(workloads, workload.HistoryKind)) {
		return errors.New(volumesFault + " needs --secure and the history workload, and cannot be combined with other faults")
	}
	return nil
}

// replaceVolumes truncates the logs, so that new nodes must copy the history. It then replaces each volume as soon
// as the previous node is ready.
func (r *Run) replaceVolumes(first *fleet.Node) (heal func() error, err error) {
	return func() error {
		nodes, start := r.Fleet.Nodes, slices.Index(r.Fleet.Nodes, first)
		for _, p := range slices.Concat(nodes[start:], nodes[:start]) {
			if err := withRepairTimeout(func(ctx context.Context) error { return r.Fleet.ReplaceVolume(ctx, p) })(); err != nil {
				return err
			}
		}
		return nil
	}, withRepairTimeout(r.archiveAndTruncate)()
}

// archiveAndTruncate archives the ballast, and removes it from the logs with an erasure.
func (r *Run) archiveAndTruncate(ctx context.Context) error {
	c, err := pawl.Dial(ctx, r.admin.Options...)
	if err != nil {
		return err
	}
	defer c.Close()
	if len(r.struck) == 0 {
		if err := archiveBallast(ctx, c); err != nil {
			return fmt.Errorf("archive the ballast: %w", err)
		}
	}
	for req := new(apiv1.EraseRequest); ; {
		res, err := c.Retention().Erase(ctx, req)
		if err == nil {
			if !slices.ContainsFunc(res.Nodes, func(n *apiv1.NodeErasure) bool { return n.State != apiv1.NodeErasure_ERASED }) {
				return nil
			}
			req.Position = res.Position
		}
		if workload.Pause(ctx, historyPoll) != nil {
			return fmt.Errorf("truncate the logs: %v: %w", res, errors.Join(err, ctx.Err()))
		}
	}
}

func archiveBallast(ctx context.Context, c *pawl.Client) error {
	random := make([]byte, ballastBytes)
	for range ballastExecutions {
		rand.Read(random)
		input := `{"data":"` + base64.StdEncoding.EncodeToString(random) + `"}`
		if _, err := c.Executions().Start(ctx, &apiv1.StartExecutionRequest{Definition: ballastDefinition, Input: input}); err != nil {
			return err
		}
	}
	for {
		st, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
		if err != nil || st.GetHistory().GetBytes() >= ballastExecutions*ballastBytes {
			return err
		}
		if err := workload.Pause(ctx, historyPoll); err != nil {
			return err
		}
	}
}
