package disk

import "golang.org/x/sys/unix"

// DropMapped lets the pages of a file that is mapped at an address count for the process no more, until
// they are read again. The system keeps them in its cache. The mapping has to be shared, and to last
// through the call.
func DropMapped(at uintptr, size int64) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, at, uintptr(size), unix.MADV_DONTNEED) // advice: they may stay
}
