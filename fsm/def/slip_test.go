package def

import (
	"strings"
	"testing"
)

func none(string) bool { return false }

func TestSlipsAndIdleSettingsAreFoundInNestedSteps(t *testing.T) {
	const source = `{"name":"w","tasks":[{"name":"s","taskReferenceName":"s","type":"SWITCH","evaluatorType":"value-param","expression":"x","inputParameters":{"x":1},
		"decisionCases":{"a":[{"name":"h","taskReferenceName":"h","type":"Http","rateLimitPerFrequency":5}]}}]}`
	for _, c := range []struct {
		found []Problem
		want  string
	}{
		{Slips([]byte(source), none), `tasks[0].decisionCases.a[0].type found "Http"`},
		{Idle([]byte(source)), "tasks[0].decisionCases.a[0].rateLimitPerFrequency has no effect in a step"},
	} {
		if len(c.found) != 1 || !strings.HasPrefix(c.found[0].Path+" "+c.found[0].Message, c.want) {
			t.Errorf("got %v, want %s", c.found, c.want)
		}
	}
	if found := Slips([]byte(source), func(name string) bool { return name == "h" }); len(found) > 0 {
		t.Errorf("a type of one's own is called a slip: %v", found)
	}
}
