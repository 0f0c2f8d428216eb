package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/model"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func kinds(list []explain.Reason) (out []string) {
	for _, r := range list {
		out = append(out, r.Kind)
	}
	return out
}

func (w *twin) explain(id types.ExecID) explain.Explanation {
	w.t.Helper()
	e, ok := view.Snapshot(w.a).ExplainExecution(id)
	if !ok {
		w.t.Fatalf("execution %s is not known", id)
	}
	return e
}

func TestFaultsAreExplained(t *testing.T) {
	w := newPoisoned(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	heal := w.poison(types.TaskID{Exec: id, Serial: 1})
	w.alter(func(s *state.State) { dispatch.Quarantine(s, id) })
	heal()
	if got := kinds(w.explain(id).Reasons); !slices.Equal(got, []string{explain.WhyFault, explain.WhyNoWorker}) {
		t.Errorf("paused by a fault: got %q", got)
	}
	w.must(&command.ResumeExecution{Exec: id})
	// What the machine never does: a record that nothing will move, and none at all.
	w.alter(func(s *state.State) {
		k, _ := s.Tasks.Get(types.TaskID{Exec: id, Serial: 1})
		k = s.Tasks.Mut(k)
		dispatch.LeavePlace(s, k)
		k.Place = state.PlaceWaiting
	})
	if got := kinds(view.Snapshot(w.a).Explain(types.TaskID{Exec: id, Serial: 1})); !slices.Equal(got, []string{explain.WhyFault}) {
		t.Errorf("a task that nothing moves: got %q", got)
	}
	w.alter(func(s *state.State) {
		k, _ := s.Tasks.Get(types.TaskID{Exec: id, Serial: 1})
		k = s.Tasks.Mut(k)
		k.Place, k.Status = state.PlaceNone, types.TaskStatusCompleted
		e, _ := s.Executions.Get(id)
		e = s.Executions.Mut(e)
		e.Open, e.OpenAll = 0, 0
	})
	if got := kinds(w.explain(id).Reasons); !slices.Equal(got, []string{explain.WhyFault}) {
		t.Errorf("an execution without an open task: got %q", got)
	}
}

func TestSweepBehindAVerbIsExplained(t *testing.T) {
	c := newChaos(t, 1, &coverage{})
	c.restoreEvery = 1 << 40
	c.define(wide(state.MaxSteps/2, wideTask))
	c.taskType(`{"name":"a","retryCount":0}`)
	id := c.start("wide", `{}`)
	c.settle()
	c.must(&command.TerminateExecution{Exec: id})
	c.settle()
	c.apply(&command.Entry{Commands: []*command.Command{{Body: &command.RetryExecution{Exec: id}}}})
	got := c.explain(id).Reasons
	if len(got) == 0 || got[0].Kind != explain.WhySweep {
		t.Fatalf("on the heels of a verb: got %q, want %s first", kinds(got), explain.WhySweep)
	}
	p := prober{chaos: c, v: view.Snapshot(c.a)}
	p.checkAgenda(got[0])
	c.settle()
	if got := kinds(c.explain(id).Reasons); slices.Contains(got, explain.WhySweep) {
		t.Errorf("behind the sweep: got %q", got)
	}
}

func TestExplanationsAreBounded(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"wide","version":1,"schemaVersion":2,"tasks":[
 {"name":"d","taskReferenceName":"d","type":"FORK_JOIN_DYNAMIC","dynamicForkTasksParam":"t","dynamicForkTasksInputParamName":"i",
  "inputParameters":{"t":"${workflow.input.t}","i":{}}},{"name":"j","taskReferenceName":"j","type":"JOIN"}]}`)
	var members []string
	for i := range 1500 {
		members = append(members, fmt.Sprintf(`{"name":"a","taskReferenceName":"%s%d","type":"SIMPLE"}`, strings.Repeat("m", 200), i))
	}
	id := w.start("wide", `{"t":[`+strings.Join(members, ",")+`]}`)
	w.tick(0)
	got := w.explain(id)
	if !got.More || len(got.Reasons) != explain.MaxReasons {
		t.Errorf("1,500 open tasks: got %d reasons, more %v", len(got.Reasons), got.More)
	}
	j, _ := view.Snapshot(w.a).NewestTask(id, "j")
	list := view.Snapshot(w.a).Explain(j)
	if len(list) != 1 || list[0].Count != 1500 || len(list[0].Names) != explain.MaxNamed || len(list[0].Text) > command.MaxReason {
		t.Errorf("a join of 1,500: got %+v", list)
	}
	// A line of executions, each the child of the one before.
	w.define(`{"name":"end","version":1,"schemaVersion":2,"tasks":[{"name":"h","taskReferenceName":"h","type":"HUMAN"}]}`)
	last := "end"
	for i := range explain.MaxDepth + 3 {
		name := fmt.Sprintf("n%d", i)
		w.define(fmt.Sprintf(`{"name":%q,"version":1,"schemaVersion":2,"tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":%q}}]}`, name, last))
		last = name
	}
	deep := w.explain(w.start(last, `{}`)).Reasons
	if len(deep) != explain.MaxDepth+1 || deep[explain.MaxDepth].Depth != explain.MaxDepth || deep[explain.MaxDepth].Kind != explain.WhyChild {
		t.Errorf("a line of %d executions: got %q", explain.MaxDepth+4, kinds(deep))
	}
	for _, id := range []types.TaskID{{}, {Exec: id, Serial: 9999}} {
		if r := view.Snapshot(w.a).Explain(id); r != nil {
			t.Errorf("unknown task: got %v", r)
		}
	}
	if _, ok := view.Snapshot(w.a).ExplainExecution(types.ExecID{}); ok {
		t.Error("an unknown execution is explained")
	}
}

// TestWhatNeverComesDoesNot runs random definitions to their ends, with joins that name
// steps of cases too: no step is made of which it was said that nothing leads to it.
func TestWhatNeverComesDoesNot(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 200)
	said := 0
	for i := range runs {
		said += neverRun(t, first+i)
		if t.Failed() {
			t.Fatalf("PAWL_SEED=%d PAWL_RUNS=1", first+i)
		}
	}
	t.Logf("%d runs: said of %d steps", runs, said)
	if runs >= 200 && said == 0 {
		t.Error("it was never said")
	}
}

// neverRun runs one definition; neither verbs nor failures change its flow.
func neverRun(t *testing.T, seed uint64) (said int) {
	c := newChaos(t, seed, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
	o := model.Options{Name: "d", Depth: 3, Width: 4, Steps: 24, Scripts: true, Kinds: []string{"FORK_JOIN_DYNAMIC", "EXCLUSIVE_JOIN", "nested"}}
	if c.do(&command.PutDefinition{Source: looseJoins(c.r, model.Random(c.r, o))}).Rejection != nil {
		return 0
	}
	id := c.start("d", `{"n":2,"s":"a","list":[1,2]}`)
	type step struct {
		ref             string
		loop, iteration uint32
	}
	never := map[step]explain.Reason{}
	for range 200 {
		e, ok := view.Snapshot(c.a).ExplainExecution(id)
		if !ok || e.Status.Terminal() {
			break
		}
		for _, r := range e.Reasons {
			if k, _ := c.a.Tasks.Get(r.Task); r.Kind == explain.WhyNever {
				for _, ref := range r.Names {
					never[step{ref, k.Loop, k.Iteration}] = r
				}
			}
		}
		for k := range c.a.Tasks.All() {
			x, _ := c.a.Tasks.Get(k)
			if r, ok := never[step{x.Ref, x.Loop, x.Iteration}]; ok {
				t.Fatalf("%s was made, and before: %+v\n%q", x.Ref, r, c.table(id))
			}
		}
		if c.finishOne(id) {
			continue
		}
		if e := c.explain(id); !slices.Contains(kinds(e.Reasons), explain.WhyStuck) && !e.Status.Terminal() {
			t.Fatalf("nothing can be done, and it is not stuck: %+v\n%q", e, c.table(id))
		}
		break
	}
	return len(never)
}

// finishOne ends one of the tasks of an execution that may be ended, if there is one.
func (c *chaos) finishOne(id types.ExecID) bool {
	c.tick(60_000)
	var open []types.TaskID
	for t := range view.Snapshot(c.a).Tasks(id, 1) {
		if !t.Status.Terminal() {
			open = append(open, t.ID)
		}
	}
	c.r.Shuffle(len(open), func(i, j int) { open[i], open[j] = open[j], open[i] })
	for _, t := range open {
		x, _ := c.a.Tasks.Get(t)
		if x.Job != state.JobNone {
			l := c.mustPoll(x.Job.Queue())
			c.must(&command.FinishJob{Task: l.Task, Lease: l.Lease, Result: []byte(`"a"`)})
			return true
		}
		if r := c.do(&command.UpdateTask{Task: t, Status: types.TaskStatusCompleted, Output: []byte(`{"x":1,"s":"a"}`)}); r.Rejection == nil {
			return true
		}
	}
	return false
}

var (
	aRef    = regexp.MustCompile(`"taskReferenceName":"([^"]+)"`)
	aJoinOn = regexp.MustCompile(`"joinOn":\["`)
)

// looseJoins lets joins wait for steps that are not the last of their branches.
func looseJoins(r *rand.Rand, source []byte) []byte {
	refs := aRef.FindAllSubmatch(source, -1)
	return aJoinOn.ReplaceAllFunc(source, func(on []byte) []byte {
		return fmt.Appendf(nil, `%s%s","`, on, refs[r.IntN(len(refs))][1])
	})
}
