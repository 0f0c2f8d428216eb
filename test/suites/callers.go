package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// testsThatCall returns the sorted names of the tests in a directory that call a function of package seed, such as Of.
// It follows the functions of the test files by name, and does not follow methods.
func testsThatCall(dir, function string) ([]string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	callers := map[string][]string{}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv == nil {
				for _, callee := range calleesOf(f) {
					callers[callee] = append(callers[callee], f.Name.Name)
				}
			}
		}
	}
	reached := map[string]bool{}
	for queue := callers["seed."+function]; len(queue) > 0; queue = queue[1:] {
		if !reached[queue[0]] {
			reached[queue[0]] = true
			queue = append(queue, callers[queue[0]]...)
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(reached)), func(name string) bool { return !strings.HasPrefix(name, "Test") }), nil
}

// calleesOf returns the names of the functions that a function calls, such as "helper" or "seed.Of".
func calleesOf(f *ast.FuncDecl) (names []string) {
	for node := range ast.Preorder(f) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		switch callee := call.Fun.(type) {
		case *ast.Ident:
			names = append(names, callee.Name)
		case *ast.SelectorExpr:
			if qualifier, ok := callee.X.(*ast.Ident); ok {
				names = append(names, qualifier.Name+"."+callee.Sel.Name)
			}
		}
	}
	return names
}
