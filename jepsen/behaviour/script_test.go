package behaviour

import (
	"fmt"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// B122: a LAMBDA's output.result is what its script returns, with its type.
func TestB122LambdaReturnsItsValue(t *testing.T) {
	w := begin(t)
	for script, want := range map[string]any{
		"return $.n * 2;":                               14,
		"return $.n / 2;":                               3.5,
		"return 'n is ' + $.n;":                         "n is 7",
		"return {a: [1, 'b', null], c: $.n > 6};":       m{"a": l{1, "b", nil}, "c": true},
		"if ($.n == 7) { return true; } return false;":  true,
		"return [1,2,3].map(function (x) {return x*x})": l{1, 4, 9},
		"return null;":                                  nil,
	} {
		r := w.startFlow(flow("f", lambda("x", script, m{"n": 7})), nil)
		r.want(fsm.Completed, "x COMPLETED")
		wantAt(t, r.task("x").Output, "result", want)
	}
}

// B123: INLINE supports value-param, javascript and graaljs, and defaults to javascript. A plain expression
// and an immediately invoked function both set output.result.
func TestB123InlineRunsItsEvaluators(t *testing.T) {
	w := begin(t)
	for _, c := range []struct {
		in   m
		want any
	}{
		{m{"evaluatorType": "value-param", "expression": "n", "n": m{"a": 7}}, m{"a": 7}},
		{m{"evaluatorType": "javascript", "expression": "$.n + 1", "n": 7}, 8},
		{m{"evaluatorType": "javascript", "expression": "(function () { return $.n + 1; })()", "n": 7}, 8},
		{m{"evaluatorType": "graaljs", "expression": "(() => { const x = $.n; return `n is $${x}`.length; })()", "n": 7}, 6},
		{m{"evaluatorType": "graaljs", "expression": "Object.keys($.o).sort().join('-')", "o": m{"b": 1, "a": 2}}, "a-b"},
		{m{"expression": "function e() { return $.n * 3; } e();", "n": 7}, 21},
	} {
		r := w.startFlow(flow("f", step("INLINE", "x", in(c.in))), nil)
		r.want(fsm.Completed, "x COMPLETED")
		wantAt(t, r.task("x").Output, "result", c.want)
	}
}

// B124: INLINE without expression, or with an empty evaluatorType, is
// FAILED_WITH_TERMINAL_ERROR with a reason that names the field.
func TestB124InlineNamesTheMissingField(t *testing.T) {
	w := begin(t)
	for field, inputs := range map[string]m{
		"expression":    {"evaluatorType": "javascript"},
		"evaluatorType": {"evaluatorType": "", "expression": "1"},
	} {
		r := w.startFlow(flow("f", step("INLINE", "x", in(inputs))), nil)
		r.want(fsm.Failed, "x FAILED_WITH_TERMINAL_ERROR")
		wantTexts(t, "the task's reason", r.task("x").Reason, field)
	}
}

// B125: a script that never ends is stopped at the time limit and fails its workflow; other workflows
// continue meanwhile.
func TestB125EndlessScriptIsStopped(t *testing.T) {
	w := begin(t)
	w.define(flow("other", inline("x", "[1, 2].map(x => x + 1)"), simple("t")))
	w.patience = 200 * time.Millisecond
	w.idle = true
	r := w.startFlow(flow("f", inline("x", "while (true) {}")), nil)
	other := w.start("other", nil)
	w.idle = false
	w.quiet()
	other.want(fsm.Running, "x COMPLETED", "t SCHEDULED")
	r.wantStatus(fsm.Failed)
	wantTexts(t, "the task's reason", r.task("x").Reason, "not evaluated within")
}

// B126: JSON_JQ_TRANSFORM gives the first result as result and all as resultList.
func TestB126JqGivesFirstAndAllResults(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", jq("x", "{ key3: (.key1.value1 + .key2.value2) }", m{"key1": m{"value1": l{"a", "b"}}, "key2": m{"value2": l{"c", "d"}}}),
		jq("y", ".list[]", m{"list": l{3, 2.5, "x"}})), nil)
	r.want(fsm.Completed, "x COMPLETED", "y COMPLETED")
	wantJSON(t, r.task("x").Output, m{"result": m{"key3": l{"a", "b", "c", "d"}}, "resultList": l{m{"key3": l{"a", "b", "c", "d"}}}})
	wantJSON(t, r.task("y").Output, m{"result": 3, "resultList": l{3, 2.5, "x"}})
}

