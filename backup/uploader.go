package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

const (
	// archiveEvery is how often what is new is saved: about what is lost with all nodes.
	archiveEvery = 5 * time.Second
	// fullEvery is the age of a full backup at which the next one is due, and fullMin the least size of
	// the packed log behind it for which one is due before. A restore applies that log.
	fullEvery = 24 * time.Hour
	fullMin   = 64 << 20
	// smallBytes is the size up to which a part of the log is replaced by a longer one, so that a quiet
	// cluster has a few objects a day and not thousands.
	smallBytes = 256 << 10
	// partFor and fullFor bound calls to the dst: one that hangs is tried again.
	partFor = time.Minute
	fullFor = 6 * time.Hour
	// finishFor is what a node that stops waits for the dst.
	finishFor = 5 * time.Second
	// fullPause bounds the wait after a full backup that failed; it begins with archiveEvery.
	fullPause = 5 * time.Minute
	// archiveTell is how often it is told that the place still fails.
	archiveTell = time.Minute
)

// Uploader keeps a place for backups up to date while its node leads: with full backups, and with the
// log behind them. It only reads what the node has applied, so that a place that fails holds up
// nothing, and what two nodes write that both take themselves for the leader is the same. Check and
// Figures may be called from any goroutine.
type Uploader struct {
	dst   store.Store
	keep  time.Duration
	every time.Duration // between full backups
	parts *cluster.Parts
	line  store.Timeline // without what it has
	info  Info
	log   *slog.Logger

	mu       sync.Mutex
	leads    bool
	complete time.Time // when the place had everything
	saved    uint64    // the last entry that it has
	failing  error
}

// NewUploader makes one for a node. Backups older than keep go, as far as no restore to a time since
// then needs them.
func NewUploader(p *cluster.Parts, dst store.Store, keep time.Duration, version string, log *slog.Logger) *Uploader {
	return &Uploader{
		dst: dst, keep: keep, every: fullEvery, parts: p, log: log,
		line: store.Timeline{Cluster: p.Cluster, Incarnation: p.Replica.View().Incarnation()},
		info: Info{Cluster: p.Cluster, Version: version},
	}
}

// Run works until ctx ends.
func (a *Uploader) Run(ctx context.Context) {
	tick := time.NewTicker(archiveEvery)
	defer tick.Stop()
	var c *course
	var told time.Time
	for {
		_, leads := a.parts.Leadership.Current()
		if c != nil && !leads {
			c.end()
			c = nil
		}
		if c == nil && leads {
			c = &course{a: a, line: a.line, pause: archiveEvery}
		}
		a.mu.Lock()
		if leads && !a.leads {
			a.complete = time.Now() // what was saved before is not known yet
		}
		a.leads = leads
		a.mu.Unlock()
		var err error
		if c != nil {
			err = c.step(ctx)
		}
		if ctx.Err() == nil {
			told = a.tell(err, told)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			if c != nil {
				c.end()
			}
			return
		}
	}
}

// Finish saves what is new before a node that leads is stopped. It is called when Run has ended.
func (a *Uploader) Finish(ctx context.Context) {
	if _, leads := a.parts.Leadership.Current(); !leads {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, finishFor)
	defer cancel()
	c := &course{a: a, line: a.line}
	defer c.end()
	if err := c.step(ctx); err != nil {
		a.log.Warn("the newest changes are not in the place for backups", "place", a.dst.String(), "err", err)
	}
}

// tell logs that the place fails, or does so no more, and remembers it for Check.
func (a *Uploader) tell(err error, told time.Time) time.Time {
	a.mu.Lock()
	before := a.failing
	a.failing = err
	complete := a.complete
	a.mu.Unlock()
	log := a.log.With("place", a.dst.String())
	switch {
	case err != nil && (before == nil || time.Since(told) >= archiveTell):
		log.Warn("backups are not up to date", "since", complete.UTC().Format(time.RFC3339), "err", err)
		return time.Now()
	case err == nil && before != nil:
		log.Info("backups go on")
	}
	return told
}

// Check says why the place is not up to date, if this node has to see to that.
func (a *Uploader) Check() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failing == nil {
		return nil
	}
	return fmt.Errorf("not up to date since %s: %w", a.complete.UTC().Format(time.RFC3339), a.failing)
}

// Saved returns the index of the last entry that this node has seen saved in the store.
func (a *Uploader) Saved() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.saved
}

// Figures are those of the node that leads; others have none.
func (a *Uploader) Figures() []meter.Sample {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.leads {
		return nil
	}
	return []meter.Sample{meter.BackupAge.Is(time.Since(a.complete).Seconds()), meter.BackupIndex.Is(float64(a.saved))}
}

// course is what an Uploader does while its node leads. One goroutine uses it.
type course struct {
	a      *Uploader
	line   store.Timeline // what the place has of this cluster
	loaded bool
	next   uint64     // the first entry that the place lacks; 0 when a full backup has to come first
	small  store.Part // what the next part of the log takes the place of, if there is such a one

	full    chan fullDone // of the full backup that is being written; nil without one
	stop    context.CancelFunc
	failed  error // why there is no new full backup
	pause   time.Duration
	resting time.Time // until then none is tried again
}

type fullDone struct {
	part  store.Part
	ended []store.Part
	err   error
}

// end leaves a full backup that is not done to the next leader.
func (c *course) end() {
	if c.full != nil {
		c.stop()
		<-c.full
		c.full = nil
	}
}

