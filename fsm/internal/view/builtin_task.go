package view

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/types"
)

// Said is what an EVENT task with an input publishes, wherever it goes.
func (v View) Said(id types.TaskID, input []byte) []byte {
	e, ok := StateOf(v).Executions.Get(id.Exec)
	if !ok {
		return input
	}
	return flow.EventPayload(StateOf(v), e, input)
}

// MessageID names what a task publishes. All attempts at its step have the same; it is
// another one when a verb has the step run again.
func (v View) MessageID(id types.TaskID) string {
	t, ok := StateOf(v).Tasks.Get(id)
	if !ok {
		return id.String()
	}
	since := t.FirstScheduled
	for first := t; ok; first, ok = StateOf(v).Tasks.Get(types.TaskID{Exec: id.Exec, Serial: first.RetriedOf}) {
		id = first.ID
	}
	return command.Join(id.String(), "-", command.Itoa(int64(since)))
}

// Prompted reports whether the texts of steps that ask a model have their variables already.
// In executions of version 1 who asks the model puts them in.
func (v View) Prompted(id types.ExecID) bool {
	e, ok := StateOf(v).Executions.Get(id)
	return ok && admin.UsesSecretMarkers(StateOf(v), e)
}

// WouldRetry reports whether the retry settings allow another attempt if an open task fails.
func (v View) WouldRetry(id types.TaskID) bool {
	t, ok := StateOf(v).FindTask(id)
	return ok && flow.WouldRetry(StateOf(v), t)
}

// MayRunTasksByName reports whether the execution of a task can use a name from its output to select another task.
// That applies to a function, and to a definition with a DYNAMIC step.
func (v View) MayRunTasksByName(id types.TaskID) bool {
	e, ok := StateOf(v).Find(id.Exec)
	if !ok || e.Function != nil {
		return ok
	}
	nodes := StateOf(v).PlanOf(e).Nodes
	for i := range nodes {
		if nodes[i].Kind == def.Dynamic {
			return true
		}
	}
	return false
}
