package node

import (
	"context"
	"iter"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// History is what a node has of the executions that have left State. It is called by many goroutines
// at once.
type History interface {
	// Leavings gives those that left behind an index, up to a view, in that order. An error ends it.
	Leavings(ctx context.Context, v fsm.View, behind uint64) iter.Seq2[*fsm.Kept, error]
	// Frees says what a change of the rules lets go of at once, and gives what besides it lets go of
	// what the new rule has no room for; nil when there is room. With a *fsm.IncompleteHistoryError
	// it still counts the executions that the node has.
	Frees(v fsm.View, c *fsm.SetRetention) (HistoryUsage, *fsm.CutRetention, error)
	// Usage is what all of them take.
	Usage() HistoryUsage
	// AcceptLoss gives up the executions that no reachable member has, and describes them.
	AcceptLoss(ctx context.Context, force, dryRun bool) (HistoryStatus, error)
	// Refill imports missing executions from a backup of this cluster, and describes those that are still missing.
	Refill(r RefillRequest) (RefillResult, error)
}

// HistoryStatus describes archived executions that are missing. See apiv1.HistoryStatus for the fields.
type HistoryStatus struct {
	State               string
	Entries, Executions uint64
	Exact               bool
	Extent              string
}

// Message converts h. It returns nil if h has no state.
func (h HistoryStatus) Message() *apiv1.HistoryStatus {
	if h.State == "" {
		return nil
	}
	return &apiv1.HistoryStatus{State: h.State, Entries: h.Entries, Executions: h.Executions, Exact: h.Exact, Extent: h.Extent}
}

// HistoryUsage is what some executions take on the disk of a node.
type HistoryUsage struct {
	Executions, Bytes uint64
	Oldest            fsm.Millis // when the first of them left
	Missing           uint64     // entries of which the node lacks them
	Damages           uint64     // files and blocks that could not be read
}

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

// Eraser removes the bytes of deleted and expired executions from the disks of all members. Many
// goroutines may call it at once.
type Eraser interface {
	// Start returns a log index that is later than every deletion and expiry so far.
	Start(ctx context.Context) (index uint64, err error)
	// Await asks every member to erase up to a committed index, and returns their states when all
	// have finished or wait has passed. With index 0 it only returns the states.
	Await(ctx context.Context, index uint64, wait time.Duration) []NodeErasure
}

// NodeErasure is the state of an erasure on one member. See apiv1.NodeErasure for the fields.
type NodeErasure struct {
	Node              fsm.NodeID
	Name, ClientAddr  string
	Unreachable, Done bool
	Error             string
	Warnings          []string
	ErasedUntil       time.Time
	OldDirectories    []string
}
