package fsm_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

const tenantContext command.RequestContext = `{"tenant":"a","user":"ann"}`

func (w *twin) pollContext(q command.Queue) command.Leased {
	w.t.Helper()
	l := w.mustPoll(q)
	if l.RequestContext != tenantContext {
		w.t.Fatalf("%s: got the context %q, want %s", q, l.RequestContext, tenantContext)
	}
	return l
}

func TestRequestContextReachesAllDescendants(t *testing.T) {
	w := newTwin(t)
	for _, name := range []string{"child", "detached", "cleanup"} {
		w.must(&command.RegisterFunction{Name: name, Version: 1})
	}
	w.define(`{"name":"f","version":1,"failureWorkflow":"cleanup","maskedFields":["user"],"tasks":[{"name":"f.v1","taskReferenceName":"$function","type":"$function"}]}`)
	f := &functionRun{twin: w, id: w.must(&command.StartExecution{Name: "f", Context: tenantContext}).Exec}
	f.lease = w.pollContext("f.v1")
	f.advance(command.AdvanceFunction{Then: command.ThenContinue})
	f.lease = w.pollContext("f.v1")
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol, Calls: []command.Call{
		undoOf("a"), throughQueue(localStep("step")), callNamed(def.CallChild, "child"), callNamed(def.CallStart, "detached"),
	}})
	step := w.pollContext("step")
	w.must(checkpointOf(step, 1, `{"user":"ann"}`))
	if task, _ := view.Snapshot(w.a).Task(step.Task); string(task.Checkpoint) != `{"user":"***"}` || w.execution(f.id).Context != `{"tenant":"a","user":"***"}` {
		t.Errorf("got the checkpoint %s and the context %s, want a masked user", task.Checkpoint, w.execution(f.id).Context)
	}
	w.complete(step, `{}`)
	for _, q := range []command.Queue{"child.v1", "detached.v1"} {
		(&functionRun{twin: w, lease: w.pollContext(q)}).advance(command.AdvanceFunction{Then: command.ThenReturn})
	}
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol, Known: 3, Then: command.ThenFail, Reason: "declined"})
	w.complete(w.pollContext("undo"), `{}`)
	w.pollContext("cleanup.v1")
	w.must(&command.StartExecution{Definition: def.JobDefinition("job"), Context: tenantContext})
	w.pollContext("job")
}

func TestRequestContextSurvivesArchivingAndRepairs(t *testing.T) {
	w, start := newTwinAtVersion14(t), &command.StartExecution{Name: "f", Context: tenantContext}
	wantRejected(t, w.do(start), command.Conflict, "until all nodes")
	w.must(&command.RaiseVersion{To: command.RequestContexts})
	f := &functionRun{twin: w, id: w.must(start).Exec}
	for _, repair := range []command.Body{&command.RetryExecution{Exec: f.id}, &command.RerunExecution{Exec: f.id}, &command.RestartExecution{Exec: f.id}} {
		w.must(&command.TerminateExecution{Exec: f.id})
		f.archiveAndLoad()
		w.must(repair)
		w.pollContext("f.v1")
	}
}

func TestRequestContextIsBounded(t *testing.T) {
	var full command.RequestContext
	for i := range command.MaxContextEntries {
		full = full.With(strconv.Itoa(i), `"é`)
	}
	if rej := full.Validate(); rej != nil || full.Map()["3"] != `"é` {
		t.Errorf("got %v for %s, want a valid context", rej, full)
	}
	for _, c := range []command.RequestContext{
		full.With("more", ""), tenantContext.With("k", strings.Repeat("x", command.MaxContextBytes)), `{"":"x"}`, `{"a b":"x"}`, `{"a":1}`, `[]`, `{`,
	} {
		if command.Validate(&command.Command{Body: &command.StartExecution{Name: "f", Context: c}}) == nil {
			t.Errorf("the context %.80s was accepted", c)
		}
	}
}