// step brings the place up to date, but for a full backup that it begins.
func (c *course) step(ctx context.Context) error {
	if !c.loaded {
		listing, cancel := context.WithTimeout(ctx, partFor)
		defer cancel()
		if err := c.line.Load(listing, c.a.dst); err != nil {
			return err
		}
		c.loaded = true
		if end, ok := c.line.End(); ok {
			c.next = end.To + 1
		}
	}
	now, v := time.Now(), c.a.parts.Replica.View()
	if err := c.finished(ctx); err != nil {
		return err
	}
	if c.full == nil && now.After(c.resting) && c.due(v) {
		c.begin(ctx, v)
	}
	if err := c.copy(ctx, v); err != nil {
		return err
	}
	if end, ok := c.line.End(); ok && c.next > v.Index() && end.To+1 >= c.next {
		c.a.mu.Lock()
		c.a.complete, c.a.saved = now, end.To
		c.a.mu.Unlock()
	}
	return c.failed
}

// due reports whether a full backup is.
func (c *course) due(v fsm.View) bool {
	end, ok := c.line.End()
	if !ok || c.next == 0 || end.To+1 < c.next {
		return v.Index() > 0
	}
	last := c.line.Fulls[len(c.line.Fulls)-1]
	return v.Index() > last.To && moment(v.Time()).Sub(last.Time) >= c.a.every || c.line.Since() >= max(fullMin, last.Size)
}

// begin writes a full backup of a View, while the log behind it is saved.
func (c *course) begin(ctx context.Context, v fsm.View) {
	if c.next == 0 {
		c.next = v.Index() + 1
	}
	ctx, c.stop = context.WithTimeout(ctx, fullFor)
	c.full = make(chan fullDone, 1)
	lacks := lacking(c.line.History, v.LastLeft())
	go func(done chan<- fullDone) {
		ended, err := c.a.saveEnded(ctx, lacks)
		if err != nil {
			done <- fullDone{ended: ended, err: err}
			return
		}
		p := store.Part{To: v.Index(), Time: moment(v.Time())}
		p.Name = c.a.line.Name(0, p.To, p.Time)
		r, w := io.Pipe()
		var packing sync.WaitGroup
		packing.Go(func() { w.CloseWithError(c.a.pack(w, v, &p.Size)) }) // ends when r is closed
		err = c.a.dst.Put(ctx, p.Name, r)
		r.Close()
		packing.Wait()
		done <- fullDone{p, ended, err}
	}(c.full)
}

// pack writes a backup of a View, and counts what it takes.
func (a *Uploader) pack(w io.Writer, v fsm.View, size *int64) error {
	info := a.info
	info.Made = time.Now().UTC()
	z := newPacker(io.MultiWriter(w, (*counter)(size)))
	return errors.Join(writeState(z, info, v), z.Close())
}

type counter int64

func (c *counter) Write(b []byte) (int, error) {
	*c += counter(len(b))
	return len(b), nil
}

// finished takes note of a full backup that is done, and deletes what is not needed any more.
func (c *course) finished(ctx context.Context) error {
	var done fullDone
	select {
	case done = <-c.full:
	default:
		return nil
	}
	c.stop()
	c.full = nil
	for _, p := range done.ended {
		c.line.Add(p)
	}
	if done.err != nil {
		c.failed = fmt.Errorf("write a full backup: %w", done.err)
		c.resting, c.pause = time.Now().Add(c.pause), min(2*c.pause, fullPause)
		return nil
	}
	c.failed, c.pause = nil, archiveEvery
	c.line.Add(done.part)
	c.a.log.Info("full backup written", "place", c.a.dst.String(), "index", done.part.To, "bytes", done.part.Size)
	begin := c.a.parts.Archive.Store().Begin()
	expired := slices.DeleteFunc(slices.Clone(c.line.History), func(p store.Part) bool { return p.To > begin })
	for _, p := range append(c.line.Stale(done.part.Time.Add(-c.a.keep)), expired...) {
		if err := c.drop(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// copy saves the log that the place lacks, up to what a View shows.
func (c *course) copy(ctx context.Context, v fsm.View) error {
	for c.next != 0 && c.next <= v.Index() {
		before, from := c.small, c.next
		if before.To+1 == from && before.To > 0 {
			from = before.From
		}
		l, err := packLog(c.a.parts.ReadLog, c.a.parts.Cluster, from, v)
		if errors.Is(err, cluster.ErrCompacted) && from < c.next {
			c.small = store.Part{} // it stays as it is
			continue
		}
		if errors.Is(err, cluster.ErrCompacted) {
			c.a.log.Info("the log was cut before it was saved: a full backup is next", "place", c.a.dst.String(), "index", from)
			c.next, c.small = 0, store.Part{}
			return nil
		}
		if err != nil {
			return err
		}
		p := store.Part{From: from, To: l.to, Time: moment(cmp.Or(l.time, v.Time()))}
		p.Name, p.Size = c.line.Name(p.From, p.To, p.Time), int64(len(l.packed))
		if err := c.put(ctx, p, l.packed); err != nil {
			return err
		}
		c.line.Add(p)
		if c.next, c.small = p.To+1, p; l.bytes > smallBytes {
			c.small = store.Part{}
		}
		if from == before.From {
			if err := c.drop(ctx, before); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *course) put(ctx context.Context, p store.Part, packed []byte) error {
	ctx, cancel := context.WithTimeout(ctx, partFor)
	defer cancel()
	return c.a.dst.Put(ctx, p.Name, bytes.NewReader(packed))
}

func (c *course) drop(ctx context.Context, p store.Part) error {
	ctx, cancel := context.WithTimeout(ctx, partFor)
	defer cancel()
	if err := c.a.dst.Delete(ctx, p.Name); err != nil {
		return fmt.Errorf("delete an old backup: %w", err)
	}
	c.line.Drop(p.Name)
	return nil
}
