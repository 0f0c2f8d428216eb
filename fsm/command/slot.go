package command

import (
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Slot is room for one task on a connected worker. It lives in the memory of the
// node where the worker is connected; State only ever names it.
type Slot struct {
	Node types.NodeID
	Boot uint32 // the node's start count: slots do not survive a restart
	N    uint64 // never used twice within a boot
}

// IsZero reports whether s names no slot.
func (s Slot) IsZero() bool { return s == Slot{} }

// Offer is a slot named in an entry: a task that is ready in Queue may be leased to it.
type Offer struct {
	Slot   Slot
	Queue  Queue
	Worker string       // as the worker calls itself, at most MaxName bytes
	Lease  LeaseRequest // zero before ShortLeases
	// Restricted means that the worker serves functions or has a name, so it may run only the tasks of Callers. Both
	// fields are zero before OwnSteps.
	Restricted bool
	Callers    []CallerID
	// SkipsStalled excludes the retries of stalled calls. It is false before Version20.
	SkipsStalled bool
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
	f.Flag(10, &o.SkipsStalled)
}

// StreamID names a worker's connection on its node; never used twice within a boot.
type StreamID uint64

// SlotSpec is what a worker asks for.
type SlotSpec struct {
	Worker string
	// Number is greater than that of all earlier streams of the worker, which it has left;
	// 0 when the worker does not number them.
	Number uint64
	Queues []Queue // at most MaxQueuesPerWorker
	Credit int     // slots that are free at once
	Busy   int     // slots that still run the tasks of an earlier stream
	// Once makes the slots a group that the first grant closes, as a poll needs:
	// those still free then go, those already offered may still be granted.
	Once bool
	// Owner is the authenticated subject of the worker, or empty. Workers of different owners are
	// different workers, even if they have the same name.
	Owner string
	// Lease requests short leases for all slots.
	Lease LeaseRequest
	// Functions is the sorted list of the callers that the worker serves on any of its streams: its functions, or its
	// application and the pools of its shared steps.
	Functions []CallerID
	// Shared lists the queues of the steps that the worker declares as shared.
	Shared []Queue
	// NamespaceUnaware is the worker's caller if it selects no namespace and its SDK may not know namespaces. Otherwise it is nil.
	NamespaceUnaware *access.Caller
}

// MaxQueuesPerWorker bounds the queues that one connection may serve.
const MaxQueuesPerWorker = 256

// SlotGroup is the free slots of one connection.
type SlotGroup struct {
	Stream StreamID
	Worker string
	Queues []Queue
	Slots  []uint64 // N of each
	Once   bool
	Number uint64       // see SlotSpec; nodes of 0.1 do not send it
	Owner  string       // see SlotSpec; nodes of 0.1 and 0.2 do not send it
	Lease  LeaseRequest // see SlotSpec; nodes before ShortLeases do not send it

	Functions []CallerID // see SlotSpec; nodes before OwnSteps do not send it
	Capacity  int        // the sum of SlotSpec.Credit and Busy; nodes before Version20 do not send it
}

// SlotSet is what a node tells the leader of a term about its slots.
type SlotSet struct {
	Term   uint64
	Boot   uint32
	Seq    uint64 // counts up within a term; a gap makes the leader ask for a full set by dropping the node's slots
	Full   bool   // Add is everything: slots of this node not in it are gone
	Add    []SlotGroup
	Drop   []uint64 // slots that are gone unless already offered
	Closed []StreamID
	Polled []Queue // queues with a domain that were asked for since the last set
}
