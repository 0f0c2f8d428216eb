package server

import (
	"context"
	"errors"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport"
)

// apiHistory adapts an Archive to transport.History.
type apiHistory struct{ *archive.Archive }

// Frees returns the executions that a change of the retention rules expires.
func (h apiHistory) Frees(v fsm.View, c *fsm.SetRetention) (transport.HistoryUsage, *fsm.CutRetention, error) {
	sum, cut, err := h.Archive.Frees(v, c)
	return transport.HistoryUsage{Executions: uint64(max(0, sum.Number)), Bytes: uint64(max(0, sum.Bytes))}, cut, err
}

// Usage returns the disk space of this node's history.
func (h apiHistory) Usage() transport.HistoryUsage {
	u, own := h.Archive.Usage()
	return transport.HistoryUsage{Executions: uint64(u.Executions), Bytes: uint64(u.Bytes), Oldest: u.Oldest, Missing: own.Entries, Damages: uint64(u.Damages)}
}

// AcceptLoss gives up the history that no reachable member has.
func (h apiHistory) AcceptLoss(ctx context.Context, force, dryRun bool) (transport.HistoryStatus, error) {
	s, err := h.Archive.AcceptLoss(ctx, force, dryRun)
	return historyStatus(s), err
}

// Refill imports missing history from a backup.
func (h apiHistory) Refill(r transport.RefillRequest) (transport.RefillResult, error) {
	b := archive.Backup{Index: r.Index}
	for _, gap := range r.Missing {
		b.Missing = append(b.Missing, archive.Range(gap))
	}
	if len(r.Part) > 0 {
		if err := h.Archive.Refill(b, r.Part); err != nil {
			return transport.RefillResult{}, err
		}
	}
	plan := h.PlanRefill(b)
	result := transport.RefillResult{Refillable: historyStatus(plan.Refillable), Absent: historyStatus(plan.Absent), Unsafe: historyStatus(plan.Unsafe)}
	for _, gap := range plan.Refillable.Ranges {
		result.Ranges = append(result.Ranges, transport.LogRange(gap))
	}
	return result, nil
}

// check is the check "history" of /readyz. It fails during a backfill, and only warns about other gaps.
func (h apiHistory) check(context.Context) error {
	if err := h.Ready(); err != nil {
		return &transport.UnreadyError{Reason: err.Error()}
	}
	if s := h.Status(); s.State != archive.Complete {
		return errors.New(s.String())
	}
	return nil
}

func historyStatus(s archive.Status) transport.HistoryStatus {
	status := transport.HistoryStatus{State: string(s.State), Entries: s.Entries, Executions: s.Executions, Exact: s.Exact}
	if len(s.Ranges) > 0 {
		status.Extent = s.Extent()
	}
	return status
}
