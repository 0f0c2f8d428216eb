//go:build windows

package platform

import (
	"context"
	"io"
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

// ErrAddressInUse is the error for listening on a port that is in use.
const ErrAddressInUse = windows.WSAEADDRINUSE

// MapsBeyondEnd is false: a file grows to the size of its mapping.
const MapsBeyondEnd = false

// NeedUnix returns an *UnsupportedError. It guards operations that rely on signals, on syncing directories or on
// renaming open files.
func NeedUnix(what string) error { return &UnsupportedError{what} }

// Lock returns an *UnsupportedError.
func Lock(*os.File) (io.Closer, error) { return nil, NeedUnix("locking a folder") }

// LockShared returns an *UnsupportedError.
func LockShared(f *os.File) (io.Closer, error) { return Lock(f) }

// OpenTemporary is os.OpenFile for a file that is deleted when it is closed or the process exits.
func OpenTemporary(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return os.OpenFile(name, flag|windows.O_FILE_FLAG_DELETE_ON_CLOSE, perm)
}

// SpaceOf returns an *UnsupportedError. It is needed only for data directories.
func SpaceOf(string) (Space, error) { return Space{}, NeedUnix("a data folder") }

// Occupied returns the size of a file, in bytes.
func Occupied(info fs.FileInfo) int64 { return info.Size() }

// Shell returns a command that runs a line in cmd.exe.
func Shell(ctx context.Context, line string) *exec.Cmd {
	c := exec.CommandContext(ctx, "cmd.exe")
	// cmd.exe does not unquote arguments. With /s it strips the outer quotes.
	c.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`}
	return c
}

// OwnGroup makes a command start its own process group, which ^C on the terminal does not reach.
func OwnGroup(c *exec.Cmd) {
	if c.SysProcAttr == nil {
		c.SysProcAttr = &syscall.SysProcAttr{}
	}
	c.SysProcAttr.CreationFlags |= syscall.CREATE_NEW_PROCESS_GROUP
}

// SignalGroup returns an *UnsupportedError.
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

// AddressSpace returns math.MaxInt64, because Windows has no "ulimit -v".
func AddressSpace() int64 { return math.MaxInt64 }

// DescriptorLimit returns math.MaxInt32, because Windows has no "ulimit -n".
func DescriptorLimit() int { return math.MaxInt32 }

// ProcessorTime returns the CPU time that this process has used, or 0 if it is unavailable.
func ProcessorTime() time.Duration {
	var began, ended, kernel, user windows.Filetime
	if windows.GetProcessTimes(windows.CurrentProcess(), &began, &ended, &kernel, &user) != nil {
		return 0
	}
	ticks := func(t windows.Filetime) int64 { return int64(t.HighDateTime)<<32 | int64(t.LowDateTime) }
	return time.Duration(ticks(kernel)+ticks(user)) * 100 * time.Nanosecond
}
