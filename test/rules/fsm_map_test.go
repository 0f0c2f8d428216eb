package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// fsmInventory holds the names that the map in fsm/doc.go may use.
type fsmInventory struct {
	files  []string // a subpackage is its directory with a trailing slash
	tables []string
	names  []string // package-level declarations, and methods as Type.Method
}

func TestStateMachineMapIsComplete(t *testing.T) {
	doc, err := os.ReadFile("fsm/doc.go")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string][]string{}
	for _, m := range regexp.MustCompile(`//\t([A-Za-z ]+):(.*(?:\n//\t .*)*)`).FindAllStringSubmatch(string(doc), -1) {
		listed[m[1]] = append(listed[m[1]], strings.Fields(strings.ReplaceAll(m[2], "//", ""))...)
	}
	matches := func(pattern, name string) bool {
		ok, _ := path.Match(pattern, name)
		return ok || strings.HasSuffix(pattern, "/") && strings.HasPrefix(name, pattern)
	}
	source := readFSMInventory(t)
	for label, names := range map[string][]string{"Files": source.files, "Tables": source.tables, "Entry points": source.names} {
		for _, pattern := range listed[label] {
			if !slices.ContainsFunc(names, func(name string) bool { return matches(pattern, name) }) {
				t.Errorf("fsm/doc.go lists %s under %q, but it does not exist", pattern, label)
			}
		}
		if label == "Entry points" {
			continue
		}
		for _, name := range names {
			if !slices.ContainsFunc(listed[label], func(pattern string) bool { return matches(pattern, name) }) {
				t.Errorf("fsm/doc.go lacks %s; add it under %q of its feature", name, label)
			}
		}
	}
}

func readFSMInventory(t *testing.T) (x fsmInventory) {
	t.Helper()
	structs := map[string]*ast.StructType{}
	err := fs.WalkDir(os.DirFS("fsm"), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || name == "doc.go" {
			return err
		}
		if dir, _ := path.Split(name); dir != "" {
			x.files = slices.Compact(append(x.files, dir))
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), "fsm/"+name, nil, parser.SkipObjectResolution)
		if err == nil {
			x.files = append(x.files, name)
			x.addNames(file, structs)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	x.addTables(structs["tables"], structs)
	return x
}

func (x *fsmInventory) addNames(file *ast.File, structs map[string]*ast.StructType) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			name := n.Name.Name
			if n.Recv != nil {
				name = strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*") + "." + name
			}
			x.names = append(x.names, name)
		case *ast.ValueSpec:
			x.names = append(x.names, n.Names[0].Name)
		case *ast.TypeSpec:
			x.names = append(x.names, n.Name.Name)
			structs[n.Name.Name], _ = n.Type.(*ast.StructType)
		default:
			return true
		}
		return false
	})
}

// addTables adds the fields of a struct and of the structs that it embeds.
func (x *fsmInventory) addTables(tables *ast.StructType, structs map[string]*ast.StructType) {
	for _, field := range tables.Fields.List {
		if embedded := structs[types.ExprString(field.Type)]; embedded != nil && field.Names == nil {
			x.addTables(embedded, structs)
		}
		for _, name := range field.Names {
			if name.Name != "opened" { // the writable handle of openTasks
				x.tables = append(x.tables, name.Name)
			}
		}
	}
}
