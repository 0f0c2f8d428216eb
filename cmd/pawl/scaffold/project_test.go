package scaffold

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func TestMistakesAndConflictsAreRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	check(os.WriteFile("worker.py", nil, 0o644))
	check(os.WriteFile("package.json", []byte(`{"name": "shop"}`), 0o644))
	for want, args := range map[string][3]string{
		"use go, python, typescript":     {"rust", "new"},
		"DIR: is empty":                  {"python"},
		"applies only to Go":             {"python", "new", "clone"},
		"pass --sdk":                     {"go", "new"},
		"worker.py already exists":       {"python", "."},
		"belongs to an existing project": {"typescript", "."},
	} {
		if _, err := Plan(args[0], args[1], args[2]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", args, err, want)
		}
	}
}

func TestExistingDependenciesAndReadmeAreKept(t *testing.T) {
	t.Chdir(t.TempDir())
	const dependency = `"@pawlhq/sdk": "file:../sdk.tgz"`
	check(os.WriteFile("package.json", []byte(`{"dependencies": {`+dependency+`}}`), 0o644))
	check(os.WriteFile("README.md", []byte("mine"), 0o644))
	check(must(Plan("typescript", ".", "")).Write())
	if got := string(must(os.ReadFile("package.json"))); !strings.Contains(got, dependency) || !strings.Contains(got, `"scripts"`) {
		t.Errorf("got %s, want the dependency and the scripts", got)
	}
	if got := string(must(os.ReadFile("README.md"))); got != "mine" {
		t.Errorf("got %q, want the existing README", got)
	}
}

func TestApplicationIsNamedAfterTheDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	check(os.Mkdir("billing", 0o755))
	t.Chdir("billing")
	for dir, want := range map[string]string{
		".":                     "billing",
		"services/Shop_v1.2/":   "Shop_v1.2",
		`-my "new" shop`:        "my-new-shop",
		strings.Repeat("a", 60): strings.Repeat("a", 48),
		"заказы":                "app-c2415a64",
		"склад":                 "app-7b782ed6",
	} {
		p := must(Plan("python", dir, ""))
		if p.Application != want {
			t.Errorf("%s: got %q, want %q", dir, p.Application, want)
		}
		for name, content := range p.files {
			if strings.Contains(string(content), applicationPlaceholder) {
				t.Errorf("%s: %s still contains the placeholder", dir, name)
			}
		}
	}
}

// The template's own test runs in the directory golang. Running it here would compile the server again.
func TestGoProjectResolvesAllImportsWithoutAProxy(t *testing.T) {
	seed.SkipIfShort(t)
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-test", ".")
	list.Dir = t.TempDir()
	list.Env = append(list.Environ(), "GOPROXY=off", "GOWORK=off", "GOFLAGS=-mod=readonly -buildvcs=false")
	check(must(Plan("go", list.Dir, "../../..")).Write())
	if out, err := list.CombinedOutput(); err != nil || !strings.Contains(string(out), pawlModule+"/sdk/sdktest\n") {
		t.Errorf("got %v\n%s\nwant a list with the test kit", err, out)
	}
}
