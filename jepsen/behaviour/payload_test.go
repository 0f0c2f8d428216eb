package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// large is an output of 800 KiB whose values differ, as those of a real document do.
func large() m {
	out := m{"op": "go"}
	for i := range 4 {
		out[fmt.Sprintf("part%d", i)] = strings.Repeat(fmt.Sprint(i), 200<<10)
	}
	return out
}

// B193: later tasks and the workflow's output can read all or part of a large task output.
//
// Different: the values stay in the task, up to the hard limit, and reads return them directly. There is no
// external storage path.
func TestB193LargeOutputIsReadByLaterTasks(t *testing.T) {
	w := begin(t)
	r := w.startFlow(with(flow("f", simple("t1"), simple("t2", in(m{"whole": "${t1.output}", "part": "${t1.output.part2}", "text": "<${t1.output.part3}>"}))),
		m{"outputParameters": m{"all": "${t1.output}", "part": "${t2.input.part}"}}), nil)
	r.complete("t1", large())
	wantJSON(t, r.task("t1").Output, large())
	given := m{"whole": large(), "part": large()["part2"], "text": fmt.Sprintf("<%s>", large()["part3"])}
	wantJSON(t, r.task("t2").Input, given)
	wantJSON(t, w.lease(r.task("t2").ID).Input, given)
	r.complete("t2", nil)
	r.want(fsm.Completed, "t1 COMPLETED", "t2 COMPLETED")
	wantJSON(t, r.info().Output, m{"all": large(), "part": large()["part2"]})
}

// through sends a value through every operator that hands values on, and gives all that
// can be read afterwards, with the value written short.
func through(t *testing.T, value string) string {
	t.Helper()
	w := newWorld(t, seed.Of(t))
	w.taskType("again", m{"retryCount": 1})
	from := func(source string) m { return in(m{"data": source}) }
	w.define(
		with(flow("sub", simple("inside", from("${workflow.input.data}"))), m{"outputParameters": m{"data": "${inside.output.data}"}}),
		with(flow("f", simple("first"),
			choice("case", "${first.output.op}", m{"go": list(simple("chosen", from("${first.output.data}")))}),
			choice("script", "", m{"long": list(setVariable("seen", m{"yes": true}))}, m{"evaluatorType": "javascript", "expression": "$.data.slice(-1) === '.' ? 'long' : 'no'"}, from("${chosen.output.data}")),
			fork("fork", list(simple("left", from("${chosen.output.data}"))), list(simple("right"))), join("join", "left", "right"),
			child("sub", "sub", from("${join.output.left.data}")),
			simple("plan"), forkOf("wide", "${plan.output.tasks}", "${plan.output.inputs}"), join("joined"),
			rounds("loop", 2, list(simple("round", from("${joined.output.x.data}")))),
			jq("jq", ".data", m{"data": "${round.output.data}"}), inline("inline", "(function(){ return $.data; })()", m{"data": "${jq.output.result}"}),
			simple("again", from("${inline.output.result}")),
		), m{"outputParameters": m{"data": "${again.input.data}"}}))
	r := w.start("f", nil)
	data := m{"data": value}
	r.complete("first", with(data, m{"op": "go"}))
	r.complete("chosen", data)
	r.complete("left", data)
	r.complete("right", nil)
	r.child("sub").complete("inside", data)
	r.complete("plan", m{"tasks": l{simple("x", in(data)), simple("y")}, "inputs": m{"y": data}})
	r.complete("x", data)
	r.complete("y", nil)
	r.complete("round__1", nil)
	r.complete("round__2", data)
	r.fail("again", "once")
	r.complete("again", data)
	r.wantStatus(fsm.Completed)
	wantJSON(t, r.info().Output, data)
	for _, task := range r.attempts("again") {
		wantJSON(t, task.Input, data)
	}
	return strings.ReplaceAll(w.everything(), value, "VALUE")
}

// B194: outputs of hundreds of KiB behave like small ones in a decision, a fork and its JOIN, a
// sub-workflow, a dynamic fork, a loop, scripts and a retry.
func TestB194LargeOutputsPassThroughEveryOperator(t *testing.T) {
	record(t)
	small, big := through(t, "#."), through(t, strings.Repeat("#", 400<<10)+".")
	if diff := cmp.Diff(strings.Split(small, "\n"), strings.Split(big, "\n")); diff != "" {
		t.Errorf("a large value changes more than itself (-small +large):\n%s", diff)
	}
}

// B195: when a task's output is updated with a large value and then with small ones, the final output is
// their union, with the newest value of each key.
func TestB195UpdatesAddUp(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", simple("t1"), simple("t2", in(m{"got": "${t1.output}"}))), nil)
	r.update("t1", fsm.TaskStatusInProgress, large())
	r.update("t1", fsm.TaskStatusInProgress, m{"a": 1, "op": "on"})
	r.update("t1", fsm.TaskStatusInProgress, m{"b": nil})
	r.update("t1", fsm.TaskStatusCompleted, m{"a": 2})
	union := with(large(), m{"a": 2, "b": nil, "op": "on"})
	wantJSON(t, r.task("t1").Output, union)
	wantJSON(t, r.task("t2").Input, m{"got": union})
}

