//go:build unix

package ledger_test

import (
	"cmp"
	"flag"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/test/ledger/forward"
	"github.com/pawlhq/pawl/test/ledger/owners"
)

var (
	serverBinary = flag.String("pawl", "", "the pawl binary")
	languageList = flag.String("languages", "", "go, python, typescript or json, separated by spaces or commas; all by default")
	seedList     = flag.String("seeds", "", "seeds, separated by spaces or commas; by default, PAWL_RUNS seeds from PAWL_SEED")
	familyList   = flag.String("families", "", familyNames+", separated by spaces or commas; by default, general, forward and a sample of the others except releases")
	caseList     = flag.String("cases", "", "scripted cases of the family forward or releases, separated by spaces or commas; all by default, and none with -seeds")
	archiveList  = flag.String("archive", "go json", "the languages whose clusters archive every finished execution after a second")
	maxShrunk    = flag.Int("shrink", 2, "the number of failures to shrink in each language")
	idleTimeout  = flag.Duration("idle", testwait.Timeout, "the time after which a scenario without progress fails")
)

const (
	familyNames  = "general, forward, releases, owners, builds, keys, backlog, method or fields"
	defaultSeeds = 300
	// sampleSeeds is the size of CI's run, which starts at the seed 1.
	sampleSeeds = 60
	// roundSize keeps the steps that the bank holds before a fault below the workers' concurrency of 1,000.
	roundSize = 300
	// parallelRounds lets one round use the CPU while others wait for timers and leases.
	parallelRounds = 3
	// buildSampleRatio limits the family builds to the first fifth of the seeds of a default run.
	buildSampleRatio = 5
	// keySampleRatio does the same for the family keys, so that CI's sample has each of its variants once.
	keySampleRatio = sampleSeeds / keyVariants
	// ownerSampleRatio does the same for the family owners, which starts a cluster for each scenario.
	ownerSampleRatio = sampleSeeds / owners.SampleSeeds
)

// sampledBuildFault limits a default run to one round with builds in each SDK.
var sampledBuildFault = map[string]string{"go": "restore", "python": "kill-leader", "typescript": "kill-workers"}

// regressionSeeds have found bugs in their general scenarios. Every run that starts at the seed 1 adds them.
// A change to the generator changes their scenarios, so each fix also needs its own test.
var regressionSeeds = []uint64{
	26, 46, 113, 147, 160, 188, 280, 50065, 51475, 200103, 201873,
	1875,   // TypeScript: a failed batch that no code has awaited, and the order of new items after a retry
	1939,   // Python: UUIDs of calls that a failed task group has withdrawn
	90438,  // a rerun from the loser of a race
	110700, // the driver: lost replies open the circuit breaker before the outage
	111560, // the oracle: a rerun from a clean-up call repeats a method that was still running
	111619, // UUIDs whose calls a failure has prevented, in the second replay after a retry
	191075, // the UUID before a rerun's call, if concurrent code needs a new one

	498740375417, // the oracle: a retry replaces a JSON child that was terminated between two steps
}

// required lists the actions and outcomes that must occur in a run of the default size. Otherwise a cluster that
// refuses every operation would pass. CI's sample needs all of them except those in rareInSample.
var (
	required = []string{"COMPLETED", "FAILED", "TERMINATED", "TIMED_OUT", "cancel", "force", "retry", "rerun", "restart",
		"compensate", "breaker", "kill-workers", "kill-leader", "restore", "checkpoint", "recover", "confirmation", "planned repeat"}
	requiredOfFunctions = []string{"deploy", "mix", "rollback", "stall",
		"reply", "BadRequest", "Unanswered", "method", "rival", "callback", "bad callback",
		"retry by call", "retry by step", "rerun with input", "rerun with task-input", "rerun with result",
		"keys", "new work", "unknown outcome", "resume parked", "fail parked", "complete parked"}
	requiredOfScripts = []string{"backlog while away", "lost race", "remaining effect", "release scaled"}
	// rareInSample lists those that at most one scenario of CI's sample has in some SDK.
	rareInSample = []string{"rerun with input", "rerun with task-input", "rerun with result", "resume parked", "fail parked",
		"complete parked", "lost race", "release scaled", "promote-previous"}
)

