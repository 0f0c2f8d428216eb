package rules_test

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// anyOrder marks the few loops over maps whose order nobody can see.
const anyOrder = "order does not matter"

func TestMachineHasNoOrderButThatOfItsTables(t *testing.T) {
	seed.SkipIfShort(t)
	c := checkedMachine(t)
	for _, file := range c.files {
		for n := range ast.Preorder(file) {
			loop, ok := n.(*ast.RangeStmt)
			if !ok {
				continue
			}
			if _, isMap := c.info.TypeOf(loop.X).Underlying().(*types.Map); isMap {
				at := c.set.Position(loop.Pos())
				if !strings.Contains(c.lines[at.Filename][at.Line-1], anyOrder) {
					t.Errorf("%s: range over a map: its order differs from node to node", at)
				}
			}
		}
	}
}

// writes are the operations of package store that change a table.
var writes = map[string]bool{"Put": true, "Drop": true, "Insert": true, "Remove": true, "Mut": true}

// readers lists the types whose methods must not write. A View reaches effectHistory through an interface.
var readers = []string{"View", "effectHistory"}

// fork is a method that writes, but to tables which only its caller has.
const fork = "Shelf.Lay"

// readingPackages may contain no function that writes.
var readingPackages = []string{"explain", "verify"}

// isReader reports whether a function may run beside Apply. View.Verify calls some checks through a table.
func isReader(f *types.Func) bool {
	return slices.Contains(readers, receiverName(f)) || slices.Contains(readingPackages, f.Pkg().Name()) ||
		strings.HasPrefix(strings.ToLower(f.Name()), "verify")
}

// TestViewsReachNothingThatWrites follows every call that a method of View leads to: readers
// run beside the machine on the same tables, and a search or an explanation that changed
// something would split the replicas.
func TestViewsReachNothingThatWrites(t *testing.T) {
	seed.SkipIfShort(t)
	c := checkedMachine(t)
	store := c.packages["fsm/store"]
	g := c.reach(isReader, func(f *types.Func) bool { return qualifiedName(f) == fork || f.Pkg() == store })
	for _, f := range g.reached {
		for n := range ast.Preorder(c.bodies[f]) {
			id, ok := n.(*ast.Ident)
			if !ok || !writes[id.Name] {
				continue
			}
			if o := c.info.Uses[id]; o != nil && o.Pkg() == store {
				t.Errorf("%s: %s writes, and a View leads there by %s", c.set.Position(id.Pos()), f.Name(), g.chain(f))
			}
		}
	}
	if len(g.reached) < 1000 {
		t.Errorf("got %d functions that a View reaches, want at least 1000", len(g.reached))
	}
}
