package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// stateMachine is the directory of the package that dominates build times. A test binary that
// links it is too slow to rebuild for a change in another package.
const stateMachine = "fsm"

// rulesPackage is the directory of the tests that check the layout of the whole repository.
const rulesPackage = "test/rules"

// goPackage holds the fields of "go list -json" that the checks use.
type goPackage struct {
	ImportPath string
	Module     struct{ Path string }

	GoFiles, TestGoFiles, XTestGoFiles []string
	EmbedFiles                         []string

	Imports, TestImports, XTestImports []string
}

// dir returns the package's directory relative to the root of the module.
func (p *goPackage) dir() string {
	return path.Clean("." + strings.TrimPrefix(p.ImportPath, p.Module.Path))
}

// allImports returns the imports of the package and of its tests.
func (p *goPackage) allImports() []string {
	return slices.Concat(p.Imports, p.TestImports, p.XTestImports)
}

func (p *goPackage) hasTests() bool { return p != nil && len(p.TestGoFiles)+len(p.XTestGoFiles) > 0 }

// graph holds the packages of the module by import path.
type graph map[string]*goPackage

func (r repository) packages() (graph, error) {
	out, err := r.output(r.goCommand, "list", "-e",
		"-json=ImportPath,Module,GoFiles,TestGoFiles,XTestGoFiles,EmbedFiles,Imports,TestImports,XTestImports", "./...")
	if err != nil {
		return nil, err
	}
	g := graph{}
	for d := json.NewDecoder(strings.NewReader(out)); d.More(); {
		p := new(goPackage)
		if err := d.Decode(p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		g[p.ImportPath] = p
	}
	return g, nil
}

// reach returns the given import paths and everything that they import through packages of the module.
func (g graph) reach(imports []string) map[string]bool {
	seen := map[string]bool{}
	for todo := slices.Clone(imports); len(todo) > 0; todo = todo[1:] {
		if p := g[todo[0]]; p != nil && !seen[todo[0]] {
			todo = append(todo, p.Imports...)
		}
		seen[todo[0]] = true
	}
	return seen
}

// plan lists the packages that each check covers.
type plan struct {
	lint, test []string // arguments for the go command, such as ./fsm
	typeCheck  []string // import paths
}

// newPlan selects the checks for changed files:
//
//   - A changed package is tested. It is also linted if one of its Go files has changed.
//   - A package that imports a changed package directly is tested, unless its tests link the state machine.
//   - Every package that depends on a changed package is type-checked. With deep it is tested too.
//   - A changed package that is internal or has no tests is also tested by its parent; see parentTests.
//   - The rules of the repository are always tested.
func newPlan(g graph, files []string, deep bool) plan {
	var p plan
	for _, name := range slices.Sorted(maps.Keys(g)) {
		pkg := g[name]
		c := changesOf(g, pkg, files)
		affected := c.own || c.indirect
		arg := "./" + pkg.dir()
		if c.goFile {
			p.lint = append(p.lint, arg)
		}
		if affected {
			p.typeCheck = append(p.typeCheck, name)
		}
		slow := g.reach(append(pkg.allImports(), name))[path.Join(pkg.Module.Path, stateMachine)]
		if pkg.dir() == rulesPackage || c.own || c.part || c.direct && !slow || affected && deep {
			p.test = append(p.test, arg)
		}
	}
	return p
}

// changes describes how changed files affect one package.
type changes struct {
	own      bool // one of the package's files has changed, including tests and test data
	goFile   bool // one of its Go files has changed
	part     bool // the package has the parentTests of a changed package
	direct   bool // the package or its tests import a changed package
	indirect bool // the package or its tests depend on a changed package or on a changed go.mod
}

func changesOf(g graph, pkg *goPackage, files []string) (c changes) {
	imports := pkg.allImports()
	dependencies := g.reach(imports)
	for _, file := range files {
		owner, compiled := g.owner(pkg.Module.Path, file)
		switch {
		case file == "go.mod" || file == "go.sum":
			c.indirect = true
		case owner == pkg.ImportPath:
			c.own = true
			c.goFile = c.goFile || path.Dir(file) == pkg.dir() && path.Ext(file) == ".go"
		case compiled:
			c.part = c.part || g.parentTests(owner) == pkg
			c.direct = c.direct || slices.Contains(imports, owner)
			c.indirect = c.indirect || dependencies[owner]
		}
	}
	return c
}

// parentTests returns the package that tests an internal package, or one without tests, as a part of a larger whole. It
// is the nearest directory, starting with that of a package without tests, that has tests in it or in its subdirectory
// "test". The result is nil for other packages.
func (g graph) parentTests(importPath string) *goPackage {
	dir, _, internal := strings.Cut(importPath, "/internal/")
	if !internal && g[importPath].hasTests() {
		return nil
	}
	for ; dir != "."; dir = path.Dir(dir) {
		for _, p := range []*goPackage{g[dir], g[dir+"/test"]} {
			if p.hasTests() {
				return p
			}
		}
	}
	return nil
}

// owner returns the import path of the package that a file belongs to, and whether the file is
// compiled into that package. The package may have been deleted.
func (g graph) owner(module, file string) (importPath string, compiled bool) {
	if path.Ext(file) == ".go" && !strings.Contains("/"+file, "/testdata/") {
		return path.Join(module, path.Dir(file)), !strings.HasSuffix(file, "_test.go")
	}
	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if p := g[path.Join(module, dir)]; p != nil {
			return p.ImportPath, slices.Contains(p.EmbedFiles, strings.TrimPrefix(file, dir+"/"))
		}
	}
	return module, false
}
