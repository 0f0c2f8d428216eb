package backup

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
)

// damagedPart says which object of a place is of no use, and why.
type damagedPart struct {
	name  string
	cause error
}

func (e *damagedPart) Error() string { return fmt.Sprintf("%s is damaged: %v", e.name, e.cause) }
func (e *damagedPart) Unwrap() error { return e.cause }

// Load makes a backup of what a place has, with all up to a target. What is damaged is told, and done
// without if other objects lead there as well.
func Load(ctx context.Context, dst store.Store, t store.Target, tell func(damage error)) (*Backup, error) {
	lines, err := store.Timelines(ctx, dst)
	if err != nil {
		return nil, err
	}
	line, err := store.Choose(lines, t)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dst, err)
	}
	if t.Index == 0 && t.Time.IsZero() {
		t.Index = line.Newest().To // also when that turns out to be damaged
	}
	for {
		path, err := line.Path(t)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", dst, err)
		}
		b, err := readFull(ctx, dst, path[0])
		if err == nil {
			err = b.gather(ctx, dst, line.History, tell)
		}
		if err == nil {
			err = b.advance(ctx, dst, line, t)
		}
		if err != nil && b != nil {
			err = errors.Join(err, b.Close())
		}
		if bad := new(damagedPart); errors.As(err, &bad) {
			tell(err)
			line.Avoid(bad.name)
			continue
		}
		if err != nil {
			return nil, err
		}
		b.next = lines[0].Incarnation + 1 // above all that have backups here
		return b, nil
	}
}

// Save puts a backup that was read into a dst, among those of its cluster. packed gives the
// same bytes again, as gzip. It returns the name there.
func Save(ctx context.Context, dst store.Store, b *Backup, packed io.Reader) (string, error) {
	v := b.state.View()
	line := store.Timeline{Cluster: b.Cluster, Incarnation: v.Incarnation()}
	name := line.Name(0, b.Index, moment(v.Time()))
	return name, dst.Put(ctx, name, packed)
}

func readFull(ctx context.Context, dst store.Store, p store.Part) (b *Backup, err error) {
	err = fetch(ctx, dst, p, func(r io.Reader) error {
		z, err := gzip.NewReader(r)
		if err == nil {
			b, err = Read(z)
		}
		if err == nil && b.Index != p.To {
			err = fmt.Errorf("it ends with index %d", b.Index)
		}
		if err == nil {
			b.read = p.To
		}
		return err
	})
	return b, err
}

// steady remembers that a place failed, which says nothing of the object.
type steady struct {
	r   io.Reader
	err error
}

func (s *steady) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

// fetch has an object read. The error of read means that it is damaged.
func fetch(ctx context.Context, dst store.Store, p store.Part, read func(io.Reader) error) error {
	r, err := dst.Get(ctx, p.Name)
	if err != nil {
		return err
	}
	defer r.Close()
	s := &steady{r: r}
	switch err = read(s); {
	case err == nil:
		return nil
	case s.err != nil:
		return fmt.Errorf("read %s: %w", p.Name, s.err)
	}
	return &damagedPart{p.Name, err}
}

// maxReplaced bounds how often parts are looked for again that were replaced while others were read.
const maxReplaced = 100

// advance applies the log behind what was read, up to a target. The cluster may be at work: its parts of
// the log are replaced by longer ones then.
func (b *Backup) advance(ctx context.Context, dst store.Store, line *store.Timeline, t store.Target) error {
	for try := 0; ; try++ {
		err := b.replay(ctx, dst, line.Behind(b.read, t), t)
		if !errors.Is(err, fs.ErrNotExist) || try == maxReplaced {
			return err
		}
		if err := line.Load(ctx, dst); err != nil {
			return err
		}
	}
}

// replay applies parts of the log up to a target. Wherever a part tells the digest that the cluster had,
// it has to come out.
func (b *Backup) replay(ctx context.Context, dst store.Store, path []store.Part, t store.Target) error {
	for _, p := range path {
		err := fetch(ctx, dst, p, func(r io.Reader) error {
			info, entries, err := readLog(r)
			if err != nil {
				return err
			}
			if info.Cluster != b.Cluster || info.From != p.From || info.To != p.To {
				return fmt.Errorf("it has entries %d to %d of cluster %s", info.From, info.To, info.Cluster)
			}
			if err := b.apply(entries, t); err != nil {
				return err
			}
			if got := b.state.View().Digest().String(); b.Index == p.To && info.Digest != "" && got != info.Digest {
				return fmt.Errorf("behind it the state has the digest %s, and in the cluster it had %s", got, info.Digest)
			}
			return nil
		})
		if err != nil {
			return err
		}
		if b.read = p.To; t.Index > 0 {
			b.read = min(p.To, t.Index)
		}
	}
	return nil
}

// apply applies entries as a Replica does, up to a target.
func (b *Backup) apply(entries []cluster.LogEntry, t store.Target) (err error) {
	var at uint64
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("applying entry %d: %v", at, v)
		}
	}()
	for _, l := range entries {
		if at = l.Index; at <= b.Index {
			continue
		}
		e, err := l.Decode()
		if err != nil {
			return err
		}
		if e == nil {
			continue
		}
		if t.Beyond(l.Index, moment(e.Time)) {
			return nil
		}
		if _, err := b.step(l.Index, e); err != nil {
			return err
		}
		b.Index, b.Made = l.Index, moment(e.Time)
	}
	return nil
}

func moment(t fsm.Millis) time.Time { return time.UnixMilli(int64(t)).UTC() }
