package cli

import (
	"bufio"
	"bytes"
	"context"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/internal/platform"
)

const (
	// Between two collections the heap may grow by gcPercent of what is live, so to four times
	// that: collecting it less often saves about a quarter of a node's processor time at full
	// load. It may not grow by more than heapRoom, but always by leastPercent, so that a node with
	// many executions takes not much more than they do.
	gcPercent    = 300
	leastPercent = 50
	heapRoom     = 256 << 20
	// memoryShare is the part of the memory there is that the heap may take; nearer to
	// it, collections become as frequent as they have to be. The rest is for the children
	// that evaluate scripts, and for what the heap takes while a collection runs.
	memoryShare = 0.75
)

// heapPercent is how much the heap may grow, in percent of what is live.
func heapPercent(live uint64) int {
	return int(min(max(heapRoom*100/max(live, 1), leastPercent), gcPercent)) //nolint:gosec // at most gcPercent
}

const (
	// quietBytes is how much a node allocates in a second, at most, that has little to do; after
	// quietFor such seconds it gives back the memory that busier ones have left behind, and
	// after one what its start has.
	quietBytes = 16 << 20
	quietFor   = 10
	// worthGiving is how much has to have been allocated since, and worthPart which part of what is
	// live: giving takes a collection, which has to look at all of that.
	worthGiving = 32 << 20
	worthPart   = 6
)

// tuneHeap goes after what is live for as long as the process runs.
func tuneHeap() {
	now := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	given, before, quiet := uint64(0), uint64(0), 0 // allocated when memory was given back, and a second ago
	debug.FreeOSMemory()                            // what reading the log has taken would count as live
	for percent := gcPercent; ; time.Sleep(time.Second) {
		metrics.Read(now)
		if p := heapPercent(now[0].Value.Uint64()); p < percent*9/10 || p > percent*11/10 {
			percent = p
			debug.SetGCPercent(p)
		}
		allocated := now[1].Value.Uint64()
		if quiet++; allocated-before > quietBytes {
			quiet = 0
		}
		if before = allocated; (quiet >= quietFor || quiet > 0 && given == 0) && allocated-given > max(worthGiving, now[0].Value.Uint64()/worthPart) {
			debug.FreeOSMemory()
			given = allocated
		}
	}
}

// TuneMemory sets both, unless GOGC and GOMEMLIMIT do. The heap is held to what is live once
// loaded is called: reading a snapshot leaves hardly any garbage to look for. The memory limit is
// kept current until ctx ends.
func TuneMemory(ctx context.Context, log *slog.Logger) (loaded func()) {
	loaded = func() {}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
		loaded = func() { go tuneHeap() }
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		limit := currentHeapLimit()
		debug.SetMemoryLimit(limit)
		warnAboutHeapLimit(log, limit)
		go followLimit(ctx, currentHeapLimit, debug.SetMemoryLimit)
	}
	return loaded
}

func warnAboutHeapLimit(log *slog.Logger, limit int64) {
	switch {
	case limit == math.MaxInt64:
		log.Warn("failed to detect the size of the memory, so admission control cannot limit its use; set GOMEMLIMIT")
	case limit < smallHeap:
		log.Warn("the memory limit leaves little for the heap; `ulimit -v` also counts up to 2 GiB of reserved addresses", "heap_mib", limit>>20)
	}
}

// LimitOfflineCommand gives the commands that load State the heap limit of a node, so that they spill as a node does.
func LimitOfflineCommand(root *cobra.Command, args []string) {
	cmd, _, err := root.Find(args)
	if err == nil && os.Getenv("GOMEMLIMIT") == "" && cmd.HasParent() && slices.Contains([]string{"backup", "node"}, cmd.Parent().Name()) {
		debug.SetMemoryLimit(currentHeapLimit())
	}
}

func currentHeapLimit() int64 {
	return heapLimit(os.DirFS("/"), platform.AddressSpace(), runtimeBytes())
}

const (
	// limitEvery is how often the limits are read again: a container can be resized while it runs, and
	// threads and mapped files take addresses.
	limitEvery = 2 * time.Second
	// leastHeap is the lowest heap limit. Below it the garbage collector would run all the time.
	leastHeap = 32 << 20
	// smallHeap is a limit that deserves a warning: a few large payloads fill it.
	smallHeap = 128 << 20
)

// followLimit sets the heap limit to its current value until ctx ends.
func followLimit(ctx context.Context, current func() int64, set func(int64) int64) {
	for tick := time.Tick(limitEvery); ; {
		select {
		case <-tick:
			set(current())
		case <-ctx.Done():
			return
		}
	}
}

// heapLimit is the limit for the Go runtime, or math.MaxInt64 if the system tells none. addresses is the
// value of `ulimit -v`. That also counts reservations, thread stacks and mapped files, so all mappings
// other than the runtime's own runtimeBytes are deducted.
func heapLimit(root fs.FS, addresses, runtimeBytes int64) int64 {
	if addresses < math.MaxInt64 {
		addresses -= max(0, kilobytes(root, "proc/self/status", "VmSize:")<<10-runtimeBytes)
	}
	available := min(memory(root), addresses)
	if available == math.MaxInt64 {
		return available
	}
	return max(leastHeap, int64(float64(available)*memoryShare))
}

// runtimeBytes is the memory that the Go runtime has mapped for its use.
func runtimeBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64()) //nolint:gosec // far below 2^63
}

