package fsm

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// ScheduleRun is what became of a time of a schedule.
type ScheduleRun struct {
	ID       TaskID // its own, which the execution has in its input
	At       Millis // the time of the schedule
	Executed Millis
	Cron     string // the expression and its zone
	State    RunState
	Exec     ExecID // RunExecuted: what was started
	Reason   string // why nothing was
	Manual   bool   // it was asked for by RunSchedule
}

// RunState says how a run went. Numbers are stored.
type RunState uint8

// The states of runs.
const (
	RunExecuted RunState = 1 + iota
	RunFailed
	RunSkipped // the run before had not ended
)

func (r *ScheduleRun) fields(f *store.Codec) {
	taskID(f, 1, &r.ID)
	store.Signed(f, 2, &r.At)
	store.Signed(f, 3, &r.Executed)
	store.Str(f, 4, &r.Cron)
	store.Num(f, 5, &r.State)
	execID(f, 6, &r.Exec)
	store.Str(f, 7, &r.Reason)
	f.Flag(8, &r.Manual)
}

// Unplanned is a schedule that asks for its next times, which PlanSchedule tells it.
type Unplanned struct {
	Schedule *def.Schedule
	Revision uint64
	After    Millis // the times asked for come after it
	Planned  Millis // times after this one, up to After, are passed over
	Room     int    // how many are asked for
}

// Unplanned gives the schedules that ask for their next times.
//
//go:noinline
func (v View) Unplanned() iter.Seq[Unplanned] {
	return func(yield func(Unplanned) bool) {
		for k := range stateOf(v).awaits.All() {
			x, ok := stateOf(v).schedules.Get(k.name)
			if !k.exec.IsZero() || !ok || !yield(x.unplanned(stateOf(v).now)) {
				return
			}
		}
	}
}

func (x *schedule) unplanned(now Millis) Unplanned {
	u := Unplanned{Schedule: x.parsed, Revision: x.revision, After: x.planned, Planned: x.planned, Room: MaxPlanned - len(x.next)}
	if x.parsed.Catchup != def.CatchupAll { // what an outage took is not made up for
		u.After = max(u.After, now)
	}
	return u
}

// NextRun returns the next run time of a schedule, or 0 if it is unknown, paused or has no more runs. The leader plans the
// run times in a later log entry than a change to the schedule. Until then, NextRun calculates the time with upcoming,
// which returns up to n run times after a given time.
func (v View) NextRun(name string, upcoming func(v View, s *def.Schedule, after Millis, n int) ([]Occurrence, error)) Millis {
	x, ok := stateOf(v).schedules.Get(name)
	if !ok || x.paused {
		return 0
	}
	next := x.next
	if len(next) == 0 && !x.over {
		next, _ = upcoming(v, x.parsed, x.unplanned(v.Time()).After, 1) // The planner reports an unknown time zone.
	}
	if len(next) == 0 {
		return 0
	}
	return next[0].At
}

// Planned is a schedule with the times that it was told.
type Planned struct {
	Schedule *def.Schedule
	Revision uint64
	Next     []Occurrence // after the instant that was asked for
	Room     int          // how many it may know after that
	Over     bool         // no time comes after them
}

// Planned gives the schedules that were told what comes after an instant, for whoever looks
// whether that still holds.
//
//go:noinline
func (v View) Planned(after Millis) iter.Seq[Planned] {
	return func(yield func(Planned) bool) {
		for _, x := range stateOf(v).schedules.All() {
			n := x.until(after)
			if x.paused || !x.over && x.planned <= after || n == MaxPlanned {
				continue
			}
			if !yield(Planned{Schedule: x.parsed, Revision: x.revision, Next: x.next[n:], Room: MaxPlanned - n, Over: x.over}) {
				return
			}
		}
	}
}

func (s *State) doPlanSchedule(c *PlanSchedule) (Result, *Rejection) {
	x, ok := s.schedules.Get(c.Name)
	if !ok {
		return Result{}, noSchedule(c.Name)
	}
	stay := x.next
	if c.After > 0 {
		stay = stay[:x.until(c.After)]
	}
	switch {
	case x.revision != c.Revision || x.paused || x.over && c.After == 0 || len(stay)+len(c.Times) > MaxPlanned || c.After > 0 && c.After < s.now:
		return Result{}, reject(Conflict, "schedule ", quote(c.Name), " has changed")
	case c.After == 0 && len(c.Times) > 0 && c.Times[0].At <= x.planned:
		return Result{}, badField("times", "must be later than the times already planned")
	}
	x = s.schedules.Mut(x)
	x.revision++
	x.over = c.Last
	x.next = slices.Concat(stay, c.Times)
	if n := len(c.Times); n > 0 {
		x.planned = c.Times[n-1].At
	} else if c.After > 0 {
		x.planned = c.After
	}
	s.miss(x, c.Missed)
	s.learnZones(c.Zones)
	s.armSchedule(x)
	return Result{}, nil
}

