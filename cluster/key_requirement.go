package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
)

// A cluster requires its key from its bootstrap, or from the RequireKey entry that the leader proposes once all
// members have the key. Each node records the requirement in its identity file, so it knows the requirement
// before it opens a connection or reads State. The requirement is never lifted.

const (
	// requireKeyEvery is how often the leader checks whether all members have the cluster key.
	requireKeyEvery = time.Second
	// keyTokenPrefix starts the join tokens of a cluster that requires its key. A node with such a token demands
	// the proof from its first connection, so a peer without the key can neither obtain the token nor admit the node.
	keyTokenPrefix = "KEY-"
)

// latch is a flag that is set by closing the channel.
type latch chan struct{}

func (l latch) isSet() bool {
	select {
	case <-l:
		return true
	default:
		return false
	}
}

// KeyRequired reports whether the cluster requires its key. The result comes from the identity file, so it is
// valid before State has caught up. It takes no lock, and never changes from true to false.
func (p *Parts) KeyRequired() bool { return p.keyRequired.isSet() }

// missingKeyError returns the error of a node without a key. subject names the reason why it needs one.
func missingKeyError(subject string) *FieldError {
	return &FieldError{"keys", subject + " a cluster that requires its cluster key, and this node has none: start it with --keys DIR, " +
		"where DIR is a copy of the cluster's key directory, or set PAWL_CLUSTER_KEY or cluster_key_command"}
}

// checkKeyPresent refuses to start a node without a key if its cluster requires one. It changes nothing.
// Later steps of the start report unreadable files.
func checkKeyPresent(cfg Config) error {
	if cfg.Keys != nil {
		return nil
	}
	if ids, err := readIdentity(cfg.FS); err == nil && ids.id.KeyRequired {
		return missingKeyError("the data directory belongs to")
	}
	if was, err := readFormer(cfg.FS); err == nil && was.keyRequired {
		return missingKeyError("the data directory belongs to")
	}
	if strings.HasPrefix(cfg.Token, keyTokenPrefix) {
		return missingKeyError("the join token belongs to")
	}
	return nil
}

// checkSeedKey refuses to bootstrap without a key from the backup of a cluster that required one.
func (p *Parts) checkSeedKey() error {
	if p.cfg.Keys == nil && p.planted != nil && p.planted.View().AccessSettings().KeyRequired {
		return missingKeyError("the restored backup belongs to")
	}
	return nil
}

// demandsProof reports whether a starting node refuses peers without the key. A joining node that cannot
// know whether its cluster requires the key learns that when it is admitted.
func (p *Parts) demandsProof(id *Identity) bool {
	switch {
	case p.cfg.Keys == nil:
		return false
	case id.Admitted:
		return id.KeyRequired
	case p.cfg.AutoJoin:
		return true
	case p.cfg.Token != "" || p.former.key != nil:
		return p.former.keyRequired || strings.HasPrefix(p.cfg.Token, keyTokenPrefix)
	}
	return true
}

// adoptKeyRequirement applies the requirement in the identity of a cluster member.
func (p *Parts) adoptKeyRequirement(id *Identity) {
	p.Net.SetKeyRequired(id.KeyRequired)
	if id.KeyRequired {
		close(p.keyRequired)
	}
}

// awaitKeyRequirement runs until this node requires the key or ctx ends. On the leader, it proposes RequireKey.
func (p *Parts) awaitKeyRequirement(ctx context.Context) {
	tick := time.NewTicker(requireKeyEvery)
	defer tick.Stop()
	var logged string
	for !p.KeyRequired() {
		rules, _, changed := p.Replica.Access()
		if rules.KeyRequired && p.recordKeyRequirement() {
			return
		}
		select {
		case <-changed:
		case <-tick.C:
			if reason := p.proposeKeyRequirement(ctx); reason != logged {
				if logged = reason; reason != "" {
					p.deps.Log.Info("the cluster key is not required yet", "because", reason)
				}
			}
		case <-ctx.Done():
			return
		}
	}
}

