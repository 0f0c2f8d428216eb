package server

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// firstProgressDelay is how long a node may be unready before it logs the reason. Most starts take
	// less time. The delay doubles up to maxProgressDelay.
	firstProgressDelay = time.Second
	maxProgressDelay   = 10 * time.Second
)

// logProgress periodically logs why a node is not serving requests, until ctx ends. waits returns "" while
// the node is serving.
func logProgress(ctx context.Context, log *slog.Logger, waits func() string) {
	pause, silent := firstProgressDelay, true
	for syncx.Sleep(ctx, pause) {
		switch what := waits(); {
		case what != "":
			log.Info("not serving yet", "because", what)
			pause, silent = min(2*pause, maxProgressDelay), false
		case !silent:
			log.Info("ready")
			fallthrough
		default:
			pause, silent = firstProgressDelay, true
		}
	}
}

// unready returns the reason why the node is not serving requests, once its components are open.
func (n *Node) unready() string {
	err := cluster.Ready(n.parts)
	// The cluster logs this state with the remaining time.
	if err == nil || strings.HasPrefix(err.Error(), cluster.Applying) {
		return ""
	}
	return err.Error()
}
