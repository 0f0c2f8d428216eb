package behaviour

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// unevenFork returns a fork with two tasks in one branch and one task in the other.
func unevenFork() m {
	return flow("f", fork("fork", list(simple("a"), simple("a2")), list(simple("b"))), join("join", "a2", "b"), simple("after"))
}

// B25: a FORK_JOIN is COMPLETED immediately with the first task of each branch SCHEDULED and its JOIN
// IN_PROGRESS; the JOIN completes when the named tasks have.
func TestB025ForkStartsItsBranchesAndJoins(t *testing.T) {
	w := begin(t)
	w.define(unevenFork())
	r := w.start("f", nil)
	r.want(fsm.Running, "fork COMPLETED", "a SCHEDULED", "b SCHEDULED", "join IN_PROGRESS")
	r.complete("a", nil)
	r.want(fsm.Running, "fork COMPLETED", "a COMPLETED", "b SCHEDULED", "join IN_PROGRESS", "a2 SCHEDULED")
	r.completes("a2", "b")
	r.want(fsm.Running, "fork COMPLETED", "a COMPLETED", "b COMPLETED", "join COMPLETED", "a2 COMPLETED", "after SCHEDULED")
	if kind := r.task("fork").Type; kind != "FORK" {
		t.Errorf("the fork shows as %s, want FORK", kind)
	}
	r.complete("after", nil)
	r.wantN(fsm.Completed, 6)
}

// B26: when one branch fails permanently, the workflow is FAILED. The JOIN and the open tasks of other
// branches are CANCELED and cannot be polled.
func TestB026FailedBranchCancelsTheOthers(t *testing.T) {
	w := begin(t)
	w.define(unevenFork())
	w.taskTypes(0, "b")
	r := w.start("f", nil)
	r.complete("a", nil)
	r.fail("b", "no")
	r.want(fsm.Failed, "fork COMPLETED", "a COMPLETED", "b FAILED", "join CANCELED", "a2 CANCELED")
	w.wantNothing("a2")
}

// B27: a permissive branch that fails leaves the workflow RUNNING until the other one
// has ended; then the JOIN and the workflow are FAILED.
func TestB027PermissiveBranchFailsTheJoinAtTheEnd(t *testing.T) {
	w := begin(t)
	w.define(flow("f", fork("fork", list(simple("a", permissive)), list(simple("b", permissive))), join("join", "a", "b"), simple("after")))
	w.taskTypes(0, "a")
	r := w.start("f", nil)
	r.fail("a", "no")
	r.want(fsm.Running, "fork COMPLETED", "a FAILED", "b SCHEDULED", "join IN_PROGRESS")
	r.complete("b", nil)
	r.want(fsm.Failed, "fork COMPLETED", "a FAILED", "b COMPLETED", "join FAILED")
}

// B28: retry after a branch failed creates new attempts of the failed task and of the canceled sibling, and
// opens the same JOIN task again; old tasks are kept.
func TestB028RetryAfterAFailedBranch(t *testing.T) {
	w := begin(t)
	w.define(unevenFork())
	w.taskTypes(0, "a2", "b")
	r := w.start("f", nil)
	r.complete("a", nil)
	r.fail("b", "no")
	r.wantN(fsm.Failed, 5)
	old := r.task("join").ID
	w.must(retry(r, false))
	r.wantN(fsm.Running, 7)
	r.wantTasks("join IN_PROGRESS", "b SCHEDULED", "a2 SCHEDULED")
	if id := r.task("join").ID; id != old {
		t.Errorf("the join is %s, want the same record %s", id, old)
	}
	if a := r.attempts("b"); a[0].Status != fsm.TaskStatusFailed || a[1].RetriedOf != a[0].ID {
		t.Errorf("attempts of b: %v", a)
	}
	if a := r.attempts("a2"); a[0].Status != fsm.TaskStatusCanceled || a[1].RetriedOf != a[0].ID {
		t.Errorf("attempts of a2: %v", a)
	}
	r.completes("a2", "b", "after")
	r.wantN(fsm.Completed, 8)
}

// innerFork returns a fork and its JOIN, which waits for the last task of a DECISION case.
func innerFork() []m {
	route := decision("route", "${workflow.input.case}", m{"long": list(simple("c2"), simple("c3"), simple("c4")), "short": list(simple("never"))})
	return list(fork("inner", list(simple("b"), simple("b2")), list(simple("c"), route)), join("inner_join", "b2", "c4"))
}

