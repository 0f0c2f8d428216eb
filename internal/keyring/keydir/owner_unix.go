//go:build unix

package keydir

import (
	"io/fs"
	"os"
	"syscall"
)

// copyOwner gives a new file the owner of the file that it replaces. Otherwise a node that runs as a
// service user could not read its keys after "sudo pawl keys add".
func copyOwner(next *os.File, old fs.FileInfo) {
	if stat, ok := old.Sys().(*syscall.Stat_t); ok {
		_ = next.Chown(int(stat.Uid), int(stat.Gid)) // Only root can change the owner.
	}
}
