package function

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// These constants limit the messages that an execution keeps.
const (
	// MaxMessages bounds their number.
	MaxMessages = 1000
	// MaxMessageBytes bounds their size, so that one step can take them all.
	MaxMessageBytes = 4 << 20
)

// PushMessage keeps a message for an execution, or gives it to a record that waits.
func PushMessage(s *state.State, c *command.PushMessage) (command.Result, *command.Rejection) {
	e, rej := flow.IdleExecution(s, c.Exec)
	if rej != nil {
		return command.Result{}, rej
	}
	if e.Status.Terminal() {
		return command.Result{}, command.Reject(command.Conflict, "execution ", e.ID.String(), " is ", e.Status.String(), " and does not accept messages; only a running execution does").
			InConductor("Workflow ", e.ID.String(), " has ended and takes no message.")
	}
	if e.Function != nil {
		return command.Result{}, command.Reject(command.Conflict, "execution ", e.ID.String(), " is a function and does not accept messages; send a signal instead")
	}
	body := c.Message
	if len(body) == 0 {
		body = []byte(state.EmptyObject)
	}
	r := flow.Enter(s, e)
	flow.ExpireMessages(s, r.E)
	if why := fullInbox(s, r.E, len(body)); why != "" {
		return command.Result{}, command.Reject(command.Exhausted, why)
	}
	putInbox(s, r.E, state.InboxMessages, r.E.NextMessageNumber(), state.Message{At: s.Now, Body: state.RawData(body)})
	id := state.MessageID(e.ID, r.E.Received)
	s.Emit(command.Event{Kind: command.MessageStored, Exec: e.ID, Ref: id.String()})
	if k, _, ok := s.FirstInboxRow(e.ID, state.InboxPulls, flow.AnyName()); ok { // also while it is paused: so do timers
		flow.TakeMessages(s, r, s.TaskAt(r.E, k.N))
	}
	flow.Leave(s, r)
	return command.Result{Exec: e.ID, Task: id}, nil
}

// putInbox stores a message or signal, and adds its size to e.InboxBytes. It does not check the limits; see fullInbox.
func putInbox(s *state.State, e *state.Execution, list state.InboxList, number uint32, m state.Message) {
	e.InboxBytes += uint32(m.Body.Size())
	s.Inbox.Put(state.InboxKey{Exec: e.ID, List: list, N: number}, m)
}

// fullInbox says why an execution cannot keep another message of a size.
func fullInbox(s *state.State, e *state.Execution, size int) string {
	switch {
	case s.Scratch.Committing && e.Function != nil && e.Received < 1<<32-1 && e.InboxBytes < 1<<31: // The counters must not overflow.
	case s.Messages(e.ID)+s.KeptSignals(e.ID) >= MaxMessages:
		return command.Join("execution ", e.ID.String(), " has reached the limit of ", command.Itoa(MaxMessages), " unread messages")
	case int(e.InboxBytes)+size > MaxMessageBytes:
		return command.Join("execution ", e.ID.String(), " has ", command.Itoa(int64(e.InboxBytes)), " bytes of unread messages; this message would raise that to ",
			command.Itoa(int64(e.InboxBytes)+int64(size)), ", and at most ", command.Itoa(MaxMessageBytes), " are allowed")
	case e.Received == 1<<32-1:
		return command.Join("execution ", e.ID.String(), " has received the maximum number of messages")
	}
	return ""
}

// MessagesOf returns the unread messages and kept signals of an execution, in arrival order.
func MessagesOf(s *state.State, e *state.Execution) (rows []state.InboxRow) {
	if e.InboxBytes == 0 {
		return nil
	}
	for k, m := range s.Inbox.From(state.InboxKey{Exec: e.ID, List: state.InboxMessages}) {
		if k.Exec != e.ID || k.List != state.InboxMessages {
			break
		}
		rows = append(rows, state.InboxRow{InboxKey: k, Message: m})
	}
	for k, m := range s.Inbox.From(state.InboxKey{Exec: e.ID, List: state.InboxSignals}) {
		if k.Exec != e.ID {
			break
		}
		rows = append(rows, state.InboxRow{InboxKey: k, Message: m})
	}
	slices.SortFunc(rows, func(a, b state.InboxRow) int { return cmp.Compare(a.N, b.N) })
	return rows
}

