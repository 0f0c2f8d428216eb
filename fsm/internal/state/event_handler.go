package state

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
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

// maxMatches bounds the paths that one record looks at.
const maxMatches = 32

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
	Values string // what they lead to, one after the other, as AppendAlike writes it
}

// Key returns the key of a task with this subscription in the table Hooks.
func (l *Subscription) Key(id types.TaskID) HookKey {
	return HookKey{Paths: l.Paths, Sum: store.HashPayload([]byte(l.Values)), Task: id}
}

// SubscriptionOf parses the matches in a task's input. If they are invalid, failure describes the problem.
func SubscriptionOf(input []byte) (l Subscription, failure string) {
	matches, ok := expr.Get(input, "matches")
	if !ok || expr.KindOf(matches) == expr.Null || expr.KindOf(matches) == expr.Map && expr.Count(matches) == 0 {
		return Subscription{}, ""
	}
	if expr.KindOf(matches) != expr.Map {
		return Subscription{}, "matches: found no object, allowed is one of paths into the message and the values that they must have"
	}
	if n := expr.Count(matches); n > maxMatches {
		return Subscription{}, command.Join("matches: found ", command.Itoa(int64(n)), " paths, allowed are ", command.Itoa(maxMatches))
	}
	var list []match
	for path, v := range expr.Members(matches) {
		p, err := expr.ParsePath(path)
		if err != nil {
			return Subscription{}, command.Truncate(command.Join("matches: ", path, ": ", err.Error()))
		}
		if p.Newer() {
			return Subscription{}, command.Truncate(command.Join("matches: ", path, ": its operators and functions are not known here"))
		}
		list = append(list, match{path, v})
	}
	slices.SortStableFunc(list, func(a, b match) int { return strings.Compare(a.path, b.path) })
	paths, values := []byte{'['}, []byte(nil)
	for i, m := range list {
		if i > 0 {
			paths = append(paths, ',')
		}
		paths = expr.AppendString(paths, m.path)
		values = append(AppendAlike(values, m.value), '\n')
	}
	return Subscription{Paths: string(append(paths, ']')), Values: string(values)}, ""
}

type match struct {
	path  string
	value []byte
}

// AppendAlike writes a value so that two are equal when their texts are: 7 is "7" and 7.0,
// which senders do not tell apart, and an object is the same in any order.
func AppendAlike(dst, v []byte) []byte {
	switch expr.KindOf(v) {
	case expr.Map:
		var list []match
		for key, value := range expr.Members(v) {
			list = append(list, match{key, value})
		}
		slices.SortStableFunc(list, func(a, b match) int { return strings.Compare(a.path, b.path) })
		dst = append(dst, '{')
		for _, m := range list {
			dst = AppendAlike(append(expr.AppendString(dst, m.path), ':'), m.value)
		}
		return append(dst, '}')
	case expr.Array:
		dst = append(dst, '[')
		for e := range expr.Elements(v) {
			dst = append(AppendAlike(dst, e), ',')
		}
		return append(dst, ']')
	case expr.String:
		text, _ := expr.Unquote(v)
		return expr.AppendString(dst, text)
	case expr.Number:
		text := string(v)
		if strings.ContainsAny(text, ".eE") {
			f, _ := strconv.ParseFloat(text, 64)
			text = expr.FormatNumber(f)
		}
		return expr.AppendString(dst, text)
	case expr.Bool:
		return expr.AppendString(dst, string(v))
	}
	return append(dst, "null"...)
}
