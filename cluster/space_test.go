package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

// narrow is a disk that says how much is free.
type narrow struct {
	disk.FS
	free atomic.Uint64
}

func (n *narrow) Space() (disk.Space, error) {
	return disk.Space{Free: n.free.Load(), Total: 1 << 30, FreeInodes: 1 << 20}, nil
}

// narrowed gives each node a disk with a gigabyte, of which nearly all is free.
func narrowed(disks *[]*narrow) tune {
	return func(_ int, n *node) {
		d := &narrow{FS: n.fs}
		d.free.Store(1000 << 20)
		n.cfg.FS = d
		*disks = append(*disks, d)
	}
}

var aStart = &fsm.Command{Body: &fsm.StartExecution{Name: "x"}}

func TestDiskThatFillsUpIsToldBeforeNewWorkIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var disks []*narrow
		c := newCluster(t, 1, narrowed(&disks))
		defer c.stopAll()
		n := c.leader()
		at := func(free uint64) Room {
			disks[0].free.Store(free)
			time.Sleep(2 * spaceLook)
			synctest.Wait() // View returns an older View while the check at this same instant takes a new one
			return n.p.Space.Room()
		}
		if r := at(900 << 20); r.Disk != Ample || len(r.Warnings()) > 0 || n.p.Space.shortage() != nil {
			t.Errorf("with room: got %+v", r)
		}
		if r := at(50 << 20); r.Disk != Tight || !strings.Contains(strings.Join(r.Warnings(), " "), "50 MiB free of 1.0 GiB") || n.p.Space.shortage() != nil {
			t.Errorf("with little room: got %+v, %q", r, r.Warnings())
		}
		at(3 << 20)
		var full *fsm.Rejection
		if _, err := n.p.Proposer.Propose(t.Context(), aStart); !errors.As(err, &full) || full.Code != fsm.Exhausted || !strings.Contains(full.Message, "3 MiB free") {
			t.Errorf("a start on a full disk: got %v", err)
		}
		if !n.p.Replica.View().SchedulesFull() {
			t.Error("schedules go on although nothing new may be begun")
		}
		c.mustPropose(n, "running work")
		at(900 << 20)
		if n.p.Replica.View().SchedulesFull() {
			t.Error("schedules still wait for room")
		}
		if _, err := n.p.Proposer.Propose(t.Context(), aStart); err != nil {
			t.Errorf("a start once there is room: got %v", err)
		}
	})
}

func TestOneFullDiskOfThreeKeepsNoWorkOut(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var disks []*narrow
		c := newCluster(t, 3, narrowed(&disks))
		defer c.stopAll()
		l := c.leader()
		disks[0].free.Store(1 << 20)
		time.Sleep(3 * healthEvery)
		for _, n := range c.nodes {
			if err := n.p.Space.shortage(); err != nil {
				t.Errorf("%s refuses for one full disk: %v", n.name, err)
			}
		}
		var told int
		for _, m := range l.p.Members.Status().Members {
			told += len(m.Room.Warnings())
		}
		if told != 1 {
			t.Errorf("the leader knows of %d full disks, want 1", told)
		}
		disks[1].free.Store(1 << 20)
		time.Sleep(3 * healthEvery)
		for _, n := range c.nodes {
			if n.p.Space.shortage() == nil {
				t.Errorf("%s takes new work although two of three disks are full", n.name)
			}
		}
	})
}

