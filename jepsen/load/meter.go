package load

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
)

// meter is what had been used up at one moment.
type meter struct {
	nodes, others time.Duration // of processor time
	flushes       int64         // of disk caches, -1 when unknown
}

func (b *Bench) meter() meter {
	m := meter{flushes: diskFlushes(), others: platform.ProcessorTime() + cpuOf(b.worker.Process.Pid)}
	for _, p := range b.Fleet.Nodes {
		m.nodes += cpuOf(p.PID())
	}
	return m
}

// resident is the memory of the node that uses least; the others hold the same state.
func (b *Bench) resident() int64 {
	least := int64(-1)
	for _, p := range b.Fleet.Nodes {
		if n := residentOf(p.PID()); least < 0 || n < least {
			least = n
		}
	}
	return least
}

// clockTick is the unit of times in /proc on every Linux.
const clockTick = 10 * time.Millisecond

// cpuOf is the processor time of a process, 0 when the system does not tell.
func cpuOf(pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(stat), ") ") // the name may hold blanks
	fields := strings.Fields(rest)
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.ParseInt(fields[11], 10, 64)
	system, _ := strconv.ParseInt(fields[12], 10, 64)
	return time.Duration(user+system) * clockTick
}

// exactNodesCPU returns the CPU time of the nodes' live threads. Unlike cpuOf, it is not rounded to clock ticks.
func (b *Bench) exactNodesCPU() (sum time.Duration) {
	for _, p := range b.Fleet.Nodes {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.PID())) // The pattern is valid.
		for _, path := range threads {
			stat, _ := os.ReadFile(path) // A thread that has exited counts as 0.
			running, _, _ := strings.Cut(string(stat), " ")
			nanos, _ := strconv.ParseInt(running, 10, 64)
			sum += time.Duration(nanos)
		}
	}
	return sum
}

func residentOf(pid int) int64 {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(statm))
	if len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(fields[1], 10, 64)
	return pages * int64(os.Getpagesize())
}

// diskFlushes counts the cache flushes that all whole disks have completed.
func diskFlushes() int64 {
	f, err := os.Open("/proc/diskstats")
	if err != nil {
		return -1
	}
	defer f.Close()
	total, found := int64(0), false
	in := bufio.NewScanner(f)
	for in.Scan() {
		fields := strings.Fields(in.Text())
		const flushes = 18 // major, minor, name, then 17 counters
		if len(fields) <= flushes || partition(fields[2]) {
			continue
		}
		n, err := strconv.ParseInt(fields[flushes], 10, 64)
		if err == nil {
			total, found = total+n, true
		}
	}
	if !found {
		return -1
	}
	return total
}

// partition reports whether a name is of a part of a disk, whose counters are in the
// disk's as well.
func partition(name string) bool {
	_, err := os.Stat("/sys/block/" + name)
	return err != nil
}
