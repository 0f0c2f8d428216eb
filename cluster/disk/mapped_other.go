//go:build !linux

package disk

// DropMapped does nothing on systems other than Linux.
func DropMapped(uintptr, int64) {}
