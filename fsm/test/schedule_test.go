package fsm_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// scheduleBody reads lines of stories that are about schedules. Times are seconds of
// cluster time, with the number of their expression after a /.
func scheduleBody(a args) command.Body {
	switch a.words[0] {
	case "schedule-put":
		return &command.PutSchedule{Source: []byte(a.word(1))}
	case "schedule-delete":
		return &command.DeleteSchedule{Name: a.word(1)}
	case "schedule-pause":
		return &command.PauseSchedule{Name: a.word(1), Reason: a.named["reason"]}
	case "schedule-resume":
		return &command.ResumeSchedule{Name: a.word(1)}
	case "schedule-run":
		return &command.RunSchedule{Name: a.word(1)}
	case "plan":
		c := &command.PlanSchedule{Name: a.word(1), Revision: uint64(a.num("revision")), Last: a.named["last"] != ""}
		if x, ok := a.story.a.Schedules.Get(c.Name); ok && c.Revision == 0 {
			c.Revision = x.Revision
		}
		for _, word := range a.words[2:] {
			at, cron, _ := strings.Cut(word, "/")
			seconds, _ := strconv.Atoi(at)
			n, _ := strconv.Atoi(cron)
			c.Times = append(c.Times, command.Occurrence{At: types.Millis(1000 * seconds), Cron: uint32(n)})
		}
		return c
	}
	return nil
}

// schedule prints a schedule and its last runs.
func (s *story) schedule(v view.View, name string) {
	x, ok := v.Schedule(name)
	if !ok {
		s.out.WriteString("unknown\n")
		return
	}
	fmt.Fprintf(&s.out, "paused=%v next=", x.Paused)
	for _, o := range x.Next {
		fmt.Fprintf(&s.out, "%d/%d ", o.At/1000, o.Cron)
	}
	if x.Reason != "" {
		fmt.Fprintf(&s.out, "%q ", x.Reason)
	}
	fmt.Fprintf(&s.out, "buffered=%v\n", x.Buffered)
	for _, r := range x.Runs {
		line := fmt.Sprintf("  at %d, run at %d by %s: %s", r.At/1000, r.Executed/1000, r.Cron, [...]string{"", "executed", "failed", "skipped"}[r.State])
		if !r.Exec.IsZero() {
			line += " " + r.Exec.String()
		}
		if r.Manual {
			line += " by hand"
		}
		if r.Reason != "" {
			line += fmt.Sprintf(" %q", r.Reason)
		}
		s.out.WriteString(s.alias(line) + "\n")
	}
	for u := range v.Unplanned() {
		if u.Schedule.Name == name {
			fmt.Fprintf(&s.out, "  asks for %d after %d\n", u.Room, u.After/1000)
		}
	}
}

// schedule does something to one of two schedules of a history.
func (c *chaos) schedule() command.Body {
	name := []string{"early", "late"}[c.r.IntN(2)]
	switch c.r.IntN(11) {
	case 10:
		return &command.HoldSchedules{Hold: c.r.IntN(3) == 0, Full: c.r.IntN(3) == 0}
	case 0:
		return &command.DeleteSchedule{Name: name}
	case 1:
		return &command.PauseSchedule{Name: name, Reason: "chaos"}
	case 2, 3:
		return &command.ResumeSchedule{Name: name}
	case 4:
		return &command.RunSchedule{Name: name}
	case 5, 6, 7:
		for u := range view.Snapshot(c.a).Unplanned() {
			return c.plan(u)
		}
		for u := range view.Snapshot(c.a).Planned(c.a.Now + 5000) {
			return c.correct(u, c.a.Now+5000)
		}
	}
	return c.putSchedule(name)
}

func (c *chaos) putSchedule(name string) command.Body {
	return &command.PutSchedule{Source: fmt.Appendf(nil, `{"name":%q,"cronExpression":"@daily","startWorkflowRequest":{"name":%q,"input":{"n":1}},
 "paused":%v,"catchupPolicy":%q,"overlapPolicy":%q,"jitterSeconds":%d}`, name, append(c.names, "nothing")[c.r.IntN(len(c.names)+1)], c.r.IntN(8) == 0,
		[]string{"ALL", "LATEST", "ONCE"}[c.r.IntN(3)], []string{"ALLOW", "SKIP", "BUFFER_ONE", "CANCEL_PREVIOUS"}[c.r.IntN(4)], 3*c.r.IntN(2))}
}

// plan answers a schedule that asks for times with random ones.
func (c *chaos) plan(u view.Unplanned) *command.PlanSchedule {
	p := &command.PlanSchedule{Name: u.Schedule.Name, Revision: u.Revision, Last: c.r.IntN(20) == 0}
	for at := u.After; len(p.Times) < 1+c.r.IntN(u.Room); {
		at += 1 + types.Millis(c.r.IntN(9000))
		p.Times = append(p.Times, command.Occurrence{At: at, Cron: uint32(c.r.IntN(2))})
	}
	return p
}

