package cluster

import (
	"context"
	"math/rand/v2"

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

// raise is the command that lets what came with this program hold, nil unless State is of
// an older version and every member is there and knows the new one. One that is away may
// come back as an old program, which would have to stop at the entry; not so one that has
// just founded the cluster with a new one.
func (l *Leadership) raise() *fsm.Command {
	if l.replica.since(fsm.Newest) {
		return nil
	}
	for _, id := range l.members.others() {
		if h, up := l.links.Remote(id); up && h.MaxVersion < uint16(fsm.Newest) || !up && !contains(l.founders, id) {
			return nil
		}
	}
	return &fsm.Command{Body: &fsm.RaiseVersion{To: fsm.Newest, Seed: newIDSeed()}}
}

// newIDSeed returns random bits for execution ids. The result is never 0, which means no seed.
func newIDSeed() uint64 { return rand.Uint64() | 1<<63 }

// upgrade raises the version of State once the last node was upgraded.
func (l *Leadership) upgrade() {
	if l.replica.since(fsm.Newest) || !l.raising.CompareAndSwap(false, true) {
		return
	}
	c := l.raise()
	if c == nil {
		l.raising.Store(false)
		return
	}
	l.proposer.ProposeAsync(c, func(_ fsm.Outcome, err error) {
		if err == nil {
			l.log.Info("all nodes are upgraded: what is new holds from here on", "version", fsm.Newest)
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
