package disk

import "golang.org/x/sys/unix"

// DropMapped removes the pages of a file mapping from the resident memory of the process until they are read
// again. They stay in the page cache. The mapping must be shared, and must stay valid during the call.
func DropMapped(at uintptr, size int64) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, at, uintptr(size), unix.MADV_DONTNEED) // only advice
}
