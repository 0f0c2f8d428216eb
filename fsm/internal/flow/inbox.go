package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// Limits of the messages that an execution keeps.
const (
	// KeepMessages is how long they are kept after the last of them came, before state.MessagesOutliveEnd.
	KeepMessages types.Millis = 86_400_000
	// MaxBatch bounds the messages that one step takes.
	MaxBatch = 100
)

// AnyName returns the inbox filter that ignores names.
func AnyName() state.InboxFilter { return state.InboxFilter{} }

// WithName returns the inbox filter for one name.
func WithName(name string) state.InboxFilter { return state.InboxFilter{ByName: true, Name: name} }

// TakeInbox removes and returns the oldest matching message or signal, and subtracts its size from e.InboxBytes.
func TakeInbox(s *state.State, e *state.Execution, list state.InboxList, filter state.InboxFilter) (state.InboxKey, state.Message, bool) {
	k, m, ok := s.FirstInboxRow(e.ID, list, filter)
	if ok {
		s.Inbox.Drop(k)
		e.InboxBytes -= uint32(m.Body.Size())
	}
	return k, m, ok
}

// pullMessages takes messages for a new record, or lets it wait for one. No record can be
// waiting when there are some: each that comes goes to one that waits.
func pullMessages(s *state.State, r *state.Run, t *state.Task) {
	ExpireMessages(s, r.E)
	_, _, some := s.FirstInboxRow(r.E.ID, state.InboxMessages, AnyName())
	if blocking, ok := expr.Get(t.Input.Bytes(), "blocking"); !some && !(ok && isFalse(blocking)) {
		s.Inbox.Put(state.PullKey(t.ID), state.Message{})
		return
	}
	TakeMessages(s, r, t)
}

func isFalse(v []byte) bool {
	text, isText := expr.Unquote(v)
	return string(v) == "false" || isText && text == "false"
}

// batchOf is how many messages a record takes at most.
func batchOf(t *state.Task) int {
	n, _ := intInput(t, "batchSize")
	return int(max(1, min(n, MaxBatch)))
}

// TakeMessages completes a record with the messages that came first.
func TakeMessages(s *state.State, r *state.Run, t *state.Task) {
	out := []byte(`{"messages":[`)
	n := 0
	for ; n < batchOf(t); n++ {
		k, m, ok := TakeInbox(s, r.E, state.InboxMessages, AnyName())
		if !ok {
			break
		}
		if n > 0 {
			out = append(out, ',')
		}
		out = expr.AppendString(append(out, `{"id":`...), state.MessageID(k.Exec, k.N).String())
		out = expr.AppendString(append(out, `,"workflowId":`...), k.Exec.String())
		out = append(append(out, `,"payload":`...), m.Body.Given()...)
		out = append(def.AppendInstant(append(out, `,"receivedAt":"`...), int64(m.At)), `"}`...)
	}
	s.Spend(n + len(out)/state.PayloadUnit)
	CompleteInline(s, r, t, append(command.AppendInt(append(out, `],"count":`...), int64(n)), '}'))
}

// ExpireMessages forgets what an execution keeps when the newest of it is too old.
func ExpireMessages(s *state.State, e *state.Execution) {
	if s.Since(state.MessagesOutliveEnd) {
		return
	}
	for k, m := range s.Inbox.Before(state.InboxKey{Exec: e.ID, List: state.InboxPulls}) {
		if k.Exec != e.ID || k.List != state.InboxMessages || m.At > s.Now-KeepMessages {
			return
		}
		break
	}
	if DropMessages(s, e) {
		s.Emit(command.Event{Kind: command.MessagesDropped, Exec: e.ID})
	}
}

// DropMessages forgets all that an execution keeps, which one quantum always covers, and
// reports whether there was any.
func DropMessages(s *state.State, e *state.Execution) (some bool) {
	for {
		_, _, ok := TakeInbox(s, e, state.InboxMessages, AnyName())
		if !ok {
			_, _, ok = TakeInbox(s, e, state.InboxSignals, AnyName())
		}
		if !ok {
			return some
		}
		s.Spend(1)
		some = true
	}
}

// AwaitSignal gives a new wait the oldest kept signal of its name, or lists it as waiting.
func AwaitSignal(s *state.State, r *state.Run, t *state.Task) {
	if TakeSignal(s, r, t) {
		return
	}
	c := &s.CallOf(t).Call
	row := state.Message{Name: c.Name}
	if c.Kind == def.CallRequest {
		row.Request = &state.InboxRequest{}
	}
	s.Inbox.Put(state.PullKey(t.ID), row)
}

// TakeSignal completes a wait with the oldest kept signal of its name, and reports whether there was one.
func TakeSignal(s *state.State, r *state.Run, t *state.Task) bool {
	k, m, ok := TakeInbox(s, r.E, state.InboxMessages, s.CallOf(t).Call.InboxFilter())
	if !ok {
		return false
	}
	s.Fragments.Mut(s.CallOf(t)).Call.Signal = k.N
	admin.PinReceivedSecrets(s, r.E, m.Body)
	if m.Request != nil {
		takeRequest(s, r.E, t, k, m.Request)
	}
	s.Emit(command.Event{Kind: command.SignalReceived, Exec: r.E.ID, Serial: t.ID.Serial, Ref: t.Ref})
	CompleteInline(s, r, t, m.Body.Given())
	stream.LinkSender(s, t.ID, m.Sender)
	return true
}

// takeRequest notes that the wait t has taken a request from the inbox.
func takeRequest(s *state.State, e *state.Execution, t *state.Task, k state.InboxKey, m *state.InboxRequest) {
	ChangeReception(s, t, func(x *state.Reception) { *x = state.Reception{Request: m.Task, Accepted: m.Accepted} })
	LinkRequest(s, e, func(l *state.RequestLinks) { l.Consumed++ })
	if p, ok := s.PendingRequests.Get(k); ok {
		p.Wait = t.Node.Fragment
		s.PendingRequests.Put(k, p)
	}
}

// ChangeReception applies change to a copy of the Reception of the call of t, and stores the copy.
func ChangeReception(s *state.State, t *state.Task, change func(*state.Reception)) {
	c := &s.Fragments.Mut(s.CallOf(t)).Call
	x := c.Received()
	change(&x)
	c.Reception = &x
}

// LinkRequest changes the RequestLinks of an execution that the caller may change.
func LinkRequest(s *state.State, e *state.Execution, change func(*state.RequestLinks)) {
	x := e.RequestLinks()
	change(&x)
	s.Link(e, func(l *state.Links) { l.Request = &x })
}

// PendingCount returns the number of unanswered requests of a target.
func PendingCount(s *state.State, target types.ExecID) int {
	if s.PendingRequests.Len() == 0 {
		return 0
	}
	return s.PendingRequests.Rank(state.InboxKey{Exec: target, List: state.InboxMessages + 1}) - s.PendingRequests.Rank(state.MessageKey(target, 0))
}
