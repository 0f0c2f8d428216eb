package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Item is a piece of unfinished work. The agenda is part of State, so no leader can
// forget it.
type Item struct {
	store.Meta
	n      uint64
	Kind   ItemKind
	Exec   types.ExecID // deliver: with Serial and Cursor, the step that was looked at last
	Serial uint32       // expand: the fork; close: where to go on
	Done   uint32       // act: how many of the executions have been ended, or 1 when what is started has been looked for; deliver: 1 when the handlers have been asked
	Reason string       // end: why; quota: the definition
	Cursor string       // quota: the key where to go on; deliver: the handler
	// Message is the number of the one to deliver.
	Message uint64
}

// Key returns the item's position in the agenda.
func (i *Item) Key() uint64 { return i.n }

// Fields encodes or decodes the item.
func (i *Item) Fields(f *store.Codec) {
	store.Num(f, 1, &i.n)
	store.Num(f, 2, &i.Kind)
	command.ExecIDField(f, 3, &i.Exec)
	store.Num(f, 4, &i.Serial)
	store.Num(f, 5, &i.Done)
	store.Str(f, 6, &i.Reason)
	store.Str(f, 15, &i.Cursor)
	store.Num(f, 20, &i.Message)
}

// Push adds an item at the end of the agenda.
func (s *State) Push(i Item) {
	s.NextItem++
	i.n, i.Meta = s.NextItem, store.Meta{}
	s.Agenda.Insert(&i)
}

// ItemKind says what an agenda item does. Numbers are stored.
type ItemKind uint8

const (
	ItemAdvance ItemKind = 1 + iota // go on with an execution's flow
	ItemBegin                       // make a child's first record
	ItemExpand                      // begin further branches of a fork
	ItemClose                       // sweep the open records of an execution that has ended
	ItemEnd                         // end a child of an execution that has ended
	ItemReport                      // tell a parent's record how its child ended
	ItemFailure                     // start a failure workflow
)

// Numbers of the items of single steps.
const (
	ItemAct ItemKind = 10 + iota // do what a record asks for that acts on other executions
)

const (
	ItemRevive    ItemKind = 20 + iota // go on with putting an execution's records in order
	ItemRetry                          // let a child go on whose parent does
	ItemOrphan                         // end a child whose record has been deleted
	ItemPurge                          // take away the records of an execution that was deleted
	ItemCallbacks                      // make tasks ready that wait for their callback time
)

const (
	ItemAdmit ItemKind = 30 + iota // let an execution begin that has got its part of a quota
	ItemQuota                      // let executions begin that a changed definition has room for
)

// ItemBuffered starts a schedule's run that waited for the end of the one before.
const ItemBuffered ItemKind = 40
const ItemDeliver ItemKind = 43 // let event handlers act on a message
const ItemJoined ItemKind = 50  // tell a record how an execution has ended that it did not start

// ItemCancel cancels an execution. With done set, it interrupts its calls or steps from serial on.
const ItemCancel ItemKind = 70

// ItemOpenSweep continues the OpenSweep.
const ItemOpenSweep ItemKind = 82

// ItemResolveParked continues the ParkedResolution.
const ItemResolveParked ItemKind = 113

// ItemCallDelivered deletes a row of CallOrder and starts the next call. Item.Message holds the target.
const ItemCallDelivered ItemKind = 120

// ItemEntityDeadlock searches for a cycle of locks through the item's execution.
const ItemEntityDeadlock ItemKind = 160
