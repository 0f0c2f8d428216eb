package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// SignalTarget returns the receiver of a signal without a name, as Conductor's API sends it to a function: the
// first open wait for a signal in the execution or its children. name is empty if that wait is a JSON step.
func (v View) SignalTarget(id types.ExecID) (exec types.ExecID, name string, ok bool) {
	e, ok := StateOf(v).Find(id)
	if !ok || e.Status.Terminal() {
		return types.ExecID{}, "", false
	}
	left, below := flow.MaxSignalWalk, []types.ExecID(nil)
	t, ok := flow.FindWait(StateOf(v), e, func(e *state.Execution, t *state.Task) bool {
		n := StateOf(v).NodeOf(e, t.Node)
		return (n.Kind == def.Wait || n.Kind == def.Yield) && (n.Called == 0 || n.Called == def.CallSignal) && !e.Over(t)
	}, &left, &below)
	if !ok {
		return types.ExecID{}, "", false
	}
	if n := StateOf(v).NodeOf(StateOf(v).ExecOf(t), t.Node); n.Called == def.CallSignal {
		name = n.Name
	}
	return t.ID.Exec, name, true
}

// Blocked finds a task that only a signal ends: a WAIT without a time, in an execution or
// else in one that runs below it, depth first. below lists those that it looked into.
func (v View) Blocked(id types.ExecID) (waits types.TaskID, below []types.ExecID) {
	e, ok := StateOf(v).Find(id)
	if !ok || e.Status.Terminal() {
		return types.TaskID{}, nil
	}
	left := flow.MaxSignalWalk
	t, found := flow.FindWait(StateOf(v), e, func(e *state.Execution, t *state.Task) bool {
		kind := StateOf(v).NodeOf(e, t.Node).Kind
		return (kind == def.Wait || kind == def.Yield) && t.Ready == 0 && !e.Over(t)
	}, &left, &below)
	if !found {
		return types.TaskID{}, below
	}
	return t.ID, below
}

// UnreadMessage is a message that an execution has accepted and that no task has read.
type UnreadMessage struct {
	ID       types.TaskID
	Received types.Millis
	Name     string           // of a function's signal, or of the WAIT step that a signal is kept for
	Body     state.MaskedJSON // read only, with the definition's MaskedFields hidden
	Request  types.ExecID     // zero unless the message is a request
}

// UnreadMessages returns the unread messages of an execution, oldest first.
//
//go:noinline
func (v View) UnreadMessages(id types.ExecID) iter.Seq[UnreadMessage] {
	return func(yield func(UnreadMessage) bool) {
		e, ok := StateOf(v).Find(id)
		if !ok || StateOf(v).Unread(e) == 0 {
			return
		}
		for _, m := range function.MessagesOf(StateOf(v), e) {
			if !yield(UnreadMessage{ID: state.MessageID(id, m.N), Received: m.At, Name: m.Name, Request: m.Request.Execution(), Body: render.Masked(StateOf(v), e, m.Body.Given())}) {
				return
			}
		}
	}
}
