package raftadapter

import (
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/fsm/types"
)

// FastElectionPeriod is how long the shorter timeout applies. It allows for several elections.
const FastElectionPeriod = 2 * time.Second

// FastElection shortens a follower's heartbeat timeout when there is evidence that the cluster has no leader.
// This is safe: nodes do not vote while they hear from a leader, and a live leader keeps resetting the timer.
// Any goroutine may call its methods.
type FastElection struct {
	raft  *raft.Raft
	usual time.Duration // heartbeat timeout
	lease time.Duration
	log   *slog.Logger

	mu      sync.Mutex
	restore *time.Timer // restores the usual timeout
	stopped bool
}

// NewFastElection returns a FastElection for a Raft instance with the given heartbeat and leader lease timeouts.
func NewFastElection(r *raft.Raft, heartbeat, lease time.Duration, log *slog.Logger) *FastElection {
	return &FastElection{raft: r, usual: heartbeat, lease: lease, log: log}
}

// PeerExited reports that a peer's host refused the connection, so its process has exited. If that peer is the
// leader, PeerExited calls Start.
func (e *FastElection) PeerExited(id types.NodeID) {
	_, leader := e.raft.LeaderWithID()
	if string(leader) == id.String() && e.raft.State() == raft.Follower {
		e.Start()
	}
}

// Start reduces the heartbeat timeout to the leader lease for FastElectionPeriod.
func (e *FastElection) Start() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.stopped || !e.heartbeat(e.lease) {
		return
	}
	if e.restore != nil {
		e.restore.Stop()
	}
	e.restore = time.AfterFunc(FastElectionPeriod, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		if !e.stopped {
			e.heartbeat(e.usual)
		}
	})
}

func (e *FastElection) heartbeat(d time.Duration) bool {
	c := e.raft.ReloadableConfig()
	c.HeartbeatTimeout = d
	if err := e.raft.ReloadConfig(c); err != nil {
		e.log.Warn("failed to change raft timeouts", "err", err)
		return false
	}
	return true
}

// Stop prevents further changes to the timeout. Call it before Raft shuts down.
func (e *FastElection) Stop() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stopped = true
	if e.restore != nil {
		e.restore.Stop()
	}
}
