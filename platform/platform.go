// Package platform has what Unix and Windows do differently with files and processes, so that
// all other packages compile for both. Anybody may call it. What a system cannot do is an
// *UnsupportedError, never a silent success.
package platform

import "errors"

// SelfLink is the path that Executable returns on Linux.
const SelfLink = "/proc/self/exe"

// ErrLocked says that somebody else has the lock of a file.
var ErrLocked = errors.New("already locked")

// UnsupportedError names what cannot be done on Windows.
type UnsupportedError struct{ What string }

func (e *UnsupportedError) Error() string {
	return e.What + " needs Linux or macOS; on Windows, run Pawl for Linux in WSL 2"
}

// Space is the room on a file system.
type Space struct {
	Free       uint64 // bytes this process may still write
	Total      uint64 // bytes in all
	FreeInodes uint64 // files that may still be created
}
