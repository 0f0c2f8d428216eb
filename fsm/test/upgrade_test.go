package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// sprout is a step of a definition that grows from version to version.
type sprout struct {
	ref   string
	kind  string // SIMPLE, FORK_JOIN, SWITCH or DO_WHILE
	lists [][]*sprout
	in    *sprout
}

// garden makes versions of one definition at random.
type garden struct {
	*rand.Rand
	n    int
	root []*sprout
}

func (g *garden) grow(in *sprout, depth int) *sprout {
	g.n++
	s := &sprout{ref: fmt.Sprintf("s%d", g.n), kind: "SIMPLE", in: in}
	if depth > 0 && g.IntN(3) == 0 {
		s.kind = []string{"FORK_JOIN", "SWITCH", "DO_WHILE"}[g.IntN(3)]
		lists := 1
		if s.kind != "DO_WHILE" {
			lists = 2
		}
		for range lists {
			s.lists = append(s.lists, g.list(s, depth-1))
		}
	}
	return s
}

func (g *garden) list(in *sprout, depth int) []*sprout {
	var out []*sprout
	for range 1 + g.IntN(3) {
		out = append(out, g.grow(in, depth))
	}
	return out
}

// insert puts new steps into some lists, and gives some forks a further branch.
func (g *garden) insert(in *sprout, list []*sprout) []*sprout {
	for _, s := range list {
		for i := range s.lists {
			s.lists[i] = g.insert(s, s.lists[i])
		}
		if s.kind == "FORK_JOIN" && g.IntN(4) == 0 {
			s.lists = append(s.lists, g.list(s, 1))
		}
	}
	if g.IntN(2) == 0 {
		list = slices.Insert(list, g.IntN(len(list)+1), g.grow(in, 1))
	}
	return list
}

// without writes a list, leaving out those tasks that are named.
func (g *garden) without(list []*sprout, out map[string]bool) string {
	var steps []string
	for _, s := range list {
		if out[s.ref] {
			continue
		}
		head := fmt.Sprintf(`{"name":"a","taskReferenceName":%q,"type":%q`, s.ref, s.kind)
		switch s.kind {
		case "SWITCH":
			head += fmt.Sprintf(`,"evaluatorType":"value-param","expression":"c","inputParameters":{"c":"x"},"decisionCases":{"x":[%s]},"defaultCase":[%s]`,
				g.without(s.lists[0], out), g.without(s.lists[1], out))
		case "DO_WHILE":
			head += fmt.Sprintf(`,"loopCondition":"$.%s['iteration'] < 2","loopOver":[%s]`, s.ref, g.without(s.lists[0], out))
		case "FORK_JOIN":
			var branches, on []string
			for _, l := range s.lists {
				branches = append(branches, "["+g.without(l, out)+"]")
				on = append(on, `"`+lastOf(l, out)+`"`)
			}
			head += fmt.Sprintf(`,"forkTasks":[%s]},{"name":"j","taskReferenceName":"%sj","type":"JOIN","joinOn":[%s]`,
				strings.Join(branches, ","), s.ref, strings.Join(on, ","))
		}
		steps = append(steps, head+"}")
	}
	return strings.Join(steps, ",")
}

func lastOf(list []*sprout, out map[string]bool) string {
	for _, s := range slices.Backward(list) {
		switch {
		case out[s.ref]:
		case s.kind == "FORK_JOIN":
			return s.ref + "j"
		default:
			return s.ref
		}
	}
	panic("a list without steps")
}

// prune chooses tasks to leave out; each list keeps its first.
func (g *garden) prune(list []*sprout, out map[string]bool) {
	for i, s := range list {
		for _, l := range s.lists {
			g.prune(l, out)
		}
		if i > 0 && s.kind == "SIMPLE" && g.IntN(5) == 0 {
			out[s.ref] = true
		}
	}
}

// reached calls f with each step that an execution comes to.
func reached(list []*sprout, out map[string]bool, f func(*sprout)) {
	for _, s := range list {
		if out[s.ref] {
			continue
		}
		f(s)
		lists := s.lists
		if s.kind == "SWITCH" {
			lists = lists[:1]
		}
		for _, l := range lists {
			reached(l, out, f)
		}
	}
}

// TestUpgradedExecutionsComeToEverythingThatIsNew lets random executions go over to random
// further versions at any moment. Versions that only add steps are always taken, others
// are refused only for a step that is under way. Each execution completes, and every step
// that its last version would come to has a record, unless what it is in was left before.
func TestUpgradedExecutionsComeToEverythingThatIsNew(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 150)
	met := map[string]int{}
	for i := range runs {
		if !t.Run(command.Itoa(int64(i)), func(t *testing.T) { growOne(t, first+i, met) }) {
			t.Fatalf("PAWL_SEED=%d PAWL_RUNS=1", first+i)
		}
	}
	t.Logf("%d runs: %v", runs, met)
	for _, what := range []string{"taken", "refused", "paused", "skipped"} {
		if met[what] == 0 && runs > 20 {
			t.Errorf("never %s: %v", what, met)
		}
	}
}

