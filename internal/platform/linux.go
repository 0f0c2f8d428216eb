//go:build linux

package platform

import (
	"net"
	"syscall"
)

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

// closeListener also stops all copies of the socket. It shuts down a duplicate after the close, so that a waiting
// Accept returns net.ErrClosed and not EINVAL.
func closeListener(l *net.TCPListener) error {
	duplicate, err := l.File()
	if err != nil {
		return l.Close() // The listener is already closed, or the process has no free descriptor.
	}
	defer duplicate.Close()
	if err := l.Close(); err != nil {
		return err
	}
	// Fd makes the socket blocking, which no longer affects Accept.
	_ = syscall.Shutdown(int(duplicate.Fd()), syscall.SHUT_RD) // If it fails, the last copy releases the port.
	return nil
}
