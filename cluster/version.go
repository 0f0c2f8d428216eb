package cluster

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm"
)

// newerError is the error of an entry, or of a State, that this program does not understand.
type newerError struct{ err error }

// Error says what to do.
func (e *newerError) Error() string { return e.err.Error() + ". " + guard.RunNewer }

func (e *newerError) Unwrap() error { return e.err }

// ExitCode is guard.ExitVersion.
func (e *newerError) ExitCode() int { return guard.ExitVersion }

// newest is the highest State version that this node supports.
func (c Config) newest() fsm.Version { return cmp.Or(c.speaks, fsm.Newest) }

// raise returns the command that raises State to this node's version, or nil if State has that
// version or a member holds it back.
func (l *Leadership) raise() *fsm.Command {
	to := l.members.cfg.newest()
	if l.replica.since(to) {
		return nil
	}
	blockers := l.upgradeBlockers(to)
	if len(blockers) > 0 && !slices.Equal(blockers, l.blockers) {
		var names []string
		for _, id := range blockers {
			names = append(names, l.members.describe(id))
		}
		l.log.Info("the state version is not raised: members are down or run an older version", "version", to, "members", strings.Join(names, ", "))
	}
	if l.blockers = blockers; len(blockers) > 0 {
		return nil
	}
	raise := &fsm.RaiseVersion{To: to, Seed: newIDSeed()}
	if to >= fsm.KeysSurviveRestores {
		raise.ValueSecret = make([]byte, fsm.ValueSecretSize)
		cryptorand.Read(raise.ValueSecret)
	}
	return &fsm.Command{Body: raise}
}

// upgradeBlockers lists the members, standbys included, that run an older binary or are not connected.
// One that is not connected may return with an older binary, which would have to stop at the entry.
// The exception is a node that has just bootstrapped the cluster with a new binary.
func (l *Leadership) upgradeBlockers(to fsm.Version) []fsm.NodeID {
	return slices.DeleteFunc(l.members.allOthers(), func(id fsm.NodeID) bool {
		if h, up := l.links.Remote(id); up {
			return fsm.Version(h.MaxVersion) >= to
		}
		return l.founder.bootstrappedWith(id) >= to
	})
}

// newIDSeed returns random bits for execution ids. The result is never 0, which means no seed.
func newIDSeed() uint64 { return rand.Uint64() | 1<<63 }

// upgrade raises the version of State once the last node was upgraded.
func (l *Leadership) upgrade() {
	if l.replica.since(l.members.cfg.newest()) || !l.raising.CompareAndSwap(false, true) {
		return
	}
	c := l.raise()
	if c == nil {
		l.raising.Store(false)
		return
	}
	l.proposer.ProposeAsync(c, func(_ fsm.Outcome, err error) {
		if err == nil {
			l.log.Info("all nodes are upgraded: new features are enabled", "version", fsm.Newest)
		}
		l.raising.Store(false) // on an error the next look tries again
	})
}

// knows reports whether the cluster has reached a version. This node may be behind it.
func (r *Reads) knows(ctx context.Context, version fsm.Version) (bool, error) {
	if r.replica.since(version) {
		return true, nil
	}
	v, err := r.Linearizable(ctx)
	return err == nil && v.Version() >= version, err
}

// supported is the highest State version that a member supports, or 0 if it is not connected.
func (m *Members) supported(id fsm.NodeID) fsm.Version {
	if id == m.self {
		return m.cfg.newest()
	}
	h, _ := m.links.Remote(id)
	return fsm.Version(h.MaxVersion)
}

// fenceOlderBinaries records the State version in the identity file. An older binary reads that file
// first and exits, instead of serving clients until it reaches the entry that raised the version.
func (m *Members) fenceOlderBinaries() {
	if err := m.store.require(fsm.Version(m.replica.version.Load())); err != nil {
		m.log.Warn("the state version is not recorded in the identity file", "err", err)
	}
}
