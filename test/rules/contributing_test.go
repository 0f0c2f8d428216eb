package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestChecklistsNamePlacesThatExist follows the lists of docs/internals/contributing.md: behind the name
// of a file stand the names that it declares.
func TestChecklistsNamePlacesThatExist(t *testing.T) {
	page, err := os.ReadFile("docs/internals/contributing.md")
	if err != nil {
		t.Fatal(err)
	}
	places := 0
	for _, m := range regexp.MustCompile("`([a-z/_]+\\.go)`((?:,?\\s+`\\w+`)*)").FindAllStringSubmatch(string(page), -1) {
		file, err := parser.ParseFile(token.NewFileSet(), m[1], nil, parser.SkipObjectResolution)
		if err != nil {
			t.Error(err)
			continue
		}
		declared := map[string]bool{}
		for _, d := range file.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				declared[d.Name.Name] = true
			case *ast.GenDecl:
				for _, s := range d.Specs {
					switch s := s.(type) {
					case *ast.TypeSpec:
						declared[s.Name.Name] = true
					case *ast.ValueSpec:
						declared[s.Names[0].Name] = true
					}
				}
			}
		}
		for _, name := range strings.FieldsFunc(m[2], func(r rune) bool { return strings.ContainsRune("`, \n", r) }) {
			places++
			if !declared[name] {
				t.Errorf("%s declares no %s", m[1], name)
			}
		}
	}
	if places < 10 {
		t.Errorf("only %d places are named", places)
	}
}
