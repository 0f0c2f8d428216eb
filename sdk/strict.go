package pawl

import (
	"fmt"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	rules03 = apiv1.FunctionRules_FUNCTION_RULES_V0_3
	rules04 = apiv1.FunctionRules_FUNCTION_RULES_V0_4
	rules06 = apiv1.FunctionRules_FUNCTION_RULES_V0_6
)

var rulesByRelease = map[string]apiv1.FunctionRules{"0.3": rules03, "0.4": rules04, "0.6": rules06}

// StrictFunction makes a function or a method stall instead of guessing what its code intends. NewDurable implies
// it. The function stalls, with a message that names the remedy, if it:
//   - calls a step, task or child with other arguments than the recorded ones;
//   - repeats a call whose outcome is unknown, without WithKey;
//   - makes a new effect after it has skipped a recorded one that is not in Dropped;
//   - calls a child whose key belongs to an execution with another input;
//   - returns or continues while a child is open, unless the child has lost a Select or a Race.
//
// The step option Strict also checks the types of a step, so still use it for steps that move money.
func StrictFunction() FunctionOption { return func(f *functionCode) { f.strict = true } }

// IsStrict reports whether f is forward-only or has the option StrictFunction. It returns false for a remote function.
func (f *Function[In, Out]) IsStrict() bool { return f.code != nil && f.code.strict }

// NewStrictEntity is like NewEntity, but all its methods have the option StrictFunction.
func NewStrictEntity[S any](name string, opts ...EntityOption[S]) *Entity[S] {
	e := NewEntity(name, opts...)
	e.strict = true
	return e
}

// NotStrict lets a strict function use the step's recorded result although the arguments have changed, and repeat
// the step after an unknown outcome. It suits a model call whose prompt a deployment may edit. For a read, see ReadOnly.
func NotStrict() StepOption { return func(o *stepOptions) { o.NotStrict = true } }

// NotStrict is like the step option NotStrict. The call may also return the result of an execution that has the same
// key and another input.
func (t Target[In, Out]) NotStrict() Target[In, Out] {
	t.notStrict = true
	return t
}

// NotStrict returns a Target for calls of f that are not strict; see Target.NotStrict.
func (f *Function[In, Out]) NotStrict() Target[In, Out] { return f.asTarget().NotStrict() }

// NotStrict returns a Target for calls of the workflow that are not strict; see Target.NotStrict.
func (d Definition[In, Out]) NotStrict() Target[In, Out] { return d.asTarget().NotStrict() }

// NotStrict is like the step option NotStrict, for the calls of the task type.
func (t TaskType[In, Out]) NotStrict() DomainTask[In, Out] { return t.withOptions().NotStrict() }

// NotStrict is like TaskType.NotStrict.
func (t DomainTask[In, Out]) NotStrict() DomainTask[In, Out] {
	t.target.notStrict = true
	return t
}

// Rules selects the behaviour of a release for new executions. An execution keeps the rules under which it started.
//   - "0.6" makes the function or method forward-only; see NewDurable.
//   - "0.4" is the default. A return waits for the open children, and a call that equals a dropped call is its retry.
//   - With "0.3", a return cancels the open children, and each call without a key is new work. A result that cannot be
//     stored fails its call, and the reason of a failure omits the error's type. An input of an interface type
//     receives the whole object from a trigger, including its metadata.
//
// Rules panics for any other value.
func Rules(release string) FunctionOption {
	rules, known := rulesByRelease[release]
	if !known {
		panic(fmt.Sprintf(`pawl: %s: the argument of Rules is %q; use "0.3", "0.4" or "0.6"`, declarationLocation(), release))
	}
	return func(f *functionCode) { f.rules = rules }
}

// rulesWarning returns the value for replay.Config.DependsOnRules, which logs one warning for each function.
func (w *Worker) rulesWarning(h *handler, execution string) func(reason string) {
	if f := h.function; f.strict || f.rules != apiv1.FunctionRules_FUNCTION_RULES_UNSPECIFIED || h.warnedOfRules.Load() {
		return nil
	}
	return func(reason string) {
		if !h.warnedOfRules.Swap(true) {
			w.client.log.Warn("function behaves differently in releases 0.3 and 0.4; add the option StrictFunction or Rules",
				"function", h.function.name, "execution", execution, "reason", reason)
		}
	}
}
