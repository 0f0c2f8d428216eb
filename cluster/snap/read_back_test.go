package snap

import (
	"bytes"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cluster/disk"
)

// The chunk has a valid checksum and the right number, so only the hash of the whole file reveals it.
func TestChunkOfAnotherSnapshotIsNotPublished(t *testing.T) {
	s := open(t, disk.Mem(), testOptions)
	k := create(t, s, 1, 1)
	_, err := k.Write(stream(1, 2*maxChunk))
	must(t, err)
	other := k.header.appendChunk(nil, 1, bytes.Repeat([]byte{7}, maxChunk), nil)
	_, err = k.file.WriteAt(other, k.at-int64(len(other)))
	must(t, err)
	if err := k.Close(); err == nil || !strings.Contains(err.Error(), "its footer does not match") || listed(t, s) != nil {
		t.Fatalf("got the error %v and the snapshots %v, want a mismatch and none", err, listed(t, s))
	}
}
