//go:build linux

package platform

import "syscall"

// blockSize is the unit of the block counts. Bsize is only the preferred size of a transfer, which on
// virtiofs is 256 times as large.
func blockSize(st *syscall.Statfs_t) uint64 {
	if st.Frsize > 0 {
		return uint64(st.Frsize)
	}
	return uint64(st.Bsize)
}

// Executable returns a path that starts the running binary again, even after an upgrade has replaced or
// deleted its file. Only this process may use the path.
func Executable() (string, error) { return SelfLink, nil }
