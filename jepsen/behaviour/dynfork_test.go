package behaviour

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// forked starts a workflow whose first task returns two tasks for a dynamic fork.
func (w *world) forked(one, two m) *run {
	w.t.Helper()
	w.define(flow("f", simple("plan"), forkOf("fork", "${plan.output.dynamicTasks}", "${plan.output.dynamicTasksInput}"), join("join"), simple("after")))
	w.taskTypes(0, "left", "right")
	r := w.start("f", nil)
	r.want(fsm.Running, "plan SCHEDULED")
	r.complete("plan", m{"dynamicTasks": l{one, two}, "dynamicTasksInput": m{"left": m{"k1": "v1"}, "right": m{"k2": "v2"}}})
	return r
}

// B38: a dynamic fork creates the tasks that a list names, each with its own input, and a JOIN on all of
// them.
func TestB038DynamicForkMakesTheNamedTasks(t *testing.T) {
	w := begin(t)
	r := w.forked(simple("left"), simple("right"))
	r.want(fsm.Running, "plan COMPLETED", "fork COMPLETED", "left SCHEDULED", "right SCHEDULED", "join IN_PROGRESS")
	wantJSON(t, r.task("left").Input, m{"k1": "v1"})
	wantJSON(t, r.task("right").Input, m{"k2": "v2"})
	wantAt(t, r.task("join").Input, "joinOn", l{"left", "right"})
	r.complete("left", m{"a": 1})
	r.wantTasks("join IN_PROGRESS")
	r.complete("right", m{"b": 2})
	wantJSON(t, r.task("join").Output, m{"left": m{"a": 1}, "right": m{"b": 2}})
	r.complete("after", nil)
	r.want(fsm.Completed, "plan COMPLETED", "fork COMPLETED", "left COMPLETED", "right COMPLETED", "join COMPLETED", "after COMPLETED")
}

// B39: a forked task that fails permanently ends the workflow; retry creates new attempts of it and of the
// canceled ones, and opens the JOIN again.
func TestB039RetryAfterAForkedTaskFailed(t *testing.T) {
	w := begin(t)
	r := w.forked(simple("left"), simple("right"))
	r.fail("left", "no")
	r.want(fsm.Failed, "plan COMPLETED", "fork COMPLETED", "left FAILED", "right CANCELED", "join CANCELED")
	joined := r.task("join").ID
	w.must(retry(r, false))
	r.wantN(fsm.Running, 7)
	r.wantTasks("left SCHEDULED", "right SCHEDULED", "join IN_PROGRESS")
	if r.task("join").ID != joined {
		t.Error("the join is another record")
	}
	wantJSON(t, r.task("left").Input, m{"k1": "v1"})
	wantJSON(t, r.task("right").Input, m{"k2": "v2"})
	r.completes("left", "right", "after")
	r.wantN(fsm.Completed, 8)
}

// B40: retry with resumeSubworkflowTasks of a parent whose forked child failed continues in that child: no
// new task in the parent, and completed siblings do not run again.
func TestB040ResumeAForkedSubWorkflow(t *testing.T) {
	w := begin(t)
	w.define(flow("sub", simple("s1"), simple("s2")))
	w.taskTypes(0, "s2")
	r := w.forked(child("left", "sub"), simple("right"))
	c := r.child("left")
	r.complete("right", nil)
	c.complete("s1", nil)
	c.fail("s2", "no")
	r.wantN(fsm.Failed, 5)
	sibling := show(r.task("right"))
	w.must(retry(r, true))
	r.wantN(fsm.Running, 5)
	r.wantTasks("left IN_PROGRESS", "join IN_PROGRESS")
	if r.task("left").Child != c.id {
		t.Errorf("the child is %s, want the same %s", r.task("left").Child, c.id)
	}
	if after := show(r.task("right")); after != sibling {
		t.Errorf("the completed sibling changed:\n%s\n%s", sibling, after)
	}
	c.want(fsm.Running, "s1 COMPLETED", "s2 FAILED", "s2 SCHEDULED")
	c.complete("s2", nil)
	c.wantN(fsm.Completed, 3)
	r.complete("after", nil)
	r.wantN(fsm.Completed, 6)
}

// B41: an inline definition whose dynamic fork receives strings instead of objects starts, and is then
// FAILED with a reason.
func TestB041BrokenForkInputFailsTheWorkflowNotTheCall(t *testing.T) {
	w := begin(t)
	r := w.startWith(&fsm.StartExecution{
		Definition: js(flow("f", forkOf("fork", "${workflow.input.tasks}", "${workflow.input.inputs}"), join("join"))),
		Input:      js(m{"tasks": "[{}]", "inputs": "{}"}),
	})
	r.wantStatus(fsm.Failed)
	r.wantReason("dynamicTasks")
	for _, task := range r.records() {
		if !task.Status.Terminal() {
			t.Errorf("%s is left %s", task.Ref, task.Status)
		}
	}
}

