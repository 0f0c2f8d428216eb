//go:build unix

package platform

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// Freeze and Thaw are the signals that stop a process and let it go on.
const (
	Freeze = syscall.SIGSTOP
	Thaw   = syscall.SIGCONT
)

// ErrAddressInUse is why a port that is taken cannot be listened on.
const ErrAddressInUse = syscall.EADDRINUSE

// MapsBeyondEnd says that a file can be mapped beyond its end without growing.
const MapsBeyondEnd = true

// NeedUnix refuses what relies on signals, on syncing folders or on renaming open files, where the
// system lacks them.
func NeedUnix(string) error { return nil }

// Lock takes the advisory lock of a file or folder until it is closed, or fails with ErrLocked.
func Lock(f *os.File) error { return flock(f, syscall.LOCK_EX) }

// LockShared is Lock for readers, who do not keep each other out.
func LockShared(f *os.File) error { return flock(f, syscall.LOCK_SH) }

func flock(f *os.File, how int) error {
	err := syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// OpenTemporary is os.OpenFile for a file that is gone once it is closed, or its process is.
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

// SpaceOf tells of the file system that has a path.
func SpaceOf(path string) (Space, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(path, &st); err != nil {
		return Space{}, err
	}
	block := blockSize(&st)
	return Space{Free: st.Bavail * block, Total: st.Blocks * block, FreeInodes: st.Ffree}, nil
}

// Occupied is how many bytes a file takes on the disk.
func Occupied(info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return st.Blocks * 512
	}
	return info.Size()
}

// Shell is a command that runs a line in the system's shell.
func Shell(ctx context.Context, line string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", line)
}

// OwnGroup lets a command start a process group, which ^C on the terminal does not reach.
func OwnGroup(c *exec.Cmd) { c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// SignalGroup signals all processes of a group.
func SignalGroup(group int, s syscall.Signal) error { return syscall.Kill(-group, s) }

// Kill ends a process at once.
func Kill(pid int) error { return syscall.Kill(pid, syscall.SIGKILL) }

// AddressSpace is what "ulimit -v" leaves to this process, math.MaxInt64 when that is no bound.
func AddressSpace() int64 {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_AS, &l); err != nil || l.Cur > math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(l.Cur)
}

// ProcessorTime is what this process has used, 0 when the system does not tell.
func ProcessorTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
