package pawl

import (
	"strings"
	"testing"
)

func TestErrorTellsEveryProblemWithItsPath(t *testing.T) {
	e := &Error{Message: "the definition is not valid", Problems: []Problem{
		{Path: "tasks[0].inputParameters.duration", Message: "1.5s is no duration"}, {Message: "no name"}}}
	const want = "the definition is not valid; tasks[0].inputParameters.duration: 1.5s is no duration; no name"
	if e.Error() != want {
		t.Errorf("got %q, want %q", e, want)
	}
	one := &Error{Message: "a.b: missing", Problems: []Problem{{Path: "a.b", Message: "missing"}}}
	if one.Error() != one.Message {
		t.Errorf("it is told twice: %q", one)
	}
}

func TestOptionOfAnotherVerbIsAnError(t *testing.T) {
	x := counting.Execution(nil, "x") // without a client: nothing may be sent
	ctx := t.Context()
	for name, err := range map[string]error{
		"restart":   x.Restart(ctx, FromTask("t1")),
		"retry":     x.Retry(ctx, WithLatestDefinition()),
		"rerun":     x.Rerun(ctx, WithForce()),
		"skip":      x.Skip(ctx, "r", WithRef("other")),
		"jump":      x.Jump(ctx, "r", WithOutput(nil)),
		"terminate": x.Terminate(ctx, "", WithAppend()),
		"set":       x.SetVariables(ctx, nil, WithInput(nil)),
		"upgrade":   x.Upgrade(ctx, WithReason("why")),
		"delete":    x.Delete(ctx, WithVersion(2)),
	} {
		if err == nil || !strings.Contains(err.Error(), "does not belong to") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if _, err := (&Client{}).Bulk(ctx, PauseVerb, []string{"x"}, WithReason("why")); err == nil {
		t.Error("bulk took an option that means nothing")
	}
}
