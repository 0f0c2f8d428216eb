package cluster

import (
	"context"
	"errors"
	"iter"
	"sync"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// Past gives the executions that have left State as of a View, for one call. Those that have expired
// by then are not among them, on any node, whether their bytes are free or not.
func (h *History) Past(ctx context.Context, v fsm.View) fsm.Past {
	at := v.Index()
	expiry := sync.OnceValue(v.Expiry)
	expired := func(definition string, status fsm.Status, left fsm.Micros) bool {
		return expiry().Expired(definition, status, left)
	}
	return past{
		kept: func(id fsm.ExecID) (*fsm.Kept, error) {
			k, err := h.Kept(ctx, id, at)
			if err != nil || k == nil || expired(k.Definition, k.Status, k.LeftAt) {
				return nil, err
			}
			return k, nil
		},
		scan: func(q fsm.PastQuery) iter.Seq2[*fsm.Kept, error] {
			all := h.Scan(ctx, history.Scan{At: at, Any: q.Any, Key: q.Key, From: q.From, To: q.To, Oldest: q.Oldest, LeftFrom: q.LeftFrom,
				Behind: history.Key{Created: q.BehindAt, Exec: q.Behind}})
			return func(yield func(*fsm.Kept, error) bool) {
				for k, err := range all {
					if (err != nil || !expired(k.Definition, k.Status, k.LeftAt)) && !yield(k, err) {
						return
					}
				}
			}
		},
		count: func(status fsm.Status, definition string) (int, bool) {
			if status != 0 && !status.Terminal() {
				return 0, true
			}
			whole := len(h.store.Holes(at)) == 0 // else a scan asks the other nodes
			return h.store.Count(at, status, definition, expired).Number, whole
		},
	}
}

type past struct {
	kept  func(fsm.ExecID) (*fsm.Kept, error)
	scan  func(fsm.PastQuery) iter.Seq2[*fsm.Kept, error]
	count func(fsm.Status, string) (int, bool)
}

// Kept gives one execution.
func (p past) Kept(id fsm.ExecID) (*fsm.Kept, error) { return p.kept(id) }

// Count counts executions.
func (p past) Count(status fsm.Status, definition string) (int, bool) {
	return p.count(status, definition)
}

// Scan begins to give executions.
func (p past) Scan(q fsm.PastQuery) fsm.PastCursor {
	next, stop := iter.Pull2(p.scan(q))
	return pulled{next, stop}
}

type pulled struct {
	next func() (*fsm.Kept, error, bool)
	stop func()
}

// Next gives the next execution.
func (p pulled) Next() (*fsm.Kept, error) {
	k, err, _ := p.next()
	return k, err
}

// Close ends the scan.
func (p pulled) Close() { p.stop() }

// stillComing is how long whoever asks for what a node still has to get may wait.
const stillComing fsm.Millis = 2_000

// Leavings gives the executions that left State behind an index, up to a View, in that order. Those
// that have expired, or came back since, are not among them. An error ends it: when something is
// missing here that another node may have, it comes in a while.
func (h *History) Leavings(ctx context.Context, v fsm.View, behind uint64) iter.Seq2[*fsm.Kept, error] {
	return func(yield func(*fsm.Kept, error) bool) {
		expiry := v.Expiry()
		for k, err := range h.store.Leavings(history.Range{From: behind, To: v.Index()}) {
			if hole := (*history.HoleError)(nil); errors.As(err, &hole) {
				a, asked := h.each(ctx, &historyQuestion{Part: &hole.Missing})
				if a == nil && asked == nil {
					continue // nobody has more
				}
				err = &fsm.OverloadedError{Reason: "ended executions still come here from other nodes", RetryAfter: stillComing}
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !expiry.Expired(k.Definition, k.Status, k.LeftAt) && !yield(k, nil) || ctx.Err() != nil {
				return
			}
		}
	}
}
