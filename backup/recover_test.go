package backup

import (
	"bytes"
	"compress/gzip"
	"errors"
	"testing"
)

// The survivor has one part of its data in a snapshot, and the rest in the log.
func TestStoppedNodeBecomesABackup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		ids := c.archive("old", 4)
		n := c.leader()
		if err := n.p.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, c.archive("new", 3)...)
		v := c.view()
		c.stopAll()
		x, err := ReadSurvivor(n.cfg.Dir, "test", quiet)
		if err != nil {
			t.Fatal(err)
		}
		if x.Node != n.p.Node || x.Members != 3 || x.Last < v.Index() {
			t.Errorf("got node %s of %d up to index %d", x.Node, x.Members, x.Last)
		}
		var file bytes.Buffer
		if err := errors.Join(x.Save(&file), x.Close()); err != nil {
			t.Fatal(err)
		}
		z, err := gzip.NewReader(&file)
		if err != nil {
			t.Fatal(err)
		}
		b, err := Read(z)
		if err != nil || b.Digest() != x.Digest() {
			t.Fatalf("the backup differs from the survivor: %v", err)
		}
		checkRestoredHistory(t, b, v, ids)
	})
}