// B29: forks nest: each JOIN waits for the tasks it names, the outer one for the inner
// JOIN, through a DECISION in a branch.
func TestB029ForksNest(t *testing.T) {
	w := begin(t)
	w.define(flow("f", fork("outer", list(simple("a")), innerFork()), join("outer_join", "a", "inner_join"), simple("after")))
	r := w.start("f", m{"case": "long"})
	r.want(fsm.Running, "outer COMPLETED", "a SCHEDULED", "inner COMPLETED", "b SCHEDULED", "c SCHEDULED", "inner_join IN_PROGRESS", "outer_join IN_PROGRESS")
	wantAt(t, r.task("inner_join").Input, "joinOn", l{"b2", "c4"})
	wantAt(t, r.task("outer_join").Input, "joinOn", l{"a", "inner_join"})
	r.completes("a", "b", "c", "b2", "c2")
	r.wantTasks("route COMPLETED", "c3 SCHEDULED", "inner_join IN_PROGRESS", "outer_join IN_PROGRESS")
	r.complete("c3", nil)
	r.wantTasks("c4 SCHEDULED", "inner_join IN_PROGRESS", "outer_join IN_PROGRESS")
	r.complete("c4", nil)
	r.wantTasks("inner_join COMPLETED", "outer_join COMPLETED", "after SCHEDULED")
	r.complete("after", nil)
	r.wantN(fsm.Completed, 13)
}

// B30: a sub-workflow is a branch like others: its end alone does not fire the outer
// JOIN, which waits for every named task.
func TestB030SubWorkflowIsABranch(t *testing.T) {
	w := begin(t)
	f := flow("f", fork("outer", list(simple("a")), innerFork(), list(child("child", "sub"))),
		join("outer_join", "a", "inner_join", "child"), simple("after"))
	w.define(f, flow("sub", simple("inside")))
	r := w.start("f", m{"case": "long"})
	r.wantN(fsm.Running, 8)
	wantAt(t, r.task("outer_join").Input, "joinOn", l{"a", "inner_join", "child"})
	r.child("child").complete("inside", nil)
	r.wantTasks("child COMPLETED", "outer_join IN_PROGRESS")
	r.completes("a", "b", "c", "b2", "c2", "c3", "c4")
	r.wantTasks("inner_join COMPLETED", "outer_join COMPLETED", "after SCHEDULED")
	r.complete("after", nil)
	r.wantN(fsm.Completed, 14)
}

// B31: optional sub-workflows that fail leave their tasks and the JOIN
// COMPLETED_WITH_ERRORS and the parent COMPLETED; rerun of such a child does not touch
// the parent.
func TestB031OptionalSubWorkflowsInAFork(t *testing.T) {
	w := begin(t)
	w.define(flow("sub", simple("s")),
		flow("f", fork("fork", list(child("c1", "sub", optional)), list(child("c2", "sub", optional))), join("join", "c1", "c2")))
	w.taskTypes(0, "s")
	r := w.start("f", nil)
	one, two := r.child("c1"), r.child("c2")
	one.fail("s", "no")
	two.fail("s", "no")
	r.want(fsm.Completed, "fork COMPLETED", "c1 COMPLETED_WITH_ERRORS", "c2 COMPLETED_WITH_ERRORS", "join COMPLETED_WITH_ERRORS")
	before := r.snapshot()
	w.must(rerun(one))
	one.want(fsm.Running, "s SCHEDULED")
	if after := r.snapshot(); after != before {
		t.Errorf("the parent changed:\n%s\n%s", before, after)
	}
}

// B32: permissive sub-workflows that are terminated leave their tasks and the JOIN
// CANCELED and the parent TERMINATED.
func TestB032TerminatedSubWorkflowsInAFork(t *testing.T) {
	w := begin(t)
	w.define(flow("sub", simple("s")),
		flow("f", fork("fork", list(child("c1", "sub", permissive)), list(child("c2", "sub", permissive))), join("join", "c1", "c2")))
	r := w.start("f", nil)
	r.child("c1").terminate("enough")
	r.wantStatus(fsm.Running)
	r.child("c2").terminate("enough")
	r.want(fsm.Terminated, "fork COMPLETED", "c1 CANCELED", "c2 CANCELED", "join CANCELED")
}

// B33: a JOIN on the second task of a branch waits for that task, even if it is not scheduled yet and all
// existing tasks have finished.
func TestB033JoinWaitsForATaskThatIsNotThereYet(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", fork("fork", list(simple("a"), simple("b"))), join("join", "b")), nil)
	r.pause()
	r.complete("a", nil)
	r.want(fsm.Paused, "fork COMPLETED", "a COMPLETED", "join IN_PROGRESS")
	w.must(decide(r))
	r.want(fsm.Paused, "fork COMPLETED", "a COMPLETED", "join IN_PROGRESS")
	r.resume()
	r.want(fsm.Running, "fork COMPLETED", "a COMPLETED", "join IN_PROGRESS", "b SCHEDULED")
	r.complete("b", nil)
	r.wantTasks("join COMPLETED")
	r.wantStatus(fsm.Completed)
}

