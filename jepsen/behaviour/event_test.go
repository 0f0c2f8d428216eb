package behaviour

import (
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// handler registers an active event handler with some actions.
func (w *world) handler(name, event string, more m, actions ...m) {
	w.t.Helper()
	h := m{"name": name, "event": event, "active": true, "actions": actions}
	for k, v := range more {
		h[k] = v
	}
	w.must(&fsm.PutHandler{Source: js(h)})
}

// publish gives a message to the handlers of an event.
func (w *world) publish(event, id string, payload any) {
	w.t.Helper()
	w.must(&fsm.PublishEvent{Event: event, ID: id, Payload: js(payload)})
}

// statuses gives what became of the actions on a message, in their order.
func (w *world) statuses(id string) (out []string) {
	for x := range w.at().Handled() {
		if x.MessageID == id {
			out = append(out, x.Status.String())
		}
	}
	slices.Reverse(out)
	return out
}

// wantMessage demands that a payload names the message that it comes from.
func wantMessage(t *testing.T, raw []byte, id, event string) {
	t.Helper()
	got := value(t, raw).(m)
	if got["conductor.event.messageId"] != id || got["conductor.event.name"] != event {
		t.Errorf("got %s, want message %s of %s", raw, id, event)
	}
}

// newest is the execution that was started last.
func (w *world) newest() *run {
	all := w.executions()
	return &run{w: w, id: all[len(all)-1]}
}

// B114: an EVENT has its sink in its input; it completes with event_produced in its
// output, and the next task is scheduled.
func TestB114EventCompletes(t *testing.T) {
	w := begin(t)
	w.define(flow("f", step("EVENT", "announce", m{"name": "publish", "sink": "conductor"}), simple("t1")))
	r := w.start("f", m{"a": 1})
	wantAt(t, r.task("announce").Input, "sink", "conductor")
	r.want(fsm.Running, "announce COMPLETED", "t1 SCHEDULED")
	wantAt(t, r.task("announce").Output, "event_produced", "conductor:f:announce")
	wantAt(t, r.task("announce").Output, "workflowInstanceId", r.id.String())
}

// B115: an EVENT with asyncComplete stays IN_PROGRESS after it is published, until an
// update completes it; event_produced is still in its output.
func TestB115AsyncEventWaitsForAnUpdate(t *testing.T) {
	w := begin(t)
	f := flow("f", step("EVENT", "announce", m{"name": "publish", "sink": "conductor", "asyncComplete": true}), simple("t1"))
	r := w.startFlow(f, nil)
	wantAt(t, r.task("announce").Input, "asyncComplete", true)
	r.want(fsm.Running, "announce IN_PROGRESS")
	r.update("announce", fsm.TaskStatusCompleted, m{"more": 1})
	r.want(fsm.Running, "announce COMPLETED", "t1 SCHEDULED")
	wantAt(t, r.task("announce").Output, "more", 1)
	wantAt(t, r.task("announce").Output, "event_produced", "conductor:f:announce")
}

// B116: an EVENT with an unknown sink is FAILED with a reason that names the sink. The workflow fails
// without a retry.
func TestB116EventToAnUnknownSinkFails(t *testing.T) {
	w := begin(t)
	r := w.startFlow(flow("f", step("EVENT", "e", m{"sink": "conductor${workflow.input.kind}"})), m{"kind": "invalidsink"})
	r.want(fsm.Failed, "e FAILED")
	wantTexts(t, "the task's reason", r.task("e").Reason, "Invalid / Unsupported sink specified: conductorinvalidsink")
}

// B117: a handler's start_workflow starts with values of the message, its correlation id
// and domains, and the two keys that name the message.
func TestB117HandlerStartsAWorkflow(t *testing.T) {
	w := begin(t)
	w.taskTypes(0, "work")
	w.define(flow("started", step("SIMPLE", "work")))
	w.handler("h", "shop:orders", nil, m{"action": "start_workflow", "start_workflow": m{
		"name": "started", "correlationId": "${order.id}", "input": m{"total": "${order.total}", "none": "${order.nothing}"}}})
	w.publish("shop:orders", "m1", m{"order": m{"id": "o7", "total": 12.5}, "taskToDomain": m{"*": "west"}})
	r := w.newest()
	r.want(fsm.Running, "work SCHEDULED")
	in := r.info().Input
	wantAt(t, in, "total", 12.5)
	wantAt(t, in, "none", nil)
	wantMessage(t, in, "m1", "shop:orders")
	if got := r.info().Correlation; got != "o7" {
		t.Errorf("correlation id: got %q, want o7", got)
	}
	if got := r.task("work").Queue; got != "west:work" {
		t.Errorf("queue: got %q, want that of the message's domain, west:work", got)
	}
}

// B118: a handler's complete_task finds its task by workflow and reference name, or by id.
// The output has the mapped values, null for what is not in the message, and the two keys
// that name the message.
func TestB118HandlerCompletesATask(t *testing.T) {
	w := begin(t)
	output := m{"paid": "${paid}", "none": "${nothing}"}
	w.handler("name", "by:name", nil, m{"action": "complete_task", "complete_task": m{"workflowId": "${run}", "taskRefName": "one", "output": output}})
	w.handler("id", "by:id", nil, m{"action": "complete_task", "complete_task": m{"taskId": "${task}", "output": output}})
	r := w.startFlow(flow("f", step("WAIT", "one"), step("HUMAN", "two")), nil)
	w.publish("by:name", "m1", m{"run": r.id.String(), "paid": true})
	r.want(fsm.Running, "one COMPLETED", "two IN_PROGRESS")
	w.publish("by:id", "m2", m{"task": r.task("two").ID.String(), "paid": true})
	r.want(fsm.Completed, "one COMPLETED", "two COMPLETED")
	for ref, from := range map[string][2]string{"one": {"m1", "by:name"}, "two": {"m2", "by:id"}} {
		out := r.task(ref).Output
		wantAt(t, out, "paid", true)
		wantAt(t, out, "none", nil)
		wantMessage(t, out, from[0], from[1])
	}
}

// B119: a handler acts when its condition is true only; numbers compare as numbers.
func TestB119HandlerActsOnItsCondition(t *testing.T) {
	w := begin(t)
	w.define(flow("started", step("WAIT", "w")))
	start := m{"action": "start_workflow", "start_workflow": m{"name": "started"}}
	w.handler("h", "e", m{"condition": "$.Message.k == 'x' && $.Message.m.n == 123456"}, start)
	for id, c := range map[string]struct {
		message m
		want    string
	}{
		"holds": {m{"k": "x", "m": m{"n": 123456}}, "COMPLETED"},
		"float": {m{"k": "x", "m": m{"n": 123456.0}}, "COMPLETED"},
		"other": {m{"k": "x", "m": m{"n": 123457}}, "SKIPPED"},
		"none":  {m{"k": "y", "m": m{}}, "SKIPPED"},
	} {
		w.publish("e", id, m{"Message": c.message})
		if got := w.statuses(id); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: got %q, want %s", id, got, c.want)
		}
	}
}

