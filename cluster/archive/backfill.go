package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// backfillEvery is how often a node looks for gaps.
	backfillEvery = time.Second
	// partBytes is about the size of one part that fills a gap, and partPause the wait between two:
	// 20 MB a second leave the links and disks of the peers to their work.
	partBytes = 1 << 20
	partPause = 50 * time.Millisecond
	// differsFor is how long a range must differ from the manifest before a node replaces it. A node
	// that catches up differs for a moment from the parts that it got from peers that are ahead.
	differsFor = 3 * time.Second
	// logEvery is how often progress, or the lack of it, is logged.
	logEvery = time.Minute
)

// backfiller closes the gaps of one node.
type backfiller struct {
	*Archive
	differing map[history.Range]time.Time // since when
	logged    time.Time                   // zero while the history is complete
	bytes     int                         // copied since the history was last complete
	turn      int                         // rotates among the peers
}

// backfill closes gaps until ctx ends.
func (a *Archive) backfill(ctx context.Context) {
	b := &backfiller{Archive: a}
	for again := true; again; again = syncx.Sleep(ctx, backfillEvery) {
		if err := b.round(ctx); err != nil && !errors.Is(err, history.ErrClosed) {
			a.log.Warn("history backfill failed and will be retried", "err", err)
		}
	}
}

func (b *backfiller) round(ctx context.Context) error {
	if err := errors.Join(b.discardWrong(b.current()), b.coverUnneeded()); err != nil {
		return err
	}
	c := b.current()
	b.report(c)
	for _, hole := range c.ranges(false) {
		if err := b.fill(ctx, hole); err != nil {
			return err
		}
	}
	return nil
}

// discardWrong deletes the ranges in which no execution may exist, and those that differ from the manifest if a
// peer has them right.
func (b *backfiller) discardWrong(c *check) (err error) {
	since, surplus := b.differing, c.surplus()
	b.differing = map[history.Range]time.Time{}
	for _, r := range c.ranges(true) {
		first, known := since[r]
		if !known || b.node.View().Index() < b.store.Through() { // it still replays its log
			first = time.Now()
		}
		b.differing[r] = first
		replaceable := slices.ContainsFunc(b.peers(), func(m Member) bool { return m.Coverage != nil && m.has(r) })
		if slices.Contains(surplus, r) || replaceable && time.Since(first) >= differsFor {
			b.log.Warn("deleting history that the replicated state does not list", "from", r.From+1, "to", r.To)
			err = errors.Join(err, b.store.Discard(r))
		}
	}
	return err
}

// coverUnneeded closes the holes in which nothing must exist. It goes by the time of State, not by the
// clock, because it cannot be undone.
func (b *backfiller) coverUnneeded() (err error) {
	v := b.node.View()
	holes := b.store.Holes(v.Index())
	if len(holes) == 0 {
		return nil
	}
	m := v.Manifest()
	for _, hole := range holes {
		for _, r := range hole.Without(required(m, hole)) {
			err = errors.Join(err, b.store.Cover(r))
		}
	}
	return err
}

// fill copies as much of a hole as the peers have.
func (b *backfiller) fill(ctx context.Context, hole history.Range) error {
	for !hole.Empty() {
		p := b.fetch(ctx, hole)
		if p.Range.Empty() {
			return nil
		}
		p.Chunks = b.pacedChunks(ctx)
		if err := b.store.Import(p); err != nil {
			return err
		}
		b.resetSourceTimeout()
		b.bytes += len(p.Data)
		hole.From = p.Range.To
		if b.report(b.checked.Load()); !syncx.Sleep(ctx, partPause*time.Duration(min(len(p.Data), partBytes))/partBytes) {
			return nil
		}
	}
	return nil
}

// pacedChunks returns a source that copies chunks from peers at the same rate as parts.
func (b *backfiller) pacedChunks(ctx context.Context) history.ChunkSource {
	return func(id history.ChunkID) ([]byte, error) {
		data, err := b.fetchChunk(ctx, id)
		if b.bytes += len(data); !syncx.Sleep(ctx, partPause*time.Duration(len(data))/partBytes) {
			return nil, ctx.Err()
		}
		return data, err
	}
}

// fetch returns a verified part of a hole from the next peer that has one.
func (b *backfiller) fetch(ctx context.Context, hole history.Range) history.Part {
	peers := slices.DeleteFunc(b.peers(), func(m Member) bool { return !m.hasSome(hole) })
	for range peers {
		b.turn++
		peer := peers[b.turn%len(peers)].ID
		got, err := b.ask(ctx, peer, &question{Part: &hole})
		if err == nil && !got.Lacks {
			var p history.Part
			if p, err = history.ReadPart(got.Part); err == nil {
				return p
			}
		}
		if err != nil {
			b.log.Debug("a peer did not send its history", "peer", peer, "err", err)
		}
	}
	return history.Part{}
}

func (b *backfiller) report(c *check) {
	switch {
	case len(c.gaps) == 0 && !b.logged.IsZero():
		b.log.Info("history is complete", "copied", b.bytes)
		b.logged, b.bytes = time.Time{}, 0
	case len(c.gaps) > 0 && time.Since(b.logged) >= logEvery:
		b.log.Warn("history is incomplete", "status", b.Holdings().Own(), "copied", b.bytes)
		b.logged = time.Now()
	}
}
