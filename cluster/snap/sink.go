package snap

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	"github.com/zeebo/xxh3"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
)

// syncStep bounds what one sync of a snapshot flushes: a log sync that comes
// meanwhile waits for that much at most.
const syncStep = 2 << 20

// Sink is a snapshot that is being written. It has one user at a time.
type Sink struct {
	store  *Store
	header header
	key    *datakey.Key // nil if the file is not encrypted
	temp   string
	file   disk.File
	start  time.Time

	begun    bool // the header is written
	at       int64
	unsynced int64
	sum      hash.Hash
	fastSum  xxh3.Hasher // for readBackSum
	chunks   uint32
	raw      uint64
	buf      []byte // of the stream, less than a chunk
	out      []byte // encoded
	err      error  // what ended the sink before Close
	done     bool   // closed or cancelled
}

var _ raft.SnapshotSink = (*Sink)(nil)

// Create begins a snapshot. Nothing of it can be seen until its sink is
// closed.
func (s *Store) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("create snapshot: version %d, want %d", version, raft.SnapshotVersionMax)
	}
	s.mu.Lock()
	h := header{
		cluster: s.opts.ClusterID, genesis: s.genesis, incarnation: s.incarnation, group: s.opts.Group,
		index: index, term: term, configIndex: configurationIndex, configuration: raft.EncodeConfiguration(configuration),
	}
	s.mu.Unlock()
	k := &Sink{
		store: s, header: h, start: s.opts.Now(), sum: sha256.New(),
		temp: tempPrefix + strconv.FormatUint(s.serial.Add(1), 16),
	}
	if err := s.addSink(k); err != nil {
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	err := s.do(func() (err error) {
		k.file, err = s.fsys.Open(s.path(k.temp), createNew, disk.FilePerm)
		return err
	})
	if err != nil {
		s.removeSink(k)
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	return k, nil
}

// ID names the snapshot once the sink is closed.
func (k *Sink) ID() string { return snapshotID(k.header.term, k.header.index) }

// Write takes a piece of the stream. It may sleep to keep the rate.
func (k *Sink) Write(p []byte) (int, error) {
	if k.done {
		return 0, errors.New("write snapshot: the sink is closed")
	}
	for n := 0; n < len(p); {
		part := p[n:min(len(p), n+maxChunk-len(k.buf))]
		k.buf = append(k.buf, part...)
		n += len(part)
		if len(k.buf) < maxChunk {
			break
		}
		if err := k.flush(); err != nil {
			return n, fmt.Errorf("write snapshot: %w", err)
		}
	}
	return len(p), nil
}

// flush writes the header if it is due, and what is buffered as one chunk.
func (k *Sink) flush() error {
	if k.err != nil {
		return k.err
	}
	k.out = k.out[:0]
	if !k.begun {
		k.begun = true
		k.header.version = k.store.opts.Version(k.buf)
		k.out = k.header.encode()
	}
	if len(k.buf) > 0 {
		k.out = k.header.appendChunk(k.out, k.chunks, k.buf, k.key)
		k.chunks++
		k.raw += uint64(len(k.buf))
		k.buf = k.buf[:0]
	}
	k.sum.Write(k.out)
	_, _ = k.fastSum.Write(k.out) // It cannot fail.
	if k.err = k.put(k.out); k.err == nil {
		k.pace()
	}
	return k.err
}

func (k *Sink) put(b []byte) error {
	return k.store.do(func() error {
		if _, err := k.file.WriteAt(b, k.at); err != nil {
			return err
		}
		k.at += int64(len(b))
		if k.unsynced += int64(len(b)); k.unsynced < syncStep {
			return nil
		}
		k.unsynced = 0
		return k.file.Sync()
	})
}

// pace sleeps while the sink is ahead of its rate.
func (k *Sink) pace() {
	rate := k.store.opts.BytesPerSecond
	if rate <= 0 {
		return
	}
	due := time.Duration(float64(k.at) / float64(rate) * float64(time.Second))
	if ahead := due - k.store.opts.Now().Sub(k.start); ahead > 0 {
		k.store.opts.Sleep(ahead)
	}
}

// Close makes the snapshot durable, reads it back, and puts it in place. If it
// fails, nothing of the snapshot can be seen. Closing again does nothing.
func (k *Sink) Close() error {
	if k.done {
		return nil
	}
	if err := k.finish(); err != nil {
		return fmt.Errorf("close snapshot: %w", errors.Join(err, k.Cancel()))
	}
	k.done = true
	defer k.store.removeSink(k)
	f := &file{term: k.header.term, index: k.header.index, size: k.at, key: k.header.key, state: good, meta: k.header.meta(int64(k.raw))}
	if err := k.store.publish(f); err != nil {
		return fmt.Errorf("remove old snapshots: %w", err)
	}
	return nil
}

func (k *Sink) finish() error {
	if len(k.buf) > 0 || !k.begun {
		if err := k.flush(); err != nil {
			return err
		}
	}
	if k.err != nil {
		return k.err
	}
	if err := k.put(encodeFooter(k.chunks, k.raw, k.sum.Sum(nil))); err != nil {
		return err
	}
	s := k.store
	if err := s.do(k.file.Sync); err != nil {
		return err
	}
	// What the disk has may not be what was meant: the log behind it is about
	// to be deleted. What memory has would tell of faults of this program only.
	if err := s.do(k.file.Evict); err != nil {
		return err
	}
	if _, _, err := s.verify(k.temp, &readBackSum{written: k.fastSum.Sum128(), sum: k.sum.Sum(nil)}); err != nil {
		return err
	}
	return s.do(func() error {
		if err := s.fsys.Rename(s.path(k.temp), s.path(k.ID()+suffix)); err != nil {
			return err
		}
		if err := s.fsys.SyncDir(s.opts.Dir); err != nil {
			return err
		}
		return k.file.Close()
	})
}

// Cancel gives the snapshot up and leaves nothing behind. After Close it does
// nothing.
func (k *Sink) Cancel() error {
	if k.done {
		return nil
	}
	k.done = true
	k.store.removeSink(k)
	err := k.store.do(func() error {
		return errors.Join(k.file.Close(), k.store.fsys.Remove(k.store.path(k.temp)))
	})
	if err != nil {
		return fmt.Errorf("cancel snapshot: %w", err)
	}
	return nil
}