// B120: expandInlineJSON lets an action read fields of JSON that is encoded in a string. Without it, the
// value stays a string.
func TestB120HandlerExpandsInlineJSON(t *testing.T) {
	w := begin(t)
	w.define(flow("started", step("WAIT", "w")))
	start := m{"name": "started", "input": m{"id": "${body.id}", "body": "${body}"}}
	w.handler("h", "e", nil, m{"action": "start_workflow", "start_workflow": start, "expandInlineJSON": true})
	w.publish("e", "1", m{"body": `{"id": 7}`})
	wantAt(t, w.newest().info().Input, "id", 7)
	wantAt(t, w.newest().info().Input, "body.id", 7)
	w.handler("h", "e", nil, m{"action": "start_workflow", "start_workflow": start})
	w.publish("e", "2", m{"body": `{"id": 7}`})
	wantAt(t, w.newest().info().Input, "id", nil)
	wantAt(t, w.newest().info().Input, "body", `{"id": 7}`)
}

// B121: handlers are registered, changed, listed by event and deleted; an inactive one
// does nothing; an unknown name is an error.
func TestB121HandlersAreRegisteredAndDeleted(t *testing.T) {
	w := begin(t)
	w.define(flow("started", step("WAIT", "w")))
	start := m{"action": "start_workflow", "start_workflow": m{"name": "started"}}
	w.handler("h", "e", nil, start)
	w.refused(&fsm.PutHandler{Source: js(m{"name": "h", "event": "e", "actions": l{start}}), When: fsm.PutNew}, fsm.AlreadyExists, "EventHandler with name h already exists!")
	w.refused(&fsm.PutHandler{Source: js(m{"name": "x", "event": "e", "actions": l{start}}), When: fsm.PutReplace}, fsm.NotFound, "EventHandler with name x not found!")
	w.handler("h", "e", m{"active": false}, start)
	w.publish("e", "1", nil)
	if got := w.statuses("1"); len(got) != 0 {
		t.Errorf("an inactive handler: got %q, want nothing", got)
	}
	listed := func() (names []string) {
		for h := range w.at().Handlers("e") {
			names = append(names, h.Name)
		}
		return names
	}
	if got := listed(); !slices.Equal(got, []string{"h"}) {
		t.Errorf("handlers of the event: got %q, want h", got)
	}
	w.must(&fsm.DeleteHandler{Name: "h"})
	if got := listed(); len(got) != 0 {
		t.Errorf("after the delete: got %q, want nothing", got)
	}
	w.refused(&fsm.DeleteHandler{Name: "h"}, fsm.NotFound, "EventHandler with name h not found!")
}
