package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// HandlerInfo is an event handler as readers see it.
type HandlerInfo struct {
	Name, Event      string
	Active           bool
	Created, Updated types.Millis
	Source           []byte // as it was registered
}

// HandledInfo is the record of an action as readers see it. A handler that did not act
// has one record, of its first action.
type HandledInfo struct {
	Number    uint64 // of the message: later ones have higher numbers
	MessageID string
	Handler   string
	Event     string
	Index     int    // of the action in its handler
	Action    string // start_workflow, complete_task and so on
	Created   types.Millis
	Status    state.HandledStatus
	Output    []byte // JSON object
}

// ID is the name of the record among those of its handler.
func (x *HandledInfo) ID() string {
	return command.Join(x.MessageID, "_", command.Itoa(int64(x.Index)))
}

// Question is a condition that takes an engine to judge. command.AnswerCondition answers it.
type Question struct {
	Number   uint64 // of the message
	Handler  string
	Revision uint64 // of the handler that is to be judged
	// Language and Source say what to evaluate over Input. They are empty when the handler
	// has changed since: any answer lets it go on.
	Language, Source string
	Input            []byte
	Now              types.Millis // when the message came
}

// Handler gives an event handler.
func (v View) Handler(name string) (HandlerInfo, bool) {
	x, ok := StateOf(v).Receivers.Get(state.ReceiverKey{List: state.ReceiveHandler, Name: name})
	if !ok {
		return HandlerInfo{}, false
	}
	return handlerInfo(&x), true
}

// Handlers gives the handlers of an event, or all when event is empty, by name.
//
//go:noinline
func (v View) Handlers(event string) iter.Seq[HandlerInfo] {
	list := state.ReceiveHandler
	if event != "" {
		list = state.ReceiveEvent
	}
	return func(yield func(HandlerInfo) bool) {
		for k := range StateOf(v).Receivers.From(state.ReceiverKey{List: list, Event: event}) {
			if k.List != list || k.Event != event {
				return
			}
			if x, ok := v.Handler(k.Name); ok && !yield(x) {
				return
			}
		}
	}
}

// Handled gives what handlers did: first those whose conditions are being judged, then
// the others, newest first.
//
//go:noinline
func (v View) Handled() iter.Seq[HandledInfo] {
	return func(yield func(HandledInfo) bool) {
		for k, x := range StateOf(v).Handled.Backward() {
			if !yield(HandledInfo{Number: k.Message, MessageID: x.ID, Handler: k.Handler, Event: x.Event, Index: int(k.Action),
				Action: x.Action, Created: x.At, Status: x.Status, Output: x.Output}) {
				return
			}
		}
	}
}

// Questions gives the conditions that wait to be judged, oldest first.
//
//go:noinline
func (v View) Questions() iter.Seq[Question] {
	return func(yield func(Question) bool) {
		for k, row := range StateOf(v).Handled.From(state.HandledKey{List: state.HandledAsked}) {
			if k.List != state.HandledAsked {
				return
			}
			q := Question{Number: k.Message, Handler: k.Handler, Revision: row.Revision, Now: row.At}
			x, known := StateOf(v).Receivers.Get(state.ReceiverKey{List: state.ReceiveHandler, Name: k.Handler})
			m, kept := StateOf(v).Published.Get(k.Message)
			if known && kept && x.Revision == row.Revision {
				q.Language, q.Source, q.Input = render.ScriptLanguage(x.Handler.Evaluator), x.Handler.Condition, StateOf(v).ExpandedMessage(m.Payload.Given())
			}
			if !yield(q) {
				return
			}
		}
	}
}

func handlerInfo(x *state.Receiver) HandlerInfo {
	h := x.Handler
	return HandlerInfo{Name: h.Name, Event: h.Event, Active: h.Active, Created: x.Created, Updated: x.Updated, Source: x.Source.Raw}
}
