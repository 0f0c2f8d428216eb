package state

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Listener is a registered listener.
type Listener struct {
	store.Meta
	Created, Updated types.Millis
	Parsed           *def.Listener
}

// Key returns the listener's name.
func (l *Listener) Key() string { return l.Parsed.Name }

// Fields encodes or decodes the listener.
func (l *Listener) Fields(f *store.Codec) {
	store.Signed(f, 1, &l.Created)
	store.Signed(f, 2, &l.Updated)
	store.Parsed(f, 3, &l.Parsed, func(x *def.Listener) []byte { return x.Source }, def.ParseListener)
}

// Notice is one change that a sink is to be told.
type Notice struct {
	At     types.Millis
	Kind   command.EventKind
	Exec   types.ExecID
	Serial uint32           // of the task, 0 when it is about the execution
	Status types.TaskStatus // of the task as of then
	Own    bool             // the definition names the sink itself
	Lost   uint32           // notices before it that were dropped for room
	Told   string           // type of an event of onStateChange
	Body   Data             // its payload
}

// NoticeKey orders the notices of a sink as they came to be.
type NoticeKey struct {
	Sink string
	ID   command.NoticeID
}

// CompareNotice orders notices by sink, and then from the oldest to the newest.
func CompareNotice(a, b NoticeKey) int {
	return cmp.Or(cmp.Compare(a.Sink, b.Sink), cmp.Compare(a.ID.Index, b.ID.Index), cmp.Compare(a.ID.N, b.ID.N))
}

func noticeFields(f *store.Codec, k *NoticeKey, n *Notice) {
	store.Str(f, 1, &k.Sink)
	store.Num(f, 2, &k.ID.Index)
	store.Num(f, 3, &k.ID.N)
	store.Signed(f, 4, &n.At)
	store.Num(f, 5, &n.Kind)
	command.ExecIDField(f, 6, &n.Exec)
	store.Num(f, 7, &n.Serial)
	store.Num(f, 8, &n.Status)
	f.Flag(9, &n.Own)
	store.Num(f, 10, &n.Lost)
	store.Str(f, 11, &n.Told)
	DataField(f, 12, &n.Body)
}

// TuneSinks keeps the number of plans that name a sink of their own.
func (s *State) TuneSinks(p *def.Plan, by int) {
	if p.ListenerSink != "" {
		s.OwnSinks = AddCount(s.OwnSinks, by)
	}
}

// Integration is a named connection to something outside.
type Integration struct {
	Parsed           *def.Integration
	Created, Updated types.Millis
}

func integrationFields(f *store.Codec, name *string, i *Integration) {
	store.Str(f, 1, name)
	store.Parsed(f, 2, &i.Parsed, func(x *def.Integration) []byte { return x.Source }, def.ParseIntegration)
	store.Signed(f, 3, &i.Created)
	store.Signed(f, 4, &i.Updated)
	if f.Reading() && i.Parsed != nil && i.Parsed.Name != *name {
		f.Fail(command.ErrCorrupt)
	}
}