func growOne(t *testing.T, seed uint64, met map[string]int) {
	g := &garden{Rand: rand.New(rand.NewPCG(seed, 3))}
	w := newTwin(t)
	w.taskType(`{"name":"a"}`)
	version := 0
	define := func(out map[string]bool) {
		version++
		w.define(fmt.Sprintf(`{"name":"w","version":%d,"schemaVersion":2,"tasks":[%s]}`, version, g.without(g.root, out)))
	}
	g.root = g.list(nil, 3)
	out := map[string]bool{}
	define(out)
	id := w.start("w", `{}`)
	left := map[string]bool{} // loops that were over before the last version came
	for range 1 + g.IntN(3) {
		g.advance(w, id, g.IntN(6))
		if w.execution(id).Status.Terminal() {
			break
		}
		paused := g.IntN(3) == 0
		if paused {
			w.must(&command.PauseExecution{Exec: id})
			g.advance(w, id, g.IntN(2))
			met["paused"]++
		}
		g.root = g.insert(nil, g.root)
		pruned := map[string]bool{}
		g.prune(g.root, pruned)
		for ref := range out {
			pruned[ref] = true // what is gone stays away
		}
		define(pruned)
		if r := w.do(&command.UpgradeExecution{Exec: id}); r.Rejection != nil {
			met["refused"]++
			wantUnderWay(t, w, id, r.Rejection)
			define(out)
			w.must(&command.UpgradeExecution{Exec: id})
		} else {
			out = pruned
		}
		w.tick(0)
		met["taken"]++
		noGaps(t, w, id, g.root, out)
		for task := range view.Snapshot(w.a).Tasks(id, 0) {
			if task.Type == "DO_WHILE" && task.Status.Terminal() {
				left[plainRef(task)] = true
			}
		}
		if paused {
			w.must(&command.ResumeExecution{Exec: id})
			w.tick(0)
		}
	}
	g.advance(w, id, 1000)
	if e := w.execution(id); e.Status != types.Completed {
		t.Fatalf("%s: %s\n%s", e.Status, strings.Join(w.table(id), "\n"), g.without(g.root, out))
	}
	status := map[string]types.TaskStatus{}
	for task := range view.Snapshot(w.a).Tasks(id, 0) {
		status[plainRef(task)] = task.Status
	}
	reached(g.root, out, func(s *sprout) {
		if _, ran := status[s.ref]; ran {
			if status[s.ref] == types.TaskStatusSkipped {
				met["skipped"]++
			}
			return
		}
		for in := s.in; in != nil; in = in.in {
			if status[in.ref] == types.TaskStatusSkipped || left[in.ref] {
				return
			}
		}
		t.Errorf("%s was not reached\n%s\n%s", s.ref, strings.Join(w.table(id), "\n"), g.without(g.root, out))
	})
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Error(err)
	}
}

// noGaps checks that in each list all steps have a record that come before one which has.
func noGaps(t *testing.T, w *twin, id types.ExecID, list []*sprout, out map[string]bool) {
	t.Helper()
	gap := ""
	for _, s := range list {
		if out[s.ref] {
			continue
		}
		if _, ran := w.a.LatestOf(execAt(w, id), s.ref); !ran {
			gap = s.ref
		} else if gap != "" {
			t.Fatalf("%s has a record, and %s before it has none\n%s\n%s", s.ref, gap, strings.Join(w.table(id), "\n"),
				w.a.PlanOf(execAt(w, id)).Source)
		}
		if s.kind == "DO_WHILE" {
			continue // a later iteration comes to what is missing
		}
		for _, l := range s.lists {
			noGaps(t, w, id, l, out)
		}
	}
}

// wantUnderWay checks that each problem names a step that is under way.
func wantUnderWay(t *testing.T, w *twin, id types.ExecID, rej *command.Rejection) {
	t.Helper()
	if rej.Code != command.NotMigratable {
		t.Fatalf("got %v", rej)
	}
	for _, p := range rej.Problems {
		x, ok := w.a.LatestOf(execAt(w, id), p.Path)
		if !ok || !x.Open() && x.PassedOn {
			t.Errorf("%s: %s, and it is not under way", p.Path, p.Message)
		}
	}
}

// advance completes up to n tasks at random.
func (g *garden) advance(w *twin, id types.ExecID, n int) {
	for range n {
		var open []types.TaskID
		for task := range view.Snapshot(w.a).Tasks(id, 0) {
			if task.Type == "a" && !task.Status.Terminal() {
				open = append(open, task.ID)
			}
		}
		if len(open) == 0 {
			return
		}
		w.must(&command.UpdateTask{Task: open[g.IntN(len(open))], Status: types.TaskStatusCompleted})
		w.tick(0)
	}
}

// plainRef is a task's reference name without its iterations.
func plainRef(t render.TaskInfo) string {
	ref, _, _ := strings.Cut(t.Ref, "__")
	return ref
}

func execAt(w *twin, id types.ExecID) *state.Execution {
	e, _ := w.a.Executions.Get(id)
	return e
}
