package cli

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

const (
	mountsV2 = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate\n"
	mountsV1 = "32 23 0:29 / /sys/fs/cgroup rw - tmpfs tmpfs rw,mode=755\n" +
		"33 32 0:30 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n" +
		"36 32 0:33 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n" +
		"42 32 0:39 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n"
	noLimitV1 = "9223372036854771712\n"
)

// machineOf has the files of proc and sys that a test names, and 16 GiB of memory.
func machineOf(files map[string]string) fstest.MapFS {
	root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:       16777216 kB\nMemFree:         1 kB\n")}}
	for name, text := range files {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return root
}

func TestMemoryIsThatOfTheOwnControlGroupAndOfThoseAbove(t *testing.T) {
	const mib, all = 1 << 20, 16 << 30
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no groups": {nil, all},
		"a unit with MemoryMax=": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/pawl.service\n", "proc/self/mountinfo": mountsV2,
			"sys/fs/cgroup/system.slice/pawl.service/memory.max": fmt.Sprintln(600 * mib),
			"sys/fs/cgroup/system.slice/memory.max":              "max\n",
		}, 600 * mib},
		"a slice above with a smaller one": {map[string]string{
			"proc/self/cgroup": "0::/a.slice/b.slice/pawl.service\n", "proc/self/mountinfo": mountsV2,
			"sys/fs/cgroup/a.slice/b.slice/pawl.service/memory.max": fmt.Sprintln(900 * mib),
			"sys/fs/cgroup/a.slice/memory.max":                      fmt.Sprintln(500 * mib),
		}, 500 * mib},
		"MemoryHigh=": {map[string]string{
			"proc/self/cgroup": "0::/pawl.service\n", "proc/self/mountinfo": mountsV2,
			"sys/fs/cgroup/pawl.service/memory.max": "max\n", "sys/fs/cgroup/pawl.service/memory.high": fmt.Sprintln(300 * mib),
		}, 300 * mib},
		"another group's limit": {map[string]string{
			"proc/self/cgroup": "0::/pawl.service\n", "proc/self/mountinfo": mountsV2,
			"sys/fs/cgroup/other.service/memory.max": fmt.Sprintln(100 * mib),
		}, all},
		"a container": {map[string]string{
			"proc/self/cgroup": "0::/\n", "proc/self/mountinfo": mountsV2, "sys/fs/cgroup/memory.max": fmt.Sprintln(256 * mib),
		}, 256 * mib},
		"a container that sees its name outside": {map[string]string{
			"proc/self/cgroup": "0::/../../docker/abc\n", "proc/self/mountinfo": mountsV2, "sys/fs/cgroup/memory.max": fmt.Sprintln(256 * mib),
		}, 256 * mib},
		"a mount that shows a part": {map[string]string{
			"proc/self/cgroup":                        "0::/docker/abc/inner\n",
			"proc/self/mountinfo":                     "30 23 0:26 /docker/abc /sys/fs/cgroup ro - cgroup2 cgroup rw\n",
			"sys/fs/cgroup/inner/memory.max":          fmt.Sprintln(128 * mib),
			"sys/fs/cgroup/docker/abc/inner/anything": "",
		}, 128 * mib},
		"version 1": {map[string]string{
			"proc/self/cgroup":                                                     "9:name=systemd:/x\n5:cpu,cpuacct:/x\n4:memory:/system.slice/pawl.service\n0::/x\n",
			"proc/self/mountinfo":                                                  mountsV1,
			"sys/fs/cgroup/memory/memory.limit_in_bytes":                           noLimitV1,
			"sys/fs/cgroup/memory/system.slice/memory.limit_in_bytes":              noLimitV1,
			"sys/fs/cgroup/memory/system.slice/pawl.service/memory.limit_in_bytes": fmt.Sprintln(700 * mib),
		}, 700 * mib},
		"version 1 without a limit": {map[string]string{
			"proc/self/cgroup": "4:memory:/x\n", "proc/self/mountinfo": mountsV1, "sys/fs/cgroup/memory/x/memory.limit_in_bytes": noLimitV1,
		}, all},
		"version 1 in a container": {map[string]string{
			"proc/self/cgroup":                           "4:memory:/docker/abc\n",
			"proc/self/mountinfo":                        "36 32 0:33 /docker/abc /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": fmt.Sprintln(333 * mib),
		}, 333 * mib},
		"mounted elsewhere, with spaces and colons": {map[string]string{
			"proc/self/cgroup":                      "0::/a b:c\n",
			"proc/self/mountinfo":                   "30 23 0:26 / /my\\040groups rw - cgroup2 cgroup rw\n",
			"my groups/a b:c/memory.max":            fmt.Sprintln(64 * mib),
			"sys/fs/cgroup/system.slice/memory.max": fmt.Sprintln(1 * mib),
		}, 64 * mib},
		"no mounts told": {map[string]string{
			"proc/self/cgroup": "0::/pawl.service\n", "sys/fs/cgroup/pawl.service/memory.max": fmt.Sprintln(80 * mib),
		}, 80 * mib},
		"nonsense": {map[string]string{
			"proc/self/cgroup": "x\n\n::\n0::\n", "proc/self/mountinfo": "- - -\n1 2 - cgroup2\n", "sys/fs/cgroup/memory.max": "-5\n",
		}, all},
	} {
		if got := memory(machineOf(c.files)); got != c.want {
			t.Errorf("%s: got %d MiB, want %d", name, got/mib, c.want/mib)
		}
	}
	if got := memory(fstest.MapFS{}); got != math.MaxInt64 {
		t.Errorf("a system that tells nothing: got %d", got)
	}
}

