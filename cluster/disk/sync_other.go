//go:build !linux

package disk

import "os"

func syncData(f *os.File) error { return f.Sync() }

// evict does nothing: there is no common call for it.
func evict(*os.File) error { return nil }

// born is not known: there is no common call for it.
func born(*os.File) uint64 { return 0 }

// alone is not known: there is no common call that tells who has a file open.
func alone(*os.File) bool { return false }

// unlinked returns false, because the check is implemented only for Linux.
func unlinked(*os.File) bool { return false }
