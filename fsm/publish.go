package fsm

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of messages.
const (
	// keepPublished is how long a message is known by its id.
	keepPublished Millis = 86_400_000
	// maxPublished bounds the messages that are known; the oldest go first.
	maxPublished = 1_000_000
	// maxQuestions refuses messages while more conditions than this wait to be judged.
	maxQuestions = 10_000
)

// PublishEvent gives a message to the event handlers of an event. It may be asked any
// number of times: a message whose ID the event has had within a day is answered with
// Result.Repeated, and nothing acts on it again. Refused with Exhausted while too much
// waits to be done.
type PublishEvent struct {
	// Event is what handlers name in their field event: provider:rest.
	Event string
	// ID tells the messages of one event apart.
	ID string
	// Payload is any JSON value. What is no JSON is taken as a text.
	Payload []byte
}

func (c *PublishEvent) payloads() payloadRefs { return payloadRefs{first: &c.Payload} }
func (*PublishEvent) acceptsTrace()           {}

func (c *PublishEvent) fields(f *store.Codec) {
	store.Str(f, 1, &c.Event)
	store.Str(f, 2, &c.ID)
	f.Bytes(3, &c.Payload)
}

func (c *PublishEvent) validate() *Rejection {
	return first(checkName("event", c.Event, true), checkName("id", c.ID, true))
}

// published is a message. Its number orders messages by when they came.
type published struct {
	at        Millis
	event, id string
	payload   Data   // while something is left to do with it
	left      uint32 // conditions to be judged, and 1 while handlers are to be asked
	own       bool   // a step published it: nobody can publish it again
	// origin is the trace context of the sender, or nil. It is deleted with the payload.
	origin *traceOrigin
}

func publishedFields(f *store.Codec, n *uint64, m *published) {
	store.Num(f, 1, n)
	store.Signed(f, 2, &m.at)
	store.Str(f, 3, &m.event)
	store.Str(f, 4, &m.id)
	data(f, 5, &m.payload)
	store.Num(f, 6, &m.left)
	f.Flag(7, &m.own)
	store.Optional(f, 8, &m.origin, (*traceOrigin).fields)
}

func (s *State) doPublishEvent(c *PublishEvent) (Result, *Rejection) {
	name := publishedName(c.Event, c.ID)
	if m, ok := s.published.Get(s.publishedIDs[name]); ok && m.event == c.Event && m.id == c.ID && !m.own {
		return Result{Repeated: true}, nil
	}
	if s.agenda.Len() > MaxAgenda || s.undecided() >= maxQuestions {
		return Result{}, reject(Exhausted, "too many messages are waiting for event handlers; try again later").
			inVersion7("too many messages wait to be acted on: ask again later")
	}
	s.publishedIDs[name] = s.publish(published{
		event: c.Event, id: c.ID, payload: raw(payloadOf(s.unmarked(c.Payload))), origin: s.messageOrigin(s.callerOrigin()),
	})
	return Result{}, nil
}

func publishedName(event, id string) Digest { return store.HashRow([]byte(join(event, "\x00", id))) }

// byteOrderMark is what some programs write before a text in UTF-8.
const byteOrderMark = "\xEF\xBB\xBF"

// unmarked is a message without the mark before it.
func (s *State) unmarked(b []byte) []byte {
	if !s.since(Version2) { // version 1 took what has one for plain text
		return b
	}
	return kept(bytes.TrimPrefix(b, []byte(byteOrderMark)))
}

// BrokenMessage says where a message stops being JSON that begins like an object or a list
// of documents. It is empty for JSON, and for what is a text of its own right.
func BrokenMessage(b []byte) string {
	whole := bytes.TrimLeft(bytes.TrimPrefix(b, []byte(byteOrderMark)), " \t\r\n")
	b, list := bytes.CutPrefix(whole, []byte("["))
	if list { // else a line of a log begins so
		b = bytes.TrimLeft(b, " \t\r\n")
	}
	if len(b) == 0 || b[0] != '{' && (!list || b[0] != '[' && b[0] != '"') {
		return ""
	}
	if err := expr.Check(whole); err != nil {
		return err.Error()
	}
	return ""
}

// payloadOf is a payload as JSON.
func payloadOf(b []byte) []byte {
	if doc, err := expr.Canon(b); err == nil {
		return doc
	}
	return expr.AppendString(nil, string(b))
}

// publish lets the handlers of an event act on a message, and gives its number.
func (s *State) publish(m published) uint64 {
	s.nextMessage++
	m.at, m.left = s.now, 1
	s.published.Put(s.nextMessage, m)
	s.emit(Event{Kind: MessagePublished, Ref: m.event})
	s.scratch.soon = append(s.scratch.soon, item{kind: itemDeliver, message: s.nextMessage})
	return s.nextMessage
}

// settlePublished takes back n of what was left to do with a message. With the last
// its payload goes, and all of it if nobody can publish it again.
func (s *State) settlePublished(number uint64, n uint32) {
	m, ok := s.published.Get(number)
	if !ok { // a day has passed
		return
	}
	if m.left -= n; m.left > 0 {
		s.published.Put(number, m)
		return
	}
	m.payload, m.origin = Data{}, nil
	if m.own {
		s.published.Drop(number)
	} else {
		s.published.Put(number, m)
	}
}

// forgetPublished forgets messages that are old or too many. It runs before the commands
// of an entry, behind no savepoint: publishedIDs could not be put back.
func (s *State) forgetPublished(commands int) {
	for range 2*commands + expireSpare {
		n, m, ok := s.published.Min()
		if !ok || m.at > s.now-keepPublished && s.published.Len() <= maxPublished {
			return
		}
		s.published.Drop(n)
		if name := publishedName(m.event, m.id); s.publishedIDs[name] == n {
			delete(s.publishedIDs, name)
		}
	}
}

// verifyPublished checks that a payload is kept for as long as something is to be done
// with it.
func (s *State) verifyPublished() error {
	left := map[uint64]uint32{}
	for _, i := range s.agenda.All() {
		if i.kind == itemDeliver {
			left[i.message]++
		}
	}
	for k := range s.handled.From(handledKey{list: handledAsked}) {
		left[k.message]++
	}
	for n, m := range s.published.All() {
		name := join("message ", m.id, " to ", m.event)
		switch {
		case m.left != left[n]:
			return broken(name, ": left is ", itoa(int64(m.left)), ", recounted ", itoa(int64(left[n])))
		case m.left > 0 != (m.payload.kind != dataNone) || m.own && m.left == 0:
			return broken(name, ": is kept without a reason, or cannot be acted on")
		case n > s.nextMessage:
			return broken(name, ": is numbered beyond the next")
		}
	}
	return nil
}
