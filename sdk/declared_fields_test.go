package pawl

import "testing"

func TestOnlyAForwardOnlyFunctionDetectsARenameInSeveralDeployments(t *testing.T) {
	type object = map[string]any
	old, current := object{"?cents": "int"}, object{"?price": "int"}
	for _, between := range []object{{}, {"?amount": "int"}, {"?cents": "int", "?price": "int"}} {
		for _, forwardOnly := range []bool{false, true} {
			got := declaredFields{tree: current}.compare(object{"cents": 100, "source": "web"}, []any{current, between, old}, forwardOnly)
			if got.unknown["cents"] != forwardOnly || got.unknown["source"] {
				t.Errorf("with %v in between: got the renamed fields %v, want cents = %t", between, got.unknown, forwardOnly)
			}
		}
	}
}
