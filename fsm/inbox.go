package fsm

import (
	"cmp"
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of the messages that an execution keeps.
const (
	// MaxMessages bounds their number.
	MaxMessages = 1000
	// MaxMessageBytes bounds their size, so that one step can take them all.
	MaxMessageBytes = 4 << 20
	// keepMessages is how long they are kept after the last of them came, before messagesOutliveEnd.
	keepMessages Millis = 86_400_000
	// maxBatch bounds the messages that one step takes.
	maxBatch = 100
)

// messagesOutliveEnd is the version from which an unread message is kept until a task reads it or its
// execution is deleted. Before, it was dropped when the execution ended, or after keepMessages.
const messagesOutliveEnd = Version8

// UnreadMessage is a message that an execution has accepted and that no task has read.
type UnreadMessage struct {
	ID       TaskID
	Received Millis
	Name     string     // of a function's signal, or of the WAIT step that a signal is kept for
	Body     MaskedJSON // read only, with the definition's maskedFields hidden
	Request  ExecID     // zero unless the message is a request
}

// UnreadMessages returns the unread messages of an execution, oldest first.
//
//go:noinline
func (v View) UnreadMessages(id ExecID) iter.Seq[UnreadMessage] {
	return func(yield func(UnreadMessage) bool) {
		e, ok := stateOf(v).find(id)
		if !ok || stateOf(v).unread(e) == 0 {
			return
		}
		for _, m := range stateOf(v).messagesOf(e) {
			if !yield(UnreadMessage{ID: messageID(id, m.n), Received: m.at, Name: m.name, Request: m.request.execution(), Body: stateOf(v).masked(e, m.body.given())}) {
				return
			}
		}
	}
}

// inboxRow is an unread message with its key, as the archive stores it.
type inboxRow struct {
	inboxKey
	message
}

func (m *inboxRow) fields(f *store.Codec) { inboxFields(f, &m.inboxKey, &m.message) }

func (s *State) messagesOf(e *execution) (rows []inboxRow) {
	if e.inboxBytes == 0 {
		return nil
	}
	for k, m := range s.inbox.From(inboxKey{exec: e.id, list: inboxMessages}) {
		if k.exec != e.id || k.list != inboxMessages {
			break
		}
		rows = append(rows, inboxRow{k, m})
	}
	for k, m := range s.inbox.From(inboxKey{exec: e.id, list: inboxSignals}) {
		if k.exec != e.id {
			break
		}
		rows = append(rows, inboxRow{k, m})
	}
	slices.SortFunc(rows, func(a, b inboxRow) int { return cmp.Compare(a.n, b.n) })
	return rows
}

// unread counts the messages and kept signals that readers see.
func (s *State) unread(e *execution) int {
	if e.inboxBytes == 0 || e.status.Terminal() && !s.since(messagesOutliveEnd) {
		return 0
	}
	return s.messages(e.id) + s.keptSignals(e.id)
}

// message is one that an execution was given and no step has taken.
type message struct {
	at   Millis // when it came
	body Data
	name string // of a signal, and of the signal that a call waits for
	// status and reason are those of a signal that is kept for a WAIT step.
	status  TaskStatus
	reason  string
	sender  *SpanContext  // of a signal for a sampled execution, or nil
	request *inboxRequest // nil unless the row is a request, or a wait for one
}

// inboxKey orders the messages of an execution by when they came, and the records that
// wait for one by serial. Only a function can have both.
type inboxKey struct {
	exec ExecID
	list inboxList
	n    uint32
}

// inboxList numbers are stored.
type inboxList uint8

const (
	inboxMessages inboxList = 1 + iota // messages, or the signals of a function
	inboxPulls                         // records that wait; their messages are empty
	inboxSignals                       // signals that are kept for WAIT steps
)

func compareInbox(a, b inboxKey) int {
	return cmp.Or(a.exec.Compare(b.exec), cmp.Compare(a.list, b.list), cmp.Compare(a.n, b.n))
}

func inboxFields(f *store.Codec, k *inboxKey, m *message) {
	execID(f, 1, &k.exec)
	store.Num(f, 2, &k.list)
	store.Num(f, 3, &k.n)
	store.Signed(f, 4, &m.at)
	data(f, 5, &m.body)
	store.Str(f, 6, &m.name)
	store.Num(f, 7, &m.status)
	store.Str(f, 8, &m.reason)
	store.Optional(f, 9, &m.sender, (*SpanContext).fields)
	store.Optional(f, 50, &m.request, (*inboxRequest).fields)
}

// pullKey is the row of a record that waits for messages.
func pullKey(t TaskID) inboxKey { return inboxKey{exec: t.Exec, list: inboxPulls, n: t.Serial} }

// messages counts those that an execution keeps.
func (s *State) messages(id ExecID) int {
	t := s.inbox
	return t.Rank(inboxKey{exec: id, list: inboxPulls}) - t.Rank(inboxKey{exec: id, list: inboxMessages})
}

// firstRow returns the oldest matching row in one list of an execution.
func (s *State) firstRow(id ExecID, list inboxList, filter inboxFilter) (inboxKey, message, bool) {
	for k, m := range s.inbox.From(inboxKey{exec: id, list: list}) {
		if k.exec != id || k.list != list {
			break
		}
		if !filter.byName || m.name == filter.name && (m.request != nil) == filter.request {
			return k, m, true
		}
	}
	return inboxKey{}, message{}, false
}

// inboxFilter selects all rows of a list, or the rows with one name.
type inboxFilter struct {
	byName  bool
	request bool // the name is that of a request instead of a signal
	name    string
}

func anyName() inboxFilter             { return inboxFilter{} }
func withName(name string) inboxFilter { return inboxFilter{byName: true, name: name} }

// nextMessageNumber allocates the number of a new message or signal.
func (e *execution) nextMessageNumber() uint32 {
	e.received++
	return e.received
}

// putInbox stores a message or signal, and adds its size to e.inboxBytes. It does not check the limits; see fullInbox.
func (s *State) putInbox(e *execution, list inboxList, number uint32, m message) {
	e.inboxBytes += uint32(m.body.size())
	s.inbox.Put(inboxKey{exec: e.id, list: list, n: number}, m)
}

// takeInbox removes and returns the oldest matching message or signal, and subtracts its size from e.inboxBytes.
func (s *State) takeInbox(e *execution, list inboxList, filter inboxFilter) (inboxKey, message, bool) {
	k, m, ok := s.firstRow(e.id, list, filter)
	if ok {
		s.inbox.Drop(k)
		e.inboxBytes -= uint32(m.body.size())
	}
	return k, m, ok
}

// PushMessage gives a message to an execution that has not ended. The first step of it
// that waits for messages takes it at once; else it is kept, behind those before it,
// until a PULL_WORKFLOW_MESSAGES step asks. It is answered with Result.Exec, the
// execution, and Result.Task, whose text is the id of the message. Refused with Conflict
// when the execution has ended, and with Exhausted while it keeps MaxMessages, or
// MaxMessageBytes of them.
type PushMessage struct {
	Exec    ExecID
	Message []byte // JSON object; empty means {}
}

func (c *PushMessage) payloads() payloadRefs { return payloadRefs{first: &c.Message} }

func (c *PushMessage) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	f.Bytes(2, &c.Message)
}

