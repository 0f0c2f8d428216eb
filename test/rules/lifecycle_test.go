package rules_test

import (
	"go/ast"
	"go/types"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestOnlyLifecycleRulesReplaceAnInputOrAPlan(t *testing.T) {
	seed.SkipIfShort(t)
	allowed := map[string]string{
		"fsm.replaceInput sets input":      "the rule",
		"fsm.replacePlan sets plan":        "the rule",
		"fsm.initExecution sets plan":      "the start",
		"State.refusedByQuota sets plan":   "the draft of a start",
		"State.refusedByPolicy sets input": "a copy of the draft of a start",
		"Keeper.addPlain sets plan":        "archiving renumbers the same plan",
		"State.putExecution sets plan":     "a restore from the archive renumbers the same plan",
	}
	c, found := checkedMachine(t), map[string]bool{}
	for _, f := range c.functions {
		name := qualifiedName(f)
		for _, callee := range c.callees(f) {
			if slices.Contains([]string{"fsm.replaceInput", "fsm.replacePlan", "fsm.initExecution"}, qualifiedName(callee)) {
				t.Errorf("%s uses %s, which only lifecycleTable may do", name, callee.Name())
			}
		}
		for n := range ast.Preorder(c.bodies[f]) {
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

// The search starts at every exported function. It does not follow lifecycleTable, so it finds exactly the calls that
// bypass the table.
func TestLifecycleChangesOnlyThroughItsTable(t *testing.T) {
	seed.SkipIfShort(t)
	primitives := []string{"State.nextID", "State.moveStatus", "State.sweep", "State.forget"}
	allowed := map[string]string{
		"State.doPauseExecution calls moveStatus":     "the execution stays open",
		"State.doResumeExecution calls moveStatus":    "the execution stays open",
		"State.doResumeExecution calls sweep":         "it finishes the upgrade of a paused execution",
		"State.doTerminateExecution calls moveStatus": "it relabels an execution that has already failed",
		"State.quarantine calls moveStatus":           "an internal error pauses the execution",
		"State.newScheduleRun calls nextID":           "the id names a run of a schedule",
		"State.archiveExecution calls forget":         "retention removes a finished execution that is too large to archive",
	}
	c, found := checkedMachine(t), map[string]bool{}
	isPrimitive := func(f *types.Func) bool { return slices.Contains(primitives, qualifiedName(f)) }
	for _, name := range primitives {
		if !slices.ContainsFunc(c.functions, func(f *types.Func) bool { return qualifiedName(f) == name }) {
			t.Errorf("the state machine does not declare %s", name)
		}
	}
	g := c.reach(func(f *types.Func) bool { return f.Exported() }, isPrimitive)
	for _, f := range g.reached {
		for _, callee := range c.callees(f) {
			if !isPrimitive(callee) {
				continue
			}
			call := qualifiedName(f) + " calls " + callee.Name()
			if found[call] = true; allowed[call] == "" {
				t.Errorf("%s without a lifecycle operation: %s", call, g.chain(f))
			}
		}
	}
	for call := range allowed {
		if !found[call] {
			t.Errorf("the exemption %q is unused", call)
		}
	}
}