func TestLedger(t *testing.T) {
	if *serverBinary == "" {
		t.Skip(`run "make ledger"`)
	}
	seeds, dir := chooseSeeds(t), t.TempDir()
	languages := fields(cmp.Or(*languageList, "go python typescript json"))
	if slices.Contains(languages, "go") && (*familyList == "" || slices.Contains(fields(*familyList), "owners")) {
		sample := seeds
		if *familyList == "" {
			sample = seeds[:len(seeds)/ownerSampleRatio]
		}
		t.Run("owners", func(t *testing.T) { owners.Run(t, owners.Config{Server: *serverBinary, Idle: *idleTimeout}, sample) })
	}
	if *familyList == "owners" {
		return
	}
	for _, language := range languages {
		t.Run(language, func(t *testing.T) {
			if language != "json" && slices.Contains(fields(*familyList), "releases") {
				t.Run("releases", func(t *testing.T) { runReleases(t, language, seeds) })
			}
			if *familyList == "releases" {
				return
			}
			target := prepare(t, language, dir)
			var background sync.WaitGroup
			defer background.Wait()
			if language != "json" && (*familyList == "" || slices.Contains(fields(*familyList), "forward")) {
				background.Go(func() { t.Run("forward", func(t *testing.T) { runForward(t, target, seeds) }) })
			}
			if *familyList == "forward" {
				return
			}
			runs := runAll(t, target, chooseScenarios(t, language, seeds), true)
			checkCoverage(t, language, seeds, runs)
			var failures []*run
			for _, r := range runs {
				if r.err != nil {
					t.Errorf("%s\nrepeat with: make %s LANGUAGES=%s FAMILIES=%s SEEDS=%d", r.report(), makeTarget(), language, cmp.Or(r.family, "general"), r.seed)
				}
				if r.rule() != "" && r.family == "" && len(failures) < *maxShrunk {
					failures = append(failures, r)
				}
			}
			for _, r := range shrink(failures, func(s []scenario) []*run { return runAll(t, target, s, false) }) {
				t.Logf("shrunk %s", r.report())
			}
		})
	}
}

// runForward runs the family forward, whose interpreters are next to the classic ones.
func runForward(t *testing.T, classic target, seeds []uint64) {
	var command []string
	if classic.language == "go" {
		command = []string{filepath.Join(t.TempDir(), "forward")}
		execute(t, exec.Command("go", "build", "-ldflags=-s -w", "-o", command[0], "./programs/go/forward"))
	} else {
		command = []string{classic.command[0], strings.Replace(classic.command[1], "main", "forward", 1)}
	}
	forward.Run(t, forward.Config{Server: *serverBinary, Language: classic.language, Interpreter: command}, seeds, chooseCases(t, forward.Cases()))
}

func makeTarget() string {
	if *serverless {
		return "ledger-serverless"
	}
	return "ledger"
}

