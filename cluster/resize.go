package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/cluster/memberplan"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// ResizeRequest asks for a number of voters.
type ResizeRequest struct {
	Size   int  // 1, 3 or 5
	DryRun bool // change nothing
	// RequireVoters rejects the request while a remaining voter other than the last in join order is unavailable.
	// A rolling update that starts at the last node would then lose the quorum.
	RequireVoters bool
}

// ResizeResult describes a resize that has started.
type ResizeResult struct {
	Previous int          // the size before; 0 if it was never set
	Removed  []fsm.NodeID // the nodes that leave the cluster
	Steps    []string
	Waits    []string // why removals are pending, one sentence for each node
}

// Resize stores the cluster size and marks the voters beyond the first r.Size join addresses as removed. The
// reconciler then removes them, also after a failover. Resize must be called on the leader, and is safe to repeat.
// It rejects a change that would lose the quorum or history.
func (m *Members) Resize(ctx context.Context, r ResizeRequest) (ResizeResult, error) {
	store := &fsm.Command{Body: &fsm.SetClusterSize{Size: uint8(min(max(r.Size, 0), fsm.MaxVoters+1))}}
	if err := fsm.Validate(store); err != nil {
		return ResizeResult{}, err
	}
	if _, open := m.lead.Current(); !open {
		id, addr := m.lead.Leader()
		return ResizeResult{}, &fsm.NotLeaderError{Leader: id, Addr: addr}
	}
	if !m.replica.since(fsm.ClusterSizeIsStored) {
		return ResizeResult{}, conflictf("resizing needs state version %d, and %s", fsm.ClusterSizeIsStored, notUpgraded)
	}
	unlock, err := m.lockChanges(ctx)
	if err != nil {
		return ResizeResult{}, err
	}
	defer unlock()
	v, err := m.replica.At(ctx, m.replica.Applied())
	if err != nil {
		return ResizeResult{}, err
	}
	result, err := m.planResize(v, r)
	if err != nil || r.DryRun {
		return result, err
	}
	defer syncx.Notify(m.changed)
	if result.Previous != r.Size {
		if err := m.decide(ctx, store); err != nil {
			return ResizeResult{}, err
		}
	}
	for _, id := range result.Removed {
		if err := m.decide(ctx, &fsm.Command{Body: &fsm.ChangeMember{ID: id, Role: fsm.Removed}}); err != nil {
			return ResizeResult{}, err
		}
	}
	return result, nil
}

// planResize checks a resize and returns its effects. The leader is last in Removed, because it steps down as
// soon as it is marked.
func (m *Members) planResize(v fsm.View, r ResizeRequest) (ResizeResult, error) {
	s := m.plan(slices.Collect(v.Members()), m.servers(), nil)
	staying, leaving, err := m.splitVoters(s, r.Size)
	if err != nil {
		return ResizeResult{}, err
	}
	if i := slices.Index(leaving, m.self); i >= 0 {
		leaving = append(slices.Delete(leaving, i, i+1), m.self)
	}
	for _, id := range leaving {
		s.Member(id).Role = fsm.Removed
	}
	withoutHistory := &memberplan.Plan{Leader: s.Leader, Want: slices.Clone(s.Want), Servers: slices.Clone(s.Servers)}
	withoutHistory.Simulate()
	if r.RequireVoters {
		if err := m.checkVoters(s, withoutHistory.Waits, staying); err != nil {
			return ResizeResult{}, err
		}
	}
	result := ResizeResult{Previous: v.ClusterSize(), Removed: leaving}
	for _, step := range s.Simulate() {
		result.Steps = append(result.Steps, step.String())
	}
	for _, id := range leaving {
		switch why := s.Waits[id]; {
		case withoutHistory.Waits[id] != "":
			return ResizeResult{}, conflictf("node %s %s", m.describe(id), withoutHistory.Waits[id])
		case why != "" && !s.Server(id).Reachable: // nobody can copy its history
			return ResizeResult{}, conflictf("node %s %s", m.describe(id), why)
		case why != "":
			result.Waits = append(result.Waits, "node "+m.describe(id)+" "+why)
		}
	}
	return result, nil
}

// splitVoters returns the desired voters that stay at a size, in join order, and the members beyond that size.
// Standbys are in neither list. Members whose removal is still in progress are in the second.
func (m *Members) splitVoters(s *memberplan.Plan, size int) (staying, leaving []fsm.NodeID, err error) {
	positions := map[fsm.NodeID]int{}
	var unlisted []string
	for _, x := range s.Want {
		position := slices.Index(m.cfg.Join, m.currentAddr(x))
		switch {
		case x.Role == fsm.Standby, x.Role == fsm.Removed && (position < size || s.Server(x.ID) == nil):
		case position >= size:
			leaving = append(leaving, x.ID)
		case !s.Replaced(x.ID):
			staying, positions[x.ID] = append(staying, x.ID), position
			if position < 0 {
				unlisted = append(unlisted, m.describe(x.ID))
			}
		}
	}
	if len(unlisted) > 0 && (len(staying) > size || len(leaving) > 0) {
		return nil, nil, conflictf("cannot select the nodes to remove, because the leader's --join does not list the peer address of %s: "+
			"start all nodes with the same complete --join, or use `pawl cluster remove`", strings.Join(unlisted, ", "))
	}
	slices.SortFunc(staying, func(a, b fsm.NodeID) int { return positions[a] - positions[b] })
	return staying, leaving, nil
}

// checkVoters implements ResizeRequest.RequireVoters. waits holds the reasons for pending promotions.
func (m *Members) checkVoters(s *memberplan.Plan, waits map[fsm.NodeID]string, staying []fsm.NodeID) error {
	problems := m.vacancies(s, staying)
	others := staying[:max(0, len(staying)-1)]
	for _, id := range others {
		switch at := s.Server(id); {
		case at == nil || !at.Reachable:
			problems = append(problems, "node "+m.describe(id)+" is unreachable")
		case !at.Voter && !strings.HasPrefix(waits[id], memberplan.WaitsForOddCount):
			problems = append(problems, "node "+m.describe(id)+" has no vote yet")
		}
	}
	if len(problems) > 0 {
		return conflictf("%s: restarting another node now could lose the quorum; fix that node first", strings.Join(problems, ", and "))
	}
	if i := slices.IndexFunc(others, s.History().Backfilling); i >= 0 {
		return conflictf("node %s is still copying archived history; wait until it is ready", m.describe(others[i]))
	}
	return nil
}

// vacancies describes the join addresses before the last staying voter that no member has.
func (m *Members) vacancies(s *memberplan.Plan, staying []fsm.NodeID) (problems []string) {
	if len(staying) == 0 {
		return nil
	}
	last := slices.Index(m.cfg.Join, m.currentAddr(*s.Member(staying[len(staying)-1])))
	for _, addr := range m.cfg.Join[:max(0, last)] {
		if !slices.ContainsFunc(s.Want, func(x fsm.Member) bool { return x.Role != fsm.Removed && m.currentAddr(x) == addr }) {
			problems = append(problems, "no member has the address "+addr)
		}
	}
	return problems
}

func conflictf(format string, args ...any) error {
	return &fsm.Rejection{Code: fsm.Conflict, Message: fmt.Sprintf(format, args...)}
}
