package node

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/trial"
)

// MaxTrials bounds the test calls under way: each may keep a processor busy.
const MaxTrials = 4

// RunTrial runs a trial, if there are not too many.
func (n *Node) RunTrial(ctx context.Context, t *trial.Trial) (trial.Outcome, error) {
	select {
	case n.trials <- struct{}{}:
		defer func() { <-n.trials }()
	default:
		return trial.Outcome{}, &fsm.OverloadedError{Reason: "too many test calls are in progress", RetryAfter: wire.RetrySoon}
	}
	t.Evaluate, t.Check = n.Deps.Evaluate, n.Deps.Schemas.Check
	return t.Run(ctx)
}
