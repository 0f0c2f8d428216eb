package fsm

import "github.com/pawlhq/pawl/fsm/store"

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
	case c.Failure >= jobLost:
		return badField("failure", "is not known")
	case c.Failure != JobDone && c.Holds:
		return badField("holds", "must be false when there is a failure")
	case c.Line < 0:
		return badField("line", "must not be negative")
	}
	return first(checkName("handler", c.Handler, true), checkText("message", c.Message))
}

func (s *State) doAnswerCondition(c *AnswerCondition) (Result, *Rejection) {
	key := handledKey{list: handledAsked, message: c.Number, handler: c.Handler}
	row, ok := s.handled.Get(key)
	if !ok || row.revision != c.Revision {
		return Result{Repeated: true}, nil
	}
	a := judged{verdict: verdictOf(c.Holds)}
	if c.Failure != JobDone {
		a = judged{failure: finding{failure: c.Failure, message: c.Message, line: c.Line}.scriptError()}
	}
	s.continueDelivery(key, row, a)
	return Result{}, nil
}

// continueDelivery lets a handler that has waited with a message act on the verdict of its condition.
func (s *State) continueDelivery(key handledKey, row handled, a judged) {
	s.handled.Drop(key)
	x, known := s.receivers.Get(receiverKey{list: receiveHandler, name: key.handler})
	m, kept := s.published.Get(key.message)
	d, revision := &delivery{s: s, published: m, number: key.message, keys: row.keys}, row.revision
	row.revision, row.keys = 0, nil
	switch {
	case !known, !x.handler.Active:
		row.status, row.output = HandledSkipped, noted("reason", "the event handler acts no more")
		s.keepHandled(key.message, key.handler, 0, row)
	case !kept && key.list == handledLookup:
		s.keepHandled(key.message, key.handler, 0, row.failed("the idempotency key could not be looked up in the archive within a day"))
	case !kept:
		s.keepHandled(key.message, key.handler, 0, row.failed("the condition was not judged within a day"))
	case x.revision != revision: // it has changed since: as if the message came now
		d.keys = nil
		s.consider(d, key.handler)
	default:
		s.decided(d, x.handler, a)
	}
	s.settlePublished(key.message, 1)
}
