package backup

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// A backup file is a gzip stream of one line of JSON (Info), State in the format of a snapshot, and
// history parts (history.Part.WriteFrames). The full backups of an Uploader have no history parts.
// An encrypted file wraps this format; see Encryptor.
const (
	fileFormat = 1
	// maxInfoBytes bounds the first line of a file that may not be a backup.
	maxInfoBytes = 4 << 10
	// maxPartBytes bounds a part of the log when it is read, against corrupt lengths.
	maxPartBytes = 256 << 20
)

// Info is the first line of a backup file.
type Info struct {
	Format  int       `json:"pawl_backup"`
	Cluster string    `json:"cluster"`
	Made    time.Time `json:"made"`
	Version string    `json:"version"` // of the binary that wrote the backup
	Index   uint64    `json:"index"`   // of the last entry that the backup includes
}

// Write writes an uncompressed backup of v, with the executions of h that are neither deleted nor
// expired. If h is incomplete, the error wraps an *IncompleteError. The stream is the input of Save, which
// encrypts it with e unless that is nil.
func Write(w io.Writer, info Info, e *Encryptor, v fsm.View, h *history.Store) error {
	defer h.Hold(fullTimeout)()
	manifest := v.Manifest()
	if err := incomplete(findMissing(h, manifest)); err != nil {
		return fmt.Errorf("this node cannot write a complete backup: %w; \"pawl cluster members\" shows whether they are being copied", err)
	}
	if err := write(w, firstLine{info, e}, v, h); err != nil {
		return err
	}
	if err := incomplete(findMissing(h, manifest)); err != nil { // a block was damaged or erased
		return fmt.Errorf("this node could not finish the backup: %w", err)
	}
	return nil
}

// write leaves the history out if h is nil.
func write(w io.Writer, info firstLine, v fsm.View, h *history.Store) error {
	info.Format, info.Index = fileFormat, v.Index()
	if err := json.NewEncoder(w).Encode(info); err != nil {
		return err
	}
	if err := cluster.WriteState(w, v); err != nil || h == nil {
		return err
	}
	return exportLive(h, history.Range{To: v.LastLeft()}, v, func(p history.Part) error { return p.WriteFrames(w) })
}

// Read loads a backup file. A corrupt or truncated file is an error. An incomplete history is not:
// see Backup.Missing.
func Read(r io.Reader, keys Keys) (*Backup, error) {
	plaintext, encrypted, err := keys.decrypt(r)
	if err != nil {
		return nil, err
	}
	b, err := readFile(plaintext)
	if err != nil {
		return nil, err
	}
	b.Encrypted = encrypted
	if err := b.checkHistory(); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

func readFile(compressed io.Reader) (*Backup, error) {
	z, err := gzip.NewReader(compressed)
	if errors.Is(err, gzip.ErrHeader) || errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("this is not a backup: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("the backup is damaged: %w", err)
	}
	r := bufio.NewReaderSize(z, cluster.StateBuffer)
	line, err := r.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("the backup is damaged: %w", err)
	}
	var info Info
	if len(line) > maxInfoBytes || json.Unmarshal(line, &info) != nil || info.Format == 0 {
		return nil, errors.New("this is not a backup")
	}
	if info.Format > fileFormat {
		return nil, fmt.Errorf("the backup has format %d, and this binary supports up to %d: use a newer version", info.Format, fileFormat)
	}
	spill := new(cluster.TemporarySpill)
	state, err := cluster.ReadState(r, spill.Spill)
	if err != nil {
		err = errors.Join(err, spill.Close())
	}
	if errors.Is(err, fsm.ErrVersion) {
		return nil, fmt.Errorf("the backup needs a newer version of Pawl: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("the backup is damaged: %w", err)
	}
	b, err := newBackup(info, state, spill)
	if err != nil {
		return nil, local(err)
	}
	if err := b.readHistory(r); err != nil { // reading to the end also checks the gzip checksum
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

func (b *Backup) readHistory(r *bufio.Reader) error {
	for {
		_, err := r.Peek(1)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = history.ReadFrames(r, func(p history.Part) error { return local(b.history.Import(p)) })
		}
		if errors.As(err, new(*localError)) {
			return err
		}
		if err != nil {
			return fmt.Errorf("the backup is damaged: %w", err)
		}
	}
}

// Upload adds a backup file to the timeline of its cluster. b is the result of SaveVerified for the file.
func Upload(ctx context.Context, dst store.Store, b *Backup, file io.Reader) error {
	v := b.state.View()
	timeline := store.Timeline{Cluster: b.Cluster, Incarnation: v.Incarnation()}
	return dst.Put(ctx, store.EncryptedName(timeline.NewPart(0, b.Index, toTime(v.Time())).Name, b.encryption), file)
}

// CreateFile creates or replaces a file with the output of write, atomically and durably.
func CreateFile(name string, write func(io.Writer) error) error {
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory: name a file", name)
	}
	return store.WriteFile(disk.Path(filepath.Dir(name)), filepath.Base(name), write)
}
