package state

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Receiver is one that people registered.
type Receiver struct {
	Source           Data
	Created, Updated types.Millis
	Revision         uint64 // index of the entry that put it
	Handler          *def.EventHandler
	Webhook          *def.Webhook
}

// ReceiverKey orders what takes messages: handlers by name, and once more by event, and
// the webhooks that let them in.
type ReceiverKey struct {
	List  ReceiverList
	Event string
	Name  string
}

// ReceiverList numbers are stored.
type ReceiverList uint8

const (
	ReceiveHandler ReceiverList = 1 + iota // event handlers by name; event is empty
	ReceiveEvent                           // the same by event and name; their values are empty
	ReceiveWebhook                         // webhooks by name
)

func compareReceiver(a, b ReceiverKey) int {
	return cmp.Or(cmp.Compare(a.List, b.List), strings.Compare(a.Event, b.Event), strings.Compare(a.Name, b.Name))
}

func receiverFields(f *store.Codec, k *ReceiverKey, x *Receiver) {
	store.Num(f, 1, &k.List)
	store.Str(f, 2, &k.Event)
	store.Str(f, 3, &k.Name)
	DataField(f, 4, &x.Source)
	store.Signed(f, 5, &x.Created)
	store.Signed(f, 6, &x.Updated)
	store.Num(f, 7, &x.Revision)
	if !f.Reading() {
		return
	}
	switch k.List {
	case ReceiveHandler:
		x.Handler, _ = def.ParseEventHandler(x.Source.Raw)
	case ReceiveWebhook:
		x.Webhook, _ = def.ParseWebhook(x.Source.Raw)
	}
	if x.Handler == nil && k.List == ReceiveHandler || x.Webhook == nil && k.List == ReceiveWebhook {
		f.Fail(command.ErrCorrupt)
	}
}

// Published is a message. Its number orders messages by when they came.
type Published struct {
	At        types.Millis
	Event, ID string
	Payload   Data   // while something is left to do with it
	Left      uint32 // conditions to be judged, and 1 while handlers are to be asked
	Own       bool   // a step published it: nobody can publish it again
	// Origin is the trace context of the sender, or nil. It is deleted with the payload.
	Origin *TraceOrigin
}

func publishedFields(f *store.Codec, n *uint64, m *Published) {
	store.Num(f, 1, n)
	store.Signed(f, 2, &m.At)
	store.Str(f, 3, &m.Event)
	store.Str(f, 4, &m.ID)
	DataField(f, 5, &m.Payload)
	store.Num(f, 6, &m.Left)
	f.Flag(7, &m.Own)
	store.Optional(f, 8, &m.Origin, (*TraceOrigin).fields)
}

// Delivery is a message on its way to handlers.
type Delivery struct {
	Published
	Number   uint64
	Expanded []byte // the payload with the documents in its texts; made when it is needed
	S        *State
	Keys     []StartKey // that the handler at hand has waited for
}

// Plain is the payload as it came.
func (d *Delivery) Plain() []byte { return d.Payload.Given() }

// Handled is what an action of a handler did, or a handler that did nothing.
type Handled struct {
	At        types.Millis
	Event, ID string // of the message
	Action    string
	Status    HandledStatus
	Output    []byte
	Revision  uint64     // of the handler whose condition is being judged
	Keys      []StartKey // that the handler waits for
}

// HandledStatus says what became of an action of an event handler.
type HandledStatus uint8

// The statuses. Numbers are stored.
const (
	HandledInProgress HandledStatus = 1 + iota // its condition is being judged
	HandledCompleted
	HandledFailed
	HandledSkipped // its condition did not hold
)

// String returns the name that clients see.
func (s HandledStatus) String() string {
	switch s {
	case HandledInProgress:
		return "IN_PROGRESS"
	case HandledCompleted:
		return "COMPLETED"
	case HandledFailed:
		return "FAILED"
	case HandledSkipped:
		return "SKIPPED"
	}
	return ""
}

// HandledKey orders records by when the message came. Conditions that are being judged
// are a list of their own.
type HandledKey struct {
	List    handledList
	Message uint64
	Handler string
	Action  uint32
}

// handledList numbers are stored.
type handledList uint8

// The lists of the table Handled. HandledEnd is above all of them.
const (
	HandledDone handledList = 1 + iota
	HandledAsked
	HandledLookup // the handler waits for the lookup of an idempotency key
	HandledEnd
)

func compareHandled(a, b HandledKey) int {
	return cmp.Or(cmp.Compare(a.List, b.List), cmp.Compare(a.Message, b.Message), strings.Compare(a.Handler, b.Handler), cmp.Compare(a.Action, b.Action))
}

func handledFields(f *store.Codec, k *HandledKey, x *Handled) {
	store.Num(f, 1, &k.List)
	store.Num(f, 2, &k.Message)
	store.Str(f, 3, &k.Handler)
	store.Num(f, 4, &k.Action)
	store.Signed(f, 5, &x.At)
	store.Str(f, 6, &x.Event)
	store.Str(f, 7, &x.ID)
	store.Str(f, 8, &x.Action)
	store.Num(f, 9, &x.Status)
	f.Bytes(10, &x.Output)
	store.Num(f, 11, &x.Revision)
	store.List(f, 12, &x.Keys, (*StartKey).fields)
}

// HookKey is the row of a record that waits. Its value is the number of the last message
// before it began to: what came until then is not for it.
type HookKey struct {
	Paths string // as subscription has them
	Sum   uint64 // of the values
	Task  types.TaskID
}

func compareHook(a, b HookKey) int {
	return cmp.Or(strings.Compare(a.Paths, b.Paths), cmp.Compare(a.Sum, b.Sum), a.Task.Compare(b.Task))
}

func hookFields(f *store.Codec, k *HookKey, since *uint64) {
	store.Str(f, 1, &k.Paths)
	store.Num(f, 2, &k.Sum)
	command.TaskIDField(f, 3, &k.Task)
	store.Num(f, 4, since)
}

// Subscription is what a record wants to find in a delivery.
type Subscription struct {
	Paths  string // a JSON list, sorted; empty when it looks for nothing
	Values string // what they lead to, one after the other, as dispatch.AppendAlike writes it
}

// Key returns the key of a task with this subscription in the table Hooks.
func (l *Subscription) Key(id types.TaskID) HookKey {
	return HookKey{Paths: l.Paths, Sum: store.HashPayload([]byte(l.Values)), Task: id}
}