// until counts the planned times up to an instant.
func (x *schedule) until(at Millis) int {
	n := 0
	for n < len(x.next) && x.next[n].At <= at {
		n++
	}
	return n
}

// planAnew lets a schedule that has changed ask for its times again, from now on. Those
// that have come and not yet run stay, unless it is paused.
func (s *State) planAnew(x *schedule) {
	x.revision++
	x.planned, x.over = s.now, false
	come := 0
	if !x.paused {
		come = x.until(s.now)
	}
	x.next = x.next[:come:come]
	if x.paused && x.buffered.At != 0 {
		x.buffered = Occurrence{}
		s.awaits.Drop(awaitKey{exec: x.last, name: x.parsed.Name})
	}
	s.armSchedule(x)
}

// armSchedule sets the timer of a schedule to its next time, and lets it ask for more
// when few are left.
func (s *State) armSchedule(x *schedule) {
	if x.due.at != 0 {
		s.due.Drop(x.due)
		x.due = dueKey{}
	}
	if len(x.next) > 0 && !s.stands(x) {
		x.due = s.nextDue(x.comes(x.next[0]))
		s.due.Put(x.due, owner{kind: ownerSchedule, limit: x.parsed.Name})
	}
	short := awaitKey{name: x.parsed.Name}
	if x.paused || x.over || len(x.next) >= fewPlanned {
		s.awaits.Drop(short)
		return
	}
	s.awaits.Put(short, none{})
	s.out.Unplanned = true
}

// stands reports whether a schedule's next time has come while all schedules are held.
func (s *State) stands(x *schedule) bool { return s.holdsSchedules() && x.comes(x.next[0]) <= s.now }

// comes is when a schedule runs for a time: a while later when its runs are spread.
func (x *schedule) comes(o Occurrence) Millis {
	if x.parsed.Jitter == 0 {
		return o.At
	}
	return o.At + Millis(splitmix64(store.HashRow([]byte(x.parsed.Name)).Lo^uint64(o.At))%uint64(1000*x.parsed.Jitter+1))
}

// fireSchedule runs a schedule for the time that has come. Of several, as after an
// outage, its policy says which.
func (s *State) fireSchedule(name string) {
	x, ok := s.schedules.Get(name)
	if !ok {
		return
	}
	x = s.schedules.Mut(x)
	x.due = dueKey{} // whose row is gone
	if s.holdsSchedules() {
		return
	}
	come := 0
	for come < len(x.next) && x.comes(x.next[come]) <= s.now {
		come++
	}
	if come > 0 {
		o, passed := x.next[0], x.next[1:come]
		switch x.parsed.Catchup {
		case def.CatchupAll:
			come, passed = 1, nil
		case def.CatchupLatest:
			o, passed = x.next[come-1], x.next[:come-1]
		}
		for _, p := range passed {
			s.miss(x, Missed{Count: 1, Last: p.At})
		}
		x.next = x.next[come:]
		x = s.meet(x, o)
	}
	s.armSchedule(x)
}

// meet runs a schedule for one of its times, unless the run before has not ended and the
// schedule minds.
func (s *State) meet(x *schedule, o Occurrence) *schedule {
	open := s.openRuns(x)
	if len(open) == 0 {
		return s.startScheduled(x, o)
	}
	switch x.parsed.Overlap {
	case def.OverlapSkip:
		s.skipRun(x, o, open[0])
		return x
	case def.OverlapBuffer:
		if x.buffered.At != 0 {
			s.skipRun(x, o, open[0])
			return x
		}
		x.buffered = o
		s.awaitRun(x, open[0])
		return x
	case def.OverlapCancel:
		for _, id := range open {
			if before, ok := s.find(id); ok && !before.status.Terminal() {
				s.endChild(before, join("Schedule '", x.parsed.Name, "' has started its next run"))
			}
		}
	}
	return s.startScheduled(x, o)
}

