package main

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestSearchPlantsBugsOnceAndGivesHalfOfTheOtherTimeToTheLedger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		batches := []suite{{target: "a", budget: 30 * seconds}, {target: "ledger", budget: 3 * minutes}, {target: "b", budget: 1 * minutes},
			{target: plantedTarget, budget: 2 * minutes}}
		spent := map[string]time.Duration{}
		_, err := alternate(batches, 32*minutes, func(s suite) error {
			<-time.After(s.budget)
			spent[s.target] += s.budget
			return nil
		})
		if want := (map[string]time.Duration{"ledger": 15 * minutes, "a": 5 * minutes, "b": 10 * minutes, plantedTarget: 2 * minutes}); err != nil || !maps.Equal(spent, want) {
			t.Errorf("got %v (%v), want %v", spent, err, want)
		}
	})
}

func TestSearchFindsANewRandomTestAndPrintsTheCommandThatRepeatsItsFailure(t *testing.T) {
	source, err := os.ReadFile("../../jepsen/seed/seed.go")
	if err != nil {
		t.Fatal(err)
	}
	inRepository(t, map[string]string{
		"Makefile":            "go-packages test-tools: ; @true\ntest-long: ; @go test $(TEST_FLAGS) -run $(RUN) $(PACKAGES)\n",
		"jepsen/seed/seed.go": string(source),
		"p/p_test.go": `package p
import ("testing"; "` + module + `/jepsen/seed")
func draw(t *testing.T) uint64 { return seed.Of(t) }
func TestFixed(t *testing.T) {}
func TestRandom(t *testing.T) { if n := draw(t); n != 1 { t.Error("a bug with the seed", n) } }
`})
	var out strings.Builder
	r := &runner{out: &out}
	err = r.search(t.Context(), time.Hour, "./p")
	match := regexp.MustCompile(`(?s)a bug with the seed (\d+)\n.*Repeat with: make test-long PAWL_SEED=(\d+) PACKAGES=./p RUN=TestRandom\n`).FindStringSubmatch(out.String())
	if err == nil || match == nil || match[1] != match[2] {
		t.Errorf("got %v, want a failure and its command:\n%s", err, &out)
	}
	if err := r.search(t.Context(), time.Hour, "TestFixed"); err == nil || !strings.Contains(err.Error(), "no batch contains") {
		t.Errorf("got %v, want no batch", err)
	}
}

func TestTableLetsTheSearchReachEveryPackageWithRandomTests(t *testing.T) {
	seed.SkipIfShort(t) // needs git
	t.Chdir("../..")
	batches, err := searchBatches("")
	if err != nil {
		t.Fatal(err)
	}
	files, err := git("grep", "--untracked", "-l", `seed\.Of(`, "--", "*_test.go", ":!test/suites")
	if err != nil {
		t.Fatal(err)
	}
	for file := range strings.SplitSeq(files, "\n") {
		dir := file[:strings.LastIndex(file, "/")]
		if !slices.ContainsFunc(batches, func(s suite) bool { return "test/"+s.target == dir || strings.Contains(s.sample, "=./"+dir+" ") }) {
			t.Errorf("%s is random, but the search has no batch for its package; add one to searchTargets", file)
		}
	}
}
