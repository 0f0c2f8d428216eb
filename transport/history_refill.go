package transport

import (
	"context"
	"fmt"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxRefillBytes limits one history part with its chunks, because the node holds the request in memory.
	maxRefillBytes = 256 << 20
	// refillTimeout allows for writing such a part to a slow disk.
	refillTimeout = time.Minute
)

// LogRange is the log entries after From, up to and including To.
type LogRange struct{ From, To uint64 }

// RefillRequest is the argument of History.Refill. See apiv1.RefillHistoryRequest for the fields.
type RefillRequest struct {
	Index   uint64
	Missing []LogRange
	Part    []byte
}

// RefillResult is the result of History.Refill. See apiv1.RefillHistoryResponse for the fields.
type RefillResult struct {
	Refillable, Absent, Unsafe HistoryStatus
	Ranges                     []LogRange
}

// RefillHistory imports missing archived executions from a backup.
func (c *cluster) RefillHistory(ctx context.Context, req *apiv1.RefillHistoryRequest) (*apiv1.RefillHistoryResponse, error) {
	if _, err := c.s.view(ctx, nil); err != nil { // The node must know all acknowledged deletions.
		return nil, err
	}
	if id := c.s.deps.Cluster.Status().ClusterID; req.ClusterId != id {
		return nil, changeError(&fsm.Rejection{Code: fsm.Malformed, Field: "cluster_id",
			Message: "cluster_id: the backup belongs to another cluster; use a backup of cluster " + id})
	}
	if len(req.Part) > 0 {
		if err := c.s.auditRepeated(ctx, "cluster.refill_history", fmt.Sprint("backup at index ", req.Index)); err != nil {
			return nil, err
		}
	}
	r := RefillRequest{Index: req.Index, Part: req.Part}
	for _, gap := range req.Missing {
		r.Missing = append(r.Missing, LogRange{gap.After, gap.Through})
	}
	result, err := c.s.deps.History.Refill(r)
	if err != nil {
		return nil, changeError(c.s.noted(err))
	}
	resp := &apiv1.RefillHistoryResponse{Refillable: result.Refillable.message(), Absent: result.Absent.message(), Unsafe: result.Unsafe.message()}
	for _, gap := range result.Ranges {
		resp.Ranges = append(resp.Ranges, &apiv1.LogRange{After: gap.From, Through: gap.To})
	}
	return resp, nil
}