func (c *PushMessage) validate() *Rejection {
	return first(checkExec("execution", c.Exec), checkObject("message", c.Message))
}

// doPushMessage keeps a message for an execution, or gives it to a record that waits.
func (s *State) doPushMessage(c *PushMessage) (Result, *Rejection) {
	e, rej := s.idle(c.Exec)
	if rej != nil {
		return Result{}, rej
	}
	if e.status.Terminal() {
		return Result{}, reject(Conflict, "execution ", e.id.String(), " is ", e.status.String(), " and does not accept messages; retry or restart it first").
			inConductor("Workflow ", e.id.String(), " has ended and takes no message.")
	}
	if e.function != nil {
		return Result{}, reject(Conflict, "execution ", e.id.String(), " is a function and does not accept messages; send a signal instead")
	}
	body := c.Message
	if len(body) == 0 {
		body = []byte(emptyObject)
	}
	r := s.enter(e)
	s.expireMessages(r.e)
	if why := s.fullInbox(r.e, len(body)); why != "" {
		return Result{}, reject(Exhausted, why)
	}
	s.putInbox(r.e, inboxMessages, r.e.nextMessageNumber(), message{at: s.now, body: raw(body)})
	id := messageID(e.id, r.e.received)
	s.emit(Event{Kind: MessageStored, Exec: e.id, Ref: id.String()})
	if k, _, ok := s.firstRow(e.id, inboxPulls, anyName()); ok { // also while it is paused: so do timers
		s.takeMessages(r, s.taskAt(r.e, k.n))
	}
	s.leave(r)
	return Result{Exec: e.id, Task: id}, nil
}

// fullInbox says why an execution cannot keep another message of a size.
func (s *State) fullInbox(e *execution, size int) string {
	switch {
	case s.scratch.committing && e.function != nil && e.received < 1<<32-1 && e.inboxBytes < 1<<31: // The counters must not overflow.
	case s.messages(e.id)+s.keptSignals(e.id) >= MaxMessages:
		return join("execution ", e.id.String(), " has reached the limit of ", itoa(MaxMessages), " unread messages")
	case int(e.inboxBytes)+size > MaxMessageBytes:
		return join("execution ", e.id.String(), " has ", itoa(int64(e.inboxBytes)), " bytes of unread messages; this message would raise that to ",
			itoa(int64(e.inboxBytes)+int64(size)), ", and at most ", itoa(MaxMessageBytes), " are allowed")
	case e.received == 1<<32-1:
		return join("execution ", e.id.String(), " has received the maximum number of messages")
	}
	return ""
}

