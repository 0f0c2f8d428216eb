package cluster

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

// useFaultyDirectory gives a node a real data directory, so that disk faults also reach its history files.
func useFaultyDirectory(t *testing.T, cfg *Config) *disk.FaultFS {
	root := t.TempDir()
	inner, err := disk.Dir(root)
	if err != nil {
		t.Fatal(err)
	}
	faults := disk.Faulty(inner, disk.Plan{})
	cfg.FS, cfg.history = faults, filepath.Join(root, "history")
	return faults
}

// A node does not apply the entries before its snapshot again. The executions that they archived
// must therefore be on the disk before the snapshot is.
func TestPowerLossAfterASnapshotKeepsTheArchivedExecutions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ int, n *node) {
			n.fs = useFaultyDirectory(t, &n.cfg)
		})
		defer c.stopAll()
		n := c.leader()
		c.token() // waits for the newest State version
		n.host.mu.Lock()
		n.host.work = 1000
		n.host.mu.Unlock()
		var id fsm.ExecID
		for _, b := range []fsm.Body{&fsm.SetStay{For: fsm.MinStay}, &fsm.StartExecution{
			Definition: []byte(`{"name":"d","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)}} {
			out, err := n.p.Proposer.Propose(t.Context(), &fsm.Command{Body: b})
			if err != nil || out.Result.Rejection != nil {
				t.Fatalf("%T: %v, %v", b, err, out.Result.Rejection)
			}
			id = out.Result.Exec
		}
		time.Sleep(2 * time.Second)
		n.fs.Add(disk.Rule{Name: "*.history", Ops: disk.OpSync, Do: disk.Delay, Delay: 500 * time.Millisecond})
		c.mustPropose(n, "archive")
		c.until(time.Second, "archived execution", func() bool { return n.p.Replica.View().LastLeft() > 0 })
		if err := n.p.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.kill(disk.KeepNone)
		n.restart()
		c.agree()
		if k, err := n.p.Archive.Past(t.Context(), n.p.Replica.View()).Kept(id); k == nil || err != nil {
			t.Errorf("after the power loss: got %v and %v, want the archived execution", k, err)
		}
	})
}
