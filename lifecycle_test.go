package pawl_test

import (
	"go/ast"
	"go/types"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// fsmFunctions returns package fsm with its type information, and its functions in source order.
func fsmFunctions(t *testing.T) (*checked, []*ast.FuncDecl) {
	t.Helper()
	all, err := machine()
	if err != nil {
		t.Fatal(err)
	}
	var functions []*ast.FuncDecl
	for _, file := range all["fsm"].files {
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil {
				functions = append(functions, f)
			}
		}
	}
	return all["fsm"], functions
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

// qualifiedName returns "Type.method" for a method, and the plain name for a function.
func qualifiedName(f types.Object) string {
	if r := f.Type().(*types.Signature).Recv(); r != nil {
		return baseTypeName(r.Type()) + "." + f.Name()
	}
	return f.Name()
}

// callees returns the functions that f calls or uses as values.
func (c *checked) callees(f *ast.FuncDecl) (list []types.Object) {
	for n := range ast.Preorder(f.Body) {
		if id, ok := n.(*ast.Ident); ok {
			if callee, ok := c.info.Uses[id].(*types.Func); ok {
				list = append(list, callee.Origin())
			}
		}
	}
	return list
}

func TestOnlyLifecycleRulesReplaceAnInputOrAPlan(t *testing.T) {
	seed.SkipIfShort(t)
	allowed := map[string]string{
		"replaceInput sets input":          "the rule",
		"replacePlan sets plan":            "the rule",
		"initExecution sets plan":          "the start",
		"State.refusedByQuota sets plan":   "the draft of a start",
		"State.refusedByPolicy sets input": "a copy of the draft of a start",
		"Keeper.addPlain sets plan":        "archiving renumbers the same plan",
		"State.putExecution sets plan":     "a restore from the archive renumbers the same plan",
	}
	c, functions := fsmFunctions(t)
	found := map[string]bool{}
	for _, f := range functions {
		name := qualifiedName(c.info.Defs[f.Name])
		for _, callee := range c.callees(f) {
			if slices.Contains([]string{"replaceInput", "replacePlan", "initExecution"}, qualifiedName(callee)) {
				t.Errorf("%s uses %s, which only lifecycleTable may do", name, callee.Name())
			}
		}
		for n := range ast.Preorder(f.Body) {
			assignment, ok := n.(*ast.AssignStmt)
			if !ok {
				continue
			}
			for _, target := range assignment.Lhs {
				field, ok := target.(*ast.SelectorExpr)
				if !ok || field.Sel.Name != "input" && field.Sel.Name != "plan" || baseTypeName(c.info.TypeOf(field.X)) != "execution" {
					continue
				}
				write := name + " sets " + field.Sel.Name
				if found[write] = true; allowed[write] == "" {
					t.Errorf("%s: %s of an execution; set it in the change, and add replaceInput or replacePlan to the operation", c.set.Position(field.Pos()), write)
				}
			}
		}
	}
	for write := range allowed {
		if !found[write] {
			t.Errorf("the exemption %q is unused", write)
		}
	}
}

// The search starts at every command and exported function. It does not follow lifecycleTable, so it finds exactly the
// calls that bypass the table.
func TestLifecycleChangesOnlyThroughItsTable(t *testing.T) {
	seed.SkipIfShort(t)
	primitives := []string{"State.nextID", "State.moveStatus", "State.sweep", "State.forget"}
	allowed := map[string]string{
		"PauseExecution.do calls moveStatus":     "the execution stays open",
		"ResumeExecution.do calls moveStatus":    "the execution stays open",
		"ResumeExecution.do calls sweep":         "it finishes the upgrade of a paused execution",
		"TerminateExecution.do calls moveStatus": "it relabels an execution that has already failed",
		"State.quarantine calls moveStatus":      "an internal error pauses the execution",
		"State.newScheduleRun calls nextID":      "the id names a run of a schedule",
		"State.archiveExecution calls forget":    "retention removes a finished execution that is too large to archive",
	}
	c, functions := fsmFunctions(t)
	bodies, via, found := map[types.Object]*ast.FuncDecl{}, map[types.Object]types.Object{}, map[string]bool{}
	var reached []types.Object
	for _, f := range functions {
		o := c.info.Defs[f.Name]
		if bodies[o] = f; o.Exported() || o.Name() == "do" {
			reached, via[o] = append(reached, o), o
		}
	}
	for _, name := range primitives {
		if !slices.ContainsFunc(functions, func(f *ast.FuncDecl) bool { return qualifiedName(c.info.Defs[f.Name]) == name }) {
			t.Errorf("package fsm does not declare %s", name)
		}
	}
	for i := 0; i < len(reached); i++ {
		for _, callee := range c.callees(bodies[reached[i]]) {
			switch {
			case slices.Contains(primitives, qualifiedName(callee)):
				call := qualifiedName(reached[i]) + " calls " + callee.Name()
				if found[call] = true; allowed[call] == "" {
					t.Errorf("%s without a lifecycle operation: %s", call, chain(via, reached[i]))
				}
			case bodies[callee] != nil && via[callee] == nil:
				reached, via[callee] = append(reached, callee), reached[i]
			}
		}
	}
	for call := range allowed {
		if !found[call] {
			t.Errorf("the exemption %q is unused", call)
		}
	}
}
