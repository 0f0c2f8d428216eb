package render

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// These functions parse the inputs of built-in tasks and calls.

// TextInput is a non-empty input as text; numbers count as their digits.
func TextInput(t *state.Task, key string) (string, bool) {
	v, ok := expr.Get(t.Input.Bytes(), key)
	if !ok || expr.KindOf(v) == expr.Null {
		return "", false
	}
	if text, isText := expr.Unquote(v); isText {
		return text, text != ""
	}
	return string(v), true
}

// inline is what an INLINE or LAMBDA evaluates. It stands in the input, where
// expressions may have made it, so it is read when the record begins.
type inline struct {
	By      def.Evaluator
	Source  string
	Failure string // what is wrong with it
	Status  types.TaskStatus
}

// InlineOf reads the script of an INLINE or LAMBDA task from its input. The result has a Failure if that input is
// invalid.
func InlineOf(t *state.Task, n *def.Node) inline {
	in := inline{By: def.JavaScript, Status: types.TaskStatusFailedTerminal}
	if n.Kind == def.Lambda {
		in.Status = types.TaskStatusFailed
		if in.Source, _ = TextInput(t, "scriptExpression"); blank(in.Source) {
			in.Failure = "Empty 'scriptExpression' in Lambda task's input parameters. A non-empty String value must be provided."
		}
		return in
	}
	if v, ok := expr.Get(t.Input.Bytes(), "evaluatorType"); ok && expr.KindOf(v) != expr.Null {
		name, _ := expr.Unquote(v)
		if blank(name) {
			in.Failure = "Empty 'evaluatorType' in INLINE task's input parameters. A non-empty String value must be provided."
			return in
		}
		if in.By = def.ParseEvaluator(name); in.By == def.NoEvaluator {
			in.Failure = command.Join("Unknown evaluator '", command.Truncate(name), "' in INLINE task.")
			return in
		}
	}
	if in.Source, _ = TextInput(t, "expression"); blank(in.Source) {
		in.Failure = "Empty 'expression' in Inline task's input parameters. A non-empty String value must be provided."
	}
	return in
}

func blank(text string) bool {
	for i := range len(text) {
		switch text[i] {
		case ' ', '\t', '\n', '\r':
		default:
			return false
		}
	}
	return true
}

// UpdateRequest reads what an UPDATE_TASK record reports. A task without its workflow is
// one of its own execution.
func UpdateRequest(s *state.State, e *state.Execution, t *state.Task) (c *command.UpdateTask, failure string) {
	q := command.ObjectReader{In: t.Input.Bytes(), Of: "the input of UPDATE_TASK"}
	c = &command.UpdateTask{Ref: q.Text("taskRefName"), Output: q.Object("taskOutput"), Reason: q.Text("reasonForIncompletion")}
	c.Replace = len(c.Output) > 0 && !q.Flag("mergeOutput", false)
	status, task, workflow := q.Text("taskStatus"), q.Text("taskId"), q.Text("workflowId")
	if q.Failure != "" {
		return nil, q.Failure
	}
	c.Status, _ = types.ParseTaskStatus(status)
	var err error
	switch {
	case task != "":
		c.Ref = ""
		if c.Task, err = types.ParseID(task); err != nil {
			return nil, command.Join("No such task found by id: ", command.Truncate(task))
		}
		if id, err := types.ParseExecID(workflow); workflow != "" && s.Since(command.Version2) && (err != nil || id != c.Task.Exec) { // version 1 did not look
			return nil, command.Join("No such task found by id: ", command.Truncate(task), " in the workflow ", command.Truncate(workflow))
		}
	case workflow == "":
		c.Exec = e.ID
	default:
		if c.Exec, err = types.ParseExecID(workflow); err != nil {
			return nil, command.Join("No such workflow found by id: ", command.Truncate(workflow))
		}
	}
	if rej := command.ValidateBody(c); rej != nil {
		return nil, s.StoredMessage(rej)
	}
	return c, ""
}

// ReceiverOf returns the execution that the input of a SEND addresses, or the zero id.
func ReceiverOf(s *state.State, input []byte) (id types.ExecID) {
	q := command.ObjectReader{In: input}
	if text := q.Text("id"); text != "" {
		id, _ = types.ParseExecID(text)
		return id
	}
	id = ExecutionWithKey(s, state.StartIndexKey{Name: q.Text("definition"), Key: q.Text("key")})
	if e, ok := s.Find(id); !ok || e.Status.Terminal() {
		return types.ExecID{}
	}
	return id
}