func TestFullDiskLetsANodeStartFromItsReserve(t *testing.T) {
	fsys := &narrow{FS: disk.Mem()}
	fsys.free.Store(1 << 30)
	s := &Space{cfg: Config{Dir: "somewhere", FS: fsys}, log: slog.New(slog.DiscardHandler)}
	s.reserve()
	f, err := fsys.Open(reserveFile, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	if n, err := f.Size(); err != nil || n != reserveSize {
		t.Errorf("the reserve has %d bytes (%v), want %d", n, err, reserveSize)
	}
	f.Close()
	makeRoom(s.cfg, s.log)
	if _, err := fsys.Open(reserveFile, 0, 0); err != nil {
		t.Errorf("the reserve is gone although there is room: %v", err)
	}
	fsys.free.Store(0)
	makeRoom(s.cfg, s.log)
	if _, err := fsys.Open(reserveFile, 0, 0); err == nil {
		t.Error("a full disk keeps the reserve")
	}
}

func TestStartOnAFullDiskSaysHowMuchHasToBeFree(t *testing.T) {
	full := disk.Faulty(disk.Mem(), disk.Plan{Rules: []disk.Rule{{Ops: disk.OpWrite, Do: disk.Full}}})
	told, code := &lines{}, 0
	_, err := Open(t.Context(), Config{FS: full, Expect: 1, PeerListen: "127.0.0.1:0"}, Deps{
		Log: slog.New(slog.DiscardHandler), Stderr: told, Exit: func(c int, _ string) { code = c }})
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "at least 4 MiB must be free") {
		t.Errorf("got %v", err)
	}
	if code != 0 && (code != 73 || !strings.Contains(told.String(), "at least 4 MiB must be free")) {
		t.Errorf("the process ended with code %d and said %s", code, told)
	}
}

// lines is a log that tests read while it is written.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func TestNodeThatStopsLeavesAShortLogToTheNextStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ int, n *node) { n.cfg.SnapshotStop = 1 << 10 })
		defer c.stopAll()
		n := c.leader()
		for i := range 100 {
			c.mustPropose(n, fmt.Sprint("d", i))
		}
		told := &lines{}
		n.p.Snapshots.log = slog.New(slog.NewTextHandler(told, nil))
		last := n.p.Replica.Applied()
		n.stop()
		for _, part := range []string{"snapshot started", "the node is shutting down", "snapshot written", "bytes="} {
			if !strings.Contains(told.String(), part) {
				t.Errorf("the log has no %q: %s", part, told)
			}
		}
		n.restart()
		if got := n.p.replay.from; got < last {
			t.Errorf("the next start begins at %d, want %d", got, last)
		}
		c.leader()
		v, err := read(n, time.Second)
		if err != nil || !has(v, "d99") {
			t.Errorf("after the restart: %v", err)
		}
	})
}

func TestStartSaysHowMuchOfTheLogIsLeft(t *testing.T) {
	r := replay{from: 100, to: 1100}
	if got := r.left(600, 4*time.Millisecond); got != "500 of 1000 entries are applied, estimated time remaining: 2s" {
		t.Errorf("got %q", got)
	}
	if got := r.left(1090, time.Hour); got != "" {
		t.Errorf("nearly done: got %q", got)
	}
	inBubble(t, func(t *testing.T) {
		told := &lines{}
		r, applied := replay{from: 0, to: 10_000, begun: time.Now()}, atomic.Uint64{}
		done := make(chan struct{})
		go func() {
			defer close(done)
			r.run(t.Context(), applied.Load, func() time.Duration { return 3 * time.Millisecond }, slog.New(slog.NewTextHandler(told, nil)))
		}()
		time.Sleep(time.Minute + replayTell/2) // between two looks
		if told.String() != "" {
			t.Errorf("nothing moves, and the log says %s", told)
		}
		for range 10 {
			applied.Add(1000)
			time.Sleep(replayTell)
		}
		<-done
		if s := told.String(); !strings.Contains(s, "1000 of 10000 entries are applied, estimated time remaining: 27s") || !strings.Contains(s, "log applied") {
			t.Errorf("got %s", s)
		}
	})
}

// A node that was killed and is back does not lead what it led: who asks the third node must
// not be sent there.
func TestNodeIsNotReadyBeforeAnybodyLeadsAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.leader()
		c.mustPropose(l, "a")
		others := c.others(l)
		third := others[1]
		before := third.p.Raft.CurrentTerm()
		for _, n := range []*node{l, others[0]} {
			n.kill(disk.KeepNone)
		}
		c.until(10*time.Second, "end of readiness", func() bool { return Ready(third.p) != nil })
		var back sync.WaitGroup
		back.Go(l.restart)
		back.Go(others[0].restart)
		for ready := false; !ready; time.Sleep(time.Millisecond) {
			if ready = Ready(third.p) == nil; ready && third.p.Raft.CurrentTerm() == before {
				t.Fatal("it is ready while nobody leads")
			}
		}
		back.Wait()
		c.leader()
	})
}
