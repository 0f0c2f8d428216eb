package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestSBOMListsGoModulesAndConsolePackagesOnce(t *testing.T) {
	self := must(os.ReadFile(must(os.Executable())))
	t.Chdir("../..")
	file := must(release{version: "1.2.3"}.sbom([]binary{{"linux", "amd64", self}, {"linux", "arm64", self}}))[0]
	var purls []string
	for _, c := range decode[struct{ Components []struct{ Purl string } }](file.content).Components {
		purls = append(purls, c.Purl)
	}
	if !slices.IsSorted(purls) || len(slices.Compact(slices.Clone(purls))) != len(purls) {
		t.Errorf("got %v, want a sorted list without duplicates", purls)
	}
	for _, want := range []string{"pkg:golang/stdlib@1.", "pkg:golang/github.com/spf13/cobra@v", "pkg:npm/preact@", "pkg:npm/%40codemirror/view@"} {
		if !slices.ContainsFunc(purls, func(p string) bool { return strings.HasPrefix(p, want) }) {
			t.Errorf("got %v, want %s", purls, want)
		}
	}
	// A package whose heading has another format would be missing from the SBOM.
	if got, want := len(must(consolePackages())), strings.Count(string(must(os.ReadFile(consoleLicenses))), "\n## "); got != want {
		t.Errorf("got %d console packages, want %d", got, want)
	}
}
