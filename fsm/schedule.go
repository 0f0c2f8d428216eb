package fsm

import (
	"cmp"
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of schedules.
const (
	// MaxSchedules bounds the schedules.
	MaxSchedules = 100_000
	// MaxPlanned bounds the times that a schedule knows ahead. With fewer than fewPlanned
	// it asks for more, so that the leader has some of them left to answer in.
	MaxPlanned = 8
	fewPlanned = 4
	// keepRuns is how many of its runs a schedule remembers.
	keepRuns = 10
)

// PutSchedule registers a schedule, or replaces the one of its name. A paused schedule stays
// paused, unless the previous document paused it and the new one says "paused": false.
type PutSchedule struct{ Source []byte }

// DeleteSchedule removes a schedule. What it has started goes on.
type DeleteSchedule struct{ Name string }

// PauseSchedule keeps a schedule from starting anything, but by RunSchedule.
type PauseSchedule struct{ Name, Reason string }

// ResumeSchedule lets a paused schedule go on with its next time. Those that passed
// meanwhile are not made up for.
type ResumeSchedule struct{ Name string }

// PlanSchedule tells a schedule its next times, which State cannot know: what clocks show
// changes with governments. It answers an Unplanned, or corrects what was planned, and is
// refused when the schedule has changed since.
type PlanSchedule struct {
	Name     string
	Revision uint64
	Times    []Occurrence // ascending
	Last     bool         // no time comes after them
	// After is set to correct a plan: Times are all that come after it, instead of those that
	// were planned. It must not have passed.
	After Millis
	// Zones are the rules behind Times, where they are newer than what State has.
	Zones []ZoneRules
	// Missed are the times that an Unplanned passes over. Programs before Version4 cannot read it.
	Missed Missed
}

// Missed counts times of a schedule that its policies have passed over.
type Missed struct {
	Count uint64
	Last  Millis // the newest of them
}

// RunSchedule starts what a schedule starts, now, whatever its times and policies say. It
// is answered with the execution's id.
type RunSchedule struct{ Name string }

// Occurrence is a time of a schedule.
type Occurrence struct {
	At   Millis
	Cron uint32 // which of the schedule's expressions it comes from
}

func (c *PutSchedule) document() []byte    { return c.Source }
func (c *RunSchedule) auditTarget() string { return c.Name }

func (c *PutSchedule) fields(f *store.Codec)    { f.Bytes(1, &c.Source) }
func (c *DeleteSchedule) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }
func (c *ResumeSchedule) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }
func (c *RunSchedule) fields(f *store.Codec)    { store.Str(f, 1, &c.Name) }
func (c *PauseSchedule) fields(f *store.Codec)  { settingFields(f, &c.Name, &c.Reason) }
func (c *PlanSchedule) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Num(f, 2, &c.Revision)
	store.List(f, 3, &c.Times, (*Occurrence).fields)
	f.Flag(4, &c.Last)
	store.Signed(f, 5, &c.After)
	store.List(f, 6, &c.Zones, (*ZoneRules).fields)
	store.Num(f, 7, &c.Missed.Count)
	store.Signed(f, 8, &c.Missed.Last)
}

func (o *Occurrence) fields(f *store.Codec) {
	store.Signed(f, 1, &o.At)
	store.Num(f, 2, &o.Cron)
}

func (c *PutSchedule) validate() *Rejection { return checkSource(c.Source) }

func (c *DeleteSchedule) validate() *Rejection { return checkName("name", c.Name, true) }
func (c *ResumeSchedule) validate() *Rejection { return checkName("name", c.Name, true) }
func (c *RunSchedule) validate() *Rejection    { return checkName("name", c.Name, true) }
func (c *PauseSchedule) validate() *Rejection {
	return first(checkName("name", c.Name, true), checkText("reason", c.Reason))
}

