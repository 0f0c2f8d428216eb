package fsm

import (
	"errors"

	"github.com/pawlhq/pawl/fsm/store"
)

// Limits of entries.
const (
	// MaxCommands bounds the commands of an entry, and so the time that one Apply takes.
	MaxCommands = 512
	// MaxOffers bounds the offers of an entry.
	MaxOffers = 256
	// MaxSeen bounds the queues that an entry marks as asked for.
	MaxSeen = 256
	// MaxPolls limits the polls that an entry reports.
	MaxPolls = 256
	// MaxWork bounds the units of background work that an entry may spend.
	MaxWork = 8192
)

// Entry is one log entry as the machine sees it: what the leader knew, and what
// clients asked.
type Entry struct {
	Time     Millis
	Work     uint32
	Offers   []Offer
	Seen     []Queue
	Commands []*Command
	// Outage is set, from OutagesSpareWorkers on, during the grace period of an outage that the leader detected.
	Outage Outage
	// Polls names only queues for which State has reported QueueReady.PolicyBacklog, so older nodes never read it.
	Polls []Poll
}

// AppendTo appends the encoding of e to b. Decode reads it back to an equal entry.
func (e *Entry) AppendTo(b []byte) []byte {
	f := store.Write(b)
	e.fields(&f)
	return f.Written()
}

// Decode reads an entry. Its payloads are copies that State may keep; b may be used
// again. An entry, command or field that this program does not know gives
// ErrVersion, bytes that no version writes ErrCorrupt; a command of a known kind that
// does not decode or breaks a limit is kept, to be refused when applied. Safe on any
// goroutine.
func Decode(b []byte) (*Entry, error) {
	e, f := &Entry{}, store.Read(b)
	e.fields(&f)
	if err := f.End(); err != nil {
		return nil, err
	}
	if e.Work > MaxWork || len(e.Offers) > MaxOffers || len(e.Seen) > MaxSeen || len(e.Polls) > MaxPolls || len(e.Commands) > MaxCommands {
		return nil, ErrCorrupt
	}
	return e, nil
}

func (e *Entry) fields(f *store.Codec) {
	store.Signed(f, 1, &e.Time)
	store.Num(f, 2, &e.Work)
	store.List(f, 3, &e.Offers, (*Offer).fields)
	store.Each(f, 4, &e.Seen, store.Str)
	store.Each(f, 5, &e.Commands, command)
	e.Outage.fields(f)
	store.List(f, 12, &e.Polls, (*Poll).fields)
}

func (o *Offer) fields(f *store.Codec) {
	f.Fixed(1, o.Slot.Node[:])
	store.Num(f, 2, &o.Slot.Boot)
	store.Num(f, 3, &o.Slot.N)
	store.Str(f, 4, &o.Queue)
	store.Str(f, 5, &o.Worker)
	store.Num(f, 6, &o.Lease.Millis)
	f.Flag(7, &o.Lease.Overrides)
	f.Flag(8, &o.Restricted)
	store.Each(f, 9, &o.Callers, store.Num)
}

// command is a field that is a command. One that is read is held to the limits at once.
func command(f *store.Codec, tag int, c **Command) {
	size := f.Size()
	if f.Reading() {
		*c = &Command{}
	}
	f.Message(tag, (*c).fields)
	if f.Holds() && (*c).malformed == nil {
		if bad := (*c).check(size, MaxCommandBytes); bad != nil {
			(*c).malformed = bad
		}
	}
}

func (c *Command) fields(f *store.Codec) {
	c.kindField(f)
	if c.Body == nil {
		f.Fail(ErrCorrupt)
		return
	}
	if f.Reading() || !c.RequestID.IsZero() {
		f.Fixed(2, c.RequestID[:])
	}
	store.Str(f, 3, &c.Principal)
	if err := f.Nested(4, c.Body.fields); errors.Is(err, ErrVersion) {
		f.Fail(err)
	} else if err != nil {
		c.malformed = err
	}
	store.Num(f, 5, &c.Proof.Sum)
	store.Str(f, 6, &c.Proof.Fault)
	store.Num(f, 7, &c.Outside.At)
	execID(f, 8, &c.Outside.Holder)
	store.Num(f, 9, &c.Outside.Left)
	store.Str(f, 10, &c.Reason)
	store.Num(f, 11, &c.Outside.Key)
	store.Signed(f, 12, &c.Outside.LeftAt)
	store.Str(f, 13, &c.Outside.Definition)
	store.Num(f, 14, &c.Outside.Status)
	c.Stamp.fields(f)
	store.Optional(f, 21, &c.Caller, (*SpanContext).fields)
	f.Flag(150, &c.Outside.Differs)
}

// kindField tells the kind of the body, and makes one of it.
func (c *Command) kindField(f *store.Codec) {
	if !f.Reading() {
		k := kindOf(c.Body)
		store.Num(f, 1, &k)
		return
	}
	var k uint64
	store.Num(f, 1, &k)
	if c.Body = newBody(k); c.Body == nil && k != 0 {
		f.Fail(ErrVersion)
	}
}

// Size is the number of bytes that c takes in an entry.
func (c *Command) Size() int { return store.Measure(c.fields) }
