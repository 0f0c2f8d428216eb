package cluster

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

// historyFolder is where a node keeps what has left State.
const historyFolder = "history"

// History has the executions that have left State. What this node lacks it asks of others. All methods
// may be called at the same time.
type History struct {
	store   *history.Store
	links   links
	members *Members
	replica *Replica
	log     *slog.Logger
	leavers leavers
	serving chan struct{} // holds whoever answers another node
}

// leavers says what left State with an entry, and what View.LastLeft does.
type leavers interface {
	of(index uint64, a *fsm.Applied) ([]history.Leaving, []fsm.ExecID)
	last(v fsm.View) uint64
}

// machine is what nodes have for it.
type machine struct{}

func (machine) of(_ uint64, a *fsm.Applied) ([]history.Leaving, []fsm.ExecID) {
	left := make([]history.Leaving, len(a.Left))
	for i, l := range a.Left {
		left[i] = history.Leaving{Exec: l.Exec, Size: l.Size, Keep: func() *fsm.Kept { return shelve(l) }}
	}
	return left, a.Back
}

// keepers are there for any goroutine that keeps something.
var keepers = sync.Pool{New: func() any { return new(fsm.Keeper) }}

func shelve(l *fsm.Left) *fsm.Kept {
	k := keepers.Get().(*fsm.Keeper)
	defer keepers.Put(k)
	return k.Keep(l)
}

func (machine) last(v fsm.View) uint64 { return v.LastLeft() }

// openHistory opens the store of the node, whose State is at a View.
func (p *Parts) openHistory(v fsm.View) error {
	dir := p.cfg.history
	if p.cfg.Dir != "" {
		dir = filepath.Join(p.cfg.Dir, historyFolder)
	}
	s, err := history.Open(history.Options{Dir: dir, FS: p.cfg.FS, Log: p.deps.Log, Guard: p.Guard})
	if err != nil {
		return err
	}
	p.History = &History{
		store: s, links: p.Net, replica: p.Replica, log: p.deps.Log,
		leavers: or(p.cfg.leavers, leavers(machine{})), serving: make(chan struct{}, historyServes),
	}
	p.Replica.history = p.History
	p.History.jump(v)
	return nil
}

// Store returns the history on this node's disk.
func (h *History) Store() *history.Store { return h.store }

// await returns once there is room for what the next entries let go. On an error nothing may be
// applied any more; the guard has been told.
func (h *History) await() error {
	if h == nil {
		return nil
	}
	return h.store.Room()
}

// take keeps what left State with an entry. An error is that of the next await.
func (h *History) take(index uint64, a *fsm.Applied) {
	if h != nil {
		left, back := h.leavers.of(index, a)
		_ = h.store.Add(index, left, back)
	}
}

// sync returns once everything up to an index that was applied is on the disk.
func (h *History) sync(index uint64) error {
	if h == nil {
		return nil
	}
	return h.store.Sync(context.Background(), index) // the guard ends a disk that hangs
}

// jump goes on behind a State that was not reached by applying entries.
func (h *History) jump(v fsm.View) {
	if h != nil {
		_ = h.store.Skip(h.leavers.last(v))
	}
}

// Kept gives an execution that has left State, as of an index; nil when there is none. What it gives
// belongs to the caller, but for the Shared parts.
func (h *History) Kept(ctx context.Context, id fsm.ExecID, at uint64) (*fsm.Kept, error) {
	k, err := h.store.Get(id, at)
	if !lacks(err) {
		return k, err
	}
	a, err := h.elsewhere(ctx, &historyQuestion{Exec: id, At: at}, err)
	switch {
	case err != nil:
		return nil, err
	case a == nil:
		return k, nil // nobody has more
	case len(a.Found) == 0:
		return nil, nil
	}
	return a.Found[0], nil
}

// Scan gives those that may satisfy a search, in the order of time; from another node while this one
// lacks some. An error ends it.
func (h *History) Scan(ctx context.Context, q history.Scan) iter.Seq2[*fsm.Kept, error] {
	return func(yield func(*fsm.Kept, error) bool) {
		give := func(k *fsm.Kept) bool {
			q.Behind = history.Key{Created: k.Created, Exec: k.Exec} // from where another node would go on
			return yield(k, nil) && ctx.Err() == nil
		}
		missing, err := h.scanHere(q, false, give)
		for err == nil && missing != nil {
			var a *historyAnswer
			if a, err = h.elsewhere(ctx, &historyQuestion{Scan: &q}, missing); err != nil {
				break
			}
			if a == nil { // nobody has more
				_, err = h.scanHere(q, true, give)
				break
			}
			for _, k := range a.Found {
				if !give(k) {
					return
				}
			}
			if !a.More {
				return
			}
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

// scanHere gives what this node has. Unless that has to do, it ends where something may be missing.
func (h *History) scanHere(q history.Scan, must bool, give func(*fsm.Kept) bool) (missing, err error) {
	for k, err := range h.store.Scan(q) {
		switch {
		case lacks(err) && must:
		case lacks(err):
			return err, nil
		case err != nil:
			return nil, err
		case !give(k):
			return nil, nil
		}
	}
	return nil, nil
}

// Usage says what the history of this node takes, and of how many entries it lacks what left.
func (h *History) Usage() (u history.Usage, missing uint64) {
	for _, hole := range h.store.Holes(h.store.Through()) {
		missing += hole.To - hole.From
	}
	return h.store.Usage(), missing
}

func lacks(err error) bool { return errors.As(err, new(*history.HoleError)) }

func (h *History) figures() []meter.Sample {
	u, missing := h.Usage()
	return []meter.Sample{
		meter.HistorySize.Is(float64(u.Executions)), meter.HistoryBytes.Is(float64(u.Bytes)),
		meter.HistoryOldest.Is(float64(u.Oldest) / 1000), meter.HistoryHoles.Is(float64(missing)), meter.HistoryDamages.Is(float64(u.Damages)),
	}
}
