package rules_test

import (
	"go/ast"
	"go/token"
	"regexp"
	"strings"
	"testing"
)

// frozenCommands counts the CLI commands that the strings of each file spell out. They belong to stored texts, classic
// functions, JSON workflows and cluster administration. A number may only fall.
var frozenCommands = map[string]int{
	"fsm/command/rejection.go":                      1,
	"fsm/internal/admin/access_settings.go":         1,
	"fsm/internal/admin/membership.go":              2,
	"fsm/internal/apply/namespace.go":               1,
	"fsm/internal/build/selection.go":               1,
	"fsm/internal/dispatch/admission_revival.go":    1,
	"fsm/internal/dispatch/queue.go":                1,
	"fsm/internal/explain/execution.go":             2,
	"fsm/internal/explain/cancellation.go":          1,
	"fsm/internal/explain/function.go":              5,
	"fsm/internal/explain/limit.go":                 1,
	"fsm/internal/explain/policy.go":                1,
	"fsm/internal/explain/queue.go":                 1,
	"fsm/internal/explain/stall_advice.go":          3,
	"fsm/internal/explain/task.go":                  2,
	"fsm/internal/flow/compensation_guard.go":       3,
	"fsm/internal/flow/compensation_rounds.go":      9,
	"fsm/internal/flow/entity_method.go":            1,
	"fsm/internal/flow/function_effects.go":         2,
	"fsm/internal/flow/start.go":                    1,
	"fsm/internal/function/cancel.go":               1,
	"fsm/internal/function/entity.go":               1,
	"fsm/internal/function/entity_lock.go":          1,
	"fsm/internal/function/parked_call.go":          2,
	"fsm/internal/function/possible_repeat.go":      2,
	"fsm/internal/function/request_outcome.go":      1,
	"fsm/internal/function/undone_join.go":          1,
	"fsm/internal/repair/child_retry.go":            6,
	"fsm/internal/repair/compensation_selection.go": 3,
	"fsm/internal/repair/plan.go":                   1,
	"fsm/internal/repair/plan_confirmation.go":      1,
	"fsm/internal/repair/plan_keyed.go":             1,
	"fsm/internal/repair/plan_tree.go":              1,
	"fsm/internal/repair/plan_warning.go":           1,
	"fsm/internal/repair/rerun_point.go":            1,
	"fsm/internal/repair/retry.go":                  1,
	"fsm/internal/repair/running_advice.go":         5,
	"fsm/internal/repair/upgrade.go":                1,
	"fsm/internal/state/rejection.go":               1,
	"fsm/internal/view/compensation.go":             1,
	"fsm/internal/view/repair_advice.go":            3,
	"fsm/internal/view/repair_warning.go":           1,
}

var spelledCommand = regexp.MustCompile(`\bpawl [a-z-]`)

// A spelled-out command has no data for clients, and nothing quotes its arguments.
func TestStateMachineRecommendsCommandsAsData(t *testing.T) {
	found := map[string]int{}
	sourceFiles(t, func(path string, file *ast.File, _ *token.FileSet) {
		if !strings.HasPrefix(path, "fsm/") || strings.HasSuffix(path, "_test.go") {
			return
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				found[path] += len(spelledCommand.FindAllString(literal.Value, -1))
			}
			return true
		})
	})
	for path, n := range found {
		if n > frozenCommands[path] {
			t.Errorf("%s: got %d strings with a pawl command, want %d; use advice.To", path, n, frozenCommands[path])
		}
	}
	for path, n := range frozenCommands {
		if found[path] < n {
			t.Errorf("%s: got %d strings with a pawl command, want %d; lower the number in frozenCommands", path, found[path], n)
		}
	}
}