// correct tells a schedule other times than before, by other rules.
func (c *chaos) correct(u view.Planned, after types.Millis) *command.PlanSchedule {
	p := c.plan(view.Unplanned{Schedule: u.Schedule, Revision: u.Revision, After: after, Room: u.Room})
	p.After = after
	p.Zones = []command.ZoneRules{{Name: "Europe/Paris", Release: uint32(1 + c.r.IntN(5)), Data: []byte("TZif")}}
	return p
}

// TestEachTimeRunsOnce plans a schedule whenever it asks and lets time pass in leaps,
// with answers that come late, twice or after a change: every time that was planned and
// has come has run exactly once, whatever it ran into.
func TestEachTimeRunsOnce(t *testing.T) {
	seed.SkipIfShort(t)
	c := newChaos(t, seed.Of(t), &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
	c.define(twoSteps)
	put := func(text string) {
		c.must(&command.PutSchedule{Source: fmt.Appendf(nil, `{"name":"s","description":%q,"cronExpression":"@daily","runCatchupScheduleInstances":true,"startWorkflowRequest":{"name":"two"}}`, text)})
	}
	put("")
	var planned, ran []types.Millis
	var old []*command.PlanSchedule
	seen := map[types.TaskID]bool{}
	for i := range 2000 {
		e := &command.Entry{Work: [...]uint32{0, 1, 256, command.MaxWork}[c.r.IntN(4)]}
		for u := range view.Snapshot(c.a).Unplanned() {
			if c.r.IntN(3) > 0 {
				old = append(old, c.plan(u))
				old[len(old)-1].Last = false
				e.Commands = append(e.Commands, &command.Command{Body: old[len(old)-1]})
			}
		}
		if len(old) > 0 && c.r.IntN(4) == 0 {
			e.Commands = append(e.Commands, &command.Command{Body: old[c.r.IntN(len(old))]})
		}
		if after := c.a.Now + types.Millis(c.r.IntN(20_000)); c.r.IntN(4) == 0 {
			for u := range view.Snapshot(c.a).Planned(after) {
				old = append(old, c.correct(u, after))
				old[len(old)-1].Last = false
				e.Commands = append(e.Commands, &command.Command{Body: old[len(old)-1]})
			}
		}
		if c.r.IntN(40) == 0 { // forgets what has not come
			put(strconv.Itoa(i))
			planned = slices.DeleteFunc(planned, func(at types.Millis) bool { return at > c.a.Now })
		}
		c.now += types.Millis(c.r.IntN(9000))
		for j, r := range c.apply(e).Results {
			if r.Rejection == nil {
				p := e.Commands[j].Body.(*command.PlanSchedule)
				planned = slices.DeleteFunc(planned, func(at types.Millis) bool { return p.After > 0 && at > p.After })
				for _, o := range p.Times {
					planned = append(planned, o.At)
				}
			}
		}
		x, _ := view.Snapshot(c.a).Schedule("s")
		for _, r := range slices.Backward(x.Runs) {
			if !seen[r.ID] {
				seen[r.ID], ran = true, append(ran, r.At)
			}
		}
	}
	for c.tick(0).More {
	}
	x, _ := view.Snapshot(c.a).Schedule("s")
	for _, r := range slices.Backward(x.Runs) {
		if !seen[r.ID] {
			ran = append(ran, r.At)
		}
	}
	planned = slices.DeleteFunc(planned, func(at types.Millis) bool { return at > c.a.Now })
	if !slices.Equal(planned, ran) || len(ran) < 500 {
		t.Errorf("%d times came and %d ran:\n%v\n%v", len(planned), len(ran), planned, ran)
	}
}

// What is soon to come stays when a plan is corrected, and the newest rules of a zone are kept.
func TestPlanIsCorrectedFromAnInstantOn(t *testing.T) {
	w := newTwin(t)
	w.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"two"}}`)})
	at := func(seconds ...types.Millis) (all []command.Occurrence) {
		for _, n := range seconds {
			all = append(all, command.Occurrence{At: w.now + 1000*n})
		}
		return all
	}
	paris := func(release uint32) []command.ZoneRules {
		return []command.ZoneRules{{Name: "Europe/Paris", Release: release, Data: []byte{byte(release)}}}
	}
	w.must(&command.PlanSchedule{Name: "s", Revision: 1, Times: at(10, 20, 30, 40), Zones: paris(7)})
	after := w.now + 20_000
	want := at(10, 20, 31, 41)
	w.must(&command.PlanSchedule{Name: "s", Revision: 2, After: after, Times: at(31, 41), Last: true, Zones: paris(6)})
	if x, _ := view.Snapshot(w.a).Schedule("s"); !slices.Equal(x.Next, want) {
		t.Errorf("got %v, want %v", x.Next, want)
	}
	if z, _ := view.Snapshot(w.a).Zone("Europe/Paris"); z.Release != 7 || z.Data[0] != 7 {
		t.Errorf("got release %d, want 7", z.Release)
	}
	for u := range view.Snapshot(w.a).Planned(after) {
		if !u.Over || u.Room != command.MaxPlanned-2 || !slices.Equal(u.Next, want[2:]) {
			t.Errorf("got %+v", u)
		}
	}
	for what, c := range map[string]*command.PlanSchedule{
		"an instant that has passed": {Name: "s", Revision: 3, After: w.now - 1, Times: at(50)},
		"a plan of before":           {Name: "s", Revision: 2, After: after, Times: at(50)},
	} {
		if r := w.do(c); r.Rejection == nil || r.Rejection.Code != command.Conflict {
			t.Errorf("%s: got %v, want a conflict", what, r.Rejection)
		}
	}
}

// What comes while all schedules are held is treated as what comes in an outage.
func TestTimesThatCameWhileSchedulesWereHeld(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	put := func(name, policy string) {
		w.must(&command.PutSchedule{Source: fmt.Appendf(nil, `{"name":%q,"cronExpression":"@daily","catchupPolicy":%q,"startWorkflowRequest":{"name":"two"}}`, name, policy)})
		w.must(&command.PlanSchedule{Name: name, Revision: 1, Times: []command.Occurrence{{At: w.now + 1000}, {At: w.now + 2000}, {At: w.now + 3000}, {At: w.now + 9000}}})
	}
	ran := func() (all string) {
		for x := range view.Snapshot(w.a).Schedules("") {
			all += fmt.Sprintf("%s %d ", x.Name, len(x.Runs))
		}
		return strings.TrimSpace(all)
	}
	put("all", "ALL")
	put("latest", "LATEST")
	w.must(&command.HoldSchedules{Hold: true})
	put("meanwhile", "ONCE")
	w.tick(3500)
	w.must(&command.RunSchedule{Name: "meanwhile"})
	if got := ran(); got != "all 0 latest 0 meanwhile 1" || !view.Snapshot(w.a).SchedulesHeld() {
		t.Errorf("held: got %s, want the one that was run by hand", got)
	}
	w.must(&command.HoldSchedules{Hold: true, Full: true}) // for want of room, besides
	w.must(&command.HoldSchedules{})
	w.tick(1)
	if got := ran(); got != "all 0 latest 0 meanwhile 1" {
		t.Errorf("without room: got %s, want nothing more", got)
	}
	w.must(&command.HoldSchedules{Full: true})
	for w.tick(0).More {
	}
	w.tick(1)
	if got := ran(); got != "all 3 latest 1 meanwhile 2" {
		t.Errorf("let go: got %s, want all, the latest and one of the times that came", got)
	}
	w.tick(6000)
	if got := ran(); got != "all 4 latest 2 meanwhile 3" {
		t.Errorf("afterwards: got %s, want one more each", got)
	}
}

func TestFaultInAScheduleFailsItsRunOnly(t *testing.T) {
	w := newPoisoned(t)
	w.define(twoSteps)
	w.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"two"}}`)})
	w.must(&command.PlanSchedule{Name: "s", Revision: 1, Times: []command.Occurrence{{At: w.now + 1000}, {At: w.now + 2000}}})
	set := func(first int32) {
		for _, s := range []*state.State{w.a, w.b} {
			d, _ := build.LookupDefinition(s, "two", 0)
			p, _ := s.Plans.Get(d.Plan)
			p.Compiled.First = first
		}
	}
	set(9999)
	w.tick(1000)
	set(0)
	w.tick(1000)
	x, _ := view.Snapshot(w.a).Schedule("s")
	if len(x.Runs) != 2 || x.Runs[1].State != state.RunFailed || x.Runs[1].Reason == "" || x.Runs[0].State != state.RunExecuted {
		t.Errorf("got %+v", x.Runs)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Error(err)
	}
}

func TestSchedulesCountWhatTheirPoliciesPassOver(t *testing.T) {
	for policy, want := range map[string]command.Missed{
		`"ALL"`: {}, `"LATEST"`: {Count: 2, Last: 2_000_002}, `"ONCE"`: {Count: 2, Last: 2_000_003}, `"ALL","overlapPolicy":"SKIP"`: {Count: 2, Last: 2_000_003},
		`"ALL","overlapPolicy":"BUFFER_ONE"`: {Count: 1, Last: 2_000_003},
	} {
		w := newTwin(t)
		w.define(twoSteps)
		w.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"two"},"catchupPolicy":` + policy + `}`)})
		w.must(&command.PlanSchedule{Name: "s", Revision: 1, Times: []command.Occurrence{{At: 2_000_001}, {At: 2_000_002}, {At: 2_000_003}}})
		w.tick(2_000_000)
		if x, _ := view.Snapshot(w.a).Schedule("s"); x.Missed != want {
			t.Errorf("%s: got %v, want %v", policy, x.Missed, want)
		}
	}
}
