package def

import (
	"bytes"
	"strconv"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Conductor's clients do not know the step types of functions, so an execution shows the closest type that they
// know. A registered definition keeps its types, because clients send it back after an edit.

// ConductorWorkflow returns the definition of an execution with $function and $step replaced by SIMPLE.
func ConductorWorkflow(raw []byte) []byte {
	if !mentionsCode(raw) {
		return raw
	}
	return eachMember(raw, func(name string, value []byte) []byte {
		if name == "tasks" {
			return conductorSteps(value)
		}
		return value
	})
}

// ConductorStep is ConductorWorkflow for one step and the steps within it.
func ConductorStep(raw []byte) []byte {
	if !mentionsCode(raw) {
		return raw
	}
	return eachMember(raw, func(name string, value []byte) []byte {
		switch name {
		case "type":
			if typ, _ := expr.Unquote(value); typ == FunctionType || typ == StepType {
				return []byte(`"SIMPLE"`)
			} else if typ == RequestType {
				return []byte(`"WAIT"`)
			}
		case "defaultCase", "loopOver":
			return conductorSteps(value)
		case "forkTasks":
			return eachElement(value, conductorSteps)
		case "decisionCases":
			return eachMember(value, func(_ string, steps []byte) []byte { return conductorSteps(steps) })
		}
		return value
	})
}

func conductorSteps(list []byte) []byte { return eachElement(list, ConductorStep) }

func mentionsCode(raw []byte) bool {
	return bytes.Contains(raw, []byte(`"`+FunctionType+`"`)) || bytes.Contains(raw, []byte(`"`+StepType+`"`)) ||
		bytes.Contains(raw, []byte(`"`+RequestType+`"`))
}

// ConductorCall returns the step that Conductor's clients see for a call. version is that of a child, or 0.
func ConductorCall(n *Node, ref string, version int32) []byte {
	typ := n.Type
	switch n.Called {
	case CallSend:
		typ = "UPDATE_TASK"
	case CallStep:
		typ = "SIMPLE"
	case CallSignal, CallRequest, CallCallback:
		typ = "WAIT"
	case CallValue, CallCompensation, CallCancellation, CallReply:
		typ = "NOOP"
	}
	step := stepSource(n.Name, ref, typ)
	if n.Called != CallChild {
		return step
	}
	child := expr.AppendString([]byte(`{"name":`), n.Name)
	if version != 0 {
		child = strconv.AppendInt(append(child, `,"version":`...), int64(version), 10)
	}
	return expr.SetKey(step, "subWorkflowParam", append(child, '}'))
}

// SourceInCode returns the task type of a function or a declared step, with its defaults written out. Readers
// would otherwise assume Conductor's defaults. t must be the variant that applies to the step.
func (t *TaskType) SourceInCode(name string) []byte {
	source := t.Source
	if source == nil {
		source = append(expr.AppendString([]byte(`{"name":`), name), '}')
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	for _, p := range []preset{
		{"retryCount", number(int64(t.RetryCount))}, {"retryDelaySeconds", number(int64(t.RetryDelay))},
		{"retryLogic", `"EXPONENTIAL_BACKOFF"`}, {"maxRetryDelaySeconds", number(int64(t.MaxRetryDelay))},
		{"responseTimeoutSeconds", number(int64(t.ResponseTimeout))}, {"timeoutPolicy", `"RETRY"`},
	} {
		if old, ok := expr.Get(source, p.name); !ok || expr.KindOf(old) == expr.Null {
			source = expr.SetKey(source, p.name, []byte(p.value))
		}
	}
	return source
}
