package fleet

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/platform"
)

// ownerFile, in the folder of a fleet, names the process that the fleet belongs to; beside the
// folder of each node is a file with the id of its process.
const (
	ownerFile = "owner"
	pidSuffix = ".pid"
)

// record writes down whose fleet this is.
func (f *Fleet) record() error {
	own := os.Getpid()
	return os.WriteFile(filepath.Join(f.Dir, ownerFile), fmt.Appendf(nil, "%d %s", own, commandLine(own)), 0o600)
}

// ErrRuns says that a fleet is in use.
var ErrRuns = errors.New("it belongs to a run that is still in progress")

// Clean ends the servers of a fleet whose owner has gone, and removes its folder. It goes by
// what the fleet has written down, and says how many servers it has ended.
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

// Orphans gives the ids of the processes that Clean would end, or why it would refuse.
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
		// A process of that id is the server only when it was started with the node's folder.
		if pid, err := strconv.Atoi(string(b)); err == nil && strings.Contains(commandLine(pid), strings.TrimSuffix(name, pidSuffix)) {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// Memory is the most memory that the process of a node has taken, in bytes; 0 where the system
// does not tell.
func (p *Node) Memory() int64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(b), "VmHWM:")
	var kib int64
	_, _ = fmt.Sscan(rest, &kib) // then it is 0
	return kib << 10
}

// commandLine is how a process was started, empty when there is none of that id.
func commandLine(pid int) string {
	if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err == nil {
		return strings.TrimSpace(strings.ReplaceAll(string(b), "\x00", " "))
	}
	b, _ := exec.Command("ps", "-o", "args=", "-p", strconv.Itoa(pid)).Output() // it fails for an id that nobody has
	return strings.TrimSpace(string(b))
}

// Frozen says whether a process was stopped by a signal and has not gone on.
func Frozen(pid int) bool {
	if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil {
		_, state, _ := strings.Cut(string(b), ") ") // a name may hold anything but this, last
		return strings.HasPrefix(state, "T")
	}
	b, _ := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(pid)).Output() // as above
	return strings.HasPrefix(strings.TrimSpace(string(b)), "T")
}
