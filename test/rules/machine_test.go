package rules_test

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// checked is fsm and all its subpackages, without their tests, with type information.
type checked struct {
	set      *token.FileSet
	packages map[string]*types.Package // by directory
	files    []*ast.File
	lines    map[string][]string // by file
	info     *types.Info
	// dependencies imports the packages outside fsm.
	dependencies types.Importer

	functions []*types.Func // those with a body, in source order
	bodies    map[*types.Func]*ast.BlockStmt
	// callbacks has the function behind each field of the struct through which a lower package calls a higher one.
	callbacks map[types.Object]*types.Func
}

// machine finds the packages by their directories, so a new package cannot escape the checks.
var machine = sync.OnceValues(func() (*checked, error) {
	// A test binary built with -trimpath does not know where the standard library is.
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, err
	}
	build.Default.GOROOT = strings.TrimSpace(string(root))
	c := &checked{
		set: token.NewFileSet(), packages: map[string]*types.Package{}, lines: map[string][]string{}, bodies: map[*types.Func]*ast.BlockStmt{},
		callbacks: map[types.Object]*types.Func{},
		info:      &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}},
	}
	c.dependencies = importer.ForCompiler(c.set, "source", nil)
	return c, fs.WalkDir(os.DirFS("."), "fsm", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.Name() == "testdata":
			err = fs.SkipDir
		case isSource(name):
			_, err = c.Import(module + path.Dir(name))
		}
		return err
	})
})

func isSource(name string) bool {
	return strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
}

func checkedMachine(t *testing.T) *checked {
	t.Helper()
	c, err := machine()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Import type-checks each package of fsm once, so that a declaration is the same object in all packages.
func (c *checked) Import(importPath string) (*types.Package, error) {
	dir, ours := strings.CutPrefix(importPath, module)
	if !ours {
		return c.dependencies.Import(importPath)
	}
	if p := c.packages[dir]; p != nil {
		return p, nil
	}
	files, err := c.parse(dir)
	if err != nil {
		return nil, err
	}
	p, err := (&types.Config{Importer: c}).Check(importPath, c.set, files, c.info)
	if err != nil {
		return nil, err
	}
	c.packages[dir], c.files = p, append(c.files, files...)
	for _, file := range files {
		c.findCallbacks(file)
		for _, d := range file.Decls {
			if d, ok := d.(*ast.FuncDecl); ok && d.Body != nil {
				f := c.info.Defs[d.Name].(*types.Func)
				c.functions, c.bodies[f] = append(c.functions, f), d.Body
			}
		}
	}
	return p, nil
}

func (c *checked) parse(dir string) (files []*ast.File, err error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if !isSource(name) {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(c.set, name, source, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		files, c.lines[name] = append(files, file), strings.Split(string(source), "\n")
	}
	return files, nil
}

// findCallbacks records the functions that a file assigns to the fields of the struct of callbacks.
func (c *checked) findCallbacks(file *ast.File) {
	for n := range ast.Preorder(file) {
		literal, ok := n.(*ast.CompositeLit)
		if !ok || !strings.EqualFold(baseTypeName(c.info.TypeOf(literal)), "callbacks") {
			continue
		}
		for _, element := range literal.Elts {
			pair := element.(*ast.KeyValueExpr)
			for part := range ast.Preorder(pair.Value) {
				if id, ok := part.(*ast.Ident); ok {
					if f, ok := c.info.Uses[id].(*types.Func); ok {
						c.callbacks[c.info.Uses[pair.Key.(*ast.Ident)]] = f
					}
				}
			}
		}
	}
}

// callees returns the functions that f calls or uses as values, directly or through a callback.
func (c *checked) callees(f *types.Func) (list []*types.Func) {
	for n := range ast.Preorder(c.bodies[f]) {
		if id, ok := n.(*ast.Ident); ok {
			if callee, ok := c.info.Uses[id].(*types.Func); ok {
				list = append(list, callee.Origin())
			} else if callee := c.callbacks[c.info.Uses[id]]; callee != nil {
				list = append(list, callee)
			}
		}
	}
	return list
}

// callGraph is the part of the call graph that some roots reach.
type callGraph struct {
	reached []*types.Func
	via     map[*types.Func]*types.Func // the caller through which a function was first reached; a root has itself
}

// reach follows all calls from the functions for which isRoot is true, except calls of those for which stop is true.
func (c *checked) reach(isRoot, stop func(*types.Func) bool) callGraph {
	g := callGraph{via: map[*types.Func]*types.Func{}}
	for _, f := range c.functions {
		if isRoot(f) {
			g.reached, g.via[f] = append(g.reached, f), f
		}
	}
	for i := 0; i < len(g.reached); i++ {
		for _, callee := range c.callees(g.reached[i]) {
			if c.bodies[callee] != nil && g.via[callee] == nil && !stop(callee) {
				g.reached, g.via[callee] = append(g.reached, callee), g.reached[i]
			}
		}
	}
	return g
}

// chain returns the calls that lead from a root to f.
func (g callGraph) chain(f *types.Func) string {
	names := []string{qualifiedName(f)}
	for g.via[f] != f {
		f = g.via[f]
		names = append(names, qualifiedName(f))
	}
	slices.Reverse(names)
	return strings.Join(names, " → ")
}

// baseTypeName returns the name of a named type or of a pointer to one, and otherwise "".
func baseTypeName(t types.Type) string {
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem()
	}
	if named, ok := t.(*types.Named); ok {
		return named.Obj().Name()
	}
	return ""
}

// receiverName returns the name of the type of a method, and "" for a function.
func receiverName(f *types.Func) string {
	if r := f.Signature().Recv(); r != nil {
		return baseTypeName(r.Type())
	}
	return ""
}

// qualifiedName returns "Type.method" for a method, and "package.function" for a function.
func qualifiedName(f *types.Func) string {
	if f.Signature().Recv() != nil {
		return receiverName(f) + "." + f.Name()
	}
	return f.Pkg().Name() + "." + f.Name()
}
