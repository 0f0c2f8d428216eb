package command

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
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
	Time     types.Millis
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
	e.Fields(&f)
	return f.Written()
}

// Decode reads an entry. Its payloads are copies that State may keep; b may be used
// again. An entry, command or field that this program does not know gives
// ErrVersion, bytes that no version writes ErrCorrupt; a command of a known kind that
// does not decode or breaks a limit is kept, to be refused when applied. Safe on any
// goroutine.
func Decode(b []byte) (*Entry, error) {
	e, f := &Entry{}, store.Read(b)
	e.Fields(&f)
	if err := f.End(); err != nil {
		return nil, err
	}
	if e.Work > MaxWork || len(e.Offers) > MaxOffers || len(e.Seen) > MaxSeen || len(e.Polls) > MaxPolls || len(e.Commands) > MaxCommands {
		return nil, ErrCorrupt
	}
	return e, nil
}

// Fields encodes or decodes the entry.
func (e *Entry) Fields(f *store.Codec) {
	store.Signed(f, 1, &e.Time)
	store.Num(f, 2, &e.Work)
	store.List(f, 3, &e.Offers, (*Offer).fields)
	store.Each(f, 4, &e.Seen, store.Str)
	store.Each(f, 5, &e.Commands, command)
	e.Outage.fields(f)
	store.List(f, 12, &e.Polls, (*Poll).fields)
}

// command is a field that is a command. One that is read is held to the limits at once.
func command(f *store.Codec, tag int, c **Command) {
	size := f.Size()
	if f.Reading() {
		*c = &Command{}
	}
	f.Message(tag, (*c).Fields)
	if f.Holds() && (*c).Malformed == nil {
		if bad := (*c).ValidateWithSize(size, MaxCommandBytes); bad != nil {
			(*c).Malformed = bad
		}
	}
}

// Stamp is what the scheduler adds to an entry.
type Stamp struct {
	Offers []Offer
	Work   uint32
	Seen   []Queue
	Polls  []Poll
}

// Poll reports the last time at which a worker of a queue had a free slot.
type Poll struct {
	Queue Queue
	At    types.Millis
	// Caller is set, from OwnSteps on, if the poll applies to the own steps of that caller.
	Caller CallerID
}

func (p *Poll) fields(f *store.Codec) {
	store.Str(f, 1, &p.Queue)
	store.Signed(f, 2, &p.At)
	store.Num(f, 3, &p.Caller)
}