func (s *State) miss(x *schedule, m Missed) {
	if s.since(Version4) {
		x.missed = Missed{Count: x.missed.Count + m.Count, Last: max(x.missed.Last, m.Last)}
	}
}

func (s *State) skipRun(x *schedule, o Occurrence, running ExecID) {
	s.miss(x, Missed{Count: 1, Last: o.At})
	r := s.newScheduleRun(x, o)
	r.State, r.Reason = RunSkipped, join(s.wording("A previous run is still running: ", "The run before has not ended: "), running.String())
	s.noteRun(x, r)
}

// newScheduleRun numbers a run like an execution, since both come to be at an entry.
func (s *State) newScheduleRun(x *schedule, o Occurrence) ScheduleRun {
	id := s.nextID()
	cron := x.parsed.Crons[min(int(o.Cron), len(x.parsed.Crons)-1)] // there may be fewer since it was planned
	return ScheduleRun{ID: TaskID{Exec: ExecID{Hi: id.Hi, Lo: id.Lo | kindScheduleRun<<32}}, At: o.At, Executed: s.now,
		Cron: join(cron.Expression, " ", cron.Zone)}
}

func (s *State) noteRun(x *schedule, r ScheduleRun) {
	x.runs = append(slices.Clip(x.runs[max(0, len(x.runs)+1-keepRuns):]), r)
	s.emit(Event{Kind: ScheduleRan, Ref: x.parsed.Name, Exec: r.Exec, Reason: r.Reason})
}

// startScheduled starts what a schedule starts for one of its times. A start that fails
// is noted, and stops no later one.
func (s *State) startScheduled(x *schedule, o Occurrence) *schedule {
	r := s.newScheduleRun(x, o)
	refused, fault := s.guarded(func() (rej *Rejection) {
		r.Exec, rej = s.startRun(x, &r)
		return rej
	})
	if refused.unsearched() && s.deferRun(x.parsed.Name, o) {
		return s.schedules.Mut(x)
	}
	r.State = RunExecuted
	if fault || refused != nil {
		r.State, r.Exec, r.Reason = RunFailed, ExecID{}, s.wording("an internal error occurred", "the machine caught a fault of its own")
	}
	if refused != nil {
		r.Reason = cut(s.storedReason(refused))
	}
	x = s.schedules.Mut(x)
	if r.State == RunExecuted {
		if x.buffered.At != 0 { // by a policy that has changed since: it waits for the newest run
			s.awaits.Drop(awaitKey{exec: x.last, name: x.parsed.Name})
			s.awaits.Put(awaitKey{exec: r.Exec, name: x.parsed.Name}, none{})
			s.tellAwaiting(r.Exec) // which may have ended at once
		}
		x.last = r.Exec
	}
	s.noteRun(x, r)
	return x
}

// startRun starts an execution that has in its input what it is started for.
func (s *State) startRun(x *schedule, r *ScheduleRun) (ExecID, *Rejection) {
	c, failure := x.startRequest()
	if failure != "" {
		return ExecID{}, reject(Malformed, failure)
	}
	if context := s.triggerContext(CronTrigger, x.parsed.Name, c); context != "" {
		c.Context = context.With("pawl.scheduledTime", string(def.AppendInstant(nil, int64(r.At))))
	} else {
		c.Input = x.withRun(c.Input, r)
	}
	if rej := validateBody(c); rej != nil {
		return ExecID{}, rej
	}
	res, rej := s.start(c, false, "", traceOrigin{}, s.scheduledWork(x, r))
	if rej == nil {
		s.startedBy(x.parsed.Name, res)
	}
	return res.Exec, rej
}

// withRun adds the metadata of a run to its input, as Conductor does.
func (x *schedule) withRun(input []byte, r *ScheduleRun) []byte {
	b := expr.AppendString([]byte(`{"_startedByScheduler":`), x.parsed.Name)
	b = appendInt(append(b, `,"_scheduledTime":`...), int64(r.At))
	b = appendInt(append(b, `,"_executedTime":`...), int64(r.Executed))
	b = expr.AppendString(append(b, `,"_executionId":`...), r.ID.String())
	b = expr.AppendString(append(b, `,"_schedulerCron":`...), r.Cron)
	b = append(b, '}')
	if input = expr.Merge(input, b); len(input) == 0 {
		return b
	}
	return input
}

