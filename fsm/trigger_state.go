package fsm

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// TriggerState compares the schedule or event handler of a trigger with its declaration.
type TriggerState uint8

// The states of a trigger. An operator has caused all but the first.
const (
	TriggerActive TriggerState = 1 + iota
	TriggerEdited
	TriggerPaused // and not edited
	TriggerDeleted
)

// TriggerInfo is the newest declaration of a trigger, with its state. Its source is read only.
type TriggerInfo struct {
	Trigger
	State   TriggerState
	Removed bool // the code no longer declares it
	Foreign bool // a document with its name existed before the code declared it
}

// Triggers returns the triggers of a function, ordered by name.
//
//go:noinline
func (v View) Triggers(function string) (list []TriggerInfo) {
	return stateOf(v).triggersOf(function)
}

// triggersOf implements View.Triggers.
func (s *State) triggersOf(function string) (list []TriggerInfo) {
	for k, t := range s.triggers.From(triggerKey{function: function}) {
		if k.function != function {
			break
		}
		list = append(list, TriggerInfo{Trigger{k.name, k.kind, t.source.raw}, s.triggerState(k, t), t.removed, t.foreign})
	}
	return list
}

// Shape returns the type of document that a single kind of trigger declares.
func (k TriggerKinds) Shape() def.Shape {
	if k == CronTrigger {
		return def.ShapeSchedule
	}
	return def.ShapeEventHandler
}

func (s *State) triggerState(k triggerKey, t declaredTrigger) TriggerState {
	var document []byte
	paused := false
	if k.kind == EventTrigger {
		x, _ := s.receivers.Get(receiverKey{list: receiveHandler, name: k.documentName()})
		document = x.source.raw
	} else if x, ok := s.schedules.Get(k.documentName()); ok {
		document, paused = x.source.raw, x.paused
	}
	switch {
	case document == nil:
		return TriggerDeleted
	case !s.same(k.kind.Shape(), document, t.source.raw):
		return TriggerEdited
	case paused:
		return TriggerPaused
	}
	return TriggerActive
}

// triggerContext returns the request context for a start by a schedule or an event handler, or "" unless that
// document is a trigger of the started function. A trigger passes its metadata in the context, because additional
// keys in the input would not fit the function's parameters.
func (s *State) triggerContext(kind TriggerKinds, document string, c *StartExecution) RequestContext {
	name, ok := strings.CutPrefix(document, join(c.Name, "."))
	k := triggerKey{c.Name, name, kind}
	if t, declared := s.triggers.Get(k); !ok || !declared || t.foreign && s.triggerState(k, t) == TriggerEdited {
		return ""
	}
	return RequestContext("").With("pawl.trigger", document)
}

// functionInput encodes a JSON value as the SDKs do; see docs/internals/protocol.md.
func functionInput(value []byte) []byte {
	if expr.KindOf(value) == expr.Map {
		if _, ambiguous := expr.Get(value, "result"); !ambiguous || expr.Count(value) > 1 {
			return value
		}
	}
	return expr.SetKey([]byte(emptyObject), "result", value)
}