// pullMessages takes messages for a new record, or lets it wait for one. No record can be
// waiting when there are some: each that comes goes to one that waits.
func (s *State) pullMessages(r *run, t *task) {
	s.expireMessages(r.e)
	_, _, some := s.firstRow(r.e.id, inboxMessages, anyName())
	if blocking, ok := expr.Get(t.input.bytes(), "blocking"); !some && !(ok && isFalse(blocking)) {
		s.inbox.Put(pullKey(t.id), message{})
		return
	}
	s.takeMessages(r, t)
}

func isFalse(v []byte) bool {
	text, isText := expr.Unquote(v)
	return string(v) == "false" || isText && text == "false"
}

// batchOf is how many messages a record takes at most.
func batchOf(t *task) int {
	n, _ := intInput(t, "batchSize")
	return int(max(1, min(n, maxBatch)))
}

// takeMessages completes a record with the messages that came first.
func (s *State) takeMessages(r *run, t *task) {
	out := []byte(`{"messages":[`)
	n := 0
	for ; n < batchOf(t); n++ {
		k, m, ok := s.takeInbox(r.e, inboxMessages, anyName())
		if !ok {
			break
		}
		if n > 0 {
			out = append(out, ',')
		}
		out = expr.AppendString(append(out, `{"id":`...), messageID(k.exec, k.n).String())
		out = expr.AppendString(append(out, `,"workflowId":`...), k.exec.String())
		out = append(append(out, `,"payload":`...), m.body.given()...)
		out = append(def.AppendInstant(append(out, `,"receivedAt":"`...), int64(m.at)), `"}`...)
	}
	s.spend(n + len(out)/payloadUnit)
	s.completeInline(r, t, append(appendInt(append(out, `],"count":`...), int64(n)), '}'))
}

// expireMessages forgets what an execution keeps when the newest of it is too old.
func (s *State) expireMessages(e *execution) {
	if s.since(messagesOutliveEnd) {
		return
	}
	for k, m := range s.inbox.Before(inboxKey{exec: e.id, list: inboxPulls}) {
		if k.exec != e.id || k.list != inboxMessages || m.at > s.now-keepMessages {
			return
		}
		break
	}
	if s.dropMessages(e) {
		s.emit(Event{Kind: MessagesDropped, Exec: e.id})
	}
}

// dropMessages forgets all that an execution keeps, which one quantum always covers, and
// reports whether there was any.
func (s *State) dropMessages(e *execution) (some bool) {
	for {
		_, _, ok := s.takeInbox(e, inboxMessages, anyName())
		if !ok {
			_, _, ok = s.takeInbox(e, inboxSignals, anyName())
		}
		if !ok {
			return some
		}
		s.spend(1)
		some = true
	}
}

// verifyInbox checks that messages and records that wait for them are within bounds, and
// of executions that can use them.
func (s *State) verifyInbox() error {
	bytes := map[ExecID]uint32{}
	for k, m := range s.inbox.All() {
		e, ok := s.executions.Get(k.exec)
		if !ok || e.status.Terminal() && e.sweep == sweepNone && (k.list == inboxPulls || !s.since(messagesOutliveEnd)) {
			return broken("inbox of ", k.exec.String(), ": its execution is over")
		}
		if k.list == inboxSignals {
			if err := s.verifyKeptSignal(e, m); err != nil {
				return err
			}
		}
		if k.list != inboxPulls {
			bytes[k.exec] += uint32(m.body.size())
			if k.n > e.received || s.messages(e.id)+s.keptSignals(e.id) > MaxMessages && e.function == nil { // returned signals may exceed the limit
				return broken("inbox of ", k.exec.String(), ": more messages than there can be")
			}
			continue
		}
		t, ok := s.tasks.Get(TaskID{Exec: k.exec, Serial: k.n})
		if ok && t.place == placeWaiting && s.nodeOf(e, t.node).Called.ReadsInbox() {
			continue
		}
		if !ok || t.place != placeWaiting || s.nodeOf(e, t.node).Kind != def.PullMessages || s.messages(e.id) > 0 {
			return broken("inbox of ", k.exec.String(), ": a row has no record that waits")
		}
	}
	for id, e := range s.executions.All() {
		if e.inboxBytes != bytes[id] && !e.gone || e.inboxBytes > MaxMessageBytes && e.function == nil {
			return broken("inbox of ", id.String(), ": bytes are ", itoa(int64(e.inboxBytes)), ", recounted ", itoa(int64(bytes[id])))
		}
	}
	return nil
}

// toRun reports whether the flow has not executed the record yet.
func (s *State) toRun(e *execution, t *task) bool {
	return e.over(t) || e.sweep != sweepNone || s.held.Has(heldKey{exec: e.id, list: heldBatch, serial: t.id.Serial})
}
