package archive

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
)

// errGap is the error of a local read whose answer depends on a gap.
var errGap = errors.New("this node lacks some archived executions")

// reader reads the archive of the namespace of one View, as of that View and the current time, for one call.
type reader struct {
	*Archive
	ctx      context.Context // of the call; fsm.Past has no parameter for it
	view     fsm.View
	index    uint64
	expiry   func() fsm.Expiry
	manifest func() types.Manifest
}

// Past returns the archived executions as of a View, for one call. Expired executions are not among them,
// whether or not their bytes are erased.
func (a *Archive) Past(ctx context.Context, v fsm.View) fsm.Past { return a.reader(ctx, v) }

func (a *Archive) reader(ctx context.Context, v fsm.View) *reader {
	v = v.At(a.node.Now())
	return &reader{Archive: a, ctx: ctx, view: v, index: v.Index(), expiry: sync.OnceValue(v.Expiry), manifest: sync.OnceValue(v.Manifest)}
}

func (r *reader) expired(definition string, status fsm.Status, left fsm.Micros) bool {
	return r.expiry().Expired(definition, status, left)
}

// visible reports whether a stored copy exists for callers. A node that was away may still hold
// executions whose loss was accepted.
func (r *reader) visible(k *fsm.Kept) bool {
	return k != nil && !r.expired(k.Definition, k.Status, k.LeftAt) && r.view.InManifest(k.Left)
}

func (r *reader) affected(n *need, ranges []history.Range) bool {
	return len(ranges) > 0 && n.affectedBy(ranges, r.manifest())
}

// holesOf splits an error of the store into the missing ranges and any other failure.
func holesOf(err error) ([]history.Range, error) {
	if hole := (*history.HoleError)(nil); errors.As(err, &hole) {
		return hole.Ranges(), nil
	}
	return nil, err
}

// Kept implements fsm.Past.
func (r *reader) Kept(id fsm.ExecID) (*fsm.Kept, error) {
	if id.Namespace() != r.view.Namespace() {
		return nil, nil
	}
	k, err := r.local(id)
	if errors.Is(err, errGap) {
		var found *answer
		if found, err = r.askPeers(r.ctx, &question{Exec: id, At: r.index}); err == nil && len(found.Found) > 0 {
			k = found.Found[0]
		}
	}
	if err != nil || !r.visible(k) {
		return nil, err
	}
	return r.withChunks(k), nil
}

// local is Kept from this node's store. It fails with errGap unless it is certain.
func (r *reader) local(id fsm.ExecID) (*fsm.Kept, error) {
	created := r.view.CreatedAt(id)
	if r.view.LastLeft() == 0 || created > r.view.LastLeft() {
		return nil, nil
	}
	differs := r.current().ranges(true)
	k, err := r.store.Get(id, r.index)
	holes, err := holesOf(err)
	if err != nil {
		return nil, err
	}
	n := &need{After: created - min(created, 1)}
	if r.visible(k) {
		if slices.ContainsFunc(differs, func(d history.Range) bool { return d.From < k.Left && k.Left <= d.To }) {
			return nil, errGap
		}
		n = &need{Definitions: []string{k.Definition}, Statuses: []fsm.Status{k.Status}, Since: k.LeftAt, After: k.Left, tombstones: true}
	}
	if r.affected(n, append(holes, differs...)) {
		return nil, errGap
	}
	return k, nil
}

// Count implements fsm.Past. The count is not known if it depends on a gap: a scan then asks a peer.
func (r *reader) Count(status fsm.Status, definition string) (int, bool) {
	if status != 0 && !status.Terminal() {
		return 0, true
	}
	n := &need{}
	if status != 0 {
		n.Statuses = []fsm.Status{status}
	}
	scoped := types.Scope(r.view.Namespace(), definition)
	if definition != "" {
		n.Definitions = []string{scoped}
	}
	c := r.current()
	if r.affected(n, append(r.store.Holes(r.index), c.ranges(true)...)) || len(c.surplus()) > 0 {
		return 0, false
	}
	sum := r.store.Count(r.index, status, scoped, r.expired)
	return sum.Number, !sum.Inexact && c.generation == r.store.Generation()
}

