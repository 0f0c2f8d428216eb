package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // runs are short and retain no memory
	os.Exit(m.Run())
}

// TestEverySeedHolds plays a short scenario for each of many seeds.
func TestEverySeedHolds(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 2000)
	total := many(t, random, first, func(i uint64) bool { return i < runs })
	t.Logf("%d seeds: %+v", runs, total)
	if runs >= 1000 && (total.voids == 0 || total.lost == 0 || total.restored == 0 || total.restarts == 0 || total.expired == 0 || total.unknown == 0) {
		t.Error("the seeds did not meet every fault")
	}
}

func TestBusyClusterHolds(t *testing.T) {
	if _, err := run(t, busy(200), none); err != nil {
		t.Fatal(err)
	}
}

// TestNewSeeds runs new seeds for SIM_SECONDS, which make sim sets, and prints the throughput.
func TestNewSeeds(t *testing.T) {
	text := os.Getenv("SIM_SECONDS")
	if text == "" {
		t.Skip("SIM_SECONDS is not set")
	}
	seconds, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("SIM_SECONDS is %q, want a number", text)
	}
	used := cpuTime()
	load, err := run(t, busy(3000), none)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Printf("a busy cluster: %d commands in %d entries, %.0f commands a second of processor time\n",
		load.commands, load.entries, float64(load.commands)/(cpuTime()-used).Seconds())
	first, begin, used := seed.Of(t), time.Now(), cpuTime()
	var seeds atomic.Uint64
	total := many(t, mixed, first, func(uint64) bool {
		more := time.Since(begin) < time.Duration(seconds)*time.Second
		if more {
			seeds.Add(1)
		}
		return more
	})
	wall, cpu := time.Since(begin).Seconds(), (cpuTime() - used).Seconds()
	n := float64(seeds.Load())
	fmt.Printf("%.0f seeds from %d, %d commands in %.0f s: %.0f seeds and %.0f commands a second, %.0f commands a second of processor time\n",
		n, first, total.commands, wall, n/wall, float64(total.commands)/wall, float64(total.commands)/cpu)
}

// mixed returns a scenario that archives for every fourth seed, one with functions for another fourth, and an ordinary
// one for the others.
func mixed(seed uint64) scenario {
	switch seed % 4 {
	case 0:
		return archiving(seed)
	case 1:
		return withFunctions(seed)
	}
	return random(seed)
}

// cpuTime returns the user CPU time plus the system CPU time of this process.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// many runs the scenarios of consecutive seeds from first, one per core, while more returns true. It stops at the
// first failure and reports the minimized scenario.
func many(t *testing.T, scenarioOf func(seed uint64) scenario, first uint64, more func(i uint64) bool) (total counters) {
	var next atomic.Uint64
	var stop atomic.Bool
	var mu sync.Mutex
	t.Run("cores", func(t *testing.T) {
		for range runtime.GOMAXPROCS(0) {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				for !stop.Load() {
					i := next.Add(1) - 1
					if !more(i) {
						return
					}
					sc := scenarioOf(first + i)
					f, err := run(t, sc, none)
					mu.Lock()
					total.add(f)
					mu.Unlock()
					if err != nil && !stop.Swap(true) {
						failed(t, sc, err)
					}
				}
			})
		}
	})
	return total
}

func failed(t *testing.T, sc scenario, err error) {
	t.Helper()
	small, now := shrink(t, sc, none, err, 300)
	t.Fatalf("PAWL_SEED=%d PAWL_RUNS=1\n%v\n\nA file in jepsen/sim/testdata with this keeps it as a test:\n\n# %v\n%v", sc.seed, err, now, small)
}

// TestWhatOnceFailedHolds runs the scenarios that have exposed a bug.
func TestWhatOnceFailedHolds(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		sc, err := parse(string(text))
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		if _, err := run(t, sc, none); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// TestScenarioIsReadBack checks that a saved scenario parses to the original scenario.
func TestScenarioIsReadBack(t *testing.T) {
	want := random(seed.Of(t)).String()
	sc, err := parse("# why it was kept\n" + want)
	if got := sc.String(); err != nil || got != want {
		t.Errorf("got %v, %s\nwant %s", err, got, want)
	}
}

// TestASeedRepeats checks that the scenario alone determines a run.
func TestASeedRepeats(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 50)
	for i := range runs {
		sc := mixed(first + i)
		_, one, _ := trace(t, sc, none)
		_, other, _ := trace(t, sc, none)
		if one != other {
			t.Errorf("seed %d: two runs differ (%s and %s)", first+i, one[:30], other[:30])
		}
	}
}

// TestPlantedMistakesAreSeen breaks one rule of the model in each run. Checks that miss the mistake would also miss
// the same bug in Pawl.
func TestPlantedMistakesAreSeen(t *testing.T) {
	for wrong := none + 1; wrong < mistakes; wrong++ {
		t.Run(wrong.String(), func(t *testing.T) {
			t.Parallel()
			sc, err := seen(t, wrong)
			t.Logf("seed %d: %v", sc.seed, err)
		})
	}
}

// seen returns the first scenario in which the checks detect a mistake, and the error.
func seen(t *testing.T, wrong mistake) (scenario, error) {
	t.Helper()
	const most = 500
	for i := uint64(1); i <= most; i++ {
		sc := random(i)
		if wrong >= uncheckedArchive {
			sc = archiving(i)
		}
		if _, err := run(t, sc, wrong); err != nil {
			return sc, err
		}
	}
	t.Fatalf("nothing was seen in %d runs", most)
	return scenario{}, nil
}

func TestWhatFailsIsMadeSmaller(t *testing.T) {
	sc, err := seen(t, lateYes)
	small, now := shrink(t, sc, lateYes, err, 100)
	t.Logf("%v\n%v", now, small)
	if _, err := run(t, small, lateYes); err == nil {
		t.Error("what is left does not fail")
	}
	if before, after := len(sc.ops)+len(sc.faults), len(small.ops)+len(small.faults); after > before/2 {
		t.Errorf("%d operations and faults are left of %d", after, before)
	}
}
