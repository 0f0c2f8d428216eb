package history

import (
	"cmp"
	"context"
	"sync"

	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// A block is large enough to compress well with little overhead per execution, and small enough to read for a
	// single execution. A block of many small executions reaches the count limit first.
	blockBytes      = 256 << 10
	blockExecutions = 256
	// waitingMost and waitingBytes bound the unwritten executions to a few seconds of a busy node's output. A
	// single execution may exceed waitingBytes without blocking the log.
	waitingMost  = 4_096
	waitingBytes = 8 << 20
)

// Archived is an execution that an entry archived. Keep encodes it, and is called once, on any goroutine.
type Archived struct {
	Exec types.ExecID
	Size int // lower bound of the encoded size, in bytes
	Keep func() *types.Kept
}

// item is an execution in memory.
type item struct {
	exec types.ExecID
	left uint64
	size int // accounted bytes; an estimate until the item is encoded
	in   *batch
	once sync.Once
	keep func() *types.Kept
	kept record
}

// get returns the stored form of the execution, and encodes it on first use.
func (i *item) get() *record {
	i.once.Do(func() {
		i.kept = recordOf(i.keep())
		i.kept.Exec, i.kept.Left = i.exec, i.left
		i.keep = nil
	})
	return &i.kept
}

// batch is a block that is still in memory and may be partly on disk. Only the last batch accepts more items.
// Only the writer changes file, saved and stored.
type batch struct {
	span       Range
	items      []*item
	tombstones []tombstone
	bytes      int // of the items

	file   *file
	saved  uint64 // the batch is on disk up to this index
	stored stored
}

// stored describes the part of a batch that is on disk.
type stored struct {
	head              *head
	items, tombstones int
	bytes, disk       int
}

func (s *Store) full(b *batch) bool { return b.bytes >= blockBytes || len(b.items) >= s.blockMost }

// Through returns the index up to which the store is complete, except for its holes.
func (s *Store) Through() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last().span.To
}

func (s *Store) last() *batch { return s.batches[len(s.batches)-1] }

// Add records the executions that an entry archived, and tombstones for those that it restored or deleted.
// Calls must be in log order. Entries that the store already has are ignored, because a restart replays the
// log. Readers see the changes at once. Add never blocks: see Room. An error is a disk error, and must stop
// the node.
func (s *Store) Add(index uint64, left []Archived, tombstones []types.ExecID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.last()
	if s.failed != nil || index <= b.span.To {
		return s.failed
	}
	if s.full(b) {
		b = s.begin(b.span.To)
	}
	b.span.To = index
	for _, id := range tombstones {
		s.addTombstone(tombstone{id, index})
		b.tombstones = append(b.tombstones, tombstone{id, index})
	}
	for _, l := range left {
		i := &item{exec: l.Exec, left: index, size: l.Size, in: b, keep: l.Keep}
		b.items = append(b.items, i)
		s.raw = append(s.raw, i)
		b.bytes += l.Size
		s.unsaved += l.Size
	}
	s.waiting += len(left)
	if len(left)+len(tombstones) > 0 {
		s.wakeWriter()
	}
	return nil
}

// StartBlock ends the current block before the entry at an index is added. With one block boundary for each
// segment of the manifest, Check reads no block.
func (s *Store) StartBlock(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.last(); index > b.span.To && len(b.items) > 0 {
		s.begin(b.span.To)
	}
}

// seal waits until all executions added before the call are in blocks that the writer no longer changes.
func (s *Store) seal() error {
	s.mu.Lock()
	through := s.last().span.To
	if !s.last().span.Empty() {
		s.begin(through)
	}
	s.sealing = max(s.sealing, through)
	s.wakeWriter()
	s.mu.Unlock()
	return s.until(context.Background(), func() bool { return s.batches[0].span.From >= through })
}

// begin starts the next block. The caller holds mu.
func (s *Store) begin(from uint64) *batch {
	b := &batch{span: Range{from, from}, saved: from}
	s.batches = append(s.batches, b)
	return b
}

// Skip records that a snapshot from another node replaced State. The range from the last added entry up to the
// given index becomes a hole.
func (s *Store) Skip(to uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil || to <= s.last().span.To {
		return s.failed
	}
	s.begin(to)
	s.generation++
	s.updateHoles()
	s.wakeWriter()
	return nil
}

// Room waits until the store has capacity for more executions. The goroutine that applies the log calls it before
// each batch of entries, without holding locks that readers need. A slow disk therefore delays the log but not the
// readers. An error is a disk error, and must stop the node.
func (s *Store) Room() error {
	return s.until(context.Background(), s.hasRoom)
}

// hasRoom reports whether the unwritten executions are within their limits. The caller holds mu.
func (s *Store) hasRoom() bool {
	return s.waiting < waitingMost && (s.unsaved < waitingBytes || s.unsaved-s.largest() < waitingBytes)
}

// largest returns the size of the largest unwritten execution. The caller holds mu.
func (s *Store) largest() (size int) {
	for _, b := range s.batches {
		for _, i := range b.items[b.stored.items:] {
			size = max(size, i.size)
		}
	}
	return size
}

// Sync waits until all entries up to an index are on disk. Entries up to that index that were not added count as
// empty, and must not be added later.
func (s *Store) Sync(ctx context.Context, index uint64) error {
	s.mu.Lock()
	if b := s.last(); index > b.span.To {
		b.span.To = index
	}
	s.asked = max(s.asked, index)
	s.wakeWriter()
	s.mu.Unlock()
	return s.until(ctx, func() bool { return s.synced() >= index })
}

// synced returns the index up to which all batches are on disk.
func (s *Store) synced() uint64 {
	for _, b := range s.batches {
		if b.saved < b.span.To {
			return b.saved
		}
	}
	return s.last().span.To
}

// until waits for the writer to make a condition true. It evaluates the condition under mu.
func (s *Store) until(ctx context.Context, so func() bool) error {
	for {
		s.mu.Lock()
		ok, err, wrote := so(), s.failed, s.wrote
		s.mu.Unlock()
		if err != nil || ok {
			return err
		}
		select {
		case <-wrote:
		case <-s.ended:
			s.mu.Lock()
			defer s.mu.Unlock()
			if so() {
				return s.failed
			}
			return cmp.Or(s.failed, ErrClosed)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// wakeWriter wakes the writer.
func (s *Store) wakeWriter() {
	syncx.Notify(s.wake)
}
