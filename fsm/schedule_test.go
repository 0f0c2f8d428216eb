package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// scheduleBody reads lines of stories that are about schedules. Times are seconds of
// cluster time, with the number of their expression after a /.
func scheduleBody(a args) Body {
	switch a.words[0] {
	case "schedule-put":
		return &PutSchedule{Source: []byte(a.word(1))}
	case "schedule-delete":
		return &DeleteSchedule{Name: a.word(1)}
	case "schedule-pause":
		return &PauseSchedule{Name: a.word(1), Reason: a.named["reason"]}
	case "schedule-resume":
		return &ResumeSchedule{Name: a.word(1)}
	case "schedule-run":
		return &RunSchedule{Name: a.word(1)}
	case "plan":
		c := &PlanSchedule{Name: a.word(1), Revision: uint64(a.num("revision")), Last: a.named["last"] != ""}
		if x, ok := a.story.a.schedules.Get(c.Name); ok && c.Revision == 0 {
			c.Revision = x.revision
		}
		for _, word := range a.words[2:] {
			at, cron, _ := strings.Cut(word, "/")
			seconds, _ := strconv.Atoi(at)
			n, _ := strconv.Atoi(cron)
			c.Times = append(c.Times, Occurrence{At: Millis(1000 * seconds), Cron: uint32(n)})
		}
		return c
	}
	return nil
}