// piece is the size of what one report of the tests below adds to an output: ten are
// within the limit, eleven are not.
const piece = 1_000_000

// pieces is an output with members from up to to.
func pieces(from, to int) m {
	out := m{}
	for i := from; i < to; i++ {
		out[fmt.Sprintf("k%02d", i)] = strings.Repeat("x", piece)
	}
	return out
}

// fill reports n pieces of an output while the task goes on.
func (r *run) fill(ref string, n int) {
	r.w.t.Helper()
	for i := range n {
		r.update(ref, fsm.TaskStatusInProgress, pieces(i, i+1))
	}
}

const tooLarge = "is greater than the permissible limit: 10485760 bytes"

// B196: an output that exceeds the hard limit fails its task permanently, regardless of how it is reported.
// The workflow fails, and the reason states the size and the limit.
//
// Different: a start whose input exceeds the limit is rejected with the allowed size, and creates nothing.
// A single report of that size is also rejected, and workers turn that into a permanent failure. Output
// from earlier reports of the attempt is kept.
func TestB196OutputOverTheHardLimit(t *testing.T) {
	w := begin(t)
	w.taskType("t1", m{"retryCount": 3})
	w.define(flow("f", simple("t1"), simple("t2")))
	for name, end := range map[string]func(r *run){
		"completion": func(r *run) { r.complete("t1", pieces(10, 11)) },
		"progress": func(r *run) {
			l := w.lease(r.task("t1").ID)
			w.must(&fsm.ProgressTask{Task: l.Task, Lease: l.Lease, Output: js(pieces(10, 11)), CallbackSeconds: 5})
		},
		"callback": func(r *run) { r.update("t1", fsm.TaskStatusInProgress, pieces(10, 11)) },
	} {
		r := w.start("f", nil)
		r.fill("t1", 10)
		end(r)
		r.want(fsm.Failed, "t1 FAILED_WITH_TERMINAL_ERROR")
		wantTexts(t, name, r.task("t1").Reason, "The payload size: 11000100 of task: ", r.id.String(), tooLarge)
		r.wantReason(tooLarge)
		if got := len(r.task("t1").Output); got < 10*piece || got > 11*piece {
			t.Errorf("%s: %d bytes of output are left, want the ten pieces reported before", name, got)
		}
		w.must(&fsm.DeleteExecution{Exec: r.id})
	}
	before := len(w.executions())
	w.refused(&fsm.StartExecution{Name: "f", Input: js(pieces(0, 11))}, fsm.TooLarge, "at most 10485760 are allowed")
	if got := len(w.executions()); got != before {
		t.Errorf("%d executions after a start that was refused, want %d", got, before)
	}
}

// What the server makes itself is held to the same limit: inputs, outputs of
// workflows, and what a child gives its parent.
func TestMadePayloadOverTheHardLimit(t *testing.T) {
	w := begin(t)
	both := m{"a": "${t1.output}", "b": "${t1.output}"}
	w.define(
		flow("input", simple("t1"), simple("t2", m{"inputParameters": both})),
		with(flow("output", simple("t1")), m{"outputParameters": both}),
		flow("small", simple("t1"), step("SET_VARIABLE", "set", m{"inputParameters": both})),
	)
	r := w.start("input", nil)
	r.fill("t1", 6)
	r.completes("t1")
	r.want(fsm.Failed, "t1 COMPLETED", "t2 FAILED_WITH_TERMINAL_ERROR")
	r.wantReason("The payload size: 120", tooLarge)
	r = w.start("output", nil)
	r.fill("t1", 6)
	r.completes("t1")
	r.want(fsm.Failed, "t1 COMPLETED")
	r.wantReason("The payload size: 120", "of workflow: "+r.id.String(), tooLarge)
	r = w.start("small", nil)
	r.complete("t1", m{"x": strings.Repeat("x", 200<<10)})
	r.want(fsm.Failed, "t1 COMPLETED", "set FAILED_WITH_TERMINAL_ERROR")
	r.wantReason("The variables payload size: ", "256 kilobytes")
}

// A child whose output is made of more than fits completes, and its parent's task
// fails for good, with the limit; the outputs stay where they were made.
func TestChildOutputOverTheHardLimit(t *testing.T) {
	w := begin(t)
	var branches [][]m
	var refs []string
	for i := range 11 {
		ref := fmt.Sprintf("b%d", i)
		branches, refs = append(branches, list(simple(ref))), append(refs, ref)
	}
	w.define(flow("wide", fork("fork", branches...), join("join", refs...)), flow("parent", step("SUB_WORKFLOW", "sub", m{"subWorkflowParam": m{"name": "wide"}})))
	r := w.start("parent", nil)
	c := r.child("sub")
	for _, ref := range refs {
		c.complete(ref, pieces(0, 1))
	}
	c.wantStatus(fsm.Completed)
	r.want(fsm.Failed, "sub FAILED_WITH_TERMINAL_ERROR")
	r.wantReason(tooLarge)
	if got := len(c.info().Output); got < 11*piece {
		t.Errorf("the child shows %d bytes of output, want those of all branches", got)
	}
}
