//go:build windows

package platform

import (
	"context"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// Freeze and Thaw are signals that Windows does not have: sending one fails.
const (
	Freeze = syscall.Signal(-1)
	Thaw   = syscall.Signal(-2)
)

// ErrAddressInUse is why a port that is taken cannot be listened on.
const ErrAddressInUse = windows.WSAEADDRINUSE

// MapsBeyondEnd is false: a file grows to the size of its mapping.
const MapsBeyondEnd = false

// NeedUnix refuses what relies on signals, on syncing folders or on renaming open files.
func NeedUnix(what string) error { return &UnsupportedError{what} }

// Lock is refused.
func Lock(*os.File) error { return NeedUnix("locking a folder") }

// LockShared is refused.
func LockShared(f *os.File) error { return Lock(f) }

// OpenTemporary is os.OpenFile for a file that is gone once it is closed, or its process is.
func OpenTemporary(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return os.OpenFile(name, flag|windows.O_FILE_FLAG_DELETE_ON_CLOSE, perm)
}

// SpaceOf is refused: only data folders are asked about.
func SpaceOf(string) (Space, error) { return Space{}, NeedUnix("a data folder") }

// Occupied is how many bytes a file takes on the disk.
func Occupied(info fs.FileInfo) int64 { return info.Size() }

// Shell is a command that runs a line in cmd.exe.
func Shell(ctx context.Context, line string) *exec.Cmd {
	c := exec.CommandContext(ctx, "cmd.exe")
	// cmd.exe does not undo the quoting of arguments; with /s it takes the outer quotes away.
	c.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`}
	return c
}

// OwnGroup lets a command start a process group, which ^C on the terminal does not reach.
func OwnGroup(c *exec.Cmd) {
	if c.SysProcAttr == nil {
		c.SysProcAttr = &syscall.SysProcAttr{}
	}
	c.SysProcAttr.CreationFlags |= syscall.CREATE_NEW_PROCESS_GROUP
}

// SignalGroup is refused.
func SignalGroup(int, syscall.Signal) error { return NeedUnix("signalling processes") }

// Kill ends a process at once.
func Kill(pid int) error {
	p, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	defer p.Release()
	return p.Kill()
}

// AddressSpace is math.MaxInt64: there is no "ulimit -v".
func AddressSpace() int64 { return math.MaxInt64 }

// ProcessorTime is what this process has used, 0 when the system does not tell.
func ProcessorTime() time.Duration {
	var began, ended, kernel, user windows.Filetime
	if windows.GetProcessTimes(windows.CurrentProcess(), &began, &ended, &kernel, &user) != nil {
		return 0
	}
	ticks := func(t windows.Filetime) int64 { return int64(t.HighDateTime)<<32 | int64(t.LowDateTime) }
	return time.Duration(ticks(kernel)+ticks(user)) * 100 * time.Nanosecond
}
