package backup

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// endedBytes is about the size of a part of ended executions in a backup: few objects for a large
// history, and no more memory than a node has to spare.
const endedBytes = 32 << 20

// lacking gives what no part in a place has, up to an index.
func lacking(have []store.Part, to uint64) (ranges []history.Range) {
	at := uint64(0)
	for _, p := range have { // in the order of their beginnings
		if p.From > at && at < to {
			ranges = append(ranges, history.Range{From: at, To: min(p.From, to)})
		}
		at = max(at, p.To)
	}
	if at < to {
		ranges = append(ranges, history.Range{From: at, To: to})
	}
	return ranges
}

// saveEnded puts ended executions into the dst, once each, before the full backup that needs them.
// What this node lacks itself is left to a later one.
func (a *Uploader) saveEnded(ctx context.Context, lacks []history.Range) (saved []store.Part, err error) {
	for _, r := range lacks {
		for !r.Empty() {
			p, err := a.parts.Archive.Store().Export(r, endedBytes)
			if err != nil {
				return saved, err
			}
			if p.Range.Empty() {
				break
			}
			o := store.Part{History: true, From: p.Range.From, To: p.Range.To}
			o.Name, o.Size = a.line.HistoryName(o.From, o.To), int64(len(p.Data))
			if err := a.dst.Put(ctx, o.Name, bytes.NewReader(p.Data)); err != nil {
				return saved, err
			}
			saved, r.From = append(saved, o), p.Range.To
		}
	}
	return saved, nil
}

// Write writes an uncompressed backup of v, with the archived executions from h.
func Write(w io.Writer, info Info, v fsm.View, h *history.Store) error {
	if holes := h.Holes(v.LastLeft()); len(holes) > 0 {
		return fmt.Errorf("this node cannot write a whole backup yet: %w", &history.HoleError{Missing: holes[0]})
	}
	if err := writeState(w, info, v); err != nil {
		return err
	}
	return appendEnded(w, h, v.LastLeft())
}

// appendEnded writes what a store has up to an index: parts, each behind its length.
func appendEnded(w io.Writer, s *history.Store, to uint64) error {
	for r := (history.Range{To: to}); !r.Empty(); {
		p, err := s.Export(r, endedBytes)
		if err != nil || p.Range.Empty() {
			return err
		}
		if _, err := w.Write(binary.AppendUvarint(nil, uint64(len(p.Data)))); err != nil {
			return err
		}
		if _, err := w.Write(p.Data); err != nil {
			return err
		}
		r.From = p.Range.To
	}
	return nil
}

// keep opens the history of a backup, once there is something for it, in a file that is gone with the
// process.
func (b *Backup) keep() (err error) {
	if b.history != nil {
		return nil
	}
	if b.history, err = history.Open(history.Options{}); err == nil {
		err = b.history.Skip(b.left)
	}
	return err
}

// Close lets go of what the backup has on the disk.
func (b *Backup) Close() error {
	if b.history == nil {
		return nil
	}
	return b.history.Close()
}

// readEnded reads the parts behind a backup.
func (b *Backup) readEnded(r *bufio.Reader) error {
	for {
		n, err := binary.ReadUvarint(r)
		if errors.Is(err, io.EOF) {
			return nil
		}
		var data bytes.Buffer
		if err == nil {
			_, err = io.CopyN(&data, r, int64(min(n, maxPartBytes)))
		}
		var p history.Part
		if err == nil {
			p, err = history.ReadPart(data.Bytes())
		}
		if err == nil {
			if err = b.keep(); err == nil {
				err = b.history.Import(p)
			}
		}
		if err != nil {
			return err
		}
	}
}

// gather reads the parts of a dst. What is damaged or missing is told, and is missing in the cluster
// that begins with the backup.
func (b *Backup) gather(ctx context.Context, dst store.Store, parts []store.Part, tell func(error)) error {
	if b.left == 0 {
		return nil
	}
	if err := b.keep(); err != nil {
		return err
	}
	for _, p := range parts {
		if p.From >= b.left {
			continue
		}
		part, err := fetchEnded(ctx, dst, p)
		if errors.As(err, new(*damagedPart)) {
			tell(err)
			continue
		}
		if errors.Is(err, fs.ErrNotExist) {
			continue // it has expired
		}
		if err == nil {
			err = b.history.Import(part)
		}
		if err != nil {
			return err
		}
	}
	for _, hole := range b.history.Holes(b.left) {
		tell(fmt.Errorf("%s: %w", dst, &history.HoleError{Missing: hole}))
	}
	return nil
}

func fetchEnded(ctx context.Context, dst store.Store, p store.Part) (part history.Part, err error) {
	err = fetch(ctx, dst, p, func(r io.Reader) error {
		data, err := io.ReadAll(io.LimitReader(r, maxPartBytes))
		if err == nil {
			part, err = history.ReadPart(data)
		}
		return err
	})
	return part, err
}

// step applies an entry, and keeps what leaves State with it.
func (b *Backup) step(index uint64, e *fsm.Entry) (*fsm.Applied, error) {
	applied := b.state.Apply(index, e)
	if len(applied.Left)+len(applied.Back) == 0 {
		return applied, nil
	}
	if err := b.keep(); err != nil {
		return nil, err
	}
	return applied, archive.Replay(b.history, index, applied)
}

// plantEnded writes the history into the folder of a node that is to begin with the backup.
func (b *Backup) plantEnded(dir string) (err error) {
	if b.history == nil {
		return nil
	}
	s, err := history.Open(history.Options{Dir: cluster.HistoryDir(dir)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return copyEnded(s, b.history, b.history.Through())
}

// copyEnded has an empty store go on behind an index, with what another has up to there.
func copyEnded(s, from *history.Store, to uint64) error {
	if err := s.Skip(to); err != nil {
		return err
	}
	for r := (history.Range{To: to}); !r.Empty(); {
		p, err := from.Export(r, endedBytes)
		if err != nil || p.Range.Empty() {
			return err
		}
		if err := s.Import(p); err != nil {
			return err
		}
		r.From = p.Range.To
	}
	return nil
}

// copyFolder takes over the history of a node that is stopped, which stays as it is.
func (b *Backup) copyFolder(dir string, log *slog.Logger) (err error) {
	b.left = b.state.View().LastLeft()
	if _, missing := os.Stat(dir); missing != nil || b.left == 0 {
		return nil
	}
	s, err := history.Open(history.Options{Dir: dir, Log: log, ReadOnly: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := b.keep(); err != nil {
		return err
	}
	return copyEnded(b.history, s, b.left)
}
