package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// DueKey orders the timers by time, and then by the order in which they were set.
type DueKey struct {
	At  types.Millis
	Tie uint64
}

// Owner identifies the task, execution, limit, schedule or policy that a timer belongs to.
type Owner struct {
	Kind            OwnerKind
	PostponedMillis uint32       // the delay that dispatch.PostponeTimer has added
	Task            types.TaskID // serial 0 for an execution
	Limit           string       // the LimitKey, or the name of the schedule or policy
}

// OwnerKind numbers are stored.
type OwnerKind uint8

// OwnerEntity owns the timer of a revoked lease, or that of a deadlock search if the task has serial 0.
const OwnerEntity OwnerKind = 16

func compareDue(a, b DueKey) int {
	switch {
	case a == b:
		return 0
	case a.At < b.At, a.At == b.At && a.Tie < b.Tie:
		return -1
	}
	return 1
}

func dueFields(f *store.Codec, k *DueKey, o *Owner) {
	store.Signed(f, 1, &k.At)
	store.Num(f, 2, &k.Tie)
	store.Num(f, 3, &o.Kind)
	command.TaskIDField(f, 4, &o.Task)
	store.Str(f, 5, &o.Limit)
	store.Num(f, 20, &o.PostponedMillis)
}

// GracePeriod is the time that workers get to report after one outage.
type GracePeriod struct {
	OutageStart, OutageEnd types.Millis
	NextLease              command.Lease // lower leases began before the outage ended
	Length                 types.Millis  // the available time that the period must contain
	Used                   types.Millis  // the available time before the latest pause
	End                    types.Millis
	Pauses                 uint32
}

func (p *GracePeriod) fields(f *store.Codec) {
	store.Signed(f, 1, &p.OutageStart)
	store.Signed(f, 2, &p.OutageEnd)
	store.Num(f, 3, &p.NextLease)
	store.Signed(f, 4, &p.Length)
	store.Signed(f, 5, &p.Used)
	store.Signed(f, 6, &p.End)
	store.Num(f, 7, &p.Pauses)
}

// GraceState holds the grace periods that were running after the latest outage. Views share it, so it is immutable.
type GraceState struct {
	Periods []GracePeriod // oldest first
	// DeletedEnd is the latest end of a deleted period. It keeps an overdue deadline from moving before its timer.
	DeletedEnd    types.Millis
	MergeBefore   types.Millis // a stall that starts earlier belongs to the latest outage
	ReconnectedAt types.Millis // dispatch.reconnectTime after the latest election
	HadLeases     bool         // a task was leased during the latest outage
}

func (g *GraceState) fields(f *store.Codec) {
	store.List(f, 1, &g.Periods, (*GracePeriod).fields)
	store.Signed(f, 2, &g.DeletedEnd)
	store.Signed(f, 3, &g.MergeBefore)
	store.Signed(f, 4, &g.ReconnectedAt)
	f.Flag(5, &g.HadLeases)
}
