package gate

import (
	"context"
	"log/slog"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/pipeline"
)

// Config holds the fields of transport.Deps that the gate uses. See transport.Deps for their meaning.
type Config struct {
	Proposer      pipeline.Log
	ProposalSteps []pipeline.Step
	Views         Views
	Parking       Parking
	ClusterKeys   *keyring.Source
	Access        func() (*access.Rules, fsm.Version, <-chan struct{})
	KeyRequired   func() bool
	VerifyJWT     func(ctx context.Context, rs *access.Rules, token string) (*access.Caller, error)
	RateLimits    RateLimits
	TraceCaller   func(traceparent, tracestate string) *fsm.SpanContext
	Now           func() fsm.Millis
	Log           *slog.Logger
}

// Views gives states to read from. It is called by many goroutines at once.
type Views interface {
	// Linearizable gives a view that includes everything acknowledged before the call.
	Linearizable(ctx context.Context) (fsm.View, error)
	// AtLeast gives a view at or after p.
	AtLeast(ctx context.Context, p fsm.Position) (fsm.View, error)
	// Stale gives what the node has, and how old it may be.
	Stale() (fsm.View, time.Duration)
}

// Parking keeps the room of connected workers until tasks are leased to it.
type Parking interface {
	// Park opens s.Credit slots. Leases come on the channel, which is closed when
	// there will be no more: after ctx has ended or, with s.Once, when the group is
	// used up. Until then the caller keeps receiving.
	Park(ctx context.Context, s fsm.SlotSpec) (fsm.StreamID, <-chan fsm.Leased, error)
	// Credit opens n more slots of a stream. A stream that is gone is ignored.
	Credit(stream fsm.StreamID, n int)
	// Suspend withdraws the slots of a stream whose worker was last heard at seen, and Resume reopens them.
	Suspend(stream fsm.StreamID, seen time.Time)
	Resume(stream fsm.StreamID)
	// SetCondition stops dispatching from the blocked queues of a stream, until a later call omits them. since is the
	// start of the block, and overdue counts the tasks that the worker still holds although their leases have ended.
	SetCondition(stream fsm.StreamID, blocked []fsm.Queue, since time.Time, overdue int)
	// Undelivered returns the leases of a stream that have not been received from its channel.
	Undelivered(stream fsm.StreamID) []fsm.Leased
	// Held tells which leases workers had when these streams of theirs began. Others that
	// earlier streams of their names had, on any node, are given back. v is linearizable and
	// younger than the streams.
	Held(streams map[fsm.StreamID][]fsm.Lease, v fsm.View)
}
