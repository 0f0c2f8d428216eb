//go:build linux

package platform

import (
	"syscall"
	"testing"
)

func TestBlocksAreCountedInTheFragmentSize(t *testing.T) {
	for name, st := range map[string]syscall.Statfs_t{"virtiofs": {Bsize: 1 << 20, Frsize: 4096}, "no fragment size": {Bsize: 4096}} {
		if got := blockSize(&st); got != 4096 {
			t.Errorf("%s: got %d, want 4096", name, got)
		}
	}
}
