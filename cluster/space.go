package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/snap"
	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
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
	add(r.Memory, fmt.Sprintf("%s of memory are in use and the limit is %s: add workers or terminate executions to reduce the backlog, or raise the limit", size(r.Heap), size(r.Limit)))
	if r.memoryIsExhausted() {
		out = append(out, "no task is dispatched until memory is freed: find growing executions with `pawl execution list --status running`, and stop them with `pawl execution terminate ID`")
	}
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

// Space monitors the disk space and memory of this node, logs warnings, and reports shortages to admission control.
type Space struct {
	cfg     Config
	members *Members
	logs    *wal.Log
	snaps   *snap.Store
	log     *slog.Logger

	own   atomic.Pointer[Room]
	holds atomic.Int64 // the commands of hold that have no result yet
}

// Room is what this node has left.
func (s *Space) Room() Room {
	if r := s.own.Load(); r != nil {
		return *r
	}
	return Room{}
}

// shortage returns nil while the cluster has enough disk space and memory.
func (s *Space) shortage() *shortage { return s.members.proposer.backpressure.shortage.Load() }

// Run monitors until ctx ends.
func (s *Space) Run(ctx context.Context) error {
	heap := cmp.Or[heapMeter](s.cfg.heap, runtimeHeap{})
	var collector sync.WaitGroup
	defer collector.Wait()
	collector.Go(func() { s.collect(ctx, heap) })
	var told, diskChecked time.Time
	for {
		before := s.Room()
		r, diskDue := before.withMemory(heap.measure()), time.Since(diskChecked) >= spaceLook
		if diskDue {
			r, diskChecked = s.withDisk(r), time.Now()
		}
		s.own.Store(&r)
		s.members.proposer.backpressure.set(s.findShortage(r))
		exhaustionChanged := r.memoryIsExhausted() != before.memoryIsExhausted()
		if exhaustionChanged || r.Memory != before.Memory || r.memoryIsCritical() != before.memoryIsCritical() {
			syncx.Notify(s.members.asked) // The other nodes must not wait for the next periodic health report.
		}
		if l := r.Level(); exhaustionChanged || l != before.Level() || l != Ample && time.Since(told) > spaceAgain {
			s.tell(l, r)
			told = time.Now()
		}
		if diskDue {
			s.hold()
		}
		if diskDue && r.Level() == Ample {
			s.reserve()
		}
		pause := memoryCheckEvery
		if r.Limit == 0 {
			pause = spaceLook
		}
		if !syncx.Sleep(ctx, pause) {
			return nil
		}
	}
}

// collect forces garbage collections while memory is full. A node that refuses work allocates little, so it would
// otherwise not notice for minutes that memory was freed.
func (s *Space) collect(ctx context.Context, heap heapMeter) {
	for pause := spaceLook; syncx.Sleep(ctx, pause); {
		began := time.Now()
		if s.Room().Memory == Full {
			s.members.replica.View() // replaces the cached View, which may reference deleted rows
			heap.collect()
		}
		pause = max(spaceLook, collectPause*time.Since(began))
	}
}

// hold has schedules wait for room where nothing new is begun, and go on when there is some:
// State itself starts what they start. Only the node that leads says so.
func (s *Space) hold() {
	m, full := s.members, s.shortage() != nil
	if m.lead.openIn.Load() == 0 || !m.replica.since(fsm.Version2) {
		return
	}
	var commands []*fsm.Command
	for v := range m.replica.View().EachNamespace() {
		if v.SchedulesFull() != full {
			commands = append(commands, fsm.NewCommand(v.Namespace(), &fsm.HoldSchedules{Hold: full, Full: true}))
		}
	}
	if len(commands) == 0 || !s.holds.CompareAndSwap(0, int64(len(commands))) {
		return
	}
	for _, c := range commands {
		m.proposer.ProposeAsync(c, func(fsm.Outcome, error) { s.holds.Add(-1) }) // After an error, the next check tries again.
	}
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

// withDisk returns before with a new measurement of the disk.
func (s *Space) withDisk(before Room) Room {
	r := Room{Memory: before.Memory, Heap: before.Heap, Limit: before.Limit}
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

// findShortage returns nil if a majority of the voters have disk space, and every reachable voter has memory.
// A cluster can do without a node whose disk is full. All nodes hold the same State, however, so when one runs out
// of memory, the others are about to.
func (s *Space) findShortage(own Room) *shortage {
	voters := s.members.voters()
	found := shortage{free: math.MaxUint64}
	var warnings []string
	fullDisks, memory := 0, false
	for _, id := range voters {
		r, alive := own, true
		if id != s.members.self {
			r, alive = s.members.room(id)
		}
		if r.Disk == Full {
			fullDisks++
		}
		if alive && r.Memory == Full {
			memory, found.free = true, min(found.free, r.freeMemory())
			found.critical = found.critical || r.memoryIsCritical()
			found.exhausted = found.exhausted || r.memoryIsExhausted()
		}
		if r.Level() == Full {
			warnings = append(warnings, fmt.Sprintf("node %s (%s): %s", id, s.members.clientAddr(id), strings.Join(r.Warnings(), "; ")))
		}
	}
	if found.disk = fullDisks > 0 && len(voters)-fullDisks <= len(voters)/2; found.disk {
		found.free = 0
	} else if !memory {
		return nil
	}
	found.reason = "not enough disk space or memory for new executions or data; running executions continue: " + strings.Join(warnings, "; ")
	return &found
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
