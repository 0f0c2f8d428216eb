package def

import (
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Schedule says when executions of a definition start by themselves.
type Schedule struct {
	Source []byte // as written, byte for byte
	Name   string
	Crons  []CronSchedule
	Start  *Start
	// From and To bound its times, in milliseconds since the Unix epoch; 0 is no bound.
	From, To int64
	Paused   bool
	// PausedReason is empty unless Paused is set.
	PausedReason string
	Catchup      Catchup
	Overlap      Overlap
	Jitter       int64 // seconds over which runs are spread
	// Newer says that version 1 of the machine refuses the schedule.
	Newer bool
}

// Catchup says what becomes of times that were missed because the cluster was down.
type Catchup uint8

// The policies for missed times.
const (
	CatchupLatest Catchup = iota // the newest of them runs
	CatchupAll                   // each runs, one after another
	CatchupOnce                  // the oldest of them runs, for all
)

// Overlap says what a schedule does when the run before has not ended.
type Overlap uint8

// The policies for a run before that has not ended.
const (
	OverlapAllow  Overlap = iota
	OverlapSkip           // the time passes without a run
	OverlapBuffer         // one run follows when the one before has ended
	OverlapCancel         // the run before is terminated
)

// maxSpread bounds the seconds over which the runs of a schedule are spread.
const maxSpread = 86_400

// CronSchedule is one set of times in one time zone.
type CronSchedule struct {
	Expression string
	Zone       string // UTC when the schedule says nothing
}

var scheduleFields = []field{
	{"name", text},
	{"description", text},
	{"cronExpression", text},
	{"zoneId", text},
	{"cronSchedules", list},
	{"startWorkflowRequest", object},
	{"paused", flag},
	{"pausedReason", text},
	{"runCatchupScheduleInstances", flag},
	{"scheduleStartTime", long},
	{"scheduleEndTime", long},
	{"createTime", anything},
	{"updatedTime", anything},
	{"createdBy", text},
	{"updatedBy", text},
	{"nextRunTime", long},
	{"orgId", text},
	{"queueMsgId", text},
	{"tags", list},
	{"catchupPolicy", text},
	{"overlapPolicy", text},
	{"jitterSeconds", long},
}

var cronFields = []field{
	{"cronExpression", text},
	{"zoneId", text},
}

// maxOffset bounds the distance of a zone from UTC, in milliseconds.
const maxOffset = 18 * hour

// MaxCrons bounds the expressions of one schedule.
const MaxCrons = 100

// ParseSchedule reads one schedule. It returns the schedule, or everything that is
// wrong with it; then the schedule is nil. Whether a time zone exists is not known
// here, since that needs tables that change: it is one of the Programs.
func ParseSchedule(src []byte) (*Schedule, []Problem) {
	var r report
	raw := r.document(src)
	if raw == nil {
		return nil, r.problems
	}
	s := r.schedule(raw)
	if len(r.problems) > 0 {
		return nil, r.problems
	}
	return s, nil
}

func (r *report) schedule(raw []byte) *Schedule {
	rec := r.record(nil, raw, scheduleFields)
	s := &Schedule{Source: raw, Name: rec.text("name")}
	if expr.KindOf(raw) != expr.Map {
		return nil
	}
	if s.Name == "" {
		r.add(rootField("name"), "is required: the name of the schedule")
	}
	s.Crons = r.crons(rec)
	for _, c := range s.Crons {
		cron, _ := ParseCron(c.Expression)
		s.Newer = s.Newer || cron.Newer
	}
	s.From, s.To = max(0, rec.int("scheduleStartTime", 0)), max(0, rec.int("scheduleEndTime", 0))
	if s.To > 0 && s.From >= s.To {
		r.add(rootField("scheduleEndTime"), "is not after scheduleStartTime")
	}
	if s.Paused = rec.flag("paused", false); s.Paused {
		s.PausedReason = rec.text("pausedReason")
	}
	r.schedulePolicies(s, rec)
	if req := rec.raw("startWorkflowRequest"); req != nil {
		s.Start = r.start(rootField("startWorkflowRequest"), req)
	} else {
		r.add(rootField("startWorkflowRequest"), "is required: the workflow that the schedule starts")
	}
	return s
}

// schedulePolicies reads what Conductor does not know but for the choice between the newest of
// the missed times and all.
func (r *report) schedulePolicies(s *Schedule, rec record) {
	switch name := rec.text("catchupPolicy"); name {
	case "":
		if rec.flag("runCatchupScheduleInstances", false) {
			s.Catchup = CatchupAll
		}
	case "LATEST":
	case "ALL":
		s.Catchup = CatchupAll
	case "ONCE":
		s.Catchup = CatchupOnce
	default:
		r.add(rootField("catchupPolicy"), "found "+quote(name)+", allowed are LATEST, ALL and ONCE")
	}
	switch name := rec.text("overlapPolicy"); name {
	case "", "ALLOW":
	case "SKIP":
		s.Overlap = OverlapSkip
	case "BUFFER_ONE":
		s.Overlap = OverlapBuffer
	case "CANCEL_PREVIOUS":
		s.Overlap = OverlapCancel
	default:
		r.add(rootField("overlapPolicy"), "found "+quote(name)+", allowed are ALLOW, SKIP, BUFFER_ONE and CANCEL_PREVIOUS")
	}
	if s.Jitter = rec.int("jitterSeconds", 0); s.Jitter < 0 || s.Jitter > maxSpread {
		r.add(rootField("jitterSeconds"), "found "+strconv.FormatInt(s.Jitter, 10)+", allowed are 0 to "+strconv.Itoa(maxSpread))
	}
}

// crons reads the list of expressions, or the single one when there is no list.
func (r *report) crons(rec record) []CronSchedule {
	var out []CronSchedule
	i := 0
	for el := range expr.Elements(rec.raw("cronSchedules")) {
		if i == MaxCrons {
			r.add(rootField("cronSchedules"), "has more expressions than the "+strconv.Itoa(MaxCrons)+" that are allowed")
			break
		}
		below := r.record(rootField("cronSchedules").element(i), el, cronFields)
		out = append(out, r.cron(below))
		i++
	}
	if i == 0 {
		out = append(out, r.cron(rec))
	}
	return out
}

func (r *report) cron(rec record) CronSchedule {
	c := CronSchedule{Expression: rec.text("cronExpression"), Zone: rec.text("zoneId")}
	at := rec.at.member("cronExpression")
	if _, fault := ParseCron(c.Expression); fault != "" {
		r.add(at, fault)
	} else {
		r.programs = append(r.programs, Program{Path: at.String(), Language: LanguageCron, Source: c.Expression})
	}
	at = rec.at.member("zoneId")
	if c.Zone == "" {
		c.Zone = "UTC"
	} else if by, ok, named := zoneOffset(c.Zone); by > maxOffset || by < -maxOffset || !ok && (!named || strings.Contains(c.Zone, " ")) {
		r.add(at, "found "+quote(c.Zone)+", allowed is the name of a time zone or an offset, such as Europe/Paris or GMT+04:00")
	} else {
		r.programs = append(r.programs, Program{Path: at.String(), Language: LanguageZoneID, Source: c.Zone})
	}
	return c
}

// ZoneOffset reads the distance of a schedule's zone from UTC, in milliseconds. ok is false
// when it is written by name. Those of schedules are at most 18 hours.
func ZoneOffset(zone string) (millis int64, ok bool) {
	millis, ok, _ = zoneOffset(zone)
	return millis, ok
}