func TestHeapOfALargeStateGrowsByLittle(t *testing.T) {
	for live, want := range map[uint64]int{0: gcPercent, 50 << 20: gcPercent, 128 << 20: 200, 256 << 20: 100, 10 << 30: leastPercent} {
		if got := heapPercent(live); got != want {
			t.Errorf("%d MiB live: got %d %%, want %d", live>>20, got, want)
		}
	}
}

func TestHeapLimitDeductsReservedAddressesFromUlimit(t *testing.T) {
	const mib, runtime = 1 << 20, 20 << 20
	root := machineOf(map[string]string{"proc/self/status": fmt.Sprintf("Name:\tpawl\nVmSize:\t %d kB\n", 1920<<10)})
	for addresses, want := range map[int64]int64{math.MaxInt64: 12 << 30, 3100 * mib: 900 * mib, 2048 * mib: 111 * mib, 1024 * mib: leastHeap} {
		if got := heapLimit(root, addresses, runtime); got != want {
			t.Errorf("ulimit -v of %d MiB: got %d MiB, want %d", addresses/mib, got/mib, want/mib)
		}
	}
	if got := heapLimit(fstest.MapFS{}, math.MaxInt64, runtime); got != math.MaxInt64 {
		t.Errorf("a system that tells nothing: got %d", got)
	}
}

func TestHeapLimitFollowsAResizedContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sizes := []int64{1 << 30, 4 << 30, 2 << 30}
		container := make(chan int64, len(sizes))
		for _, size := range sizes {
			container <- size
		}
		limits := make(chan int64, len(sizes))
		go followLimit(t.Context(), func() int64 {
			return heapLimit(machineOf(map[string]string{"sys/fs/cgroup/memory.max": fmt.Sprintln(<-container)}), math.MaxInt64, 0)
		}, func(n int64) int64 { limits <- n; return 0 })
		for _, size := range sizes {
			began := time.Now()
			if got, want := <-limits, size/4*3; got != want || time.Since(began) > limitEvery {
				t.Errorf("got %d MiB after %s, want %d", got>>20, time.Since(began), want>>20)
			}
		}
	})
}

func TestChildrenGetTheMemoryThatTheHeapLeaves(t *testing.T) {
	for heap, want := range map[int64]int64{12 << 30: 4 << 30, 1 << 30: 15 << 30, math.MaxInt64: 4 << 30} {
		if got := ChildMemory(machineOf(nil), heap); got != want {
			t.Errorf("heap limit of %d MiB: got %d MiB, want %d", heap>>20, got>>20, want>>20)
		}
	}
	if got := ChildMemory(fstest.MapFS{}, math.MaxInt64); got != 0 {
		t.Errorf("a system that tells nothing: got %d, want 0", got)
	}
}

func TestMemoryIsDetectedWithoutProcFiles(t *testing.T) {
	original := physicalMemory
	defer func() { physicalMemory = original }()
	physicalMemory = func() int64 { return 8 << 30 }
	if got, want := heapLimit(fstest.MapFS{}, math.MaxInt64, 0), int64(6<<30); got != want {
		t.Errorf("got a heap limit of %d MiB, want %d", got>>20, want>>20)
	}
	if got, want := ChildMemory(fstest.MapFS{}, 6<<30), int64(2<<30); got != want {
		t.Errorf("got %d MiB for scripts, want %d", got>>20, want>>20)
	}
}

func TestNodeWarnsAboutAnUnknownOrSmallHeapLimit(t *testing.T) {
	for limit, want := range map[int64]string{math.MaxInt64: "set GOMEMLIMIT", leastHeap: "leaves little", 1 << 30: ""} {
		var log strings.Builder
		warnAboutHeapLimit(slog.New(slog.NewTextHandler(&log, nil)), limit)
		if got := log.String(); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
}
