//go:build !darwin

package platform

// PhysicalMemory returns 0, which means unavailable. On Linux, callers read /proc/meminfo instead, because
// container runtimes can adjust that file.
func PhysicalMemory() int64 { return 0 }
