package spill

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"weak"

	"github.com/zeebo/xxh3"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm"
)

// blob is a spilled byte slice. Only State and its Views keep it reachable.
type blob struct {
	store *Store
	held  atomic.Pointer[[]byte] // the data while it is not in a segment
	used  atomic.Uint64          // the latest Mark when the blob was last read or created
	// cached serves repeated reads until the next garbage collection.
	cached atomic.Pointer[weak.Pointer[[]byte]]

	// These fields do not change after the first successful write.
	extent *extent
	sum    uint64       // of the stored form
	key    *datakey.Key // nil if the data is not encrypted
	id     int64        // authenticated with the data, so that blobs cannot be swapped
}

// extent is the location of a blob. It outlives the blob, whose cleanup releases it.
type extent struct {
	blob weak.Pointer[blob]
	size int64
	// Store.mu guards these. segment is nil after the release.
	segment *segment
	offset  int64
}

func (b *blob) write() (err error) {
	defer b.store.lockSegments()()
	s, data := b.store, *b.held.Load()
	if b.key, err = s.keys.Current(); err != nil {
		return err
	}
	if b.key != nil {
		b.id = s.last.Add(1)
		data = b.key.Encrypt(nil, data, fmt.Append(nil, b.id))
	}
	b.extent, b.sum = &extent{blob: weak.Make(b), size: int64(len(data))}, xxh3.Hash(data)
	if err := s.append(b.extent, data, false); err != nil {
		return err
	}
	runtime.AddCleanup(b, s.release, b.extent)
	b.held.Store(nil)
	return nil
}

func (b *blob) read() []byte {
	b.used.Store(b.store.marks.Load())
	have := b.held.Load()
	if w := b.cached.Load(); w != nil {
		have = w.Value()
	}
	if have != nil {
		return *have
	}
	data, err := b.load()
	if err != nil {
		panic(fsm.Lost{Err: err})
	}
	w := weak.Make(&data)
	b.cached.Store(&w)
	return data
}

// load returns the plaintext. It takes no lock, and tries again if a compaction or an erasure has moved the data.
func (b *blob) load() (data []byte, err error) {
	err = b.store.guard.Do(guard.OpBlob, func() (err error) {
		for {
			g, offset := b.store.locate(b.extent)
			if g == nil {
				data = *b.held.Load()
				return nil
			}
			if data, err = b.readStored(g, offset); err == nil && b.key != nil {
				data, err = b.key.Decrypt(nil, data, fmt.Append(nil, b.id))
			}
			if now, _ := b.store.locate(b.extent); err == nil || now == g {
				return err
			}
		}
	})
	runtime.KeepAlive(b) // Its cleanup would release the extent.
	return data, err
}

// readStored reads and verifies the stored form.
func (b *blob) readStored(g *segment, offset int64) ([]byte, error) {
	data := make([]byte, b.extent.size)
	f, err := b.store.fs.Open(g.name, os.O_RDONLY, 0)
	if err == nil {
		defer f.Close()
		_, err = f.ReadAt(data, offset)
	}
	if err == nil && xxh3.Hash(data) != b.sum {
		err = errors.New("its checksum does not match")
	}
	if err != nil {
		return nil, fmt.Errorf("read %s, which the next start recreates: %w", g.name, err)
	}
	return data, nil
}

// moveFrom copies the blob to the active segment, unless it has already left g.
func (b *blob) moveFrom(g *segment) error {
	defer runtime.KeepAlive(b)
	in, offset := b.store.locate(b.extent)
	if in != g {
		return nil
	}
	var stored []byte
	if err := b.store.guard.Do(guard.OpBlob, func() (err error) {
		stored, err = b.readStored(g, offset)
		return err
	}); err != nil {
		return err
	}
	defer b.store.lockSegments()()
	return b.store.append(b.extent, stored, true)
}

// unspill moves the data back into memory, and releases its extent.
func (b *blob) unspill() error {
	data, err := b.load()
	if err == nil {
		b.held.Store(&data)
		b.store.release(b.extent)
	}
	return err
}
