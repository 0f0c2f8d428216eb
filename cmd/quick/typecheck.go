package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxTypeErrors bounds the number of type errors that are printed.
const maxTypeErrors = 20

// typeCheck type-checks packages and their tests from source. It finds the callers that a change
// breaks in seconds, whereas compiling all dependents of the state machine takes minutes.
func (r repository) typeCheck(g graph, importPaths []string) error {
	c := &typeChecker{root: r.dir, files: token.NewFileSet(), source: graph{}, checkers: map[string]*types.Checker{}, checked: map[string]*types.Package{}}
	for _, name := range importPaths {
		c.source[name] = g[name]
	}
	// A package that imports one of these must see the same types, so it is read from source too.
	for name, p := range g {
		if dependencies := g.reach(p.Imports); slices.ContainsFunc(importPaths, func(s string) bool { return dependencies[s] }) {
			c.source[name] = p
		}
	}
	exports, err := r.exportData(c.source)
	if err != nil {
		return err
	}
	c.compiled = importer.ForCompiler(c.files, "gc", func(name string) (io.ReadCloser, error) {
		if exports[name] == "" {
			return nil, errors.New("the package is missing or does not compile")
		}
		return os.Open(exports[name])
	})
	for _, name := range importPaths {
		c.load(c.source[name])
	}
	// Tests come last, because the tests of two packages may import each other's package.
	for _, name := range importPaths {
		p := c.source[name]
		c.add(c.checkers[name], p, p.TestGoFiles)
		c.add(c.newChecker(types.NewPackage(name+"_test", "")), p, p.XTestGoFiles)
	}
	if len(c.errs) > 0 {
		return fmt.Errorf("type check failed:\n%w", errors.Join(c.errs[:min(len(c.errs), maxTypeErrors)]...))
	}
	return nil
}

// exportData returns the compiled files of the packages that source imports, by import path.
// The change does not affect these packages, so they are normally in the build cache.
func (r repository) exportData(source graph) (map[string]string, error) {
	exports := map[string]string{}
	for _, p := range source {
		for _, name := range p.allImports() {
			if source[name] == nil {
				exports[name] = ""
			}
		}
	}
	if len(exports) == 0 {
		return exports, nil
	}
	args := []string{"list", "-e", "-export", "-f", "{{.ImportPath}} {{.Export}}"}
	out, err := r.output(r.goCommand, slices.AppendSeq(args, maps.Keys(exports))...)
	for line := range strings.Lines(out) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[name] = file
	}
	return exports, err
}

// typeChecker reads the packages in source from their Go files, and all others from export data.
type typeChecker struct {
	root     string
	files    *token.FileSet
	source   graph
	compiled types.Importer
	checkers map[string]*types.Checker
	checked  map[string]*types.Package
	errs     []error
}

// Import implements types.Importer.
func (c *typeChecker) Import(name string) (*types.Package, error) {
	if p := c.source[name]; p != nil {
		return c.load(p), nil
	}
	return c.compiled.Import(name)
}

// load checks a package without its tests, once.
func (c *typeChecker) load(p *goPackage) *types.Package {
	name := p.ImportPath
	if c.checked[name] == nil {
		c.checked[name] = types.NewPackage(name, "")
		c.checkers[name] = c.newChecker(c.checked[name])
		c.add(c.checkers[name], p, p.GoFiles)
	}
	return c.checked[name]
}

func (c *typeChecker) newChecker(pkg *types.Package) *types.Checker {
	config := &types.Config{Importer: c, Error: func(err error) { c.errs = append(c.errs, err) }}
	return types.NewChecker(config, c.files, pkg, nil)
}

// add checks more files of a package.
func (c *typeChecker) add(checker *types.Checker, p *goPackage, names []string) {
	var files []*ast.File
	for _, name := range names {
		file, err := parser.ParseFile(c.files, filepath.Join(c.root, p.dir(), name), nil, parser.SkipObjectResolution)
		if err != nil {
			c.errs = append(c.errs, err)
			return
		}
		files = append(files, file)
	}
	if len(files) > 0 {
		_ = checker.Files(files) // Config.Error has collected the errors.
	}
}
