package command

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// PutSchedule registers a schedule, or replaces the one of its name. A paused schedule stays
// paused, unless the previous document paused it and the new one says "paused": false.
type PutSchedule struct{ Source []byte }

func (c *PutSchedule) document() []byte { return c.Source }

func (c *PutSchedule) fields(f *store.Codec) { f.Bytes(1, &c.Source) }

func (c *PutSchedule) validate() *Rejection { return checkSource(c.Source) }

// DeleteSchedule removes a schedule. What it has started goes on.
type DeleteSchedule struct{ Name string }

func (c *DeleteSchedule) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteSchedule) validate() *Rejection { return CheckName("name", c.Name, true) }

// PauseSchedule keeps a schedule from starting anything, but by RunSchedule.
type PauseSchedule struct{ Name, Reason string }

func (c *PauseSchedule) fields(f *store.Codec) { settingFields(f, &c.Name, &c.Reason) }

func (c *PauseSchedule) validate() *Rejection {
	return FirstRejection(CheckName("name", c.Name, true), checkText("reason", c.Reason))
}

// ResumeSchedule lets a paused schedule go on with its next time. Those that passed
// meanwhile are not made up for.
type ResumeSchedule struct{ Name string }

func (c *ResumeSchedule) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *ResumeSchedule) validate() *Rejection { return CheckName("name", c.Name, true) }

// HoldSchedules keeps all schedules from starting anything, also those that are registered
// meanwhile, or lets them go on. Times that come while they are held are treated as those
// of an outage. RunSchedule works all the same.
type HoldSchedules struct {
	Hold bool
	// Full is set by the leader, while nodes have no room for new executions. What a person
	// holds stands beside it.
	Full bool
}

func (c *HoldSchedules) auditAction() string {
	if c.Hold {
		return "schedule.pause_all"
	}
	return "schedule.resume_all"
}

func (c *HoldSchedules) fields(f *store.Codec) {
	f.Flag(1, &c.Hold)
	f.Flag(2, &c.Full)
}
func (*HoldSchedules) validate() *Rejection { return nil }

// RunSchedule starts what a schedule starts, now, whatever its times and policies say. It
// is answered with the execution's id.
type RunSchedule struct{ Name string }

func (c *RunSchedule) auditTarget() string { return c.Name }

func (c *RunSchedule) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *RunSchedule) validate() *Rejection { return CheckName("name", c.Name, true) }

// PlanSchedule tells a schedule its next times, which State cannot know: what clocks show
// changes with governments. It answers a view.Unplanned, or corrects what was planned, and is
// refused when the schedule has changed since.
type PlanSchedule struct {
	Name     string
	Revision uint64
	Times    []Occurrence // ascending
	Last     bool         // no time comes after them
	// After is set to correct a plan: Times are all that come after it, instead of those that
	// were planned. It must not have passed.
	After types.Millis
	// Zones are the rules behind Times, where they are newer than what State has.
	Zones []ZoneRules
	// Missed are the times that a view.Unplanned passes over. Programs before Version4 cannot read it.
	Missed Missed
}

func (c *PlanSchedule) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Num(f, 2, &c.Revision)
	store.List(f, 3, &c.Times, (*Occurrence).Fields)
	f.Flag(4, &c.Last)
	store.Signed(f, 5, &c.After)
	store.List(f, 6, &c.Zones, (*ZoneRules).Fields)
	store.Num(f, 7, &c.Missed.Count)
	store.Signed(f, 8, &c.Missed.Last)
}

func (c *PlanSchedule) validate() *Rejection {
	if len(c.Times) > MaxPlanned || len(c.Times) == 0 && !c.Last || len(c.Zones) > def.MaxCrons {
		return BadField("times", "needs 1 to ", Itoa(MaxPlanned), " entries")
	}
	for i, o := range c.Times {
		if o.At <= c.After || i > 0 && o.At <= c.Times[i-1].At {
			return BadField("times", "must be in ascending order")
		}
	}
	for i := range c.Zones {
		if rej := c.Zones[i].validate(); rej != nil {
			return rej
		}
	}
	return CheckName("name", c.Name, true)
}

// MaxPlanned limits the future times that a schedule stores. A schedule requests more before it has used them all, so
// that the leader has time to respond.
const MaxPlanned = 8

// Occurrence is a time of a schedule.
type Occurrence struct {
	At   types.Millis
	Cron uint32 // which of the schedule's expressions it comes from
}

// Fields encodes or decodes the occurrence.
func (o *Occurrence) Fields(f *store.Codec) {
	store.Signed(f, 1, &o.At)
	store.Num(f, 2, &o.Cron)
}

// Missed counts times of a schedule that its policies have passed over.
type Missed struct {
	Count uint64
	Last  types.Millis // the newest of them
}

// ZoneRules is what clocks show in a time zone, as one release of the IANA's data has it.
// State keeps the newest that any leader planned by, so that all leaders plan alike,
// whatever data their machines have.
type ZoneRules struct {
	Name    string
	Release uint32 // ascends
	Data    []byte // as compiled; the machine never reads it
}

// Fields encodes or decodes the time zone rules.
func (z *ZoneRules) Fields(f *store.Codec) {
	store.Str(f, 1, &z.Name)
	store.Num(f, 2, &z.Release)
	f.Bytes(3, &z.Data)
}

func (z *ZoneRules) validate() *Rejection {
	if z.Release == 0 || len(z.Data) == 0 || len(z.Data) > MaxZone {
		return BadField("zones", "need a release and 1 to ", Itoa(MaxZone), " bytes each")
	}
	return CheckName("zones", z.Name, true)
}

// MaxZone bounds the bytes of a time zone.
const MaxZone = 32 << 10
