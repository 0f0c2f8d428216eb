package pawl

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

type strictInput struct{ N int }

func (s *strictInput) UnmarshalJSON(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode((*struct{ N int })(s))
}

// checkArgument checks the argument that a function and a method receive for an input with these members.
func checkArgument[In any](t *testing.T, members, want string) {
	t.Helper()
	checkArgumentUnder[In](t, rules04, members, want)
}

// checkArgumentUnder is like checkArgument for an execution that has started under the given rules.
func checkArgumentUnder[In any](t *testing.T, rules apiv1.FunctionRules, members, want string) {
	t.Helper()
	f := NewFunction("argument", func(_ *Context, in In) ([]In, error) { return []In{in}, nil })
	m := NewMethod(profiles, "argument", func(_ *Context, _ *profile, in In) ([]In, error) { return []In{in}, nil })
	want = `{"result":[` + want + "]}"
	for prefix, code := range map[string]*functionCode{"{": f.code, `{"entityKey":"a",`: m.callee.code} {
		c := code.load(history{input: prefix + members + "}", entityState: "{}", rules: rules}, replay.Config{}, slog.Default())
		c.machine.Run()
		if got := c.machine.Ending(); got.GetReturn().GetOutput() != want {
			t.Errorf("%s: got %v, want %s", code.name, got, want)
		}
		c.unload()
	}
}

func TestTriggerMetadataDoesNotChangeTheArgument(t *testing.T) {
	for _, metadata := range []string{
		`"_startedByScheduler":"s","_scheduledTime":1,"_executedTime":2,"_executionId":"e","_schedulerCron":"c"`,
		`"conductor.event.messageId":"m","conductor.event.name":"e"`,
	} {
		checkArgument[int64](t, `"result":9007199254740993,`+metadata, "9007199254740993")
		checkArgument[any](t, `"result":[1],`+metadata, "[1]")
		checkArgument[strictInput](t, `"N":1,`+metadata, `{"N":1}`)
		checkArgument[map[string]int](t, `"N":1,`+metadata, `{"N":1}`)
	}
}

func TestTriggerMetadataStaysReadable(t *testing.T) {
	checkArgument[any](t, `"_scheduledTime":1`, `{"_scheduledTime":1}`)
	checkArgument[map[string]any](t, `"_scheduledTime":1,"result":2`, `{"_scheduledTime":1,"result":2}`)
	checkArgument[struct {
		At int `json:"_scheduledTime"`
	}](t, `"_scheduledTime":1,"result":2`, `{"_scheduledTime":1}`)
}

func TestRules03UnwrapATriggerInputOnlyIfItDoesNotFit(t *testing.T) {
	const members = `"_scheduledTime":1,"result":2`
	checkArgumentUnder[any](t, rules03, members, "{"+members+"}")
	checkArgumentUnder[any](t, rules03, `"result":2`, "2")
	checkArgumentUnder[int](t, rules03, members, "2")
}
