package fsm

import (
	"cmp"
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// MaxHandled bounds the records of what handlers did; the oldest go first.
const MaxHandled = 100_000

// HandledStatus says what became of an action of an event handler.
type HandledStatus uint8

// The statuses. Numbers are stored.
const (
	HandledInProgress HandledStatus = 1 + iota // its condition is being judged
	HandledCompleted
	HandledFailed
	HandledSkipped // its condition did not hold
)

// String returns the name that clients see.
func (s HandledStatus) String() string {
	switch s {
	case HandledInProgress:
		return "IN_PROGRESS"
	case HandledCompleted:
		return "COMPLETED"
	case HandledFailed:
		return "FAILED"
	case HandledSkipped:
		return "SKIPPED"
	}
	return ""
}

// handledKey orders records by when the message came. Conditions that are being judged
// are a list of their own.
type handledKey struct {
	list    handledList
	message uint64
	handler string
	action  uint32
}

// handledList numbers are stored.
type handledList uint8

const (
	handledDone handledList = 1 + iota
	handledAsked
	handledLookup // the handler waits for the lookup of an idempotency key
	handledEnd
)

// handled is what an action of a handler did, or a handler that did nothing.
type handled struct {
	at        Millis
	event, id string // of the message
	action    string
	status    HandledStatus
	output    []byte
	revision  uint64     // of the handler whose condition is being judged
	keys      []StartKey // that the handler waits for
}

func compareHandled(a, b handledKey) int {
	return cmp.Or(cmp.Compare(a.list, b.list), cmp.Compare(a.message, b.message), strings.Compare(a.handler, b.handler), cmp.Compare(a.action, b.action))
}

func handledFields(f *store.Codec, k *handledKey, x *handled) {
	store.Num(f, 1, &k.list)
	store.Num(f, 2, &k.message)
	store.Str(f, 3, &k.handler)
	store.Num(f, 4, &k.action)
	store.Signed(f, 5, &x.at)
	store.Str(f, 6, &x.event)
	store.Str(f, 7, &x.id)
	store.Str(f, 8, &x.action)
	store.Num(f, 9, &x.status)
	f.Bytes(10, &x.output)
	store.Num(f, 11, &x.revision)
	store.List(f, 12, &x.keys, (*StartKey).fields)
}

// begun is the record of an action before anything is known of it.
func (s *State) begun(d *delivery, h *def.EventHandler, action int) handled {
	return handled{at: s.now, event: d.event, id: d.id, action: h.Actions[action].Kind, status: HandledInProgress}
}

func (x handled) failed(why string) handled {
	x.status, x.output = HandledFailed, noted("exception", cut(why))
	return x
}

// noted is an output of one text.
func noted(key, text string) []byte {
	return append(expr.AppendString(appendKey([]byte{'{'}, key), text), '}')
}

// keepHandled keeps a record, in place of the oldest when there are too many.
func (s *State) keepHandled(message uint64, handler string, action int, x handled) {
	s.handled.Put(handledKey{list: handledDone, message: message, handler: handler, action: uint32(action)}, x)
	if s.handled.Len()-s.undecided() > MaxHandled {
		k, _, _ := s.handled.Min()
		s.handled.Drop(k)
	}
	s.emit(Event{Kind: MessageHandled, Ref: handler, Reason: x.status.String()})
}

// undecided counts the conditions that are being judged.
func (s *State) undecided() int {
	t := s.handled
	return t.Rank(handledKey{list: handledEnd}) - t.Rank(handledKey{list: handledAsked})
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
	Created   Millis
	Status    HandledStatus
	Output    []byte // JSON object
}

// ID is the name of the record among those of its handler.
func (x *HandledInfo) ID() string { return join(x.MessageID, "_", itoa(int64(x.Index))) }

// Handled gives what handlers did: first those whose conditions are being judged, then
// the others, newest first.
//
//go:noinline
func (v View) Handled() iter.Seq[HandledInfo] {
	return func(yield func(HandledInfo) bool) {
		for k, x := range stateOf(v).handled.Backward() {
			if !yield(HandledInfo{Number: k.message, MessageID: x.id, Handler: k.handler, Event: x.event, Index: int(k.action),
				Action: x.action, Created: x.at, Status: x.status, Output: x.output}) {
				return
			}
		}
	}
}

// Question is a condition that takes an engine to judge. AnswerCondition answers it.
type Question struct {
	Number   uint64 // of the message
	Handler  string
	Revision uint64 // of the handler that is to be judged
	// Language and Source say what to evaluate over Input. They are empty when the handler
	// has changed since: any answer lets it go on.
	Language, Source string
	Input            []byte
	Now              Millis // when the message came
}

// Questions gives the conditions that wait to be judged, oldest first.
//
//go:noinline
func (v View) Questions() iter.Seq[Question] {
	return func(yield func(Question) bool) {
		for k, row := range stateOf(v).handled.From(handledKey{list: handledAsked}) {
			if k.list != handledAsked {
				return
			}
			q := Question{Number: k.message, Handler: k.handler, Revision: row.revision, Now: row.at}
			x, known := stateOf(v).receivers.Get(receiverKey{list: receiveHandler, name: k.handler})
			m, kept := stateOf(v).published.Get(k.message)
			if known && kept && x.revision == row.revision {
				q.Language, q.Source, q.Input = language(x.handler.Evaluator), x.handler.Condition, stateOf(v).unfolded(m.payload.given())
			}
			if !yield(q) {
				return
			}
		}
	}
}
