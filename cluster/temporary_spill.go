package cluster

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/spill"
	"github.com/pawlhq/pawl/fsm"
)

// unspilledBytes is the amount of data that a TemporarySpill keeps in memory, so that a small State needs no files.
const unspilledBytes = 8 << 20

// TemporarySpill holds the idle data of a State outside a node, such as that of a backup, in encrypted temporary
// files. Data that cannot be written stays in memory. The zero value is ready to use, and must be closed.
type TemporarySpill struct {
	received atomic.Int64
	opened   sync.Once
	dir      string
	store    *spill.Store // nil until it is needed, and if it cannot be opened

	debt int // applied bytes since the last packing step
}

// Spill is an fsm.Spill. It is safe for concurrent use.
func (t *TemporarySpill) Spill(data []byte) func() []byte {
	if t.received.Add(int64(len(data))) > unspilledBytes {
		if t.opened.Do(t.open); t.store != nil {
			return t.store.Now(data)
		}
	}
	return func() []byte { return data }
}

func (t *TemporarySpill) open() {
	var err error
	if t.dir, err = os.MkdirTemp("", "pawl-spill-"); err == nil {
		t.store, err = spill.Open(disk.Path(t.dir), true, guard.New(guard.Options{}), slog.Default())
	}
	if err != nil {
		slog.Warn("cannot create spill files, so all data stays in memory; set TMPDIR", "err", err)
	}
}

// Applied spills in proportion to the size of an applied entry while memory is low, as Replica.assistSpill does.
func (t *TemporarySpill) Applied(s fsm.Machine, entryBytes int) {
	t.debt += entryBytes
	steps := t.debt / assistBytes
	if t.debt %= assistBytes; steps == 0 || !heapExceedsSpillShare() {
		return
	}
	step := fsm.PackStep{Now: time.Now().UnixMilli(), Most: packStep, Spill: t.Spill, Urgent: true}
	for steps > 0 && s.Pack(step) {
		steps--
	}
	if t.store != nil {
		_ = t.store.Compact(context.Background()) // After an error, the data stays readable.
	}
}

// Close deletes the files. The payloads and idle records of the State must not be read afterwards.
func (t *TemporarySpill) Close() error { return os.RemoveAll(t.dir) }