func (c *PlanSchedule) validate() *Rejection {
	if len(c.Times) > MaxPlanned || len(c.Times) == 0 && !c.Last || len(c.Zones) > def.MaxCrons {
		return badField("times", "needs 1 to ", itoa(MaxPlanned), " entries")
	}
	for i, o := range c.Times {
		if o.At <= c.After || i > 0 && o.At <= c.Times[i-1].At {
			return badField("times", "must be in ascending order")
		}
	}
	for i := range c.Zones {
		if rej := c.Zones[i].validate(); rej != nil {
			return rej
		}
	}
	return checkName("name", c.Name, true)
}

// schedule is a registered schedule. Its lists are never changed in place.
type schedule struct {
	store.Meta
	source           Data
	parsed           *def.Schedule
	created, updated Millis
	paused           bool
	reason           string // why it is paused
	revision         uint64 // grows with everything that a plan must not miss
	planned          Millis // times up to here are in next, have passed, or are not made up for
	over             bool   // no time comes after planned
	next             []Occurrence
	due              dueKey     // armed for the first of them
	buffered         Occurrence // waits for the end of last, At is 0 when none does
	last             ExecID     // started by the last time that came, or awaited by buffered
	running          []ExecID   // runs that may not have ended; see openRuns
	runs             []ScheduleRun
	missed           Missed
}

func (x *schedule) Key() string { return x.parsed.Name }
func (x *schedule) Fields(f *store.Codec) {
	data(f, 1, &x.source)
	store.Signed(f, 2, &x.created)
	store.Signed(f, 3, &x.updated)
	f.Flag(4, &x.paused)
	store.Str(f, 5, &x.reason)
	store.Num(f, 6, &x.revision)
	store.Signed(f, 7, &x.planned)
	f.Flag(8, &x.over)
	store.List(f, 9, &x.next, (*Occurrence).fields)
	store.Signed(f, 10, &x.due.at)
	store.Num(f, 11, &x.due.tie)
	if f.Reading() || x.buffered.At != 0 {
		f.Message(12, x.buffered.fields)
	}
	execID(f, 13, &x.last)
	store.List(f, 14, &x.runs, (*ScheduleRun).fields)
	store.Num(f, 15, &x.missed.Count)
	store.Signed(f, 16, &x.missed.Last)
	store.Each(f, 17, &x.running, execID)
	if f.Reading() {
		if x.parsed, _ = def.ParseSchedule(x.source.raw); x.parsed == nil {
			f.Fail(ErrCorrupt)
		}
	}
}

// awaitKey is a schedule that waits: for the end of an execution, or to be told its next
// times when that is zero.
type awaitKey struct {
	exec ExecID
	name string
}

func compareAwait(a, b awaitKey) int {
	return cmp.Or(a.exec.Compare(b.exec), strings.Compare(a.name, b.name))
}

func awaitFields(f *store.Codec, k *awaitKey, _ *none) {
	execID(f, 1, &k.exec)
	store.Str(f, 2, &k.name)
}

func noSchedule(name string) *Rejection {
	return notFound("schedule ", quote(name), " not found").
		inConductor("Schedule '", name, "' not found")
}

func (s *State) doPutSchedule(c *PutSchedule) (Result, *Rejection) {
	parsed, problems := def.ParseSchedule(c.Source)
	if parsed == nil {
		return Result{}, Invalid(problems)
	}
	if parsed.Newer && !s.since(Version2) {
		return Result{}, badField("cronExpression", "uses a syntax that is unavailable until all nodes are upgraded")
	}
	if rej := checkName("name", parsed.Name, true); rej != nil {
		return Result{}, rej
	}
	x, known := s.schedules.Get(parsed.Name)
	switch {
	case !known && s.padded(parsed.Name):
		return Result{}, badField("name", paddedText)
	case !known && s.schedules.Len() >= MaxSchedules:
		return Result{}, crowded(MaxSchedules, "schedules")
	case !known:
		x = s.schedules.Insert(&schedule{parsed: parsed, created: s.now})
	case s.same(def.ShapeSchedule, x.source.raw, parsed.Source) && (x.paused || !parsed.Paused):
		return Result{Repeated: true}, nil
	default:
		x = s.schedules.Mut(x)
	}
	if s.resumes(x, parsed) {
		x.paused, x.reason = false, ""
	}
	x.source, x.parsed, x.updated = raw(parsed.Source), parsed, s.now
	if parsed.Paused {
		x.paused, x.reason = true, cut(parsed.PausedReason)
	}
	s.planAnew(x)
	s.emit(Event{Kind: SchedulePut, Ref: parsed.Name})
	return Result{}, nil
}

