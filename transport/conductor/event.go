package conductor

import (
	"crypto/rand"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

func eventRoutes() []route {
	since := []param{number("from", 0, 0, 1<<62)}
	return []route{
		{method: "POST", path: "/event", about: "Register event handlers under new names",
			does: reads(func(a *API, c *call, sources OneOrMany) (any, error) { return a.putHandlers(c, sources, fsm.PutNew) })},
		{method: "PUT", path: "/event", about: "Replace event handlers",
			does: reads(func(a *API, c *call, sources OneOrMany) (any, error) {
				return a.putHandlers(c, sources, fsm.PutReplace)
			})},
		{method: "GET", path: "/event", about: "List event handlers", does: does((*API).listHandlers), tells: []Payload{}},
		{method: "GET", path: "/event/{event...}", about: "List the handlers of an event", query: []param{flag("activeOnly", true)},
			does: does((*API).handlersOf), tells: []Payload{}},
		{method: "DELETE", path: "/event/{event...}", about: "Delete an event handler", does: does((*API).deleteHandler)},
		{method: "GET", path: "/event/handler/{name}", about: "Get an event handler", does: does((*API).getHandler), tells: Payload{}},
		{method: "POST", path: "/event/handleIncomingEvent", about: "Publish a message: the body has the event, an optional id and the payload",
			does: reads((*API).publish), tells: plain("")},
		{method: "GET", path: "/event/execution", about: "Count the recent actions of event handlers", does: does((*API).countHandled), tells: SearchResult[HandledEvents]{}},
		{method: "GET", path: "/event/execution/{name}", about: "List the recent actions of an event handler", query: since,
			does: does((*API).handledBy), tells: []EventExecution{}},
		{method: "GET", path: "/event/message", about: "Count the messages that event handlers received recently", does: does((*API).countHandled),
			tells: SearchResult[HandledEvents]{}},
		{method: "GET", path: "/event/message/{event...}", about: "List the recently handled messages of an event", query: since,
			does: does((*API).messagesOf), tells: []EventMessage{}},
		{method: "GET", path: "/admin/queues", about: "List the events that have active handlers", does: does((*API).eventQueues), tells: map[string]string{}},
	}
}

// statusQueues are what Conductor's queue_publisher writes to unless it is told otherwise.
var statusQueues = []string{"conductor:_callbackSuccessQueue", "conductor:_callbackFailureQueue", "conductor:_callbackFinalizeQueue"}

// putHandlers registers event handlers. All are looked at before the first is registered.
func (a *API) putHandlers(c *call, sources OneOrMany, when fsm.PutWhen) (any, error) {
	if len(sources) == 0 {
		sources = OneOrMany{Payload("{}")} // which is told what it misses
	}
	names := make([]string, len(sources))
	for i, source := range sources {
		h, found := def.ParseEventHandler(source)
		faults, err := a.deps.Changes.Faults(c.ctx, def.ShapeEventHandler.Programs(source))
		if err != nil {
			return nil, err
		}
		if found = append(found, faults...); h != nil && slices.Contains(statusQueues, h.Event) {
			found = append(found, def.Problem{Path: "event", Message: "found " + strconv.Quote(h.Event) +
				", to which Conductor publishes workflow status changes, but Pawl does not: use pawl listener put to send them to a broker or a webhook"})
		}
		if len(found) > 0 {
			return nil, fsm.Invalid(within(i, len(sources), found))
		}
		names[i] = h.Name
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	for i, source := range sources {
		if before, ok := v.Handler(names[i]); ok {
			source = keepTags(source, before.Source)
		}
		if _, err := a.change(c, &fsm.PutHandler{Source: source, When: when}); err != nil {
			return nil, err
		}
	}
	return empty{}, nil
}

func showHandler(h *fsm.HandlerInfo) Payload {
	return fill(def.StrictEventHandler(h.Source), member{"active", "false"})
}

func (a *API) handlers(c *call, event string, wanted func(*fsm.HandlerInfo) bool) ([]Payload, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	all := []Payload{}
	for h := range v.Handlers(event) {
		if wanted(&h) {
			all = append(all, showHandler(&h))
		}
	}
	return all, nil
}

func (a *API) listHandlers(c *call) (any, error) {
	return a.handlers(c, "", func(*fsm.HandlerInfo) bool { return true })
}

func (a *API) handlersOf(c *call) (any, error) {
	return a.handlers(c, c.path["event"], func(h *fsm.HandlerInfo) bool { return h.Active || !c.flag("activeOnly") })
}

// handler gives the event handler that the path names.
func (a *API) handler(c *call) (fsm.HandlerInfo, error) {
	v, err := a.view(c)
	if err != nil {
		return fsm.HandlerInfo{}, err
	}
	h, ok := v.Handler(c.path["name"])
	if !ok {
		return h, notFound("EventHandler with name " + c.path["name"] + " not found!")
	}
	return h, nil
}

func (a *API) getHandler(c *call) (any, error) {
	h, err := a.handler(c)
	if err != nil {
		return nil, err
	}
	return showHandler(&h), nil
}

func (a *API) deleteHandler(c *call) (any, error) {
	_, err := a.change(c, &fsm.DeleteHandler{Name: c.path["event"]})
	return empty{}, err
}

// publish gives a message to the handlers of its event. Without a payload the body is the
// message itself.
func (a *API) publish(c *call, body Object) (any, error) {
	text := func(key string) string {
		raw, _ := expr.Get(body, key)
		value, _ := expr.Unquote(raw)
		return value
	}
	event, id := text("event"), text("id")
	if event == "" {
		return nil, badRequest("event: is required and must match the event field of a handler, such as shop:orders")
	}
	if id == "" {
		id = rand.Text()
	}
	payload, ok := expr.Get(body, "payload")
	if !ok {
		payload = body
	}
	_, err := a.change(c, &fsm.PublishEvent{Event: event, ID: id, Payload: payload})
	return plain(id), err
}

// HandledEvents counts what an event handler has done.
type HandledEvents struct {
	Active           bool   `json:"active"`
	Event            string `json:"event"`
	Name             string `json:"name"`
	NumberOfActions  int    `json:"numberOfActions"`
	NumberOfMessages int    `json:"numberOfMessages"`
}

// EventExecution is what became of an action of an event handler.
type EventExecution struct {
	ID        string  `json:"id"`
	MessageID string  `json:"messageId"`
	Name      string  `json:"name"`
	Event     string  `json:"event"`
	Created   int64   `json:"created"`
	Status    string  `json:"status"`
	Action    string  `json:"action"`
	Output    Payload `json:"output"`
}

// EventMessage is a message with what its handlers did.
type EventMessage struct {
	ID              string           `json:"id"`
	CreatedAt       int64            `json:"createdAt"`
	EventTarget     string           `json:"eventTarget"`
	Status          string           `json:"status"`
	EventExecutions []EventExecution `json:"eventExecutions"`
}

func showHandled(h *fsm.HandledInfo) EventExecution {
	return EventExecution{ID: h.ID(), MessageID: h.MessageID, Name: h.Handler, Event: h.Event, Created: int64(h.Created), Status: h.Status.String(),
		Action: h.Action, Output: payload(h.Output)}
}

// maxHandled bounds the records of one answer.
const maxHandled = 1000

// handled gives records since a time, newest first.
func (a *API) handled(c *call, wanted func(*fsm.HandledInfo) bool) (found []fsm.HandledInfo, err error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	size := 0
	for h := range v.Handled() {
		if int64(h.Created) >= c.number("from") && wanted(&h) {
			if size+len(h.Output) > pageBytes {
				h.Output = omitted(h.Output)
			}
			size += len(h.Output)
			found = append(found, h)
		}
		if len(found) == maxHandled {
			break
		}
	}
	return found, a.deps.Views.Reserve(c.ctx, size)
}

func (a *API) handledBy(c *call) (any, error) {
	found, err := a.handled(c, func(h *fsm.HandledInfo) bool { return h.Handler == c.path["name"] })
	shown := []EventExecution{}
	for i := range found {
		shown = append(shown, showHandled(&found[i]))
	}
	return shown, err
}

func (a *API) messagesOf(c *call) (any, error) {
	found, err := a.handled(c, func(h *fsm.HandledInfo) bool { return h.Event == c.path["event"] })
	slices.SortStableFunc(found, func(a, b fsm.HandledInfo) int { // those that are being judged come first
		return int(min(max(int64(b.Number)-int64(a.Number), -1), 1))
	})
	messages := []EventMessage{}
	for i := range found {
		h := &found[i]
		if i == 0 || found[i-1].Number != h.Number {
			messages = append(messages, EventMessage{ID: h.MessageID, CreatedAt: int64(h.Created), EventTarget: h.Event, Status: "HANDLED"})
		}
		m := &messages[len(messages)-1]
		if h.Status == fsm.HandledInProgress {
			m.Status = "RECEIVED"
		}
		m.EventExecutions = append(m.EventExecutions, showHandled(h))
	}
	return messages, err
}

func (a *API) countHandled(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	type count struct {
		messages map[uint64]bool
		actions  int
	}
	counts := map[string]*count{}
	for h := range v.Handled() {
		x := counts[h.Handler]
		if x == nil {
			x = &count{messages: map[uint64]bool{}}
			counts[h.Handler] = x
		}
		x.messages[h.Number] = true
		if h.Status == fsm.HandledCompleted || h.Status == fsm.HandledFailed {
			x.actions++
		}
	}
	r := SearchResult[HandledEvents]{Results: []HandledEvents{}}
	for h := range v.Handlers("") {
		told := HandledEvents{Active: h.Active, Event: h.Event, Name: h.Name}
		if x := counts[h.Name]; x != nil {
			told.NumberOfActions, told.NumberOfMessages = x.actions, len(x.messages)
		}
		r.Results = append(r.Results, told)
	}
	r.TotalHits = len(r.Results)
	return r, nil
}

func (a *API) eventQueues(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	queues := map[string]string{}
	for h := range v.Handlers("") {
		if h.Active {
			queues[h.Event] = h.Event
		}
	}
	return queues, nil
}