// ChildMemory is what the heap limit leaves for the child processes that evaluate scripts, or 0 if that
// is unknown. `ulimit -v` does not count here, because it applies to each process separately.
func ChildMemory(root fs.FS, heapLimit int64) int64 {
	total := memory(root)
	if total == math.MaxInt64 {
		return 0
	}
	if heapLimit >= total { // GOMEMLIMIT does not fit the machine
		heapLimit = int64(float64(total) * memoryShare)
	}
	return total - heapLimit
}

// kilobytes reads a line such as "MemTotal: 16 kB". It returns 0 if the file has no such line.
func kilobytes(root fs.FS, file, label string) int64 {
	for fields := range linesOf(root, file) {
		if len(fields) >= 2 && fields[0] == label {
			kb, _ := strconv.ParseInt(fields[1], 10, 64)
			return kb
		}
	}
	return 0
}

// memory is what the machine, or the control group of the process, has; math.MaxInt64 if
// the system does not tell. root is the machine's file system.
func memory(root fs.FS) int64 {
	least := groupMemory(root)
	if kb := kilobytes(root, "proc/meminfo", "MemTotal:"); kb > 0 {
		least = min(least, kb<<10)
	} else if size := physicalMemory(); size > 0 {
		least = min(least, size)
	}
	return least
}

// physicalMemory is the fallback for a system without /proc, such as macOS. Tests replace it.
var physicalMemory = platform.PhysicalMemory

// hierarchy is one tree of control groups, as it is mounted here.
type hierarchy struct {
	mount string // below the root
	top   string // the group that the mount shows
	files []string
}

// The files that hold a limit. Beyond memory.high a group is not killed, but held up so much
// that its leader would lose its office.
var (
	limitsV1 = []string{"memory.limit_in_bytes"}
	limitsV2 = []string{"memory.max", "memory.high"}
)

// groupMemory is the smallest limit of the process's own control group and of those above
// it, in both versions of control groups, which a machine may have beside each other.
func groupMemory(root fs.FS) int64 {
	least := int64(math.MaxInt64)
	v1, v2 := hierarchies(root)
	for fields := range linesOf(root, "proc/self/cgroup") {
		// NUMBER:CONTROLLERS:PATH, where the path may hold colons and spaces
		parts := strings.SplitN(strings.Join(fields, " "), ":", 3)
		if len(parts) != 3 {
			continue
		}
		switch {
		case parts[0] == "0" && parts[1] == "":
			least = min(least, v2.least(root, parts[2]))
		case slices.Contains(strings.Split(parts[1], ","), "memory"):
			least = min(least, v1.least(root, parts[2]))
		}
	}
	// In a container the mount shows the own group, whatever that is called outside.
	return min(least, v1.limit(root, v1.mount), v2.limit(root, v2.mount))
}

// hierarchies finds where control groups are mounted; where they usually are, if the system
// does not tell.
func hierarchies(root fs.FS) (v1, v2 hierarchy) {
	v1 = hierarchy{mount: "sys/fs/cgroup/memory", top: "/", files: limitsV1}
	v2 = hierarchy{mount: "sys/fs/cgroup", top: "/", files: limitsV2}
	for fields := range linesOf(root, "proc/self/mountinfo") {
		// ID PARENT DEVICE TOP MOUNT OPTIONS TAGS… - TYPE SOURCE OPTIONS
		dash := slices.Index(fields, "-")
		if dash < 5 || len(fields) < dash+4 {
			continue
		}
		top, mount := unescape(fields[3]), strings.TrimPrefix(unescape(fields[4]), "/")
		switch kind := fields[dash+1]; {
		case kind == "cgroup2":
			v2.top, v2.mount = top, mount
		case kind == "cgroup" && slices.Contains(strings.Split(fields[dash+3], ","), "memory"):
			v1.top, v1.mount = top, mount
		}
	}
	return v1, v2
}

// unescape reads a path of mountinfo, where a space is \040.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// least is the smallest limit of a group and of those above it, as far as they are shown.
func (h hierarchy) least(root fs.FS, group string) int64 {
	below := path.Clean("/" + group)
	if h.top != "/" {
		rest, ok := strings.CutPrefix(below, path.Clean(h.top))
		if !ok {
			return math.MaxInt64
		}
		below = path.Clean("/" + rest)
	}
	least := int64(math.MaxInt64)
	for ; below != "/"; below = path.Dir(below) {
		least = min(least, h.limit(root, path.Join(h.mount, below)))
	}
	return least
}

// limit is that of one group, math.MaxInt64 when it has none.
func (h hierarchy) limit(root fs.FS, group string) int64 {
	least := int64(math.MaxInt64)
	for _, name := range h.files {
		b, err := fs.ReadFile(root, path.Join(group, name))
		if err != nil {
			continue
		}
		if n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && n > 0 { // else it is "max"
			least = min(least, n)
		}
	}
	return least
}

// linesOf gives the fields of each line of a file, nothing when it cannot be read.
func linesOf(root fs.FS, name string) func(yield func([]string) bool) {
	return func(yield func([]string) bool) {
		b, err := fs.ReadFile(root, name)
		if err != nil {
			return
		}
		for s := bufio.NewScanner(bytes.NewReader(b)); s.Scan(); {
			if !yield(strings.Fields(s.Text())) {
				return
			}
		}
	}
}
