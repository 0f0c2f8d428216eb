package state

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Message is one that an execution was given and no step has taken.
type Message struct {
	At   types.Millis // when it came
	Body Data
	Name string // of a signal, and of the signal that a call waits for
	// Status and Reason are those of a signal that is kept for a WAIT step.
	Status  types.TaskStatus
	Reason  string
	Sender  *command.SpanContext // of a signal for a sampled execution, or nil
	Request *InboxRequest        // nil unless the row is a request, or a wait for one
}

// InboxKey orders the messages of an execution by when they came, and the records that
// wait for one by serial. Only a function can have both.
type InboxKey struct {
	Exec types.ExecID
	List InboxList
	N    uint32
}

// InboxList numbers are stored.
type InboxList uint8

const (
	InboxMessages InboxList = 1 + iota // messages, or the signals of a function
	InboxPulls                         // records that wait; their messages are empty
	InboxSignals                       // signals that are kept for WAIT steps
)

func compareInbox(a, b InboxKey) int {
	return cmp.Or(a.Exec.Compare(b.Exec), cmp.Compare(a.List, b.List), cmp.Compare(a.N, b.N))
}

func inboxFields(f *store.Codec, k *InboxKey, m *Message) {
	command.ExecIDField(f, 1, &k.Exec)
	store.Num(f, 2, &k.List)
	store.Num(f, 3, &k.N)
	store.Signed(f, 4, &m.At)
	DataField(f, 5, &m.Body)
	store.Str(f, 6, &m.Name)
	store.Num(f, 7, &m.Status)
	store.Str(f, 8, &m.Reason)
	store.Optional(f, 9, &m.Sender, (*command.SpanContext).Fields)
	store.Optional(f, 50, &m.Request, (*InboxRequest).fields)
}

// MessageKey returns the inbox key of an execution's message with a number.
func MessageKey(target types.ExecID, number uint32) InboxKey {
	return InboxKey{Exec: target, List: InboxMessages, N: number}
}

// PullKey is the row of a record that waits for messages.
func PullKey(t types.TaskID) InboxKey { return InboxKey{Exec: t.Exec, List: InboxPulls, N: t.Serial} }

// InboxRow is an unread message with its key, as the archive stores it.
type InboxRow struct {
	InboxKey
	Message
}

// Fields encodes or decodes the row.
func (m *InboxRow) Fields(f *store.Codec) { inboxFields(f, &m.InboxKey, &m.Message) }

// MessagesOutliveEnd is the version from which an unread message is kept until a task reads it or its
// execution is deleted. Before, it was dropped when the execution ended, or after flow.KeepMessages.
const MessagesOutliveEnd = command.Version8

// Unread counts the messages and kept signals that readers see.
func (s *State) Unread(e *Execution) int {
	if e.InboxBytes == 0 || e.Status.Terminal() && !s.Since(MessagesOutliveEnd) {
		return 0
	}
	return s.Messages(e.ID) + s.KeptSignals(e.ID)
}

// Messages counts those that an execution keeps.
func (s *State) Messages(id types.ExecID) int {
	t := s.Inbox
	return t.Rank(InboxKey{Exec: id, List: InboxPulls}) - t.Rank(InboxKey{Exec: id, List: InboxMessages})
}

// FirstInboxRow returns the oldest matching row in one list of an execution.
func (s *State) FirstInboxRow(id types.ExecID, list InboxList, filter InboxFilter) (InboxKey, Message, bool) {
	for k, m := range s.Inbox.From(InboxKey{Exec: id, List: list}) {
		if k.Exec != id || k.List != list {
			break
		}
		if !filter.ByName || m.Name == filter.Name && (m.Request != nil) == filter.Request {
			return k, m, true
		}
	}
	return InboxKey{}, Message{}, false
}

// InboxFilter selects all rows of a list, or the rows with one name.
type InboxFilter struct {
	ByName  bool
	Request bool // the name is that of a request instead of a signal
	Name    string
}

// NextMessageNumber allocates the number of a new message or signal.
func (e *Execution) NextMessageNumber() uint32 {
	e.Received++
	return e.Received
}

// InboxIsOrdered is the State version from which records have arrival numbers, and waits that end together get their
// journal entries in arrival order.
const InboxIsOrdered = command.Version18

// EarlySignalsHaveOneRule is the State version from which every sender can signal an execution that has not begun,
// and no signal is kept for a branch that was not taken.
const EarlySignalsHaveOneRule = command.Version14

// KeepsUpdate reports whether an update that has found no open task is an early signal.
func (s *State) KeepsUpdate(c *command.UpdateTask) bool {
	return c.Task.IsZero() && c.Status.Terminal() && !c.ExtendLease && s.KeepingStep(c.Exec, c.Ref) != nil
}

// KeepingStep returns the step of a running execution that keeps signals with a name, or nil.
func (s *State) KeepingStep(id types.ExecID, ref string) *def.Node {
	e, ok := s.Find(id)
	if !ok || e.Status.Terminal() || !s.Since(command.StepOptions) {
		return nil
	}
	p := s.PlanOf(e)
	if number, ok := p.ByRef[ref]; ok && p.Nodes[number].KeepSignals {
		return &p.Nodes[number]
	}
	return nil
}