// B34: a JOIN on a failed branch and a failed optional branch is FAILED, with the reasons of the failed
// tasks. If only optional tasks failed, it is COMPLETED_WITH_ERRORS.
func TestB034JoinTellsFailedFromOptionalBranches(t *testing.T) {
	w := begin(t)
	w.taskTypes(0, "a", "b")
	r := w.startFlow(flow("f", fork("fork", list(simple("a", permissive)), list(simple("b", optional))), join("join", "a", "b")), nil)
	r.fail("a", "a is broken")
	r.fail("b", "b is broken")
	r.want(fsm.Failed, "fork COMPLETED", "a FAILED", "b COMPLETED_WITH_ERRORS", "join FAILED")
	wantTexts(t, "the join's reason", r.task("join").Reason, "a is broken")
	r = w.startFlow(flow("g", fork("fork", list(simple("a", optional)), list(simple("b"))), join("join", "a", "b")), nil)
	r.fail("a", "a is broken")
	r.complete("b", nil)
	r.want(fsm.Completed, "fork COMPLETED", "a COMPLETED_WITH_ERRORS", "b COMPLETED", "join COMPLETED_WITH_ERRORS")
}

// B35: a JOIN is CANCELED if its only unsuccessful branch was canceled, and FAILED if a branch failed.
func TestB035CanceledBranchCancelsTheJoin(t *testing.T) {
	w := begin(t)
	w.taskTypes(0, "a")
	w.define(flow("sub", simple("inside")))
	f := flow("f", fork("fork", list(simple("a", permissive)), list(child("s", "sub", permissive))), join("join", "a", "s"))
	r := w.startFlow(f, nil)
	r.child("s").terminate("enough")
	r.complete("a", nil)
	r.want(fsm.Terminated, "fork COMPLETED", "a COMPLETED", "s CANCELED", "join CANCELED")
	r = w.startFlow(f, nil)
	r.child("s").terminate("enough")
	r.fail("a", "no")
	r.want(fsm.Failed, "fork COMPLETED", "a FAILED", "s CANCELED", "join FAILED")
}

// B36: a JOIN's output maps reference names to outputs. Tasks with empty output are omitted, so the output
// can be {}.
func TestB036JoinOutputMapsReferencesToOutputs(t *testing.T) {
	w := begin(t)
	f := flow("f", fork("fork", list(simple("a")), list(simple("b")), list(simple("c"))), join("join", "a", "b", "c"))
	r := w.startFlow(f, nil)
	r.complete("a", m{"x": 1})
	r.complete("b", nil)
	r.complete("c", m{"y": m{"z": l{2}}})
	wantJSON(t, r.task("join").Output, m{"a": m{"x": 1}, "c": m{"y": m{"z": l{2}}}})
	r = w.startFlow(f, nil)
	r.completes("a", "b", "c")
	wantJSON(t, r.task("join").Output, m{})
}

// B37: when the last two branches complete at the same moment as a decide call, the JOIN completes once and
// the next task is scheduled once.
func TestB037BranchesThatEndTogetherJoinOnce(t *testing.T) {
	w := begin(t)
	f := flow("f", fork("fork", list(simple("a")), list(simple("b")), list(simple("c"))), join("join", "a", "b", "c"), simple("after"))
	for range 8 {
		r := w.startFlow(f, nil)
		r.complete("a", nil)
		b, c := w.lease(r.task("b").ID), w.lease(r.task("c").ID)
		calls := []fsm.Body{&fsm.CompleteTask{Task: b.Task, Lease: b.Lease}, decide(r), &fsm.CompleteTask{Task: c.Task, Lease: c.Lease}, decide(r)}
		w.rng.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
		for _, res := range w.send(calls...) {
			if res.Rejection != nil {
				t.Fatal(res.Rejection)
			}
		}
		w.quiet()
		r.want(fsm.Running, "fork COMPLETED", "a COMPLETED", "b COMPLETED", "c COMPLETED", "join COMPLETED", "after SCHEDULED")
		r.complete("after", nil)
		r.wantN(fsm.Completed, 6)
	}
}

// A JOIN after a FORK_JOIN that names no task waits for the end of every branch.
//
// Different: Conductor's JOIN completes immediately while the branches run. Several SDKs generate such a
// JOIN by mistake.
func TestJoinWithoutNamesWaitsForEveryBranch(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", fork("fork", list(simple("a"), simple("b")), list(simple("c"))), join("join"), simple("after")), nil)
	r.completes("a", "c")
	r.wantTasks("b SCHEDULED", "join IN_PROGRESS")
	r.complete("b", m{"x": 1})
	r.wantTasks("join COMPLETED", "after SCHEDULED")
	wantJSON(t, r.task("join").Output, m{"b": m{"x": 1}})
}

// In a loop the names in a JOIN's output have the suffix of the round, as the records have.
func TestJoinInALoopNamesTheRound(t *testing.T) {
	w := begin(t)
	body := list(fork("fork", list(simple("a")), list(simple("b"))), join("join", "a", "b"))
	r := w.startFlow(flow("f", rounds("loop", 2, body)), nil)
	for n := 1; n <= 2; n++ {
		a, b := fmt.Sprintf("a__%d", n), fmt.Sprintf("b__%d", n)
		r.complete(a, m{"x": n})
		r.complete(b, nil)
		wantJSON(t, r.task(fmt.Sprintf("join__%d", n)).Output, m{a: m{"x": n}})
	}
	r.wantStatus(fsm.Completed)
}