// B42: a dynamically forked task without a reference name fails the workflow with a reason that names the
// input. A dynamically forked SUB_WORKFLOW needs no name.
func TestB042RuntimeTasksNeedAReferenceName(t *testing.T) {
	w := begin(t)
	r := w.forked(m{"name": "left", "type": "SIMPLE"}, simple("right"))
	r.want(fsm.Failed, "plan COMPLETED")
	r.wantReason("Input 'dynamicTasks' is invalid")
	w.define(flow("sub", simple("inside")))
	r = w.forked(m{"taskReferenceName": "left", "type": "SUB_WORKFLOW", "subWorkflowParam": m{"name": "sub"}}, simple("right"))
	r.wantN(fsm.Running, 5)
	r.child("left").complete("inside", nil)
	r.completes("right", "after")
	r.wantStatus(fsm.Completed)
}

// B43: two dynamically forked tasks with the same reference name fail the workflow with a reason, and no
// forked task stays open.
func TestB043RuntimeReferenceNamesAreUnique(t *testing.T) {
	w := begin(t)
	r := w.forked(simple("left"), simple("left"))
	r.wantStatus(fsm.Failed)
	r.wantReason("left")
	for _, task := range r.records() {
		if !task.Status.Terminal() {
			t.Errorf("%s is left %s", task.Ref, task.Status)
		}
	}
}

// B44: a dynamically forked task can be optional. After its retries fail, the JOIN continues without it.
func TestB044RuntimeTasksMayBeOptional(t *testing.T) {
	w := begin(t)
	r := w.forked(simple("left", optional, m{"retryCount": 1}), simple("right"))
	r.fail("left", "no")
	r.wantN(fsm.Running, 6)
	r.wantTasks("left SCHEDULED")
	r.completes("left", "right")
	r.wantTasks("join COMPLETED")
	r.complete("after", nil)
	r.wantStatus(fsm.Completed)
}

// B45: forkTaskName with forkTaskInputs creates one task for each element: its name has an index, its input
// is the element with its index.
func TestB045ForkOverAListOfInputs(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", step("FORK_JOIN_DYNAMIC", "fork", in(m{"forkTaskName": "resize", "forkTaskInputs": l{m{"size": 1}, m{"size": 2}, "plain"}})),
		join("join"), simple("after")), nil)
	r.want(fsm.Running, "fork COMPLETED", "_resize_0 SCHEDULED", "_resize_1 SCHEDULED", "_resize_2 SCHEDULED", "join IN_PROGRESS")
	wantJSON(t, r.task("_resize_0").Input, m{"size": 1, "__index": 0})
	wantJSON(t, r.task("_resize_1").Input, m{"size": 2, "__index": 1})
	wantJSON(t, r.task("_resize_2").Input, m{"input": "plain", "__index": 2})
	for _, task := range r.records()[1:4] {
		if task.Name != "resize" || task.Queue != "resize" {
			t.Errorf("%s has name %s and queue %s, want resize", task.Ref, task.Name, task.Queue)
		}
	}
	r.completes("_resize_1", "_resize_0")
	r.wantTasks("join IN_PROGRESS")
	r.complete("_resize_2", nil)
	r.wantTasks("join COMPLETED", "after SCHEDULED")
}

// B46: a fork over no tasks completes with its JOIN, whose output is {}, and the workflow continues.
func TestB046EmptyForkGoesOn(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", forkOf("fork", l{}, m{}), join("join"), simple("after")), nil)
	r.want(fsm.Running, "fork COMPLETED", "join COMPLETED", "after SCHEDULED")
	wantJSON(t, r.task("join").Output, m{})
	r.complete("after", nil)
	r.wantN(fsm.Completed, 3)
}

// B47: the JOIN of a dynamic fork keeps its own inputParameters beside joinOn.
func TestB047JoinKeepsItsOwnInput(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", forkOf("fork", l{simple("x")}, m{}), with(join("join"), in(m{"mine": "${workflow.input.a}"}))), m{"a": 5})
	wantJSON(t, r.task("join").Input, m{"mine": 5, "joinOn": l{"x"}})
}

// B48: ${CPEWF_TASK_ID} in forked tasks is each one's own id.
func TestB048ForkedTasksKnowTheirOwnIds(t *testing.T) {
	w := begin(t)
	own := in(m{"task_id": "$${CPEWF_TASK_ID}"}) // escaped for the fork, whose input it is first
	for _, run := range []struct {
		r    *run
		want int
	}{
		{w.startFlow(flow("given", forkOf("fork", "${workflow.input.tasks}", m{}), join("join")),
			m{"tasks": l{simple("x", in(m{"task_id": "${CPEWF_TASK_ID}"}))}}), 1},
		{w.startFlow(flow("f", forkOf("fork", l{with(simple("x"), own), with(simple("y"), own)}, m{}), join("join")), nil), 2},
	} {
		seen := 0
		for _, task := range run.r.records() {
			if id, ok := find(t, task.Input, "task_id"); ok {
				seen++
				if id != task.ID.String() {
					t.Errorf("%s got the id %v, want %s", task.Ref, id, task.ID)
				}
			}
		}
		if seen != run.want {
			t.Errorf("%d tasks got an id, want %d: %v", seen, run.want, run.r.lines())
		}
	}
}
