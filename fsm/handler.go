package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// MaxHandlers bounds the event handlers.
const MaxHandlers = 10_000

// PutHandler registers an event handler. It acts on messages that are published from
// then on.
type PutHandler struct {
	Source []byte
	When   PutWhen
}

// PutWhen says whether what is put may replace something.
type PutWhen uint8

// The conditions of a put.
const (
	PutAlways  PutWhen = iota
	PutNew             // refuse a name that is taken
	PutReplace         // refuse a name that is not
)

// DeleteHandler forgets an event handler.
type DeleteHandler struct{ Name string }

func (c *PutHandler) document() []byte { return c.Source }

func (c *PutHandler) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	store.Num(f, 2, &c.When)
}

func (c *DeleteHandler) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }
func (c *PutHandler) validate() *Rejection {
	switch {
	case len(c.Source) == 0:
		return badField("source", "must not be empty")
	case c.When > PutReplace:
		return badField("when", "is not known")
	}
	return nil
}

func (c *DeleteHandler) validate() *Rejection { return checkName("name", c.Name, true) }

func (s *State) doPutHandler(c *PutHandler) (Result, *Rejection) {
	h, problems := def.ParseEventHandler(c.Source)
	if h != nil && !s.since(Version2) && len(h.Newer) > 0 {
		h, problems = nil, h.Newer
	}
	if h == nil {
		return Result{}, Invalid(problems)
	}
	if rej := first(checkName("name", h.Name, true), checkName("event", h.Event, true)); rej != nil {
		return Result{}, rej
	}
	key := receiverKey{list: receiveHandler, name: h.Name}
	old, known := s.receivers.Get(key)
	switch {
	case !known && s.padded(h.Name):
		return Result{}, badField("name", paddedText)
	case known && c.When == PutNew:
		return Result{}, reject(AlreadyExists, "event handler ", quote(h.Name), " already exists").
			inConductor("EventHandler with name ", h.Name, " already exists!")
	case !known && c.When == PutReplace:
		return Result{}, noHandler(h.Name)
	case known && s.same(def.ShapeEventHandler, old.source.raw, h.Source):
		return Result{Repeated: true}, nil
	case known:
		s.receivers.Drop(receiverKey{list: receiveEvent, event: old.handler.Event, name: h.Name})
	case s.receiversOf(receiveHandler) >= MaxHandlers:
		return Result{}, crowded(MaxHandlers, "event handlers")
	}
	s.putReceiver(key, receiver{source: raw(h.Source), created: old.created, handler: h})
	s.receivers.Put(receiverKey{list: receiveEvent, event: h.Event, name: h.Name}, receiver{})
	return Result{}, nil
}

func noHandler(name string) *Rejection {
	return notFound("event handler ", quote(name), " not found").
		inConductor("EventHandler with name ", name, " not found!")
}

func (s *State) doDeleteHandler(c *DeleteHandler) (Result, *Rejection) {
	key := receiverKey{list: receiveHandler, name: c.Name}
	old, known := s.receivers.Get(key)
	if !known {
		return Result{}, noHandler(c.Name)
	}
	s.receivers.Drop(key)
	s.receivers.Drop(receiverKey{list: receiveEvent, event: old.handler.Event, name: c.Name})
	s.emit(Event{Kind: ReceiverDeleted, Ref: c.Name})
	return Result{}, nil
}

// HandlerInfo is an event handler as readers see it.
type HandlerInfo struct {
	Name, Event      string
	Active           bool
	Created, Updated Millis
	Source           []byte // as it was registered
}

func (x *receiver) handlerInfo() HandlerInfo {
	h := x.handler
	return HandlerInfo{Name: h.Name, Event: h.Event, Active: h.Active, Created: x.created, Updated: x.updated, Source: x.source.raw}
}

// Handler gives an event handler.
func (v View) Handler(name string) (HandlerInfo, bool) {
	x, ok := stateOf(v).receivers.Get(receiverKey{list: receiveHandler, name: name})
	if !ok {
		return HandlerInfo{}, false
	}
	return x.handlerInfo(), true
}

// Handlers gives the handlers of an event, or all when event is empty, by name.
//
//go:noinline
func (v View) Handlers(event string) iter.Seq[HandlerInfo] {
	list := receiveHandler
	if event != "" {
		list = receiveEvent
	}
	return func(yield func(HandlerInfo) bool) {
		for k := range stateOf(v).receivers.From(receiverKey{list: list, event: event}) {
			if k.list != list || k.event != event {
				return
			}
			if x, ok := v.Handler(k.name); ok && !yield(x) {
				return
			}
		}
	}
}