// startRequest reads the start that a schedule makes.
func (x *schedule) startRequest() (c *StartExecution, failure string) {
	in, _ := expr.Get(x.source.raw, "startWorkflowRequest")
	q := request{in: in, of: "StartWorkflowRequest"}
	c = &StartExecution{Definition: q.object("workflowDef")}
	return c, q.start(c)
}

func (s *State) doRunSchedule(c *RunSchedule) (Result, *Rejection) {
	x, ok := s.schedules.Get(c.Name)
	if !ok {
		return Result{}, noSchedule(c.Name)
	}
	x = s.schedules.Mut(x) // the start changes it too
	r := s.newScheduleRun(x, Occurrence{At: s.now})
	r.State, r.Manual = RunExecuted, true
	exec, rej := s.startRun(x, &r)
	if rej != nil {
		return Result{}, rej
	}
	r.Exec = exec
	s.noteRun(x, r)
	return Result{Exec: exec}, nil
}

// tellAwaiting lets schedules go on that wait for the end of an execution.
func (s *State) tellAwaiting(id ExecID) {
	if k, ok := s.awaiting(id); ok {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemBuffered, exec: k.exec})
	}
}

func (s *State) awaiting(id ExecID) (k awaitKey, ok bool) {
	for k := range s.awaits.From(awaitKey{exec: id}) {
		return k, k.exec == id
	}
	return k, false
}

// runBuffered starts the run that waited for the end of the one before.
func (s *State) runBuffered(i item) (again bool) {
	k, ok := s.awaiting(i.exec)
	if e, found := s.find(i.exec); !ok || s.holdsSchedules() || found && !e.status.Terminal() { // it goes on, and will end again
		return false
	}
	s.awaits.Drop(k)
	x, _ := s.schedules.Get(k.name)
	x = s.schedules.Mut(x)
	if open := s.openRuns(x); len(open) > 0 {
		s.awaitRun(x, open[0])
	} else {
		o := x.buffered
		x.buffered = Occurrence{}
		s.startScheduled(x, o)
	}
	if _, more := s.awaiting(i.exec); more { // several schedules may have met the same execution, by its key
		s.push(i)
		return true
	}
	return false
}

// faultSchedule pauses a schedule whose timer faulted.
func (s *State) faultSchedule(name string) {
	x, ok := s.schedules.Get(name)
	if !ok {
		return
	}
	x = s.schedules.Mut(x)
	x.due = dueKey{}
	x.paused, x.reason = true, s.wording("an internal error paused this schedule; resume it to try again",
		"the machine caught a fault in this schedule: resume it to try again")
	s.planAnew(x)
	s.emit(Event{Kind: SchedulePaused, Ref: name, Reason: x.reason})
}

// verifySchedules checks that each schedule has its timer, and asks or waits as it says.
func (s *State) verifySchedules() error {
	rows, letGo := 0, false
	for _, i := range s.agenda.All() {
		letGo = letGo || i.kind == itemLetGo
	}
	for name, x := range s.schedules.All() {
		short := !x.paused && !x.over && len(x.next) < fewPlanned
		o, armed := s.due.Get(x.due)
		switch {
		case x.parsed.Name != name || len(x.next) > MaxPlanned || len(x.runs) > keepRuns:
			return broken("schedule ", name, ": has another name, or too many times or runs")
		case armed != (len(x.next) > 0) && !(!armed && (s.holdsSchedules() || letGo) && x.comes(x.next[0]) <= s.now) || armed && (o.kind != ownerSchedule || o.limit != name || x.due.at != x.comes(x.next[0])):
			return broken("schedule ", name, ": its timer does not match its next time")
		case s.awaits.Has(awaitKey{name: name}) != short:
			return broken("schedule ", name, ": asks for times and has them, or does not and has too few")
		case s.awaits.Has(awaitKey{exec: x.last, name: name}) != (x.buffered.At != 0) && !x.last.IsZero():
			return broken("schedule ", name, ": waits for the run before without a run of its own")
		}
		for i, o := range x.next {
			if i > 0 && o.At <= x.next[i-1].At {
				return broken("schedule ", name, ": its times do not ascend")
			}
		}
		if short {
			rows++
		}
		if x.buffered.At != 0 {
			rows++
		}
	}
	if rows != s.awaits.Len() {
		return broken("a row of what schedules wait for has no schedule")
	}
	return nil
}
