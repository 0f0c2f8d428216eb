package rules_test

import (
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// machineBase has the packages of fsm that know nothing of commands or State. Every layer may import them.
var machineBase = []string{"fsm/access", "fsm/advice", "fsm/def", "fsm/expr", "fsm/internal/effects", "fsm/internal/fields", "fsm/query", "fsm/search", "fsm/store", "fsm/table", "fsm/types"}

// machineLayers lists the other packages of fsm, lowest first. Each may import only those before it.
var machineLayers = []string{
	"fsm/command",
	"fsm/internal/state",
	"fsm/internal/admin",
	"fsm/internal/stream",
	"fsm/internal/registry",
	"fsm/internal/build",
	"fsm/internal/render",
	"fsm/internal/dispatch",
	"fsm/internal/flow",
	"fsm/internal/function",
	"fsm/internal/repair",
	"fsm/internal/trigger",
	"fsm/internal/deploy",
	"fsm/internal/archive",
	"fsm/internal/verify",
	"fsm/internal/explain",
	"fsm/internal/apply",
	"fsm/internal/view",
	"fsm",
	"fsm/test",
}

// withMachineLayers adds a row for each of machineLayers to a table of permitted imports.
func withMachineLayers(table map[string][]string) map[string][]string {
	for i, layer := range machineLayers {
		table[layer] = slices.Concat(machineBase, machineLayers[:i])
	}
	return table
}

// A directory without a row would inherit that of fsm, and could import every layer.
func TestEveryPackageOfTheMachineHasALayer(t *testing.T) {
	known := slices.Concat(machineBase, machineLayers)
	sourceFiles(t, func(file string, _ *ast.File, _ *token.FileSet) {
		dir := path.Dir(file)
		if floor, _ := floorOf(dir); floor == "fsm" && !slices.Contains(known, dir) {
			t.Errorf("%s is in no layer; add its directory to machineLayers", file)
		}
	})
}

func TestReadmeOfTheMachineListsItsLayersInOrder(t *testing.T) {
	page, err := os.ReadFile("fsm/README.md")
	if err != nil {
		t.Fatal(err)
	}
	table, _, _ := strings.Cut(string(page), "\n## ")
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^\| \[[^]]+\]\(([^)]+)\) \|`).FindAllStringSubmatch(table, -1) {
		listed = append(listed, path.Join("fsm", row[1]))
	}
	if !slices.Equal(listed, machineLayers) {
		t.Errorf("got the packages %v in the first table, want %v", listed, machineLayers)
	}
}

// maxPackageLines limits a package in one of the split directories. Tests and generated code do not count.
const maxPackageLines = 12_000

var splitDirectories = []string{"fsm/", "transport/internal/", "cmd/pawl/internal/"}

func TestSplitPackagesStaySmall(t *testing.T) {
	lines := map[string]int{}
	sourceFiles(t, func(name string, file *ast.File, set *token.FileSet) {
		if isSource(name) && !ast.IsGenerated(file) && slices.ContainsFunc(splitDirectories, func(dir string) bool { return strings.HasPrefix(name, dir) }) {
			lines[path.Dir(name)] += set.Position(file.End()).Line
		}
	})
	for _, dir := range slices.Sorted(maps.Keys(lines)) {
		if lines[dir] > maxPackageLines {
			t.Errorf("%s has %d lines; at most %d. Move a subject to another package.", dir, lines[dir], maxPackageLines)
		}
	}
}