// Scan implements fsm.Past.
func (r *reader) Scan(q fsm.PastQuery) fsm.PastCursor {
	scan := history.Scan{At: r.index, Any: q.Any, Key: q.Key, From: q.From, To: q.To, Oldest: q.Oldest, LeftFrom: q.LeftFrom,
		Behind: history.Key{Created: q.BehindAt, Exec: q.Behind}, Namespace: r.view.Namespace()}
	n := &need{Definitions: types.ScopeAll(scan.Namespace, q.Definitions), Statuses: q.Statuses}
	if since := max(q.From, q.LeftFrom); since > 0 && since < r.view.Time() {
		n.Since = since.Micros()
	}
	next, stop := iter.Pull2(r.scan(scan, n))
	return cursor{next, stop}
}

// scan continues on a peer where this node meets a gap. An error ends it.
func (r *reader) scan(q history.Scan, n *need) iter.Seq2[*fsm.Kept, error] {
	return func(yield func(*fsm.Kept, error) bool) {
		stopped := false
		give := func(k *fsm.Kept) bool {
			q.Behind = history.Key{Created: k.Created, Exec: k.Exec}
			stopped = r.visible(k) && !yield(r.withChunks(k), nil)
			return !stopped && r.ctx.Err() == nil
		}
		err := r.scanLocal(q, n, give)
		for more := errors.Is(err, errGap); more; {
			var page *answer
			if page, err = r.askPeers(r.ctx, &question{Scan: &q, Need: n}); err != nil {
				break
			}
			more = !slices.ContainsFunc(page.Found, func(k *fsm.Kept) bool { return !give(k) }) && page.More
		}
		if err == nil {
			err = r.ctx.Err() // a scan that was cut short must not look complete
		}
		if err != nil && !stopped {
			yield(nil, err)
		}
	}
}

// scanLocal gives executions until give returns false. It fails with errGap at a gap that matters.
func (r *reader) scanLocal(q history.Scan, n *need, give func(*fsm.Kept) bool) error {
	if r.affected(n, r.current().ranges(true)) {
		return errGap
	}
	for k, err := range r.store.Scan(q) {
		switch holes, err := holesOf(err); {
		case err != nil:
			return err
		case r.affected(n, holes):
			return errGap
		case k != nil && !give(k):
			return nil
		}
	}
	return nil
}

type cursor struct {
	next func() (*fsm.Kept, error, bool)
	stop func()
}

// Next implements fsm.PastCursor.
func (c cursor) Next() (*fsm.Kept, error) {
	k, err, _ := c.next()
	return k, err
}

// Close implements fsm.PastCursor.
func (c cursor) Close() { c.stop() }

// Leavings returns the executions of a View's namespace that were archived after an index, as of a View, in that order. It asks
// no peer: it ends with an error if this node has a gap there.
func (a *Archive) Leavings(ctx context.Context, v fsm.View, after uint64) iter.Seq2[*fsm.Kept, error] {
	return func(yield func(*fsm.Kept, error) bool) {
		r, n := a.reader(ctx, v), &need{After: after}
		if r.affected(n, append(a.store.Holes(r.index), a.current().ranges(true)...)) {
			yield(nil, a.incomplete())
			return
		}
		for k, err := range a.store.InLogOrder(history.Range{From: after, To: r.index}) {
			holes, err := holesOf(err)
			if r.affected(n, holes) {
				err = a.incomplete()
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if r.visible(k) && k.Exec.Namespace() == v.Namespace() && !yield(r.withChunks(k), nil) || ctx.Err() != nil {
				return
			}
		}
	}
}
