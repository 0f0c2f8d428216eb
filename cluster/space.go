package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/snap"
	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/fsm"
)

const (
	// spaceLook is how often the room of a node is looked at: at full speed the log grows by
	// some megabytes in that time.
	spaceLook = time.Second
	// spaceAgain is how often a lack of room is told again.
	spaceAgain = 10 * time.Minute
	// tightDisk is the room below which a warning is due on any disk, unless it is a small
	// one: some quarter of an hour of log at full speed.
	tightDisk = 4 << 30
	// tightHeap and fullHeap are parts of the memory limit that may be live. Beyond the
	// second, collecting garbage takes half of the processors and may not keep up.
	tightHeap, fullHeap = 0.80, 0.95

	// reserveFile holds room for a node that filled its disk, so that it can start again,
	// finish what runs and delete what is not needed.
	reserveFile       = "reserve"
	reserveSize int64 = 8 << 20
	// leastFree is what has to be free for a start: a small log file and some for the rest.
	leastFree = 4 << 20
)

// Level says how much room a node has left, on its disk and in its memory.
type Level uint8

// The levels.
const (
	Ample Level = iota
	Tight       // a person should make room
	Full        // nothing new should be begun, so that what runs can be finished
)

// Room is what one node has left.
type Room struct {
	Disk, Memory Level
	Free, Total  uint64 // bytes of the file system with the data folder
	Need         uint64 // of Free: with less, nothing new is begun
	Heap, Limit  uint64 // bytes that are live, and that the heap may take; Limit is 0 without one
}

// Level is the worse one.
func (r Room) Level() Level { return max(r.Disk, r.Memory) }

// Warnings says what a person should do, empty when there is room.
func (r Room) Warnings() []string {
	var out []string
	add := func(l Level, what string) {
		switch l {
		case Tight:
			out = append(out, what)
		case Full:
			out = append(out, what+"; this node rejects new executions and finishes running ones")
		}
	}
	add(r.Disk, fmt.Sprintf("the disk has %s free of %s, and new executions are rejected below %s", size(r.Free), size(r.Total), size(r.Need)))
	add(r.Memory, fmt.Sprintf("%s of memory are in use and the limit is %s: delete finished executions, or raise the limit", size(r.Heap), size(r.Limit)))
	return out
}

// size writes bytes for people.
func size(n uint64) string {
	switch {
	case n >= 10<<30:
		return fmt.Sprintf("%d GiB", n>>30)
	case n >= 1<<30:
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	}
	return fmt.Sprintf("%d MiB", n>>20)
}

// Space watches the room of this node, tells people, and keeps new work out when the nodes
// that have room are no majority any more.
type Space struct {
	cfg     Config
	members *Members
	logs    *wal.Log
	snaps   *snap.Store
	log     *slog.Logger

	own    atomic.Pointer[Room]
	closed atomic.Pointer[fsm.Rejection]
	holds  atomic.Bool // that schedules wait for room, or no longer, is proposed
}

// Room is what this node has left.
func (s *Space) Room() Room {
	if r := s.own.Load(); r != nil {
		return *r
	}
	return Room{}
}

// Refuses gives the answer to a command that begins new work, nil while there is room.
func (s *Space) Refuses(c *fsm.Command) error {
	if why := s.closed.Load(); why != nil && fsm.GrowthOf(c.Body) == fsm.StartsWork {
		return why
	}
	return nil
}

