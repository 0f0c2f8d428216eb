package trigger

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Bounds of messages.
const (
	// keepPublished is how long a message is known by its id.
	keepPublished types.Millis = 86_400_000
	// maxPublished bounds the messages that are known; the oldest go first.
	maxPublished = 1_000_000
	// maxQuestions refuses messages while more conditions than this wait to be judged.
	maxQuestions = 10_000
)

// PublishEvent stores a message and schedules its delivery. It ignores a message whose event and id are already known,
// and rejects one while the backlog is too large.
func PublishEvent(s *state.State, c *command.PublishEvent) (command.Result, *command.Rejection) {
	name := MessageDigest(c.Event, c.ID)
	if m, ok := s.Published.Get(s.PublishedIDs[name]); ok && m.Event == c.Event && m.ID == c.ID && !m.Own {
		return command.Result{Repeated: true}, nil
	}
	if s.Agenda.Len() > flow.MaxAgenda || Undecided(s) >= maxQuestions {
		return command.Result{}, command.Reject(command.Exhausted, "too many messages are waiting for event handlers; try again later").
			InVersion7("too many messages wait to be acted on: ask again later")
	}
	s.PublishedIDs[name] = flow.Publish(s, state.Published{
		Event: c.Event, ID: c.ID, Payload: state.RawData(PayloadAsJSON(TrimByteOrderMark(s, c.Payload))), Origin: stream.MessageOrigin(s, stream.CallerOrigin(s)),
	})
	return command.Result{}, nil
}

// MessageDigest returns the key of a message in State.PublishedIDs.
func MessageDigest(event, id string) store.Digest {
	return store.HashRow([]byte(command.Join(event, "\x00", id)))
}

// byteOrderMark is what some programs write before a text in UTF-8.
const byteOrderMark = "\xEF\xBB\xBF"

// TrimByteOrderMark returns a payload without its leading byte order mark.
func TrimByteOrderMark(s *state.State, b []byte) []byte {
	if !s.Since(command.Version2) { // version 1 took what has one for plain text
		return b
	}
	return command.CanonicalPayload(bytes.TrimPrefix(b, []byte(byteOrderMark)))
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

// PayloadAsJSON returns a payload as canonical JSON. A payload that is not JSON becomes a JSON string.
func PayloadAsJSON(b []byte) []byte {
	if doc, err := expr.Canon(b); err == nil {
		return doc
	}
	return expr.AppendString(nil, string(b))
}

// ExpireMessages deletes the oldest messages if they have expired or exceed maxPublished. It runs before the commands
// of an entry and outside any savepoint, because a rollback cannot restore State.PublishedIDs.
func ExpireMessages(s *state.State, commands int) {
	for range 2*commands + state.ExpireSpare {
		if !MessageExpiresBy(s.NamespaceData, s.Now) {
			return
		}
		n, m, _ := s.Published.Min()
		s.Published.Drop(n)
		if name := MessageDigest(m.Event, m.ID); s.PublishedIDs[name] == n {
			delete(s.PublishedIDs, name)
		}
	}
}

// MessageExpiresBy reports whether ExpireMessages would delete a row of a namespace at a time.
func MessageExpiresBy(x *state.NamespaceData, at types.Millis) bool {
	_, oldest, ok := x.Published.Min()
	return ok && (oldest.At <= at-keepPublished || x.Published.Len() > maxPublished)
}
