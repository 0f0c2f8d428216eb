package state

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Waitlist holds the tasks of one lane that wait at one limit.
type Waitlist struct {
	Queue QueueID
	Lane  uint32
	ID    uint64 // numbers its rows in WaitlistMembers
	Tag   uint64 // of a fair key with ready tasks, otherwise 0
	Ready uint32 // tasks on the waitlist, including all tasks of its subqueues
	Own   uint32 // ready tasks of the fair key, on any waitlist
	// Offered is the number of its tasks that the limit has permits for. The waitlist has a row in fronts if it is above 0.
	Offered uint32
}

func (x *Waitlist) fields(f *store.Codec) {
	store.Num(f, 1, &x.Queue)
	store.Num(f, 2, &x.Lane)
	store.Num(f, 3, &x.ID)
	store.Num(f, 4, &x.Tag)
	store.Num(f, 5, &x.Ready)
	store.Num(f, 6, &x.Own)
	store.Num(f, 7, &x.Offered)
}

// Leasable returns the number of tasks that one of the limit's waitlists may lease with the free permits.
func (l *Limit) Leasable(x *Waitlist, free int) uint32 {
	if l.HasYielded(x.Queue, x.Lane) {
		return 0
	}
	if free < 0 {
		return x.Ready
	}
	return uint32(min(int(x.Ready), free))
}

// WaitlistIndex returns the index of a lane's waitlist in Waitlists, or -1.
func (l *Limit) WaitlistIndex(queue QueueID, lane uint32) int {
	return slices.IndexFunc(l.Waitlists, func(x Waitlist) bool { return x.Queue == queue && x.Lane == lane })
}

// OrderKey orders the members of a waitlist, and the fronts of a lane.
type OrderKey struct {
	// Group is the id of the waitlist for a member, and LaneGroup for a front.
	Group uint64
	// Tag is that of the task's fair key. It is 0 for a member of its fair key's own waitlist, which has the tag itself.
	Tag  uint64
	Rank int64
	Task types.TaskID
}

// LaneGroup packs a queue and one of its lanes into one number.
func LaneGroup(queue QueueID, lane uint32) uint64 { return uint64(queue)<<32 | uint64(lane) }

// CompareOrder orders keys by group, tag, rank and task.
func CompareOrder(a, b OrderKey) int {
	switch {
	case a.Group != b.Group:
		return cmp.Compare(a.Group, b.Group)
	case a.Tag != b.Tag:
		return cmp.Compare(a.Tag, b.Tag)
	case a.Rank != b.Rank:
		return cmp.Compare(a.Rank, b.Rank)
	}
	return a.Task.Compare(b.Task)
}

func memberRowFields(f *store.Codec, k *OrderKey, _ *None) {
	store.Num(f, 1, &k.Group)
	store.Num(f, 2, &k.Tag)
	store.Signed(f, 3, &k.Rank)
	command.TaskIDField(f, 4, &k.Task)
}

func frontFields(f *store.Codec, k *OrderKey, limit *LimitKey) {
	memberRowFields(f, k, nil)
	store.Str(f, 5, limit)
}

// HasYielded reports whether a lane leaves the limit's free permits to other queues.
func (l *Limit) HasYielded(queue QueueID, lane uint32) bool {
	return slices.Contains(l.Yielded, LaneGroup(queue, lane))
}

// SubqueueKey identifies the ready tasks of one lane that have the same limits, several of them keyed.
// fsm/internal/dispatch/limit_waitlist.go describes their dispatch.
type SubqueueKey struct {
	Lane   uint64 // LaneGroup
	Limits TaskLimits
}

// SubqueuedKey orders the tasks of a subqueue.
type SubqueuedKey struct {
	SubqueueKey
	Rank int64
	task types.TaskID
}

// SubqueuePlace is the waitlist that holds a subqueue, and the tag of its member row. It is stored only for a
// subqueue that is not on the waitlist of its first limit.
type SubqueuePlace struct {
	Limit LimitKey
	Tag   uint64
}

func compareSubqueue(a, b SubqueueKey) int {
	if a.Lane != b.Lane {
		return cmp.Compare(a.Lane, b.Lane)
	}
	return cmp.Compare(a.Limits, b.Limits)
}

// CompareSubqueued orders tasks by subqueue, rank and id.
func CompareSubqueued(a, b SubqueuedKey) int {
	if c := compareSubqueue(a.SubqueueKey, b.SubqueueKey); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(a.Rank, b.Rank), a.task.Compare(b.task))
}

func subqueuedFields(f *store.Codec, k *SubqueuedKey, _ *None) {
	store.Num(f, 1, &k.Lane)
	store.Str(f, 2, &k.Limits)
	store.Signed(f, 3, &k.Rank)
	command.TaskIDField(f, 4, &k.task)
}

func subqueuePlaceFields(f *store.Codec, k *SubqueueKey, p *SubqueuePlace) {
	store.Num(f, 1, &k.Lane)
	store.Str(f, 2, &k.Limits)
	store.Str(f, 3, &p.Limit)
	store.Num(f, 4, &p.Tag)
}

// SubqueuedKey returns the task's key in the table Subqueued.
func (t *Task) SubqueuedKey() SubqueuedKey {
	return SubqueuedKey{SubqueueKey{LaneGroup(t.Queue, t.Lane), t.Limits()}, t.Rank, t.ID}
}

// Start returns a key that precedes all tasks of the subqueue.
func (k SubqueueKey) Start() SubqueuedKey { return SubqueuedKey{SubqueueKey: k, Rank: -1 << 63} }

// Member returns the key that represents a subqueue on a waitlist, given the subqueue's first task.
func (p SubqueuePlace) Member(waitlistID uint64, first SubqueuedKey) OrderKey {
	return OrderKey{Group: waitlistID, Tag: p.Tag, Rank: first.Rank, Task: first.task}
}
