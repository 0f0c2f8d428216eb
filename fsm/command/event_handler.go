package command

import "github.com/pawlhq/pawl/fsm/store"

// PutHandler registers an event handler. It acts on messages that are published from
// then on.
type PutHandler struct {
	Source []byte
	When   PutWhen
}

func (c *PutHandler) document() []byte { return c.Source }

func (c *PutHandler) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	store.Num(f, 2, &c.When)
}

func (c *PutHandler) validate() *Rejection {
	switch {
	case len(c.Source) == 0:
		return BadField("source", "must not be empty")
	case c.When > PutReplace:
		return BadField("when", "is not known")
	}
	return nil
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

func (c *DeleteHandler) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteHandler) validate() *Rejection { return CheckName("name", c.Name, true) }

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
	return FirstRejection(CheckName("event", c.Event, true), CheckName("id", c.ID, true))
}

// AnswerCondition tells whether the condition of an event handler holds for a message.
// The first answer counts: further ones are answered with Result.Repeated.
type AnswerCondition struct {
	Number   uint64 // this and the next two name a Question
	Handler  string
	Revision uint64
	Holds    bool
	// Failure, Message and Line say why there is no answer, as in FinishJob.
	Failure JobFailure
	Message string
	Line    int32
}

func (c *AnswerCondition) fields(f *store.Codec) {
	store.Num(f, 1, &c.Number)
	store.Str(f, 2, &c.Handler)
	store.Num(f, 3, &c.Revision)
	f.Flag(4, &c.Holds)
	store.Num(f, 5, &c.Failure)
	store.Str(f, 6, &c.Message)
	store.Signed(f, 7, &c.Line)
}

func (c *AnswerCondition) validate() *Rejection {
	switch {
	case c.Failure >= JobLost:
		return BadField("failure", "is not known")
	case c.Failure != JobDone && c.Holds:
		return BadField("holds", "must be false when there is a failure")
	case c.Line < 0:
		return BadField("line", "must not be negative")
	}
	return FirstRejection(CheckName("handler", c.Handler, true), checkText("message", c.Message))
}
