package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// checkSDKLayer checks that a layer names one test that the SDK's ordinary suite runs.
func checkSDKLayer(t *testing.T, root string, b *bug, l layer) {
	t.Helper()
	file, name, _ := strings.Cut(l.tests, "::")
	pattern, declares := "test_*.py", func(source, name string) bool { return strings.Contains(source, "\ndef "+name+"(") }
	if b.sdk == typescriptSDK {
		pattern, declares = "*.test.ts", declaresNodeTest
	}
	if ok, _ := filepath.Match(pattern, file); !ok { // The pattern is valid.
		t.Errorf("%s: got the file %q, want one that matches %s", b.name, file, pattern)
	}
	source, err := os.ReadFile(filepath.Join(root, l.pkg, file))
	if err != nil {
		t.Errorf("%s: %v", b.name, err)
	} else if !declares(string(source), name) {
		t.Errorf("%s: %s has no test %q", b.name, file, name)
	}
}

// tableTest matches the text before and after the variable in the name of a table-driven test.
var tableTest = regexp.MustCompile("test\\(`([^`$]*)\\$\\{\\w+\\}([^`$]*)`,")

// declaresNodeTest reports whether a file has a test of this name, either as a literal or as a row of a table.
func declaresNodeTest(source, name string) bool {
	for _, m := range tableTest.FindAllStringSubmatch(source, -1) {
		row := strings.TrimSuffix(strings.TrimPrefix(name, m[1]), m[2])
		if m[1]+row+m[2] == name && strings.Contains(source, "'"+row+"'") {
			return true
		}
	}
	return strings.Contains(source, "\ntest('"+name+"',")
}

func TestBugCannotMixLanguages(t *testing.T) {
	const python, goCode = "--- sdk/python/src/pawl/aio.py\n-a\n+b\n\n", "--- fsm/doc.go\n-a\n+b\n\n"
	const pythonLayer = "./sdk/python/tests test_a.py::test_a\n"
	for _, text := range []string{
		python + goCode + pythonLayer,
		goCode + python + "./fsm\n",
		goCode + pythonLayer,
		python + "./fsm\n",
		python + "./sdk/typescript/test a.test.ts::a\n",
		python + pythonLayer + "ledger rule\n",
	} {
		if _, err := parse("mixed", "A description.\n\n"+text); err == nil {
			t.Errorf("got no error, want one for:\n%s", text)
		}
	}
}

// shellSDK returns an SDK whose only source file is a shell script that prints the results of its tests.
func shellSDK(t *testing.T, script string) (*workspace, *sdk) {
	t.Helper()
	s := &sdk{dir: "sdk", copied: []string{"src"}, passed: typescriptSDK.passed, failed: typescriptSDK.failed}
	s.command = func(ctx context.Context, _, copyDir, _, _ string) *exec.Cmd {
		return exec.CommandContext(ctx, "sh", filepath.Join(copyDir, "src", "code"))
	}
	f := workspaceAt(t.TempDir(), t.TempDir())
	f.originals[s] = filepath.Join(f.root, s.dir)
	if err := os.MkdirAll(filepath.Join(f.root, "sdk", "src"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(f.root, "sdk", "src", "code"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	return f, s
}

func TestSDKTestMustFailOnlyWithTheBug(t *testing.T) {
	const passes, fails = "echo 'ok 1 - it pays'\n", "echo 'not ok 1 - it pays'; exit 1\n"
	for name, test := range map[string]struct{ old, now, want string }{
		"detected":     {passes, fails, "<nil>"},
		"harmless":     {passes, ":;" + passes, errNotFound.Error()},
		"always fails": {fails, ":;" + fails, "it pays fails without the bug too"},
		"crashes":      {passes, "exit 1\n", "exit status 1"},
		"skipped":      {passes, "echo 'ok 1 - it pays # SKIP'\n", "has no test it pays"},
	} {
		f, s := shellSDK(t, test.old)
		b := &bug{name: name, sdk: s, places: []place{{"sdk/src/code", test.old, test.now}}, layers: []layer{{tests: "a::it pays"}}}
		if _, err := f.plant(t.Context(), b); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %s", name, err, test.want)
		}
		if got, err := os.ReadFile(filepath.Join(f.root, "sdk", "src", "code")); string(got) != test.old {
			t.Errorf("%s: the checkout has %q, %v, want %q", name, got, err, test.old)
		}
	}
}
