package fleet

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/internal/platform"
)

// ownerFile, in the directory of a fleet, identifies the process that owns the fleet. A file with pidSuffix next to
// each node's directory holds the id of the node's process.
const (
	ownerFile = "owner"
	pidSuffix = ".pid"
)

// record writes the owner file for the current process.
func (f *Fleet) record() error {
	own := os.Getpid()
	return os.WriteFile(filepath.Join(f.Dir, ownerFile), fmt.Appendf(nil, "%d %s", own, commandLine(own)), 0o600)
}

// ErrRuns reports that a fleet is in use.
var ErrRuns = errors.New("it belongs to a run that is still in progress")

// Clean kills the servers of a fleet whose owner has exited, and deletes its directory. It relies on the fleet's
// owner and pid files, and returns the number of servers that it killed.
func Clean(dir string) (ended int, err error) {
	pids, err := Orphans(dir)
	if err != nil {
		return 0, err
	}
	for i, pid := range pids {
		if err := platform.Kill(pid); err != nil {
			return i, err
		}
	}
	return len(pids), os.RemoveAll(dir)
}

// Orphans returns the ids of the processes that Clean would kill, or the error with which Clean would refuse.
func Orphans(dir string) (pids []int, err error) {
	b, err := os.ReadFile(filepath.Join(dir, ownerFile))
	if err != nil {
		return nil, fmt.Errorf("it has no record of a run: %w", err)
	}
	id, command, _ := strings.Cut(string(b), " ")
	if pid, err := strconv.Atoi(id); err == nil && command != "" && commandLine(pid) == command {
		return nil, ErrRuns
	}
	records, err := filepath.Glob(filepath.Join(dir, "*"+pidSuffix))
	if err != nil {
		return nil, err
	}
	for _, name := range records {
		b, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		// The id may have been reused. The process is the server only if its command line has the node's directory.
		if pid, err := strconv.Atoi(string(b)); err == nil && strings.Contains(commandLine(pid), strings.TrimSuffix(name, pidSuffix)) {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// Memory returns the peak memory of the node's process in bytes, or 0 if the system does not report it.
func (p *Node) Memory() int64 { return p.statusBytes("VmHWM:") }

// AnonymousMemory returns the resident bytes that the kernel cannot reclaim, or 0 if they are unknown.
func (p *Node) AnonymousMemory() int64 { return p.statusBytes("RssAnon:") }

func (p *Node) statusBytes(label string) int64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(b), label)
	var kib int64
	_, _ = fmt.Sscan(rest, &kib) // kib stays 0 on error
	return kib << 10
}

// commandLine returns the command line of a process, or an empty string if the process does not exist.
func commandLine(pid int) string {
	if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err == nil {
		return strings.TrimSpace(strings.ReplaceAll(string(b), "\x00", " "))
	}
	b, _ := exec.Command("ps", "-o", "args=", "-p", strconv.Itoa(pid)).Output() // ps fails for an unknown id
	return strings.TrimSpace(string(b))
}

// Frozen reports whether a process was stopped by a signal and has not resumed.
func Frozen(pid int) bool {
	if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil {
		_, state, _ := strings.Cut(string(b), ") ") // the state follows the process name in parentheses
		return strings.HasPrefix(state, "T")
	}
	b, _ := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(pid)).Output() // ps fails for an unknown id
	return strings.HasPrefix(strings.TrimSpace(string(b)), "T")
}
