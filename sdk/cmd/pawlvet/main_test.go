package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestMain lets go vet run the test binary as the tool, which saves a build.
func TestMain(m *testing.M) {
	if os.Getenv("PAWLVET_TEST_TOOL") != "" {
		main()
	}
	m.Run()
}

func TestVetReportsExactlyTheMarkedLines(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "vet", "-vettool="+tool(t), "./testdata/orders", "./testdata/dates").CombinedOutput()
	if err == nil {
		t.Error("go vet succeeded, want a failure")
	}
	wantMarkedLines(t, "orders", out)
}

// The test runs the tool directly, because go vet would cache its success and omit the warnings.
func TestWarningsDoNotChangeTheExitCode(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), tool(t), "./testdata/advice").CombinedOutput()
	if err != nil || strings.Count(string(out), ": warning: ") != strings.Count(string(out), "\n") {
		t.Errorf("got %v and this output, want only warnings:\n%s", err, out)
	}
	wantMarkedLines(t, "advice", out)
}

// tool returns the path of a program that runs pawlvet.
func tool(t *testing.T) string {
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PAWLVET_TEST_TOOL", "1")
	return path
}

// wantMarkedLines compares the reports in out with the comments of a package in testdata.
func wantMarkedLines(t *testing.T, name string, out []byte) {
	t.Helper()
	source, err := os.ReadFile("testdata/" + name + "/" + name + ".go")
	if err != nil {
		t.Fatal(err)
	}
	reports := slices.DeleteFunc(slices.Collect(strings.Lines(string(out))), func(line string) bool { return strings.HasPrefix(line, "#") })
	for n, line := range strings.Split(string(source), "\n") {
		_, want, marked := strings.Cut(line, "// want ")
		if !marked {
			continue
		}
		i := slices.IndexFunc(reports, func(report string) bool {
			return strings.Contains(report, fmt.Sprintf("%s.go:%d:", name, n+1)) && strings.Contains(report, want)
		})
		if i < 0 {
			t.Errorf("line %d: got no report, want %q", n+1, want)
			continue
		}
		reports = slices.Delete(reports, i, i+1)
	}
	if len(reports) > 0 {
		t.Errorf("got unexpected reports:\n%s", strings.Join(reports, ""))
	}
}

func TestWorkersAndTheirTestsDoNotLinkTheAnalyser(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "../..", "../../sdktest", "../../pawlsql").CombinedOutput()
	if err != nil || strings.Contains(string(out), "golang.org/x/tools") {
		t.Errorf("got %v and these packages, want none from golang.org/x/tools:\n%s", err, out)
	}
}
