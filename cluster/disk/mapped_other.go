//go:build !linux

package disk

// DropMapped does nothing here; see that of Linux.
func DropMapped(uintptr, int64) {}
