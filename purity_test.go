package pawl_test

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// anyOrder marks the few loops over maps whose order nobody can see.
const anyOrder = "order does not matter"

// checked is a package with what its names mean.
type checked struct {
	set   *token.FileSet
	files []*ast.File
	lines map[string][]string // by file
	info  *types.Info
}

// machine type-checks the packages of the machine, each once, in the order of use.
var machine = sync.OnceValues(func() (map[string]*checked, error) {
	// A test binary built with -trimpath does not know where the standard library is.
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, err
	}
	build.Default.GOROOT = strings.TrimSpace(string(root))
	set := token.NewFileSet()
	from := importer.ForCompiler(set, "source", nil)
	all := map[string]*checked{}
	for _, dir := range []string{"fsm/access", "fsm/table", "fsm/store", "fsm/expr", "fsm/def", "fsm/search", "fsm/internal/effects", "fsm"} {
		names, err := filepath.Glob(filepath.Join(dir, "*.go"))
		if err != nil {
			return nil, err
		}
		c := &checked{set: set, lines: map[string][]string{}, info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}}}
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			src, err := os.ReadFile(name)
			if err != nil {
				return nil, err
			}
			file, err := parser.ParseFile(set, name, src, parser.ParseComments)
			if err != nil {
				return nil, err
			}
			c.files = append(c.files, file)
			c.lines[name] = strings.Split(string(src), "\n")
		}
		config := types.Config{Importer: from}
		if _, err := config.Check(module+dir, set, c.files, c.info); err != nil {
			return nil, err
		}
		all[dir] = c
	}
	return all, nil
})

func TestMachineHasNoOrderButThatOfItsTables(t *testing.T) {
	seed.SkipIfShort(t)
	all, err := machine()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range all {
		for _, file := range c.files {
			ast.Inspect(file, func(n ast.Node) bool {
				loop, ok := n.(*ast.RangeStmt)
				if !ok {
					return true
				}
				if _, isMap := c.info.TypeOf(loop.X).Underlying().(*types.Map); isMap {
					at := c.set.Position(loop.Pos())
					if !strings.Contains(c.lines[at.Filename][at.Line-1], anyOrder) {
						t.Errorf("%s: range over a map: its order differs from node to node", at)
					}
				}
				return true
			})
		}
	}
}

// writes are the methods of package store that change a table.
var writes = map[string]bool{"Put": true, "Drop": true, "Insert": true, "Remove": true, "Mut": true}

// readers lists the types whose methods must not write. A View reaches effectHistory through an interface.
var readers = []string{module + "fsm.View", "*" + module + "fsm.effectHistory"}

// fork is a method that writes, but to tables which only its caller has.
const fork = "Lay"

// TestViewsReachNothingThatWrites follows every call that a method of View leads to: readers
// run beside the machine on the same tables, and a search or an explanation that changed
// something would split the replicas.
func TestViewsReachNothingThatWrites(t *testing.T) {
	seed.SkipIfShort(t)
	all, err := machine()
	if err != nil {
		t.Fatal(err)
	}
	c := all["fsm"]
	bodies := map[types.Object]*ast.FuncDecl{}
	var reached []types.Object
	via := map[types.Object]types.Object{}
	for _, file := range c.files {
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			o := c.info.Defs[f.Name]
			bodies[o] = f
			verifies := strings.HasPrefix(o.Name(), "verify") // View.Verify calls some of these through ownedTables.
			if r := o.Type().(*types.Signature).Recv(); verifies || r != nil && slices.Contains(readers, r.Type().String()) {
				reached = append(reached, o)
				via[o] = o
			}
		}
	}
	for i := 0; i < len(reached); i++ {
		ast.Inspect(bodies[reached[i]].Body, func(n ast.Node) bool {
			id, ok := n.(*ast.Ident)
			if !ok {
				return true
			}
			f, ok := c.info.Uses[id].(*types.Func)
			if !ok {
				return true
			}
			f = f.Origin()
			if f.Pkg() != nil && f.Pkg().Path() == module+"fsm/store" && writes[f.Name()] {
				t.Errorf("%s: %s writes, and a View leads there by %s", c.set.Position(id.Pos()), reached[i].Name(), chain(via, reached[i]))
			}
			if bodies[f] != nil && via[f] == nil && f.Name() != fork {
				via[f] = reached[i]
				reached = append(reached, f)
			}
			return true
		})
	}
	if len(reached) < 300 {
		t.Errorf("only %d functions were looked at", len(reached))
	}
}

// chain tells how a function was reached.
func chain(via map[types.Object]types.Object, o types.Object) string {
	names := []string{o.Name()}
	for via[o] != o {
		o = via[o]
		names = append(names, o.Name())
	}
	slices.Reverse(names)
	return strings.Join(names, " → ")
}
