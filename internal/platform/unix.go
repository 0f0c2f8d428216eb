//go:build unix

package platform

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// Freeze and Thaw are the signals that suspend and resume a process.
const (
	Freeze = syscall.SIGSTOP
	Thaw   = syscall.SIGCONT
)

// ErrAddressInUse is the error for listening on a port that is in use.
const ErrAddressInUse = syscall.EADDRINUSE

// MapsBeyondEnd reports whether a file can be mapped beyond its end without growing.
const MapsBeyondEnd = true

// NeedUnix returns nil on Unix. It guards operations that rely on signals, on syncing directories or on renaming
// open files.
func NeedUnix(string) error { return nil }

// Lock takes the advisory lock of a file or directory, or fails with ErrLocked. Closing the result releases the
// lock and closes the file.
func Lock(f *os.File) (io.Closer, error) { return flock(f, syscall.LOCK_EX) }

// LockShared is like Lock, but several readers can hold the lock at once.
func LockShared(f *os.File) (io.Closer, error) { return flock(f, syscall.LOCK_SH) }

func flock(f *os.File, how int) (io.Closer, error) {
	err := syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, ErrLocked
	}
	if err != nil {
		return nil, err
	}
	return lockedFile{f}, nil
}

type lockedFile struct{ file *os.File }

// Close unlocks the file explicitly. A child process has a copy of the descriptor from fork until exec, and that
// copy would keep the lock.
func (l lockedFile) Close() error {
	_ = syscall.Flock(int(l.file.Fd()), syscall.LOCK_UN) // If it fails, the last copy releases the lock.
	return l.file.Close()
}

// OpenTemporary is os.OpenFile for a file that is deleted when it is closed or the process exits.
func OpenTemporary(name string, flag int, perm fs.FileMode) (*os.File, error) {
	f, err := os.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(name); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// SpaceOf returns the capacity of the file system that contains a path.
func SpaceOf(path string) (Space, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(path, &st); err != nil {
		return Space{}, err
	}
	block := blockSize(&st)
	return Space{Free: st.Bavail * block, Total: st.Blocks * block, FreeInodes: st.Ffree}, nil
}

// Occupied returns the disk space that a file uses, in bytes.
func Occupied(info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return st.Blocks * 512
	}
	return info.Size()
}

// Shell returns a command that runs a line in the system's shell.
func Shell(ctx context.Context, line string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", line)
}

// OwnGroup makes a command start its own process group, which ^C on the terminal does not reach.
func OwnGroup(c *exec.Cmd) { c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// SignalGroup signals all processes of a group.
func SignalGroup(group int, s syscall.Signal) error { return syscall.Kill(-group, s) }

// Kill ends a process at once.
func Kill(pid int) error { return syscall.Kill(pid, syscall.SIGKILL) }

// AddressSpace returns the "ulimit -v" limit of this process in bytes, or math.MaxInt64 if there is none.
func AddressSpace() int64 {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_AS, &l); err != nil || l.Cur > math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(l.Cur)
}

// DescriptorLimit returns the number of files and sockets that this process may have open, or math.MaxInt32 if
// there is no limit. The Go runtime has already raised the soft limit to the hard limit.
func DescriptorLimit() int {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return math.MaxInt32
	}
	return int(min(l.Cur, math.MaxInt32))
}

// ProcessorTime returns the CPU time that this process has used, or 0 if it is unavailable.
func ProcessorTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