// KeptSignals counts the signals that an execution keeps for its WAIT steps.
func (s *State) KeptSignals(id types.ExecID) int {
	return s.Inbox.Rank(InboxKey{Exec: id, List: InboxSignals + 1}) - s.Inbox.Rank(InboxKey{Exec: id, List: InboxSignals})
}

// KeptSignalsFollowWork is the State version from which ancestors keep a copy of a descendant's kept signal, and new
// input discards kept signals.
const KeptSignalsFollowWork = command.Version13

// SignalPathSeparator joins the steps in the name of a signal that is kept for a descendant.
const SignalPathSeparator = " > "

// PendingRequest is a delivered request without an outcome. Its key is that of its message in the inbox.
type PendingRequest struct {
	Task    types.TaskID
	Wait    uint32 // the id of the call that has taken it; 0 while it is in the inbox
	Movable bool   // its input has "start"
}

func pendingRequestFields(f *store.Codec, k *InboxKey, p *PendingRequest) {
	command.ExecIDField(f, 1, &k.Exec)
	store.Num(f, 2, &k.List)
	store.Num(f, 3, &k.N)
	command.TaskIDField(f, 4, &p.Task)
	store.Num(f, 5, &p.Wait)
	f.Flag(6, &p.Movable)
}

// RequestLinks holds the links of a request or of a target. It is never changed in place.
type RequestLinks struct {
	Target     types.ExecID // of the newest delivery
	Number     uint32       // of its message
	Deliveries uint32
	Read       bool // a wait had taken the request when it got its outcome
	// Consumed is set in a target. It counts the requests that its waits have taken and not returned, in all rounds.
	Consumed uint32
}

func (l *RequestLinks) fields(f *store.Codec) {
	command.ExecIDField(f, 1, &l.Target)
	store.Num(f, 2, &l.Number)
	store.Num(f, 3, &l.Deliveries)
	f.Flag(4, &l.Read)
	store.Num(f, 5, &l.Consumed)
}

// RequestLinks returns the links of a request or of its target, or the zero value.
func (e *Execution) RequestLinks() RequestLinks {
	if e.Links == nil || e.Links.Request == nil {
		return RequestLinks{}
	}
	return *e.Links.Request
}

// InboxRequest marks an inbox row as a request, or as a wait for one. It is immutable.
type InboxRequest struct {
	Task     types.TaskID // zero in a wait
	Accepted bool         // an earlier wait has accepted and returned the request
}

func (x *InboxRequest) fields(f *store.Codec) {
	command.TaskIDField(f, 1, &x.Task)
	f.Flag(2, &x.Accepted)
}

// Execution returns the id of the request, or zero if x is nil.
func (x *InboxRequest) Execution() types.ExecID {
	if x == nil {
		return types.ExecID{}
	}
	return x.Task.Exec
}

// Reception is the part of a CallInfo that only replies and waits for messages have. It is never changed in place.
type Reception struct {
	Request           types.TaskID
	Accepted, Replied bool
	Unreadable        *UnreadableSignals // only for a signal
	// The remaining fields belong to a callback.
	Validated  bool
	Handle     string
	Tokens     []string // hashes
	Rejections []RejectedBody
	Senders    []uint32 // the ascending ids of the steps whose input has the handle; only with a relative timeout
	// Dropped means that the function dropped the wait when its journal had DroppedAt entries.
	Dropped   bool
	DroppedAt uint32
}

func (x *Reception) fields(f *store.Codec) {
	command.TaskIDField(f, 1, &x.Request)
	f.Flag(2, &x.Accepted)
	f.Flag(3, &x.Replied)
	f.Flag(4, &x.Validated)
	store.Str(f, 5, &x.Handle)
	store.Each(f, 6, &x.Tokens, store.Str)
	store.List(f, 7, &x.Rejections, (*RejectedBody).fields)
	f.Flag(8, &x.Dropped)
	store.Num(f, 9, &x.DroppedAt)
	store.Optional(f, 10, &x.Unreadable, (*UnreadableSignals).fields)
	store.Each(f, 11, &x.Senders, store.Num)
}

// Received returns the call's Reception, or the zero value.
func (c *CallInfo) Received() Reception {
	if c.Reception == nil {
		return Reception{}
	}
	return *c.Reception
}

// InboxFilter selects the messages that the call waits for.
func (c *CallInfo) InboxFilter() InboxFilter {
	return InboxFilter{ByName: true, Name: c.Name, Request: c.Kind == def.CallRequest}
}

// RejectedBody is a body that did not fit the type of its callback.
type RejectedBody struct {
	Hash   uint64
	Reason string
}

func (x *RejectedBody) fields(f *store.Codec) {
	store.Num(f, 1, &x.Hash)
	store.Str(f, 2, &x.Reason)
}
