package pawl

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"
	"unicode/utf8"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/schema"
)

// NewDurable declares a forward-only function, typically as a package variable. Use it for all new code. name is the
// name of its workflow. The options are TimeLimit, MaskedFields, Description, MessageOrder, Version, Dropped, Cron,
// OnEvent and Tool.
//
// f may run again from its first line at any time. In such a replay, calls that have ended return their recorded
// results. Effects, clocks and random numbers therefore belong in steps, and concurrency in Spawn, Each and Race.
// The analyser sdk/cmd/pawlvet checks this.
//   - A failing step is retried for 23 hours, or up to its own limit, and then waits for Execution.Retry or
//     Execution.Resolve. The call returns the step's error only if it is terminal, or if the call has Step.OnError.
//   - If f returns a *CallError or an error from Terminal, its compensations run and the execution ends. Any other
//     error, a panic, and the cases of StrictFunction stall the execution until a deployment fixes it.
//   - ContinueWith discards the compensations.
//   - A finished execution cannot be retried, rerun or restarted.
//
// The cluster refuses a start whose input has the wrong JSON types. Like encoding/json, it accepts missing, null and
// unknown fields. If an accepted input does not decode into In, a client's new execution fails before its first call,
// and a child or a later round stalls.
//
// NewDurable panics with the file and line of the declaration if an option is invalid.
func NewDurable[In, Out any](name string, f func(*Context, In) (Out, error), opts ...FunctionOption) *Function[In, Out] {
	return NewFunction(name, f, append(slices.Clip(opts), func(code *functionCode) {
		if code.rules == rules03 || code.rules == rules04 {
			code.err = errors.New(`NewDurable always uses the rules "0.6"; remove Rules, or use NewFunction`)
		}
		code.rules = rules06
	})...)
}

// TimeLimit stops an execution of a forward-only function that is still open after d, and runs its compensations. By
// default, there is no limit. The declaration panics unless d is a positive number of whole seconds.
func TimeLimit(d time.Duration) FunctionOption {
	return func(f *functionCode) {
		seconds, err := wholeSeconds("TimeLimit", d, time.Second)
		f.editSettings().TimeLimitSeconds, f.err = int64(seconds), cmp.Or(f.err, err)
	}
}

// MaskedFields hides the values of the JSON fields with these names from the readers of a forward-only function's
// executions. Workers still receive the values. The declaration panics if a name is empty.
func MaskedFields(names ...string) FunctionOption {
	return func(f *functionCode) {
		for _, name := range names {
			if name == "" || !utf8.ValidString(name) {
				f.err = cmp.Or(f.err, fmt.Errorf("an argument of MaskedFields is %q; use the name of a JSON field", name))
			}
		}
		settings := f.editSettings()
		settings.MaskedFields = append(settings.MaskedFields, names...)
	}
}

// Description sets the text that the console and the CLI show for a forward-only function.
func Description(text string) FunctionOption {
	return func(f *functionCode) { f.editSettings().Description = validText(text) }
}

func (f *functionCode) editSettings() *apiv1.FunctionSettings {
	if f.settings == nil {
		f.settings = new(apiv1.FunctionSettings)
	}
	return f.settings
}

// configure applies the options of a function or a method with the input type in. It returns an error if an option is
// invalid, or does not fit the rules.
func (f *functionCode) configure(in, out reflect.Type, opts []FunctionOption) error {
	for _, opt := range opts {
		opt(f)
	}
	f.input, f.result, f.inputFields = in, out, declareFields(in)
	switch {
	case f.err != nil:
		return f.err
	case !f.forwardOnly() && f.settings != nil:
		return errors.New(`TimeLimit, MaskedFields and Description require a forward-only function; use NewDurable, or add Rules("0.6")`)
	case f.forwardOnly() && f.onContinue != 0:
		return errors.New("a forward-only function always discards its compensations when it continues; remove OnContinue")
	case f.forwardOnly():
		f.strict, f.editSettings().InputSchema = true, schema.Input(in)
	}
	return nil
}

// forwardOnly reports whether the code selects the rules V0_6 for new executions.
func (f *functionCode) forwardOnly() bool { return f.rules == rules06 }

// forwardOnly reports whether the execution follows the rules V0_6. After a deployment, its code may select others.
func (c *Context) forwardOnly() bool { return c.rules == rules06 }

// reportedRules returns the value of AdvanceReport.rules.
func (c *Context) reportedRules() apiv1.FunctionRules {
	if c.forwardOnly() {
		return rules06
	}
	return cmp.Or(c.code.rules, rules04)
}

// checkArguments stalls a forward-only execution if the function or method that it is about to start could not decode
// input. callee is nil if another program declares it.
func (c *Context) checkArguments(callee *functionCode, input string) {
	if !c.forwardOnly() || callee == nil || callee.checkInput == nil {
		return
	}
	if err := callee.checkInput(input); err != nil {
		c.machine.Stall(fmt.Sprintf("the input for %s does not fit its type: %v", callee.name, err))
	}
}
