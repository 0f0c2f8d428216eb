package render

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// JobInput returns the JSON input for the worker of an internal job. It is built for each lease and is never stored.
func JobInput(s *state.State, e *state.Execution, t *state.Task, n *def.Node) []byte {
	j := jobSource(s, e, t, n)
	b := make([]byte, 0, len(j.source)+len(j.input)+128)
	b = expr.AppendString(append(b, `{"language":`...), j.language)
	b = append(b, `,"function":false`...)
	if j.function {
		b = append(b[:len(b)-len("false")], "true"...)
	}
	b = expr.AppendString(append(b, `,"source":`...), j.source)
	b = append(append(b, `,"input":`...), j.input...)
	b = command.AppendInt(append(b, `,"now":`...), int64(s.Now))
	return append(b, '}')
}

// jobSource returns the language, the source code and the input that an internal job evaluates.
func jobSource(s *state.State, e *state.Execution, t *state.Task, n *def.Node) jobSpec {
	j := jobSpec{language: ScriptLanguage(n.Evaluator), source: n.Source, input: t.Input.Bytes()}
	switch n.Kind {
	case def.Inline, def.Lambda:
		in := InlineOf(t, n)
		j.language, j.source, j.function = ScriptLanguage(in.By), in.Source, n.Kind == def.Lambda
	case def.Jq:
		j.language, j.source = "jq", ""
		j.source, _ = TextInput(t, "queryExpression")
	case def.DoWhile:
		j.input, _ = LoopInput(s, e, t, n)
	case def.Join:
		j.input, _ = JoinInput(s, e, t, n)
	case def.GetWorkflow, def.SubWorkflow, def.StartWorkflow, def.UpdateTask:
		j.language, j.source, j.input = "recall", "", recallInput(s, e, t, n)
	case def.Wait:
		j.language, j.input = "zone", []byte(state.EmptyObject)
		j.source, _ = TextInput(t, "until")
		j.source = command.TrimBlanks(j.source)
	}
	return j
}

// recallInput returns the input of the lookup job, which identifies an execution by id or by key.
func recallInput(s *state.State, e *state.Execution, t *state.Task, n *def.Node) []byte {
	id, name, key := "", "", ""
	switch n.Kind {
	case def.GetWorkflow:
		id, _ = TextInput(t, "id")
	case def.UpdateTask:
		if n.Called == def.CallSend {
			id = ReceiverOf(s, t.Input.Bytes()).String()
		} else if c, failure := UpdateRequest(s, e, t); failure == "" {
			id = c.Target().String()
		}
	case def.SubWorkflow:
		k := childKeyToLookUp(s, e, t, n)
		name, key = k.Name, k.Key
	default:
		if c, failure := StartRequest(s, e, t); failure == "" {
			name, key = c.DefinitionName(), StartKeyOf(s, c).Key
		}
	}
	b := expr.AppendString([]byte(`{"execution":`), id)
	b = expr.AppendString(append(b, `,"definition":`...), name)
	b = expr.AppendString(append(b, `,"key":`...), key)
	if s.Since(command.OneKeyRule) { // the step reads the result, and only a START_WORKFLOW can do without the execution
		b = append(b, `,"evidence":true`...)
		if n.Kind == def.StartWorkflow && !ChecksDetachedJoin(s, e, t) {
			b = append(b, `,"keyOnly":true`...)
		}
	}
	return append(b, '}')
}

// jobSpec holds the source code and the input that an internal job evaluates.
type jobSpec struct {
	language string // javascript, python, jq or zone
	function bool   // the source is the body of a function
	source   string
	input    []byte // JSON that it evaluates over
}

// ScriptLanguage returns the name of an evaluator's language.
func ScriptLanguage(by def.Evaluator) string {
	if by == def.Python {
		return "python"
	}
	return "javascript"
}

// ChecksDetachedJoin reports whether t is a detached start that needs the execution with its key, and not only its id.
func ChecksDetachedJoin(s *state.State, e *state.Execution, t *state.Task) bool {
	return s.Since(state.JoinsCompareInputs) && s.NodeOf(e, t.Node).Called == def.CallStart && s.OptionsOfTask(e, t).Key != ""
}
