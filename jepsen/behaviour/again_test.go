package behaviour

import (
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// play completes every task that a worker has to do, in an execution and below it, until
// nothing is left, and counts by reference name what was done.
func (r *run) play(done map[string]int) {
	r.w.t.Helper()
	for moved := true; moved; {
		moved = false
		for _, t := range r.records() {
			if !t.Child.IsZero() {
				before := len(r.w.everything())
				(&run{r.w, t.Child}).play(done)
				moved = moved || len(r.w.everything()) != before
			}
			if now, ok := r.w.at().Task(t.ID); ok && now.Kind == "SIMPLE" && !now.Status.Terminal() {
				done[t.Ref]++
				r.updateTask(t.ID, fsm.TaskStatusCompleted, nil)
				moved = true
			}
		}
	}
}

// A rerun from a task runs that task again, and the steps that follow it in the definition. Completed work
// in parallel branches is kept, regardless of their progress.
//
// Different: Conductor deletes all tasks that were scheduled later, except in a rerun from a SUB_WORKFLOW,
// so completed work in other branches runs twice.
func TestRerunTakesBackOnlyWhatFollows(t *testing.T) {
	dynamic := forkOf("fork", l{child("stock", "sub"), simple("pay"), simple("mail")}, m{})
	nested := list(fork("inner", list(simple("a1"), simple("a2")), list(simple("b1"), simple("b2"))), join("inner_join", "a2", "b2"), simple("after_inner"))
	for name, c := range map[string]struct {
		tasks []m
		from  string
		again []string // what is done a second time
	}{
		"in a branch": {list(fork("f", list(simple("a1"), simple("a2")), list(simple("b1"), simple("b2"))), join("j", "a2", "b2"), simple("last")),
			"a1", []string{"a1", "a2", "last"}},
		"in a branch that nothing waits for": {list(fork("f", list(simple("a1"), simple("a2")), list(simple("b1"))), join("j", "b1"), simple("last")),
			"a1", []string{"a1", "a2"}},
		"in a fork in a fork": {list(fork("f", nested, list(simple("c1"), simple("c2"))), join("j", "after_inner", "c2"), simple("last")),
			"a1", []string{"a1", "a2", "after_inner", "last"}},
		"beside a fork in a fork": {list(fork("f", nested, list(simple("c1"), simple("c2"))), join("j", "after_inner", "c2"), simple("last")),
			"c1", []string{"c1", "c2", "last"}},
		"from an inner fork": {list(fork("f", nested, list(simple("c1"))), join("j", "after_inner", "c1"), simple("last")),
			"inner", []string{"a1", "a2", "b1", "b2", "after_inner", "last"}},
		"a sub-workflow in a dynamic fork": {list(dynamic, join("join"), simple("last")),
			"stock", []string{"s", "last"}},
		"another member of a dynamic fork": {list(dynamic, join("join"), simple("last")),
			"pay", []string{"pay", "last"}},
		"in a loop, with a branch beside it": {list(fork("f", list(rounds("l", 3, list(simple("x"), simple("y")))), list(simple("b1"), simple("b2"))), join("j", "l", "b2"), simple("last")),
			"y__2", []string{"y__2", "x__3", "y__3", "last"}},
		"beside a loop": {list(fork("f", list(rounds("l", 2, list(simple("x")))), list(simple("b1"), simple("b2"))), join("j", "l", "b2"), simple("last")),
			"b1", []string{"b1", "b2", "last"}},
		"in a fork in a loop": {list(rounds("l", 2, list(fork("f", list(simple("a1"), simple("a2")), list(simple("b1"), simple("b2"))), join("j", "a2", "b2"))), simple("last")),
			"a1__1", []string{"a1__1", "a2__1", "a1__2", "a2__2", "b1__2", "b2__2", "last"}},
		"in a case of a switch": {list(fork("f", list(choice("s", "x", m{"x": list(simple("a1"), simple("a2"))}), simple("a3")), list(simple("b1"), simple("b2"))), join("j", "a3", "b2"), simple("last")),
			"a1", []string{"a1", "a2", "a3", "last"}},
		"behind a join": {list(fork("f", list(simple("a1")), list(simple("b1"))), join("j", "a1", "b1"), simple("mid"), simple("last")),
			"mid", []string{"mid", "last"}},
		"from a join": {list(fork("f", list(simple("a1")), list(simple("b1"))), join("j", "a1", "b1"), simple("last")),
			"j", []string{"last"}},
		"one after another": {list(simple("a1"), simple("a2"), simple("a3")), "a2", []string{"a2", "a3"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := begin(t)
			w.define(flow("sub", simple("s")))
			r := w.startFlow(flow("f", c.tasks...), nil)
			done := map[string]int{}
			r.play(done)
			r.wantStatus(fsm.Completed)
			w.must(rerunFrom(r, r.task(c.from).ID, nil))
			r.wantStatus(fsm.Running)
			r.play(done)
			r.wantStatus(fsm.Completed)
			var twice []string
			for ref, n := range done {
				if n > 1 {
					twice = append(twice, ref)
				}
			}
			slices.Sort(twice)
			slices.Sort(c.again)
			wantList(t, twice, c.again...)
		})
	}
}

// A rerun from a task that was over when another branch failed: that branch has what failed
// done again, and nothing else.
func TestRerunAfterAFailureElsewhere(t *testing.T) {
	w := begin(t)
	w.taskTypes(0, "ship")
	w.define(flow("sub", simple("s")))
	r := w.startFlow(flow("f", forkOf("fork", l{child("stock", "sub"), simple("pay"), simple("ship")}, m{}), join("join"), simple("last")), nil)
	r.complete("pay", nil)
	r.child("stock").complete("s", nil)
	r.fail("ship", "no van")
	r.wantStatus(fsm.Failed)
	paid, stock := r.task("pay").ID, r.task("stock")
	w.must(rerunFrom(r, stock.ID, nil))
	r.wantTasks("pay COMPLETED", "stock IN_PROGRESS", "ship SCHEDULED", "join IN_PROGRESS")
	if r.task("pay").ID != paid || r.child("stock").id == stock.Child {
		t.Errorf("the payment is another task, or the stock is that of before: %v", r.lines())
	}
}

// Retry makes a new attempt of a permissive task that failed, wherever it is, with the input
// that it had. What the flow has done since is not done again; one that is optional too is
// left alone.
func TestRetryTriesPermissiveTasksAgain(t *testing.T) {
	soft := func(ref string) m { return simple(ref, permissive) }
	for name, c := range map[string]struct {
		tasks []m
		again []string
	}{
		"alone":             {list(soft("p")), []string{"p"}},
		"before another":    {list(soft("p"), simple("x")), []string{"p"}},
		"before a join":     {list(fork("f", list(soft("p")), list(simple("x"))), join("j", "p", "x"), simple("last")), []string{"p"}},
		"in a switch":       {list(choice("s", "c", m{"c": list(soft("p"))}), simple("x")), []string{"p"}},
		"in a loop":         {list(rounds("l", 3, list(soft("p"), simple("x"))), simple("last")), []string{"p__1", "p__2", "p__3"}},
		"in a forked loop":  {list(rounds("l", 2, list(fork("f", list(soft("p")), list(simple("x"))), with(join("j", "p", "x"), permissive))), simple("last")), []string{"p__1", "p__2"}},
		"beside optional":   {list(soft("p"), simple("o", m{"optional": true}), soft("q")), []string{"p", "q"}},
		"two, one optional": {list(soft("p"), simple("o", permissive, m{"optional": true})), []string{"p"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := begin(t)
			w.taskTypes(0, "p", "q", "o")
			r := w.startFlow(flow("f", c.tasks...), nil)
			failing := func(name string) bool { return name == "p" || name == "q" || name == "o" }
			done := map[string]int{}
			for moved := true; moved; {
				moved = false
				for _, x := range r.records() {
					if now, ok := w.at().Task(x.ID); ok && now.Kind == "SIMPLE" && !now.Status.Terminal() {
						moved = true
						if failing(x.Name) {
							r.updateTask(x.ID, fsm.TaskStatusFailed, nil)
						} else {
							done[x.Ref]++
							r.updateTask(x.ID, fsm.TaskStatusCompleted, nil)
						}
					}
				}
			}
			r.wantStatus(fsm.Failed)
			w.must(retry(r, false))
			r.wantStatus(fsm.Running)
			var open []string
			for _, x := range r.records() {
				if x.Kind == "SIMPLE" && !x.Status.Terminal() {
					open = append(open, x.Ref)
					if x.RetriedOf.IsZero() {
						t.Errorf("%s is no further attempt", x.Ref)
					}
				}
			}
			wantList(t, open, c.again...)
			r.play(done)
			r.wantStatus(fsm.Completed)
			for ref, n := range done {
				if n > 1 {
					t.Errorf("%s was done %d times", ref, n)
				}
			}
		})
	}
}

// A permissive task that failed in an earlier round of a loop is tried again with the input
// of that round, and later steps read what the last round gave.
func TestRetryOfAnEarlierRoundKeepsItsInput(t *testing.T) {
	w := begin(t)
	w.taskTypes(0, "pay")
	r := w.startFlow(flow("f", step("DO_WHILE", "l", m{"loopCondition": "", "items": l{"a", "b"},
		"loopOver": list(simple("pay", permissive, in(m{"for": "${l.output.item}"})))}), simple("last", in(m{"paid": "${pay.output.for}"}))), nil)
	r.fail("pay__1", "no")
	r.complete("pay__2", m{"for": "b"})
	r.failForGood("last", "not yet", nil)
	w.must(retry(r, false))
	wantJSON(t, r.task("pay__1").Input, m{"for": "a"})
	r.complete("pay__1", m{"for": "a"})
	wantJSON(t, r.task("last").Input, m{"paid": "b"})
}

// Retry of a parent goes down to a child that failed by a permissive task alone, if that is
// asked for, and tries the task again there.
func TestRetryGoesDownToPermissiveFailures(t *testing.T) {
	w := begin(t)
	w.taskTypes(0, "p", "c")
	w.define(flow("sub", simple("p", permissive), simple("x")))
	r := w.startFlow(flow("f", child("c", "sub")), nil)
	c := r.child("c")
	c.fail("p", "no")
	c.complete("x", nil)
	c.wantStatus(fsm.Failed)
	r.wantStatus(fsm.Failed)
	w.must(retry(r, true))
	if r.child("c").id != c.id {
		t.Fatal("another child was started")
	}
	c.want(fsm.Running, "p FAILED", "x COMPLETED", "p SCHEDULED")
	c.complete("p", nil)
	r.wantStatus(fsm.Completed)
}

// DYNAMIC becomes a task that nobody has registered, which waits in the queue of its name as a
// SIMPLE one does.
func TestDynamicTaskNeedsNoTaskType(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", step("DYNAMIC", "d", m{"dynamicTaskNameParam": "t"}, in(m{"t": "nobody_registered_this"}))), nil)
	r.want(fsm.Running, "d SCHEDULED")
	l := w.mustPoll("nobody_registered_this")
	w.must(&fsm.CompleteTask{Task: l.Task, Lease: l.Lease})
	r.wantStatus(fsm.Completed)
}

// A DO_WHILE over items has the item and its index in its output, under Conductor's names and
// those of Orkes, in each round and at its end.
func TestLoopOverItemsShowsItemAndIndex(t *testing.T) {
	w := begin(t)
	body := list(simple("s", in(m{"a": "${l.output.item}", "b": "${l.output.index}", "c": "${l.output.loopItem}", "d": "${l.output.loopIndex}"})))
	for name, items := range map[string]m{
		"among the inputs": in(m{"items": l{"x", m{"k": 1}}}), "as a field": {"items": l{"x", m{"k": 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			r := w.startFlow(flow("f", loop("l", "", body, items)), nil)
			wantJSON(t, r.task("s__1").Input, m{"a": "x", "b": 0, "c": "x", "d": 0})
			r.complete("s__1", nil)
			wantJSON(t, r.task("s__2").Input, m{"a": m{"k": 1}, "b": 1, "c": m{"k": 1}, "d": 1})
			r.complete("s__2", nil)
			wantAt(t, r.task("l").Output, "item", m{"k": 1})
			wantAt(t, r.task("l").Output, "index", 1)
			wantAt(t, r.task("l").Output, "iteration", 2)
		})
	}
}

// NO_DOMAIN stands for the queue without a domain in small letters too.
func TestNoDomainInAnyCase(t *testing.T) {
	w := begin(t)
	w.define(flow("f", simple("t")))
	for _, domain := range []string{"NO_DOMAIN", "no_domain", "No_Domain", "eu, no_domain"} {
		w.startWith(&fsm.StartExecution{Name: "f", Domains: []fsm.Domain{{Type: "t", Domain: domain}}})
		w.mustPoll("t")
	}
}

// An optional task that fails permanently is COMPLETED_WITH_ERRORS, also as the last of its workflow, which
// is COMPLETED.
//
// Different: Conductor leaves the last task FAILED, because it stops evaluating a workflow that has nothing
// to schedule. A consistent status is easier to search for.
func TestOptionalTaskThatFailsLast(t *testing.T) {
	w := begin(t)
	w.taskTypes(0, "o")
	r := w.startFlow(flow("f", simple("x"), simple("o", m{"optional": true})), nil)
	r.complete("x", nil)
	r.fail("o", "no")
	r.want(fsm.Completed, "x COMPLETED", "o COMPLETED_WITH_ERRORS")
}

// A start whose first task cannot be created returns an id, and the workflow is FAILED with the reason.
//
// Different: Conductor returns 400 and stores nothing. In Pawl, an accepted start can always be looked up,
// regardless of which task fails.
func TestStartWhoseFirstTaskCannotBeMade(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", wait("w", in(m{"duration": "${workflow.input.d}"}))), m{"d": "5 parsecs"})
	r.wantStatus(fsm.Failed)
	r.wantReason("5 parsecs")
}

// The output of a DO_WHILE contains the output of tasks that were forked dynamically in an iteration.
//
// Different: Conductor's output contains only the steps of the definition. Pawl shows all tasks of an
// iteration.
func TestLoopOutputHoldsForkedTasks(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", rounds("l", 1, list(forkOf("fork", l{simple("d")}, m{}), join("j")))), nil)
	r.complete("d__1", m{"x": 1})
	wantAt(t, r.task("l").Output, "1.d.x", 1)
}

// The input of a DECISION shows its inputParameters beside case and hasChildren.
//
// Different: Conductor shows only the last two. For a SWITCH, both systems show all fields.
func TestDecisionShowsItsInput(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", step("DECISION", "d", m{"caseValueParam": "v", "decisionCases": m{"a": list(simple("x"))}}, in(m{"v": "a", "w": 2}))), nil)
	wantJSON(t, r.task("d").Input, m{"v": "a", "w": 2, "case": "a", "hasChildren": "true"})
}

// A task that a dynamic fork was given shows all of its definition.
func TestForkedTaskShowsItsDefinition(t *testing.T) {
	w := begin(t)
	given := simple("d1", m{"startDelay": 5, "description": "d", "retryCount": 2})
	r := w.startFlow(flow("f", forkOf("fork", l{given}, m{"d1": m{"k": 1}}), join("j")), nil)
	info, _ := w.at().Step(r.task("d1").ID)
	for path, want := range map[string]any{"name": "d1", "type": "SIMPLE", "startDelay": 5, "description": "d", "retryCount": 2, "inputParameters.k": 1} {
		wantAt(t, info.Source, path, want)
	}
}