// Run looks until ctx ends.
func (s *Space) Run(ctx context.Context) error {
	tick := time.NewTicker(spaceLook)
	defer tick.Stop()
	var told time.Time
	var last Level
	for {
		r := s.look()
		s.own.Store(&r)
		s.closed.Store(s.judge(r))
		s.hold()
		if l := r.Level(); l != last || l != Ample && time.Since(told) > spaceAgain {
			s.tell(l, r)
			last, told = l, time.Now()
		}
		if r.Level() == Ample {
			s.reserve()
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// hold has schedules wait for room where nothing new is begun, and go on when there is some:
// State itself starts what they start. Only the node that leads says so.
func (s *Space) hold() {
	m, full := s.members, s.closed.Load() != nil
	if m.lead.openIn.Load() == 0 || !m.replica.since(fsm.Version2) || m.replica.View().SchedulesFull() == full || !s.holds.CompareAndSwap(false, true) {
		return
	}
	m.proposer.ProposeAsync(&fsm.Command{Body: &fsm.HoldSchedules{Hold: full, Full: true}}, func(fsm.Outcome, error) {
		s.holds.Store(false) // on an error the next look tries again
	})
}

func (s *Space) tell(l Level, r Room) {
	switch l {
	case Ample:
		s.log.Info("disk space and memory are sufficient again", "disk free", size(r.Free))
	case Tight:
		s.log.Warn("disk space or memory is low", "what", strings.Join(r.Warnings(), "; "))
	case Full:
		s.log.Error("out of disk space or memory: rejecting new executions", "what", strings.Join(r.Warnings(), "; "))
	}
}

// look measures.
func (s *Space) look() Room {
	var r Room
	before := s.Room()
	if sp, err := s.cfg.FS.Space(); err == nil {
		r.Free, r.Total = sp.Free, sp.Total
		r.Need = s.need(r.Total)
		disk := level(r.Free, r.Need, max(4*r.Need, min(r.Total/10, tightDisk)), before.Disk)
		// The log has files of its own, made ahead: as long as those last, little has to be free.
		file := uint64(cmp.Or(s.cfg.WALSegment, defaultSegment))
		ready, least := uint64(max(0, s.logs.Stats().Ready)), min(file, r.Total/4)
		r.Disk = max(disk, level(r.Free+ready, least, min(4*file, r.Total/2), before.Disk))
		r.Need = max(r.Need, least-min(least, ready))
	}
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64 {
		r.Limit, r.Heap = uint64(limit), liveHeap()
		room := r.Limit - min(r.Limit, r.Heap)
		part := func(p float64) uint64 { return uint64((1 - p) * float64(limit)) }
		r.Memory = level(room, part(fullHeap), part(tightHeap), before.Memory)
	}
	return r
}

// need is what has to be free for running work: room for a snapshot, after which the log
// before it goes, and a little for the rest. On a small disk it is a part of that.
func (s *Space) need(total uint64) uint64 {
	n := uint64(2 * reserveSize)
	if list, err := s.snaps.List(); err == nil && len(list) > 0 {
		n += uint64(list[0].Size) * 5 / 4
	}
	return min(n, total/8)
}

// level compares what is left with two bounds. It gets better only a little above them.
func level(left, full, tight uint64, before Level) Level {
	if before == Full {
		full += full / 4
	}
	if before >= Tight {
		tight += tight / 8
	}
	switch {
	case left < full:
		return Full
	case left < tight:
		return Tight
	}
	return Ample
}

// liveHeap is what the last collection of garbage left.
func liveHeap() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return 0
	}
	return sample[0].Value.Uint64()
}

// judge says why nothing new is begun, nil while a majority has room: one full disk must not
// stop a cluster that does without its node.
func (s *Space) judge(own Room) *fsm.Rejection {
	voters := s.members.voters()
	var full []string
	for _, id := range voters {
		r := own
		if id != s.members.self {
			r = s.members.room(id)
		}
		if r.Level() == Full {
			full = append(full, fmt.Sprintf("node %s (%s): %s", id, s.members.clientAddr(id), strings.Join(r.Warnings(), "; ")))
		}
	}
	if len(full) == 0 || len(voters)-len(full) >= len(voters)/2+1 {
		return nil
	}
	return &fsm.Rejection{Code: fsm.Exhausted, Message: "not enough disk space or memory for new executions; running executions continue: " + strings.Join(full, "; ")}
}

// reserve makes the file that a start on a full disk takes away.
func (s *Space) reserve() {
	if s.cfg.Dir == "" {
		return
	}
	f, err := s.cfg.FS.Open(reserveFile, os.O_RDWR, disk.FilePerm)
	if errors.Is(err, os.ErrNotExist) {
		f, err = s.cfg.FS.Open(reserveFile, os.O_RDWR|os.O_CREATE, disk.FilePerm)
	}
	if err != nil {
		return
	}
	defer f.Close()
	if n, err := f.Size(); err == nil && n < reserveSize {
		if err := f.Zero(n, reserveSize); err != nil {
			s.log.Debug("failed to reserve disk space", "err", err)
		}
	}
}

// makeRoom lets a node start whose disk is full: its reserve goes.
func makeRoom(cfg Config, log *slog.Logger) {
	sp, err := cfg.FS.Space()
	if err != nil || sp.Free >= uint64(reserveSize) {
		return
	}
	if err := cfg.FS.Remove(reserveFile); err == nil {
		log.Warn("the disk is full: released the reserved space to start the node", "free", size(sp.Free), "reserve", size(uint64(reserveSize)))
	}
}

// fitDisk keeps the log in proportion to a small disk: on others it is far below these parts.
func (c Config) fitDisk() Config {
	sp, err := c.FS.Space()
	if err != nil || sp.Total == 0 {
		return c
	}
	part := int64(min(sp.Total/8, math.MaxInt64))
	c.WALKeep, c.SnapshotMin, c.SnapshotMax = min(c.WALKeep, part), min(c.SnapshotMin, part), min(c.SnapshotMax, part)
	return c
}

// roomForStart says what a person can do about a full disk.
var roomForStart = "the disk with the data directory is full; at least " + size(leastFree) + " must be free to start the node"

// fullError says of a start that failed for want of room how much that is.
type fullError struct{ err error }

func (e *fullError) Error() string {
	return e.err.Error() + "; " + roomForStart
}

func (e *fullError) Unwrap() error { return e.err }