// documentResumesSchedule is the version from which a document can undo the pause that a document set.
const documentResumesSchedule = Version8

// resumes reports whether a new document says "paused": false where the previous one said true.
func (s *State) resumes(x *schedule, next *def.Schedule) bool {
	paused, given := expr.Get(next.Source, "paused")
	return s.since(documentResumesSchedule) && x.parsed.Paused && given && !next.Paused && expr.KindOf(paused) != expr.Null
}

// StaysPaused reports whether a schedule remains paused after a document that does not pause it is registered.
func (v View) StaysPaused(next *def.Schedule) bool {
	x, ok := stateOf(v).schedules.Get(next.Name)
	return ok && x.paused && !next.Paused && !stateOf(v).resumes(x, next)
}

func (s *State) doDeleteSchedule(c *DeleteSchedule) (Result, *Rejection) {
	x, ok := s.schedules.Get(c.Name)
	if !ok {
		return Result{}, noSchedule(c.Name)
	}
	x = s.schedules.Mut(x)
	x.paused = true
	s.planAnew(x) // and so nothing waits for it any more
	s.schedules.Remove(x)
	s.emit(Event{Kind: ScheduleDeleted, Ref: c.Name})
	return Result{}, nil
}

func (s *State) doPauseSchedule(c *PauseSchedule) (Result, *Rejection) {
	x, ok := s.schedules.Get(c.Name)
	if !ok {
		return Result{}, noSchedule(c.Name)
	}
	x = s.schedules.Mut(x)
	x.paused, x.reason = true, cut(c.Reason)
	s.planAnew(x)
	s.emit(Event{Kind: SchedulePaused, Ref: c.Name, Reason: x.reason})
	return Result{}, nil
}

func (s *State) doResumeSchedule(c *ResumeSchedule) (Result, *Rejection) {
	x, ok := s.schedules.Get(c.Name)
	switch {
	case !ok:
		return Result{}, noSchedule(c.Name)
	case !x.paused:
		return Result{}, reject(Conflict, "schedule ", quote(c.Name), " is not paused").
			inConductor("Schedule '", c.Name, "' is not paused")
	}
	x = s.schedules.Mut(x)
	x.paused, x.reason = false, ""
	s.planAnew(x)
	s.emit(Event{Kind: ScheduleResumed, Ref: c.Name})
	return Result{}, nil
}

// ScheduleInfo is a schedule as readers see it.
type ScheduleInfo struct {
	Name     string
	Created  Millis
	Updated  Millis
	Source   []byte // as registered
	Parsed   *def.Schedule
	Paused   bool
	Reason   string        // why it is paused
	Next     []Occurrence  // the times that are planned; more may come
	Buffered bool          // a run waits for the end of the one before
	Runs     []ScheduleRun // the last ones, newest first
	Missed   Missed
}

func (x *schedule) info() ScheduleInfo {
	i := ScheduleInfo{Name: x.parsed.Name, Created: x.created, Updated: x.updated, Source: x.source.raw, Parsed: x.parsed,
		Paused: x.paused, Reason: x.reason, Next: x.next, Buffered: x.buffered.At != 0, Missed: x.missed}
	for n := len(x.runs) - 1; n >= 0; n-- {
		i.Runs = append(i.Runs, x.runs[n])
	}
	return i
}

// Schedule gives one schedule.
func (v View) Schedule(name string) (ScheduleInfo, bool) {
	x, ok := stateOf(v).schedules.Get(name)
	if !ok {
		return ScheduleInfo{}, false
	}
	return x.info(), true
}

// Schedules gives the schedules after a name, ascending.
//
//go:noinline
func (v View) Schedules(after string) iter.Seq[ScheduleInfo] {
	return func(yield func(ScheduleInfo) bool) {
		for name, x := range stateOf(v).schedules.From(after) {
			if name != after && !yield(x.info()) {
				return
			}
		}
	}
}
