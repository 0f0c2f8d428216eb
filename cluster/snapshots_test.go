package cluster

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/raftadapter"
)

func TestSnapshotIsDueByTheTimeThatAStartWouldTake(t *testing.T) {
	const limit = 64 << 20
	for _, c := range []struct {
		name string
		r    reckoning
		want string
	}{
		{"nothing is new", reckoning{age: 24 * time.Hour}, ""},
		{"a little is", reckoning{replay: replayMost / 2, age: 10 * time.Minute, entries: 900, bytes: 8 << 20}, ""},
		{"small entries that take long", reckoning{replay: 5 * time.Second, cost: time.Second, age: time.Minute, bytes: 4 << 20}, "log replay would delay a restart"},
		{"under load", reckoning{replay: 3 * time.Second, cost: time.Second, age: time.Minute}, ""},
		{"after that load", reckoning{replay: 3 * time.Second, cost: time.Second, age: time.Minute, idle: true}, "log replay would delay a restart"},
		{"the last was just written", reckoning{replay: 5 * time.Second, cost: time.Second, age: 9 * time.Second}, ""},
		{"timers are late", reckoning{replay: 5 * time.Second, cost: time.Second, age: time.Minute, behind: true}, ""},
		{"timers stay late", reckoning{replay: replayBehind, cost: time.Second, age: time.Minute, behind: true}, "log replay would delay a restart"},
		{"a large State", reckoning{replay: 30 * time.Second, cost: time.Minute, age: 5 * time.Minute}, ""},
		{"a large State, after a burst", reckoning{replay: 30 * time.Second, cost: time.Minute, idle: true}, "log replay would delay a restart"},
		{"a large State and a trickle", reckoning{replay: 5 * time.Second, cost: time.Minute, idle: true}, ""},
		{"a large State, later", reckoning{replay: time.Minute, cost: time.Minute, age: 10 * time.Minute}, "log replay would delay a restart"},
		{"large entries that take no time", reckoning{replay: time.Second, age: time.Minute, bytes: limit}, "the log reached its size limit"},
		{"a long log and a costly snapshot", reckoning{replay: 9 * time.Second, cost: 10 * time.Second, age: time.Minute, bytes: limit}, "the log reached its size limit"},
		{"a burst", reckoning{replay: 5 * time.Second, cost: 4 * time.Second, age: 6 * time.Second, bytes: limit}, ""},
		{"its end", reckoning{cost: 4 * time.Second, age: 6 * time.Second, bytes: limit, idle: true}, "the log reached its size limit"},
		{"the longest log", reckoning{cost: time.Hour, age: time.Minute, bytes: 4 * limit}, "the log reached its size limit"},
		{"another node's turn", reckoning{replay: 4400 * time.Millisecond, age: time.Minute, bytes: limit, share: 0.2}, ""},
		{"its own turn", reckoning{replay: 5 * time.Second, age: time.Minute, share: 0.2}, "log replay would delay a restart"},
		{"an hour of little", reckoning{age: time.Hour, entries: 1000}, "the last snapshot is old"},
		{"an hour of next to nothing", reckoning{age: time.Hour, entries: 999}, ""},
		{"a full disk", reckoning{bytes: limit / 4, scarce: true}, "disk space is low"},
		{"room on the disk", reckoning{bytes: limit / 4}, ""},
	} {
		c.r.limit, c.r.most = limit, 4*limit
		if got := c.r.due(); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// Each snapshot reduces the log that a restart would replay. That drop must not be mistaken for an idle period.
func TestEntriesThatWereAppliedBesideASnapshotCountAsLoad(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stopAll()
		n := c.leader()
		c.mustPropose(n, "type")
		r := n.p.Replica
		var load applyLoad
		applyFor := func(d time.Duration) {
			time.Sleep(d)
			r.worked(d)
		}
		applyFor(time.Second)
		load.idle(r, quietShare)
		if err := n.p.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
		if applyFor(time.Second); load.idle(r, quietShare) {
			t.Error("a node that has done nothing but apply entries is idle")
		}
		if time.Sleep(time.Second); !load.idle(r, quietShare) {
			t.Error("a node that has applied nothing is not idle")
		}
	})
}

func TestSnapshotThatWaitsForAMembershipChangeIsNoFailure(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stopAll()
		n := c.leader()
		c.mustPropose(n, "type")
		var out bytes.Buffer
		log, own := slog.New(slog.NewTextHandler(&out, nil)), n.p.Snapshots
		s := &Snapshots{raft: raftWithUnappliedMembership(c, log), store: own.store, replica: own.replica, space: own.space, cfg: own.cfg, log: log}
		s.cfg.SnapshotMin, s.cfg.SnapshotMax = 1, 1 // A snapshot is always due.
		ctx, cancel := context.WithTimeout(t.Context(), 2*snapshotRetryMin)
		defer cancel()
		_ = s.Run(ctx)
		_ = s.raft.Shutdown().Error()
		if text := out.String(); strings.Contains(text, `level=WARN msg="snapshot`) || strings.Contains(text, "failed to take snapshot") ||
			strings.Count(text, "snapshot postponed") != 2 || s.failed.Load()+s.retries.Load() != 0 {
			t.Errorf("got %d failures and %d retries, want none, and two postponed snapshots without a warning:\n%s", s.failed.Load(), s.retries.Load(), text)
		}
	})
}

// raftWithUnappliedMembership returns a Raft whose state machine lags behind the committed configuration, as on a node
// that is catching up. MockFSM does not apply configuration entries.
func raftWithUnappliedMembership(c *testCluster, log *slog.Logger) *raft.Raft {
	c.t.Helper()
	must := func(err error) {
		if err != nil {
			c.t.Fatal(err)
		}
	}
	cfg, store := raft.DefaultConfig(), raft.NewInmemStore()
	cfg.LocalID, cfg.Logger = "a", raftadapter.Logger(log)
	address, transport := raft.NewInmemTransport("a")
	r, err := raft.NewRaft(cfg, new(raft.MockFSM), store, store, raft.NewInmemSnapshotStore(), transport)
	must(err)
	must(r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: address}}}).Error())
	c.until(time.Minute, "an election", func() bool { return r.State() == raft.Leader })
	must(r.Apply(nil, 0).Error())
	must(r.AddVoter("a", address, 0, 0).Error())
	return r
}
