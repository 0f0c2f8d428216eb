package main

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// The suites are selected in a random order, and their stages end or fail in a random order.
func TestEveryScheduleFinishesWithinTheLimitsOfTheClasses(t *testing.T) {
	r, most := rand.New(rand.NewPCG(seed.Of(t), 0)), 0
	for range 100 {
		var jobs, active []*job
		for _, i := range r.Perm(len(suites)) {
			jobs = append(jobs, &job{suite: suites[i]})
		}
		short := jobs[slices.IndexFunc(jobs, func(j *job) bool { return j.target == shortSuite })]
		for slices.ContainsFunc(jobs, func(j *job) bool { return j.stage != finished }) {
			for j := nextJob(jobs); j != nil; j = nextJob(jobs) {
				if j.active, active = true, append(active, j); j.afterShort && j.stage == running && short.stage != finished {
					t.Fatalf("%s started before %s had finished", j.target, shortSuite)
				}
			}
			stages, classes := map[stage]int{}, map[class]int{}
			for _, j := range active {
				if stages[j.stage]++; j.stage == running {
					classes[j.class]++
				}
			}
			if len(active) == 0 || max(stages[downloading], stages[building], classes[compute]) > 1 ||
				classes[busy]*waitingSuites+classes[waits] > waitingSuites || classes[exclusive] > 0 && len(active) > 1 {
				t.Fatalf("got the active stages %v and classes %v", stages, classes)
			}
			most = max(most, len(active))
			i := r.IntN(len(active))
			j := active[i]
			if j.active, j.stage, active = false, j.stage+1, slices.Delete(active, i, i+1); r.IntN(20) == 0 {
				j.stage = finished
			}
		}
	}
	if want := waitingSuites + 3; most != want {
		t.Errorf("at most %d stages ran at once, want %d", most, want)
	}
}

// A suite that installed or built a shared file itself could replace it while another suite uses it.
func TestConcurrentSuitesDeclareTheirDownloadsAndBuilds(t *testing.T) {
	seed.SkipIfShort(t) // needs make
	const downloads = `-m venv|npm .* ci\b|micromamba|apt-get|git archive`
	const builds = `|-o bin/pawl |scripts/build\.js|--editable|cmd/dist -local|rm -rf sdk/`
	for _, s := range suites {
		for _, x := range []struct{ targets, made, forbidden string }{
			{s.build, s.download, downloads},
			{s.target, s.download + " " + s.build, downloads + builds},
		} {
			if s.class == exclusive || x.targets == "" {
				continue
			}
			made := dryRun(t, x.made)
			for line := range strings.Lines(dryRun(t, x.targets)) {
				if regexp.MustCompile(x.forbidden).MatchString(line) && !strings.Contains(made, line) {
					t.Errorf("suite %s: add the target of this command to its download or build: %s", s.target, line)
				}
			}
		}
		if s.class != exclusive && strings.Contains(dryRun(t, s.target), "-o bin/pawl ") && !slices.Contains(strings.Fields(s.build), "program") {
			t.Errorf("suite %s: add program to its build", s.target)
		}
	}
}

// dryRun returns the commands that make runs for the targets in a fresh clone.
func dryRun(t *testing.T, targets string) string {
	t.Helper()
	args := []string{"--dry-run", "--always-make", "--silent", "MAKE=echo", "JAVA_21=jdk", "COMMIT=none"}
	c := exec.CommandContext(t.Context(), "make", append(args, strings.Fields(targets)...)...)
	c.Dir, c.Env = "../..", append(os.Environ(), "MAKEFLAGS=")
	out, err := c.CombinedOutput()
	if err != nil {
		t.Errorf("make --dry-run %s: %v\n%s", targets, err, out)
	}
	return string(out)
}
