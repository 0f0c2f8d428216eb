package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// MaxListeners bounds the listeners: each change is noted for every one of them.
const MaxListeners = 100

// PutListener registers or replaces a listener.
type PutListener struct{ Source []byte }

// DeleteListener removes a listener. What was noted for it and is not delivered goes.
type DeleteListener struct{ Name string }

// ForgetNotices drops the notices of a sink up to one: they are delivered, or nobody is
// to have them. Those that are gone already are no error.
type ForgetNotices struct {
	Sink string
	To   NoticeID
}

func (c *PutListener) document() []byte { return c.Source }

func (c *PutListener) fields(f *store.Codec)    { f.Bytes(1, &c.Source) }
func (c *DeleteListener) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *ForgetNotices) auditTarget() string { return c.Sink }

func (c *ForgetNotices) fields(f *store.Codec) {
	store.Str(f, 1, &c.Sink)
	store.Num(f, 2, &c.To.Index)
	store.Num(f, 3, &c.To.N)
}

func (c *PutListener) validate() *Rejection    { return checkSource(c.Source) }
func (c *DeleteListener) validate() *Rejection { return checkName("name", c.Name, true) }
func (c *ForgetNotices) validate() *Rejection  { return checkName("sink", c.Sink, true) }

// listener is a registered listener.
type listener struct {
	store.Meta
	created, updated Millis
	parsed           *def.Listener
}

func (l *listener) Key() string { return l.parsed.Name }
func (l *listener) Fields(f *store.Codec) {
	store.Signed(f, 1, &l.created)
	store.Signed(f, 2, &l.updated)
	store.Parsed(f, 3, &l.parsed, func(x *def.Listener) []byte { return x.Source }, def.ParseListener)
}

func (s *State) doPutListener(c *PutListener) (Result, *Rejection) {
	parsed, problems := def.ParseListener(c.Source)
	if parsed == nil {
		return Result{}, Invalid(problems)
	}
	for _, l := range s.listeners.All() {
		if l.parsed.Sink == parsed.Sink && l.parsed.Name != parsed.Name {
			return Result{}, reject(AlreadyExists, "listener ", quote(l.parsed.Name), " already uses the sink ", parsed.Sink, "; a sink can have only one listener")
		}
	}
	old, known := s.listeners.Get(parsed.Name)
	switch {
	case known:
		l := s.listeners.Mut(old)
		l.parsed, l.updated = parsed, s.now
	case s.listeners.Len() >= MaxListeners:
		return Result{}, crowded(MaxListeners, "listeners")
	default:
		s.listeners.Insert(&listener{created: s.now, updated: s.now, parsed: parsed})
	}
	s.emit(Event{Kind: ListenerPut, Ref: parsed.Name})
	return Result{}, nil
}

func (s *State) doDeleteListener(c *DeleteListener) (Result, *Rejection) {
	l, ok := s.listeners.Get(c.Name)
	if !ok {
		return Result{}, notFound("listener ", quote(c.Name), " not found")
	}
	s.listeners.Remove(l)
	s.out.Noted = true // what it was not told is to be dropped
	s.emit(Event{Kind: ListenerDeleted, Ref: c.Name})
	return Result{}, nil
}

// ListenerInfo is a registered listener as readers see it.
type ListenerInfo struct {
	Name             string
	Sink             string
	Active           bool
	Created, Updated Millis
	Source           []byte // as registered
	// Waiting counts the notices of its sink that are not delivered, Oldest is when the
	// first of them came to be, and Lost how many before it were dropped for room.
	Waiting int
	Oldest  Millis
	Lost    int
}

func (v View) listener(l *listener) ListenerInfo {
	i := ListenerInfo{Name: l.parsed.Name, Sink: l.parsed.Sink, Active: l.parsed.Active, Created: l.created, Updated: l.updated,
		Source: l.parsed.Source, Waiting: stateOf(v).waiting(l.parsed.Sink)}
	if _, n, ok := stateOf(v).firstNotice(l.parsed.Sink); ok {
		i.Oldest, i.Lost = n.at, int(n.lost)
	}
	return i
}

// Listener gives a registered listener.
func (v View) Listener(name string) (ListenerInfo, bool) {
	l, ok := stateOf(v).listeners.Get(name)
	if !ok {
		return ListenerInfo{}, false
	}
	return v.listener(l), true
}

// Listeners gives all registered listeners by name.
//
//go:noinline
func (v View) Listeners() iter.Seq[ListenerInfo] {
	return infos(stateOf(v).listeners.All(), v.listener)
}
