package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// blocks gives the fenced blocks of a page by what stands behind their fence.
func blocks(page string) map[string][]string {
	out := map[string][]string{}
	parts := strings.Split("\n"+page, "\n```")
	for i := 1; i < len(parts); i += 2 { // every second part is inside a fence
		info, text, _ := strings.Cut(parts[i], "\n")
		out[info] = append(out[info], text)
	}
	return out
}

func TestReadmeShowsTheFunctionOfTheQuickStart(t *testing.T) {
	page, err := os.ReadFile("../../README.md")
	source, sourceErr := os.ReadFile("../../examples/quickstart/python/worker.py")
	if err := errors.Join(err, sourceErr); err != nil {
		t.Fatal(err)
	}
	if shown := blocks(string(page))["python"]; len(shown) != 1 || !strings.Contains(string(source), shown[0]) {
		t.Errorf("the README shows %q, want the function in worker.py", shown)
	}
}

func TestTourOfTheReadmeRuns(t *testing.T) {
	seed.SkipIfShort(t)
	page, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	found := blocks(string(page))
	tour, greeting := found["sh tour"], found["json greeting.json"]
	if len(tour) < 3 || len(greeting) != 1 {
		t.Fatalf("the page has %d blocks of the tour and %d documents", len(tour), len(greeting))
	}
	dir := t.TempDir()
	if err := os.Symlink(program(t), filepath.Join(dir, "pawl")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "greeting.json"), []byte(greeting[0]), 0o600); err != nil {
		t.Fatal(err)
	}
	_, addrs := startDev(t)
	script := "set -e\ntrap 'kill $!' EXIT\n" + strings.Join(tour, "\n")
	sh := exec.CommandContext(t.Context(), "sh", "-c", script)
	sh.Dir = dir
	sh.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "PAWL_ADDR="+strings.Join(addrs, ","))
	out, err := sh.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range []string{`No worker is polling "greet".`, `{"said": "Hello Grace"}`, "leader"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the tour does not show %q:\n%s", want, out)
		}
	}
}
