package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
)

// With Config.AutoJoin, an empty disk is a routine event, so a node needs more evidence before it bootstraps.
// Only the nodes at the first Expect addresses of Join take part, and all of them must answer and be empty.
// Every bootstrap therefore needs the agreement of the node at the first address, whatever each node's Expect is.

const (
	// bootstrapDelay is how long the bootstrap nodes must be empty while another address does not answer. A
	// member whose name resolves late contacts them within that time.
	bootstrapDelay = 5 * time.Second
	// contactMemory is how long a connection attempt by a member of a cluster prevents a bootstrap.
	contactMemory = time.Minute
	// bootstrapCandidates is the number of addresses whose nodes may lead a bootstrap. It does not depend on Expect,
	// so nodes that expect 3 and 5 members choose the same node. Otherwise they could wait for each other forever.
	bootstrapCandidates = 3
)

// survey holds the evidence that a node with AutoJoin has about existing clusters. founder.mu guards it.
type survey struct {
	// clusters maps an address to the id of the cluster that last answered there. The entry stays while the
	// address is silent, and is deleted when an empty node answers.
	clusters  map[string]string
	contacted time.Time // when a member of a cluster last tried to reach another node at this address

	group    []fsm.NodeID // the bootstrap nodes, of which the first leads; nil unless all of them answered and are empty
	since    time.Time    // when group last changed
	missing  []string     // the bootstrap addresses that did not answer as distinct empty nodes
	complete bool         // every address answered
}

// update records the answers of one round of probes. A zero Hello means no answer.
func (s *survey) update(cfg Config, self fsm.NodeID, answers map[string]peer.Hello) {
	if s.clusters == nil {
		s.clusters = map[string]string{}
	}
	for addr, h := range answers {
		if h.Genesis != [16]byte{} && len(s.clusters) < maxCandidates {
			s.clusters[addr] = h.ClusterID
		} else if h.Genesis == [16]byte{} && !h.From.IsZero() {
			delete(s.clusters, addr)
		}
	}
	var group []fsm.NodeID
	s.missing, s.complete = nil, true
	own := cfg.position()
	for i, addr := range cfg.Join {
		h := answers[addr]
		s.complete = s.complete && !h.From.IsZero()
		switch {
		case i >= cfg.Expect:
		// The node probes its own address too. If that fails, names do not resolve, and silence proves nothing.
		case h.From.IsZero(), h.Genesis != [16]byte{}, (h.From == self) != (i == own), slices.Contains(group, h.From):
			s.missing = append(s.missing, addr)
		default:
			group = append(group, h.From)
		}
	}
	if len(s.missing) > 0 {
		group = nil
	}
	slices.SortFunc(group[:min(len(group), bootstrapCandidates)], func(a, b fsm.NodeID) int { return bytes.Compare(a[:], b[:]) })
	if !slices.Equal(group, s.group) {
		s.group, s.since = group, time.Now()
	}
}

// obstacle returns the reason why the node must not take part in a bootstrap now, or nil.
func (s *survey) obstacle(cfg Config) error {
	switch own := cfg.position(); {
	case len(s.clusters) > 0:
		addr := slices.Min(slices.Collect(maps.Keys(s.clusters)))
		return fmt.Errorf("waiting for cluster %s, which answered at %s earlier. If that cluster was deleted, restart this node", s.clusters[addr], addr)
	case !s.contacted.IsZero() && time.Since(s.contacted) < contactMemory:
		return errors.New("a member of an existing cluster has contacted this node, but no address of --join answers with that cluster yet")
	case cfg.Standby || cfg.Expect == 0:
		return errors.New("waiting for a cluster to join: no address of --join answers with one. " +
			"If all nodes have lost their data, run `pawl backup restore`. See docs/recovery.md#loss-of-all-disks")
	case own >= cfg.Expect:
		return fmt.Errorf("waiting for a cluster to join: this node is number %d in --join, and only the first %d may bootstrap one", own+1, cfg.Expect)
	case s.group == nil:
		return fmt.Errorf("a bootstrap needs an empty node at each of the first %d addresses of --join, and none answers at %s", cfg.Expect, strings.Join(s.missing, ", "))
	case !s.complete && time.Since(s.since) < bootstrapDelay:
		return errors.New("waiting a few seconds before the bootstrap, in case another address of --join belongs to a cluster")
	}
	return nil
}

// joinOrBootstrap is the step after a round of probes for a node with AutoJoin.
func (f *founder) joinOrBootstrap(ctx context.Context) error {
	f.mu.Lock()
	exists, mismatches := len(f.hosts) > 0, f.mismatches
	group, obstacle := f.survey.group, f.survey.obstacle(f.cfg)
	for id, addr := range f.seen {
		f.net.Book().Suggest(id, addr)
	}
	f.mu.Unlock()
	switch {
	case exists && f.seed != seedID{}: // the backup must not become the start of another cluster's log
		return errors.New("a cluster exists, and this node holds a restored backup, so it cannot join: " +
			"it waits for its bootstrap node. To join the existing cluster instead, empty its data directory")
	case exists:
		return f.join(ctx)
	case len(mismatches) > 0:
		return errors.New(strings.Join(mismatches, "; "))
	case f.cfg.Expect == 0 && f.seed != seedID{}:
		return errRestoreNeedsExpect
	case obstacle != nil:
		return obstacle
	}
	return f.bootstrapWith(ctx, group)
}

// autoRefusalLocked returns the reason why a node with AutoJoin does not agree to a bootstrap by id, or "".
func (f *founder) autoRefusalLocked(id fsm.NodeID) string {
	if !f.cfg.AutoJoin {
		return ""
	}
	if err := f.survey.obstacle(f.cfg); err != nil {
		return "it is not ready to bootstrap: " + err.Error()
	}
	if !slices.Contains(f.survey.group, id) {
		return "it has not seen the bootstrap node at one of its first --join addresses"
	}
	return ""
}
