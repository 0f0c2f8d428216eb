// Package platform wraps the file, socket and process operations that differ between Unix and Windows, so that all
// other packages compile for both. Any package may call it. An unsupported operation returns an
// *UnsupportedError, and never succeeds silently.
package platform

import "errors"

// SelfLink is the path that Executable returns on Linux.
const SelfLink = "/proc/self/exe"

// ErrLocked means that the file is already locked.
var ErrLocked = errors.New("already locked")

// UnsupportedError names an operation that Windows does not support.
type UnsupportedError struct{ What string }

func (e *UnsupportedError) Error() string {
	return e.What + " needs Linux or macOS; on Windows, run Pawl for Linux in WSL 2"
}

// Space describes the capacity of a file system.
type Space struct {
	Free       uint64 // bytes this process may still write
	Total      uint64 // size in bytes
	FreeInodes uint64 // files that may still be created
}