func fields(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

func chooseSeeds(t *testing.T) (seeds []uint64) {
	for _, text := range fields(*seedList) {
		n, err := strconv.ParseUint(text, 10, 64)
		check(t, err)
		seeds = append(seeds, n)
	}
	if *caseList != "" && *familyList != "forward" && *familyList != "releases" {
		t.Fatal("CASES needs FAMILIES=forward or FAMILIES=releases")
	}
	if seeds == nil && *caseList == "" {
		first := seed.Of(t)
		for i := range seed.Runs(t, defaultSeeds) {
			seeds = append(seeds, first+i)
		}
	}
	return seeds
}

// chooseCases returns the selected names among all scripted cases of a family.
func chooseCases(t *testing.T, all []string) []string {
	if *caseList == "" && *seedList == "" {
		return all
	}
	for _, name := range fields(*caseList) {
		if !slices.Contains(all, name) {
			t.Fatalf("the case is %q, want one of %s", name, strings.Join(all, ", "))
		}
	}
	return fields(*caseList)
}

// isFixedSample reports whether a run has at least the scenarios of CI's sample.
func isFixedSample(seeds []uint64) bool {
	return *seedList == "" && *familyList == "" && len(seeds) >= sampleSeeds && seeds[0] == 1
}

func chooseScenarios(t *testing.T, language string, seeds []uint64) (scenarios []scenario) {
	for _, family := range fields(cmp.Or(*familyList, "general builds keys method backlog fields")) {
		for i, s := range seeds {
			switch {
			case family == "general":
				scenarios = append(scenarios, generate(s, language == "json"))
			case family == "forward", family == "releases", family == "owners": // They have their own scenarios.
			case family == "builds":
				if language != "json" && (*familyList != "" || i < len(seeds)/buildSampleRatio && buildFault(s) == sampledBuildFault[language]) {
					scenarios = append(scenarios, generateBuilds(s))
				}
			case family == "keys":
				if language != "json" && (*familyList != "" || i < len(seeds)/keySampleRatio) {
					scenarios = append(scenarios, generateKeys(s))
				}
			case scriptFamilies[family].generate == nil:
				t.Fatalf("the family is %q, want %s", family, familyNames)
			case language != "json" && (*familyList != "" || i < len(seeds)*scriptFamilies[family].sample/defaultSeeds):
				scenarios = append(scenarios, generateScript(family, s))
			}
		}
	}
	if isFixedSample(seeds) {
		for _, s := range regressionSeeds {
			if !slices.Contains(seeds, s) {
				scenarios = append(scenarios, generate(s, language == "json"))
			}
		}
	}
	return scenarios
}

// prepare builds the interpreter or the SDK of a language. The Go interpreter also serves the steps of JSON workflows.
func prepare(t *testing.T, language, dir string) target {
	if *serverless {
		if serverlessCommands[language] == nil || *familyList != "builds" {
			t.Fatal("-serverless needs the family builds, and the language python or typescript")
		}
		return target{language, serverlessCommands[language]}
	}
	switch language {
	case "go", "json":
		path := filepath.Join(dir, "interpreter")
		execute(t, exec.Command("go", "build", "-ldflags=-s -w", "-o", path, "./programs/go"))
		return target{language, []string{path}}
	case "python":
		execute(t, exec.Command("make", "-C", "../..", "python-sdk-build"))
		return target{language, []string{"../../sdk/python/.venv/bin/python", "programs/python/main.py"}}
	case "typescript":
		execute(t, exec.Command("make", "-C", "../..", "typescript-sdk-build"))
		return target{language, []string{"node", "programs/typescript/main.mjs"}}
	}
	t.Fatalf("the language is %q, want go, python, typescript or json", language)
	return target{}
}

// runAll groups the scenarios into rounds, and returns their runs in the order of the seeds.
// With printLogs, a failed scenario also fails its round, which then prints the logs of its nodes and workers.
func runAll(t *testing.T, target target, scenarios []scenario, printLogs bool) (runs []*run) {
	byFault := map[string][]scenario{}
	for _, s := range scenarios {
		fault := cmp.Or(s.fault, "no-fault")
		if s.script != nil {
			fault = scripted
		} else if s.builds != nil {
			fault = "with-builds-" + fault
		}
		byFault[fault] = append(byFault[fault], s)
	}
	var rounds sync.WaitGroup
	var mu sync.Mutex
	slots := make(chan struct{}, parallelRounds)
	for _, fault := range slices.Backward(slices.Sorted(maps.Keys(byFault))) {
		for batch := range slices.Chunk(byFault[fault], roundSize) {
			slots <- struct{}{}
			rounds.Go(func() {
				defer func() { <-slots }()
				t.Run(fault, func(t *testing.T) {
					runBatch := runRound
					if fault == scripted {
						runBatch = runScripts
					}
					finished := runBatch(t, target, batch)
					if printLogs && slices.ContainsFunc(finished, func(r *run) bool { return r.err != nil }) {
						t.Fail()
					}
					mu.Lock()
					defer mu.Unlock()
					runs = append(runs, finished...)
				})
			})
		}
	}
	rounds.Wait()
	slices.SortFunc(runs, func(a, b *run) int { return cmp.Compare(a.seed, b.seed) })
	return runs
}

func checkCoverage(t *testing.T, language string, seeds []uint64, runs []*run) {
	counts, payments, general := map[string]int{}, 0, 0
	for _, r := range runs {
		payments += len(r.payments)
		if r.family == "" {
			general++
		}
		if r.script == nil {
			counts[r.executions[r.root].GetExecution().GetStatus().String()]++
		}
		for name := range r.taken {
			counts[name]++
		}
	}
	t.Logf("%d scenarios, %d payments; scenarios by action and outcome: %v", len(runs), payments, counts)
	if general < defaultSeeds && !isFixedSample(seeds) {
		t.Logf("the coverage is not checked; that needs the seeds 1 to %d, or %d other general scenarios", sampleSeeds, defaultSeeds)
		return
	}
	names := required
	if language != "json" {
		names = slices.Concat(required, requiredOfFunctions)
	}
	if language != "json" && *familyList == "" {
		names = slices.Concat(names, requiredOfScripts, promotions)
	}
	if language != "json" && *familyList == "" && archivesAtOnce(language) {
		names = slices.Concat(names, []string{"archived"})
	}
	for _, name := range names {
		if counts[name] == 0 && (general >= defaultSeeds || !slices.Contains(rareInSample, name)) {
			t.Errorf("no scenario covered %q", name)
		}
	}
}

func execute(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
