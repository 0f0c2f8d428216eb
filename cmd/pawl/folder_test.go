package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

func stopped(t *testing.T, ps ...*fleet.Node) {
	t.Helper()
	for _, p := range ps {
		if code := p.Stop(); code != 0 {
			t.Errorf("%s ended with %d when asked to: %s", p.Name, code, p.LastLog())
		}
	}
}

func move(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

// A node that lost a part of its folder, with what the others count on, must not vote.
func TestNodeThatLostPartOfItsFolderDoesNotStart(t *testing.T) {
	f, ctx := startFleet(t, 3)
	c := newCrowd(t, ctx, f.Addresses())
	a, b, late := f.Nodes[0], f.Nodes[1], f.Nodes[2]
	stopped(t, late)
	c.starts(t, ctx, 30) // a and b acknowledge them
	stopped(t, a, b)
	refused := func(lost string) {
		t.Helper()
		r := runPawl(t, nil, "", b.Args...)
		if r.code != guard.ExitDamaged || !strings.Contains(r.errs, lost) || !strings.Contains(r.errs, "pawl node rebuild") {
			t.Errorf("without %s: exit code %d: %s", lost, r.code, r.errs)
		}
	}
	for _, lost := range []string{"raft", "raft/wal", "raft/stable.db", "identity", "members", "witness"} {
		away := b.Dir + ".away"
		move(t, filepath.Join(b.Dir, lost), away)
		refused(lost)
		if lost == "raft" || lost == "raft/wal" {
			if _, err := os.Stat(filepath.Join(b.Dir, lost)); err == nil {
				t.Errorf("%s was made anew by a start that was refused", lost)
			}
		}
		move(t, away, filepath.Join(b.Dir, lost))
	}
	logs, err := filepath.Glob(filepath.Join(b.Dir, "raft", "wal", "0*.wal"))
	if err != nil || len(logs) != 1 {
		t.Fatalf("log files: %v, %v", logs, err)
	}
	move(t, logs[0], b.Dir+".away")
	refused("raft/wal")
	short, err := os.ReadFile(b.Dir + ".away")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(logs[0], short[:8<<10], 0o600); err != nil {
		t.Fatal(err)
	}
	if r := runPawl(t, nil, "", b.Args...); r.code != guard.ExitDamaged || !strings.Contains(r.errs, filepath.Base(logs[0])) {
		t.Errorf("with a log that was cut short: exit code %d: %s", r.code, r.errs)
	}
	move(t, b.Dir+".away", logs[0])
	up(t, ctx, f, b, late)
	up(t, ctx, f, a)
	c.check(t, ctx, f)
}

// An older copy of a folder has forgotten what its node promised after it was made.
func TestOlderCopyOfAFolderTakesNothingFromTheOthers(t *testing.T) {
	f, ctx := startFleet(t, 3)
	c := newCrowd(t, ctx, f.Addresses())
	a, b, late := f.Nodes[0], f.Nodes[1], f.Nodes[2]
	copied := func(name string) string {
		to := filepath.Join(f.Dir, name)
		if err := os.CopyFS(to, withoutSpares(b.Dir)); err != nil {
			t.Fatal(err)
		}
		return to
	}
	stopped(t, b)
	older := copied("older")
	up(t, ctx, f, b)
	running := copied("running")
	stopped(t, late)
	c.starts(t, ctx, 30)
	stopped(t, a, b)
	newest := filepath.Join(f.Dir, "newest")
	move(t, b.Dir, newest)

	// A copy that is made within two seconds of the original looks like the original. Together with the late
	// node, it could elect a leader before the node that refuses it has started.
	move(t, older, b.Dir)
	for _, p := range []*fleet.Node{b, a} {
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
	}
	code, err := b.Ended(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if code != guard.ExitIdentity || !strings.Contains(b.LastLog(), "pawl node rebuild") {
		t.Errorf("a copy from before another start ended with %d: %s", code, b.LastLog())
	}
	up(t, ctx, f, late)
	c.starts(t, ctx, 1)
	stopped(t, late, a)
	move(t, b.Dir, older)

	move(t, running, b.Dir) // nobody has seen another start of it
	for _, p := range []*fleet.Node{b, late, a} {
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range f.Nodes {
		if err := p.Ready(ctx); err != nil {
			t.Fatal(err)
		}
	}
	c.check(t, ctx, f)
}

func TestStartThatFailsSaysWhetherToTryAgain(t *testing.T) {
	free, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	f, _ := startFleet(t, 1)
	taken := f.Nodes[0]
	file := write(t, "file", "no folder")
	args := []string{"server", "--expect", "1", "--gossip=false", "--data", filepath.Join(t.TempDir(), "n"), "--listen", free[0], "--peer-listen", free[1]}
	for _, c := range []struct {
		flag, value string
		code        int
		says        string
	}{
		{"--listen", taken.Client, guard.ExitStorage, "address already in use"},
		{"--peer-listen", taken.Peer, guard.ExitStorage, "address already in use"},
		{"--data", taken.Dir, guard.ExitStorage, "already locked by process"},
		{"--data", file, guard.ExitConfig, "not a directory"},
		{"--data", filepath.Join(file, "n"), guard.ExitConfig, "not a directory"},
		{"--listen", "127.0.0.1:99999", guard.ExitConfig, "invalid port"},
		{"--expect", "2", guard.ExitConfig, "expect"},
	} {
		with := slices.Clone(args)
		with[slices.Index(with, c.flag)+1] = c.value
		if r := runPawl(t, nil, "", with...); r.code != c.code || !strings.Contains(r.errs, c.says) {
			t.Errorf("%s %s: exit code %d, want %d and %q: %s", c.flag, c.value, r.code, c.code, c.says, r.errs)
		}
	}
	if r := runPawl(t, nil, "", append(args, "--secret-key-file", file)...); r.code != guard.ExitConfig {
		t.Errorf("a bad key file: exit code %d: %s", r.code, r.errs)
	}
}
