package cluster

import (
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/meter"
)

// Figures gives what an operator watches of a node: consensus, log, snapshots and room.
func Figures(p *Parts) []meter.Sample {
	v := p.Replica.View()
	return slices.Concat(p.raftFigures(), p.Proposer.figures(), p.storeFigures(), p.Eraser.metrics(), p.Archive.Metrics(), p.Space.figures(),
		p.Proposer.outageMonitor.metrics(p.Clock.Now()),
		p.encryptionMetrics(), p.Proposer.eventCounters.namespaceMetrics(v))
}

func (p *Parts) raftFigures() []meter.Sample {
	st := p.Members.Status()
	all := []meter.Sample{
		meter.ClusterInfo.Is(1, st.ClusterID),
		meter.NodeReady.Holds(Ready(p) == nil),
		meter.LeaderKnown.Holds(!st.Leader.IsZero()),
		meter.Term.Is(float64(st.Term)),
		meter.Elections.Is(float64(p.Leadership.terms.Load())),
		meter.LeaderChanges.Is(float64(p.Leadership.changes.Load())),
		meter.LastIndex.Is(float64(st.LastIndex)),
		meter.CommitIndex.Is(float64(st.Committed)),
		meter.AppliedIndex.Is(float64(st.Applied)),
		meter.Lag.Is(float64(st.Committed - min(st.Committed, st.Applied))),
		meter.Apply.Took(&p.Replica.took),
		meter.ApplyPanics.Is(float64(p.Replica.panics.count.Load())),
		meter.StateVersion.Is(float64(p.Replica.version.Load())),
		meter.ClockOffset.Is(p.Clock.Offset().Seconds()),
	}
	for _, r := range []raft.RaftState{raft.Leader, raft.Follower, raft.Candidate} {
		all = append(all, meter.Role.Holds(p.Raft.State() == r, strings.ToLower(r.String())))
	}
	connected, voters, aliveVoters := 0, 0, 0
	for _, m := range st.Members {
		if m.Voter {
			voters++
		}
		if m.Voter && m.Alive {
			aliveVoters++
		}
		all = append(all, meter.MemberAlive.Holds(m.Alive, m.ID.String()), meter.MemberLag.Is(float64(m.Lag), m.ID.String()),
			meter.MemberVersion.Is(float64(m.NewestVersion), m.ID.String()))
		if !m.Self && p.Net.Connected(m.ID) {
			connected++
		}
	}
	quorum := voters/2 + 1
	return append(all, meter.Voters.Is(float64(voters)), meter.VotersSpare.Is(float64(aliveVoters-quorum)), meter.Connections.Is(float64(connected), "node"))
}

func (p *Proposer) figures() []meter.Sample {
	p.mu.Lock()
	urgent, normal := p.urgent.len(), p.normal.len()
	p.mu.Unlock()
	return append(p.eventCounters.metrics(), meter.Queued.Is(float64(urgent), "urgent"), meter.Queued.Is(float64(normal), "normal"))
}

func (p *Parts) storeFigures() []meter.Sample {
	st := p.stores.log.Stats()
	var index, size float64
	if list, err := p.stores.snaps.List(); err == nil && len(list) > 0 {
		index, size = float64(list[0].Index), float64(list[0].Size)
	}
	return append(p.Guard.Figures(),
		meter.LogBytes.Is(float64(st.Bytes)),
		meter.LogFiles.Is(float64(st.Segments)),
		meter.SinceSnapshot.Is(float64(max(0, p.Replica.sinceSnap.Load()))),
		meter.SpillBytes.Is(float64(p.stores.spill.Bytes())),
		meter.ReplaySeconds.Is(time.Duration(max(0, p.Replica.work.Load())).Seconds()),
		meter.SnapshotIndex.Is(index),
		meter.SnapshotBytes.Is(size),
		meter.SnapshotTimes.Took(&p.Snapshots.took),
		meter.SnapshotRetries.Is(float64(p.Snapshots.retries.Load())),
		meter.SnapshotFailures.Is(float64(p.Snapshots.failed.Load())))
}

func (s *Space) figures() []meter.Sample {
	r := s.Room()
	return []meter.Sample{
		meter.DiskFree.Is(float64(r.Free)),
		meter.DiskSize.Is(float64(r.Total)),
		meter.DiskNeeded.Is(float64(r.Need)),
		meter.MemoryLive.Is(float64(liveHeap())),
		meter.MemoryLimit.Is(float64(r.Limit)),
		meter.RoomLevel.Is(float64(r.Disk), "disk"),
		meter.RoomLevel.Is(float64(r.Memory), "memory"),
		meter.StartsRefused.Holds(s.shortage() != nil),
	}
}
