package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// newRepository commits a small module. In it, api imports fsm, fsm imports def, def imports
// expr, and the tests of manual import docs.
func newRepository(t *testing.T) repository {
	t.Helper()
	r := repository{dir: t.TempDir(), goCommand: "go", out: io.Discard}
	for name, content := range map[string]string{
		"go.mod":                   "module m\n\ngo 1.26\n",
		"test/rules/rules_test.go": "package rules\n",
		"expr/expr.go":             "package expr\n\ntype Value int\n",
		"def/def.go":               "package def\n\nimport \"m/expr\"\n\nvar Zero expr.Value\n",
		"fsm/fsm.go":               "package fsm\n\nimport \"m/def\"\n\nvar Zero = def.Zero\n",
		"fsm/testdata/a.txt":       "",
		"api/api.go":               "package api\n\nimport \"m/fsm\"\n\nvar zero = fsm.Zero\n",
		"api/export_test.go":       "package api\n\nvar Zero = zero\n",
		"api/api_test.go":          "package api_test\n\nimport \"m/api\"\n\nvar _ = api.Zero + 1\n",
		"docs/docs.go":             "package docs\n\nimport _ \"embed\"\n\n//go:embed page.md\nvar Page string\n",
		"docs/page.md":             "",
		"manual/manual_test.go":    "package manual\n\nimport _ \"m/docs\"\n",
	} {
		write(t, r, name, content)
	}
	git(t, r, "init", "-q")
	commit(t, r)
	return r
}

func write(t *testing.T, r repository, name, content string) {
	t.Helper()
	file := filepath.Join(r.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func git(t *testing.T, r repository, args ...string) {
	t.Helper()
	if _, err := r.output("git", args...); err != nil {
		t.Fatal(err)
	}
}

func commit(t *testing.T, r repository) {
	t.Helper()
	git(t, r, "add", ".")
	git(t, r, "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit", "-qm", "change")
}

func TestPlanSelectsAffectedPackages(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	g, err := newRepository(t).packages()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		file                  string
		deep                  bool
		lint, test, typeCheck string
	}{
		{"expr/expr.go", false, "./expr", "./def ./expr ./test/rules", "m/api m/def m/expr m/fsm"},
		{"expr/expr.go", true, "./expr", "./api ./def ./expr ./fsm ./test/rules", "m/api m/def m/expr m/fsm"},
		{"def/def.go", false, "./def", "./def ./test/rules", "m/api m/def m/fsm"},
		{"fsm/fsm.go", false, "./fsm", "./fsm ./test/rules", "m/api m/fsm"},
		{"expr/expr_test.go", true, "./expr", "./expr ./test/rules", "m/expr"},
		{"fsm/testdata/a.txt", true, "", "./fsm ./test/rules", "m/fsm"},
		{"fsm/testdata/a.go", true, "", "./fsm ./test/rules", "m/fsm"},
		{"docs/page.md", false, "", "./docs ./manual ./test/rules", "m/docs m/manual"},
		{"README.md", false, "", "./test/rules", ""},
		{"tools/other/module.go", false, "", "./test/rules", ""},
		{"go.mod", false, "", "./test/rules", "m/api m/def m/docs m/expr m/fsm m/manual m/test/rules"},
	} {
		p := newPlan(g, []string{c.file}, c.deep)
		got := []string{strings.Join(p.lint, " "), strings.Join(p.test, " "), strings.Join(p.typeCheck, " ")}
		if want := []string{c.lint, c.test, c.typeCheck}; !slices.Equal(got, want) {
			t.Errorf("%s, deep %t: got %q, want %q", c.file, c.deep, got, want)
		}
	}
}

func TestPlanSelectsTheTestsOfTheParent(t *testing.T) {
	g := graph{}
	for dir, tests := range map[string][]string{
		"fsm": nil, "fsm/command": nil, "fsm/def": {"a_test.go"}, "fsm/internal/flow": nil, "fsm/test": {"a_test.go"},
		"api": {"a_test.go"}, "api/internal/wire": {"a_test.go"}, "lone": nil,
	} {
		p := &goPackage{ImportPath: "m/" + dir, TestGoFiles: tests}
		p.Module.Path, g[p.ImportPath] = "m", p
	}
	for file, want := range map[string]string{
		"fsm/a.go":                    "./fsm ./fsm/test",
		"fsm/command/a.go":            "./fsm/command ./fsm/test",
		"fsm/internal/flow/a.go":      "./fsm/internal/flow ./fsm/test",
		"fsm/internal/deleted/a.go":   "./fsm/test",
		"fsm/def/a.go":                "./fsm/def",
		"api/internal/wire/a.go":      "./api ./api/internal/wire",
		"api/internal/wire/a_test.go": "./api/internal/wire",
		"lone/a.go":                   "./lone",
	} {
		if got := strings.Join(newPlan(g, []string{file}, false).test, " "); got != want {
			t.Errorf("%s: got %q, want %q", file, got, want)
		}
	}
}

func TestChangedFilesIncludeUntrackedRenamedAndCommittedFiles(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	r := newRepository(t)
	write(t, r, "docs/page.md", "committed")
	commit(t, r)
	write(t, r, "new file.txt", "")
	git(t, r, "mv", "expr/expr.go", "def/expr.go")
	for since, want := range map[string][]string{
		"":       {"def/expr.go", "expr/expr.go", "new file.txt"},
		"HEAD~1": {"def/expr.go", "docs/page.md", "expr/expr.go", "new file.txt"},
	} {
		if got, err := r.changedFiles(since); err != nil || !slices.Equal(got, want) {
			t.Errorf("since %q: got %q, %v; want %q", since, got, err, want)
		}
	}
	if _, err := r.changedFiles("nowhere"); err == nil || !strings.Contains(err.Error(), "SINCE=nowhere must name a commit") {
		t.Errorf("got %v, want an error that names SINCE", err)
	}
}

func TestCheckFindsFaultsInPackagesThatItDoesNotTest(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	for want, change := range map[string]func(repository){
		"api_test.go:5":           func(r repository) { write(t, r, "expr/expr.go", "package expr\n\ntype Value string\n") },
		"could not import m/expr": func(r repository) { git(t, r, "rm", "-rq", "expr") },
		"gofmt -w expr/expr.go":   func(r repository) { write(t, r, "expr/expr.go", "package expr\ntype  Value int\n") },
	} {
		r := newRepository(t)
		change(r)
		if err := r.check("", false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