// schedule prints a schedule and its last runs.
func (s *story) schedule(v View, name string) {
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
func (c *chaos) schedule() Body {
	name := []string{"early", "late"}[c.r.IntN(2)]
	switch c.r.IntN(11) {
	case 10:
		return &HoldSchedules{Hold: c.r.IntN(3) == 0, Full: c.r.IntN(3) == 0}
	case 0:
		return &DeleteSchedule{Name: name}
	case 1:
		return &PauseSchedule{Name: name, Reason: "chaos"}
	case 2, 3:
		return &ResumeSchedule{Name: name}
	case 4:
		return &RunSchedule{Name: name}
	case 5, 6, 7:
		for u := range c.a.View().Unplanned() {
			return c.plan(u)
		}
		for u := range c.a.View().Planned(c.a.now + 5000) {
			return c.correct(u, c.a.now+5000)
		}
	}
	return c.putSchedule(name)
}

func (c *chaos) putSchedule(name string) Body {
	return &PutSchedule{Source: fmt.Appendf(nil, `{"name":%q,"cronExpression":"@daily","startWorkflowRequest":{"name":%q,"input":{"n":1}},
 "paused":%v,"catchupPolicy":%q,"overlapPolicy":%q,"jitterSeconds":%d}`, name, append(c.names, "nothing")[c.r.IntN(len(c.names)+1)], c.r.IntN(8) == 0,
		[]string{"ALL", "LATEST", "ONCE"}[c.r.IntN(3)], []string{"ALLOW", "SKIP", "BUFFER_ONE", "CANCEL_PREVIOUS"}[c.r.IntN(4)], 3*c.r.IntN(2))}
}

// plan answers a schedule that asks for times with random ones.
func (c *chaos) plan(u Unplanned) *PlanSchedule {
	p := &PlanSchedule{Name: u.Schedule.Name, Revision: u.Revision, Last: c.r.IntN(20) == 0}
	for at := u.After; len(p.Times) < 1+c.r.IntN(u.Room); {
		at += 1 + Millis(c.r.IntN(9000))
		p.Times = append(p.Times, Occurrence{At: at, Cron: uint32(c.r.IntN(2))})
	}
	return p
}

// correct tells a schedule other times than before, by other rules.
func (c *chaos) correct(u Planned, after Millis) *PlanSchedule {
	p := c.plan(Unplanned{Schedule: u.Schedule, Revision: u.Revision, After: after, Room: u.Room})
	p.After = after
	p.Zones = []ZoneRules{{Name: "Europe/Paris", Release: uint32(1 + c.r.IntN(5)), Data: []byte("TZif")}}
	return p
}

// TestEachTimeRunsOnce plans a schedule whenever it asks and lets time pass in leaps,
// with answers that come late, twice or after a change: every time that was planned and
// has come has run exactly once, whatever it ran into.
func TestEachTimeRunsOnce(t *testing.T) {
	seed.SkipIfShort(t)
	c := newChaos(t, seed.Of(t), &coverage{done: map[string]int{}, refused: map[Code]int{}})
	c.define(twoSteps)
	put := func(text string) {
		c.must(&PutSchedule{Source: fmt.Appendf(nil, `{"name":"s","description":%q,"cronExpression":"@daily","runCatchupScheduleInstances":true,"startWorkflowRequest":{"name":"two"}}`, text)})
	}
	put("")
	var planned, ran []Millis
	var old []*PlanSchedule
	seen := map[TaskID]bool{}
	for i := range 2000 {
		e := &Entry{Work: [...]uint32{0, 1, 256, MaxWork}[c.r.IntN(4)]}
		for u := range c.a.View().Unplanned() {
			if c.r.IntN(3) > 0 {
				old = append(old, c.plan(u))
				old[len(old)-1].Last = false
				e.Commands = append(e.Commands, &Command{Body: old[len(old)-1]})
			}
		}
		if len(old) > 0 && c.r.IntN(4) == 0 {
			e.Commands = append(e.Commands, &Command{Body: old[c.r.IntN(len(old))]})
		}
		if after := c.a.now + Millis(c.r.IntN(20_000)); c.r.IntN(4) == 0 {
			for u := range c.a.View().Planned(after) {
				old = append(old, c.correct(u, after))
				old[len(old)-1].Last = false
				e.Commands = append(e.Commands, &Command{Body: old[len(old)-1]})
			}
		}
		if c.r.IntN(40) == 0 { // forgets what has not come
			put(strconv.Itoa(i))
			planned = slices.DeleteFunc(planned, func(at Millis) bool { return at > c.a.now })
		}
		c.now += Millis(c.r.IntN(9000))
		for j, r := range c.apply(e).Results {
			if r.Rejection == nil {
				p := e.Commands[j].Body.(*PlanSchedule)
				planned = slices.DeleteFunc(planned, func(at Millis) bool { return p.After > 0 && at > p.After })
				for _, o := range p.Times {
					planned = append(planned, o.At)
				}
			}
		}
		x, _ := c.a.View().Schedule("s")
		for _, r := range slices.Backward(x.Runs) {
			if !seen[r.ID] {
				seen[r.ID], ran = true, append(ran, r.At)
			}
		}
	}
	for c.tick(0).More {
	}
	x, _ := c.a.View().Schedule("s")
	for _, r := range slices.Backward(x.Runs) {
		if !seen[r.ID] {
			ran = append(ran, r.At)
		}
	}
	planned = slices.DeleteFunc(planned, func(at Millis) bool { return at > c.a.now })
	if !slices.Equal(planned, ran) || len(ran) < 500 {
		t.Errorf("%d times came and %d ran:\n%v\n%v", len(planned), len(ran), planned, ran)
	}
}

// What is soon to come stays when a plan is corrected, and the newest rules of a zone are kept.
func TestPlanIsCorrectedFromAnInstantOn(t *testing.T) {
	w := newTwin(t)
	w.must(&PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"two"}}`)})
	at := func(seconds ...Millis) (all []Occurrence) {
		for _, n := range seconds {
			all = append(all, Occurrence{At: w.now + 1000*n})
		}
		return all
	}
	paris := func(release uint32) []ZoneRules {
		return []ZoneRules{{Name: "Europe/Paris", Release: release, Data: []byte{byte(release)}}}
	}
	w.must(&PlanSchedule{Name: "s", Revision: 1, Times: at(10, 20, 30, 40), Zones: paris(7)})
	after := w.now + 20_000
	want := at(10, 20, 31, 41)
	w.must(&PlanSchedule{Name: "s", Revision: 2, After: after, Times: at(31, 41), Last: true, Zones: paris(6)})
	if x, _ := w.a.View().Schedule("s"); !slices.Equal(x.Next, want) {
		t.Errorf("got %v, want %v", x.Next, want)
	}
	if z, _ := w.a.View().Zone("Europe/Paris"); z.Release != 7 || z.Data[0] != 7 {
		t.Errorf("got release %d, want 7", z.Release)
	}
	for u := range w.a.View().Planned(after) {
		if !u.Over || u.Room != MaxPlanned-2 || !slices.Equal(u.Next, want[2:]) {
			t.Errorf("got %+v", u)
		}
	}
	for what, c := range map[string]*PlanSchedule{
		"an instant that has passed": {Name: "s", Revision: 3, After: w.now - 1, Times: at(50)},
		"a plan of before":           {Name: "s", Revision: 2, After: after, Times: at(50)},
	} {
		if r := w.do(c); r.Rejection == nil || r.Rejection.Code != Conflict {
			t.Errorf("%s: got %v, want a conflict", what, r.Rejection)
		}
	}
}

// What comes while all schedules are held is treated as what comes in an outage.
func TestTimesThatCameWhileSchedulesWereHeld(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	put := func(name, policy string) {
		w.must(&PutSchedule{Source: fmt.Appendf(nil, `{"name":%q,"cronExpression":"@daily","catchupPolicy":%q,"startWorkflowRequest":{"name":"two"}}`, name, policy)})
		w.must(&PlanSchedule{Name: name, Revision: 1, Times: []Occurrence{{At: w.now + 1000}, {At: w.now + 2000}, {At: w.now + 3000}, {At: w.now + 9000}}})
	}
	ran := func() (all string) {
		for x := range w.a.View().Schedules("") {
			all += fmt.Sprintf("%s %d ", x.Name, len(x.Runs))
		}
		return strings.TrimSpace(all)
	}
	put("all", "ALL")
	put("latest", "LATEST")
	w.must(&HoldSchedules{Hold: true})
	put("meanwhile", "ONCE")
	w.tick(3500)
	w.must(&RunSchedule{Name: "meanwhile"})
	if got := ran(); got != "all 0 latest 0 meanwhile 1" || !w.a.View().SchedulesHeld() {
		t.Errorf("held: got %s, want the one that was run by hand", got)
	}
	w.must(&HoldSchedules{Hold: true, Full: true}) // for want of room, besides
	w.must(&HoldSchedules{})
	w.tick(1)
	if got := ran(); got != "all 0 latest 0 meanwhile 1" {
		t.Errorf("without room: got %s, want nothing more", got)
	}
	w.must(&HoldSchedules{Full: true})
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
	w.must(&PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"two"}}`)})
	w.must(&PlanSchedule{Name: "s", Revision: 1, Times: []Occurrence{{At: w.now + 1000}, {At: w.now + 2000}}})
	set := func(first int32) {
		for _, s := range []*State{w.a, w.b} {
			d, _ := s.lookup("two", 0)
			p, _ := s.plans.Get(d.plan)
			p.compiled.First = first
		}
	}
	set(9999)
	w.tick(1000)
	set(0)
	w.tick(1000)
	x, _ := w.a.View().Schedule("s")
	if len(x.Runs) != 2 || x.Runs[1].State != RunFailed || x.Runs[1].Reason == "" || x.Runs[0].State != RunExecuted {
		t.Errorf("got %+v", x.Runs)
	}
	if err := w.a.Verify(Full); err != nil {
		t.Error(err)
	}
}

func TestSchedulesCountWhatTheirPoliciesPassOver(t *testing.T) {
	for policy, want := range map[string]Missed{
		`"ALL"`: {}, `"LATEST"`: {2, 2_000_002}, `"ONCE"`: {2, 2_000_003}, `"ALL","overlapPolicy":"SKIP"`: {2, 2_000_003},
		`"ALL","overlapPolicy":"BUFFER_ONE"`: {1, 2_000_003},
	} {
		w := newTwin(t)
		w.define(twoSteps)
		w.must(&PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"two"},"catchupPolicy":` + policy + `}`)})
		w.must(&PlanSchedule{Name: "s", Revision: 1, Times: []Occurrence{{At: 2_000_001}, {At: 2_000_002}, {At: 2_000_003}}})
		w.tick(2_000_000)
		if x, _ := w.a.View().Schedule("s"); x.Missed != want {
			t.Errorf("%s: got %v, want %v", policy, x.Missed, want)
		}
	}
}