// B127: a jq program that receives a string instead of an object fails the task and the workflow with the
// jq library's error.
func TestB127JqTypeErrorFails(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", jq("x", "{ out: (.in1.array + .in2.array) }", m{"in1": "plain text", "in2": "more text"})), nil)
	r.want(fsm.Failed, "x FAILED")
	wantTexts(t, "the task's reason", r.task("x").Reason, `Cannot index string with string "array"`)
}

// B128: rerun from the jq task with a corrected input completes a workflow that bad input had failed; there
// is still one task.
func TestB128RerunFromJqWithCorrectedInput(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", jq("x", ".in1.array", m{"in1": "${workflow.input.in1}"})), m{"in1": "plain text"})
	r.want(fsm.Failed, "x FAILED")
	w.must(rerunFrom(r, r.task("x").ID, m{"in1": m{"array": l{1}}, "queryExpression": ".in1.array"}))
	r.want(fsm.Completed, "x COMPLETED")
	wantAt(t, r.task("x").Output, "result", l{1})
}

// B129: a jq expression with a syntax error fails the task with the parser's message, and is not retried
// indefinitely.
func TestB129JqSyntaxErrorFails(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", jq("x", "{ out: (.a + }", m{"a": 1})), nil)
	w.pass(time.Hour)
	r.want(fsm.Failed, "x FAILED")
	if r.task("x").Reason == "" {
		t.Error("the task has no reason")
	}
}

// B130: forty workflows started in quick succession each see the value that their own jq
// task made.
func TestB130JqAndVariablesDoNotMix(t *testing.T) {
	w := begin(t)
	w.define(flow("f", jq("jq_ref", "{ md: (.text + \"!\") }", m{"text": "${workflow.input.text}"}), setVariable("v", m{"md": "${jq_ref.output.result.md}"})))
	var starts []fsm.Body
	for n := range 40 {
		starts = append(starts, &fsm.StartExecution{Name: "f", Input: js(m{"text": fmt.Sprint("text ", n)})})
	}
	answers := w.send(starts...)
	w.quiet()
	for n, a := range answers {
		r := &run{w, a.Exec}
		r.wantStatus(fsm.Completed)
		wantJSON(t, r.info().Variables, m{"md": fmt.Sprintf("text %d!", n)})
	}
}

// B131: a queryExpression that comes from the input is what runs.
func TestB131JqExpressionFromTheInput(t *testing.T) {
	w := begin(t)
	w.define(flow("f",
		jq("prepare", `{query, rows, format: (.format // "csv")}`, m{"query": "${workflow.input.query}", "rows": "${workflow.input.rows}"}),
		jq("select", "${prepare.output.result.query}", m{"rows": "${prepare.output.result.rows}"})))
	r := w.start("f", m{"query": "[.rows[] | .a]", "rows": l{m{"a": 1}, m{"a": 2}}})
	r.want(fsm.Completed, "prepare COMPLETED", "select COMPLETED")
	wantAt(t, r.task("prepare").Output, "result.format", "csv")
	wantAt(t, r.task("select").Output, "result", l{1, 2})
}

// B134: DYNAMIC runs as a task of the name that its parameter gives; a parameter that is
// missing or empty fails the workflow with a reason that names it.
func TestB134DynamicTakesItsNameFromTheInput(t *testing.T) {
	w := begin(t)
	w.define(flow("f", step("DYNAMIC", "d", m{"dynamicTaskNameParam": "workerName"}, in(m{"workerName": "${workflow.input.worker}"}))))
	w.taskTypes(0, "chosen")
	r := w.start("f", m{"worker": "chosen"})
	r.want(fsm.Running, "d SCHEDULED")
	if task := r.task("d"); task.Type != "chosen" || task.Name != "chosen" {
		t.Errorf("type %s, name %s; want chosen", task.Type, task.Name)
	}
	if l := w.mustPoll("chosen"); l.Task != r.task("d").ID {
		t.Errorf("polled %s", l.Task)
	}
	for _, input := range []m{{}, {"worker": ""}, {"worker": nil}} {
		r := w.start("f", input)
		r.wantStatus(fsm.Failed)
		r.wantReason("workerName")
	}
}

// exclusive runs two levels of decisions and an EXCLUSIVE_JOIN. Each task returns its reference name.
func (w *world) exclusive(decisions m) *run {
	w.t.Helper()
	branch := func(ref string) []m {
		return list(simple(ref), decision(ref+"_route", "${workflow.input.deeper}", m{"true": list(simple(ref + "2"))}))
	}
	w.define(flow("f", simple("first"),
		decision("route", "${workflow.input.left}", m{"true": branch("a"), "false": branch("b")}),
		step("EXCLUSIVE_JOIN", "join", m{"joinOn": l{"a2", "b2", "a", "b"}, "defaultExclusiveJoinTask": l{"first"}})))
	r := w.start("f", decisions)
	for range 6 {
		for _, task := range r.records() {
			if task.Status == fsm.TaskStatusScheduled {
				r.complete(task.Ref, m{"by": task.Ref})
			}
		}
	}
	return r
}

// B135: EXCLUSIVE_JOIN with no decision taken has the output of the first task that ran,
// by its default list.
func TestB135ExclusiveJoinTakesTheDefault(t *testing.T) {
	w := begin(t)
	r := w.exclusive(m{"left": nil})
	r.want(fsm.Completed, "first COMPLETED", "route COMPLETED", "join COMPLETED")
	wantJSON(t, r.task("join").Output, m{"by": "first"})
}

// B136: EXCLUSIVE_JOIN returns the output of the task that the decisions selected.
func TestB136ExclusiveJoinTakesTheTaskThatRan(t *testing.T) {
	w := begin(t)
	for _, c := range []struct {
		in   m
		n    int
		from string
	}{
		{m{"left": "true", "deeper": nil}, 5, "a"},
		{m{"left": "true", "deeper": "true"}, 6, "a2"},
		{m{"left": "false", "deeper": nil}, 5, "b"},
		{m{"left": "false", "deeper": "true"}, 6, "b2"},
	} {
		r := w.exclusive(c.in)
		r.wantN(fsm.Completed, c.n)
		wantJSON(t, r.task("join").Output, m{"by": c.from})
	}
}

// B137: START_WORKFLOW starts an inline definition; a request without name and definition
// leaves the task FAILED with a reason and the workflow FAILED.
func TestB137StartWorkflowTask(t *testing.T) {
	w := begin(t)
	w.define(flow("f", step("START_WORKFLOW", "start", in(m{"startWorkflow": "${workflow.input.request}"}))))
	r := w.start("f", m{"request": m{"name": "inline", "input": m{"a": 1}, "workflowDef": flow("inline", simple("s"))}})
	r.want(fsm.Completed, "start COMPLETED")
	all := w.started("inline")
	if len(all) != 1 {
		t.Fatalf("%d started, want 1", len(all))
	}
	wantAt(t, r.task("start").Output, "workflowId", all[0].id.String())
	wantJSON(t, all[0].info().Input, m{"a": 1})
	if !all[0].info().Parent.IsZero() {
		t.Error("it is a child")
	}
	all[0].want(fsm.Running, "s SCHEDULED")
	r = w.start("f", m{"request": m{"input": m{"a": 1}}})
	r.want(fsm.Failed, "start FAILED")
	if r.task("start").Reason == "" {
		t.Error("the task has no reason")
	}
}
