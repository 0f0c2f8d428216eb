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
		"repair.ReplaceInput sets Input":      "the rule",
		"flow.ReplacePlan sets Plan":          "the rule",
		"flow.InitExecution sets Plan":        "the start",
		"dispatch.RefusedByQuota sets Plan":   "the draft of a start",
		"dispatch.refusedByPolicy sets Input": "a copy of the draft of a start",
		"Keeper.addPlain sets Plan":           "archiving renumbers the same plan",
		"archive.PutExecution sets Plan":      "a restore from the archive renumbers the same plan",
	}
	c, found := checkedMachine(t), map[string]bool{}
	for _, f := range c.functions {
		name := qualifiedName(f)
		for _, callee := range c.callees(f) {
			if slices.Contains([]string{"repair.ReplaceInput", "flow.ReplacePlan", "flow.InitExecution"}, qualifiedName(callee)) {
				t.Errorf("%s uses %s, which only LifecycleTable may do", name, callee.Name())
			}
		}
		for n := range ast.Preorder(c.bodies[f]) {
			assignment, ok := n.(*ast.AssignStmt)
			if !ok {
				continue
			}
			for _, target := range assignment.Lhs {
				field, ok := target.(*ast.SelectorExpr)
				if !ok || field.Sel.Name != "Input" && field.Sel.Name != "Plan" || baseTypeName(c.info.TypeOf(field.X)) != "Execution" {
					continue
				}
				write := name + " sets " + field.Sel.Name
				if found[write] = true; allowed[write] == "" {
					t.Errorf("%s: %s of an execution; set it in the change, and add ReplaceInput or ReplacePlan to the operation", c.set.Position(field.Pos()), write)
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

// isEntryPoint reports whether code outside fsm may call a function, directly or through an interface.
func (c *checked) isEntryPoint(f *types.Func) bool {
	return f.Pkg() == c.packages["fsm"] || f.Exported() && receiverName(f) != "" && receiverName(f) != "State"
}

// The search starts at every entry point. It does not follow LifecycleTable, so it finds exactly the calls that bypass
// the table.
func TestLifecycleChangesOnlyThroughItsTable(t *testing.T) {
	seed.SkipIfShort(t)
	primitives := []string{"State.NextID", "dispatch.MoveStatus", "flow.BeginRevival", "archive.BeginDeletion"}
	allowed := map[string]string{
		"flow.PauseExecution calls MoveStatus":         "the execution stays open",
		"flow.ResumeExecution calls MoveStatus":        "the execution stays open",
		"flow.ResumeExecution calls BeginRevival":      "it finishes the upgrade of a paused execution",
		"flow.TerminateExecution calls MoveStatus":     "it relabels an execution that has already failed",
		"dispatch.Quarantine calls MoveStatus":         "an internal error pauses the execution",
		"trigger.newScheduleRun calls NextID":          "the id names a run of a schedule",
		"archive.archiveExecution calls BeginDeletion": "retention removes a finished execution that is too large to archive",
	}
	c, found := checkedMachine(t), map[string]bool{}
	isPrimitive := func(f *types.Func) bool { return slices.Contains(primitives, qualifiedName(f)) }
	for _, name := range primitives {
		if !slices.ContainsFunc(c.functions, func(f *types.Func) bool { return qualifiedName(f) == name }) {
			t.Errorf("the state machine does not declare %s", name)
		}
	}
	g := c.reach(c.isEntryPoint, isPrimitive)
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