// VerifyInbox checks that messages and records that wait for them are within bounds, and
// of executions that can use them.
func VerifyInbox(s *state.State) error {
	bytes := map[types.ExecID]uint32{}
	for k, m := range s.Inbox.All() {
		e, ok := s.Executions.Get(k.Exec)
		if !ok || e.Status.Terminal() && e.Sweep == state.SweepNone && (k.List == state.InboxPulls || !s.Since(state.MessagesOutliveEnd)) {
			return state.InvariantError("inbox of ", k.Exec.String(), ": its execution is over")
		}
		if k.List == state.InboxSignals {
			if err := verifyKeptSignal(s, e, m); err != nil {
				return err
			}
		}
		if k.List != state.InboxPulls {
			bytes[k.Exec] += uint32(m.Body.Size())
			if k.N > e.Received || s.Messages(e.ID)+s.KeptSignals(e.ID) > MaxMessages && e.Function == nil { // returned signals may exceed the limit
				return state.InvariantError("inbox of ", k.Exec.String(), ": more messages than there can be")
			}
			continue
		}
		t, ok := s.Tasks.Get(types.TaskID{Exec: k.Exec, Serial: k.N})
		if ok && t.Place == state.PlaceWaiting && s.NodeOf(e, t.Node).Called.ReadsInbox() {
			continue
		}
		if !ok || t.Place != state.PlaceWaiting || s.NodeOf(e, t.Node).Kind != def.PullMessages || s.Messages(e.ID) > 0 {
			return state.InvariantError("inbox of ", k.Exec.String(), ": a row has no record that waits")
		}
	}
	for id, e := range s.Executions.All() {
		if e.InboxBytes != bytes[id] && !e.Gone || e.InboxBytes > MaxMessageBytes && e.Function == nil {
			return state.InvariantError("inbox of ", id.String(), ": bytes are ", command.Itoa(int64(e.InboxBytes)), ", recounted ", command.Itoa(int64(bytes[id])))
		}
	}
	return nil
}

// verifyKeptSignal checks that no task waits for a signal that the inbox has.
func verifyKeptSignal(s *state.State, e *state.Execution, m state.Message) error {
	if !m.Status.Terminal() || e.Function != nil {
		return state.InvariantError("inbox of ", e.ID.String(), ": a kept signal has no status, or belongs to a function")
	}
	if e.Gone {
		return nil
	}
	if t, ok := flow.KeepingWait(s, e, m.Name); ok {
		return state.InvariantError(t.ID.String(), ": waits for a signal that the inbox has")
	}
	return nil
}

// By default, a function reads its messages in arrival order, also across names. The journal alone cannot guarantee that:
// an open wait takes its message immediately, while older messages of other names may still be in the inbox. Only the SDK
// knows which waits compete. It therefore corrects the order, and records each correction with NoteReordered for later replays.

// journalReceivedMessages finishes the waits that have received a message, even if the log entry has no budget left.
// The SDK assumes that the inbox has no message for a wait that is still open after its report.
func journalReceivedMessages(s *state.State, e *state.Execution, report *command.AdvanceFunction) {
	if !e.Advancing || e.Received == 0 || e.Stopping() || report.Protocol < command.FunctionProtocol || !s.Since(state.InboxIsOrdered) {
		return
	}
	r := flow.Enter(s, e)
	for _, k := range flow.HeldRows(s, e, state.HeldFin, state.HeldFin, flow.MaxHeld) {
		if flow.ArrivalOf(s, e, s.TaskAt(e, k.Serial)) != 0 {
			s.Held.Drop(k)
			r.Fin = append(r.Fin, k.Serial)
		}
	}
	for len(r.Fin) > 0 {
		flow.ContinueFrom(s, r, flow.TakeFinished(s, r))
	}
	flow.Leave(s, r)
}

// reorderResult applies NoteReordered. It ignores a result that the worker cannot know, so that a repeated report does
// not affect the message that follows a rejected one.
func reorderResult(s *state.State, e *state.Execution, t *state.Task, deliverAt, known uint32) *command.Rejection {
	switch {
	case t.Entry == 0 || t.Entry > known:
		return nil
	case deliverAt == 0 || deliverAt > t.Entry:
		return command.BadField("notes.deliver_at", "must be from 1 to ", command.Itoa(int64(t.Entry)), ", which is the entry of ", command.Quote(t.Ref))
	}
	c := &s.Fragments.Mut(s.CallOf(t)).Call
	c.DeliverAt, c.DeliverAtFor = deliverAt, t.Entry
	e.Function.ReorderedResults = true
	return nil
}