// recordKeyRequirement stores the requirement and enforces it. It returns false if the write must be retried.
func (p *Parts) recordKeyRequirement() bool {
	err := p.Members.store.requireKey()
	if p.cfg.Keys == nil { // the node joined or restarted without a key while the entry was in flight
		missing := missingKeyError("the data directory belongs to")
		p.deps.Exit(missing.ExitCode(), missing.Error())
		return true
	}
	p.Net.SetKeyRequired(true)
	if err != nil {
		p.deps.Log.Warn("failed to record that the cluster key is required", "err", err)
		return false
	}
	close(p.keyRequired)
	p.deps.Log.Info("the cluster key is required: peers must prove it, and gossip is encrypted")
	return true
}

// proposeKeyRequirement proposes RequireKey if this node is the leader and all members are ready for it.
// It returns the reason why a leader with a key has not done so.
func (p *Parts) proposeKeyRequirement(ctx context.Context) (reason string) {
	if _, open := p.Leadership.Current(); !open || p.cfg.Keys == nil {
		return ""
	}
	if !p.Replica.since(fsm.AccessControl) {
		return "the rolling upgrade is not finished"
	}
	common := p.cfg.Keys.Ring().IDs()
	for _, id := range p.Members.allOthers() {
		proven := p.Net.ProvenKeys(id)
		common = slices.DeleteFunc(common, func(k keyring.ID) bool { return !slices.Contains(proven, k) })
		h, alive := p.Members.recentHealth(id)
		switch {
		case !alive:
			return fmt.Sprintf("node %s is not connected", p.Members.describe(id))
		case len(common) == 0 && len(h.KeyIDs) == 0:
			return fmt.Sprintf("node %s has no cluster key in common with the other nodes: restart it with --keys and a copy of the same key directory", p.Members.describe(id))
		case len(common) == 0:
			return fmt.Sprintf("node %s has no cluster key in common with the other nodes: add the common key to its keys, and keep key %s, "+
				"which encrypts its data (docs/keys.md#nodes-with-different-keys)", p.Members.describe(id), h.KeyIDs[0])
		case h.StateVersion < fsm.AccessControl: // it would still forward commands without a stamp
			return fmt.Sprintf("node %s has not applied state version %d", p.Members.describe(id), fsm.AccessControl)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, promiseTime)
	defer cancel()
	if err := p.Members.decide(ctx, &fsm.Command{Body: &fsm.RequireKey{}}); err != nil && ctx.Err() == nil {
		return err.Error()
	}
	return ""
}

// enforceFromBootstrap adds RequireKey to the entry that opens a term, if the cluster was bootstrapped with
// a key and State does not show that yet. No client command can precede it. The command has no effect on a
// State that already requires the key, so a leader that is still replaying its log does not change the mode.
func (l *Leadership) enforceFromBootstrap(cs []*fsm.Command) []*fsm.Command {
	rules, version, _ := l.replica.Access()
	if !l.members.keyRequired.isSet() || rules.KeyRequired {
		return cs
	}
	raises := slices.ContainsFunc(cs, func(c *fsm.Command) bool { _, ok := c.Body.(*fsm.RaiseVersion); return ok })
	if !raises && version < fsm.AccessControl { // a member that is down has a key, so it supports this version
		cs = append(cs, &fsm.Command{Body: &fsm.RaiseVersion{To: fsm.AccessControl, Seed: newIDSeed()}})
	}
	return append(cs, &fsm.Command{Body: &fsm.RequireKey{Enforce: true}})
}

// noLeaderError returns fsm.ErrNoLeader, with the reason if this node and its peers have no key in common.
func (p *Parts) noLeaderError() error {
	if mismatches := p.Net.KeyMismatches(); len(mismatches) > 0 {
		return fmt.Errorf("%w: %s", fsm.ErrNoLeader, strings.Join(mismatches, "; "))
	}
	return fsm.ErrNoLeader
}
