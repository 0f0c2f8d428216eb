package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// cartRun plays the worker of the function cart with the key k, which receives the requests add and peek.
type cartRun struct{ *functionRun }

func registerCart() *command.RegisterFunction {
	return &command.RegisterFunction{Name: "cart", Version: 1, Protocol: 2, Requests: []command.RequestDeclaration{{Name: "add", Starts: true}, {Name: "peek"}}}
}

func startCart(w *twin) cartRun {
	w.must(registerCart())
	w.must(&command.StartExecution{Name: "cart", Key: "k"})
	return leaseCart(w)
}

func leaseCart(w *twin) cartRun {
	l := w.mustPoll("cart.v1")
	return cartRun{&functionRun{twin: w, id: l.Task.Exec, lease: l}}
}

func addRequest(payload any) *command.StartExecution {
	return &command.StartExecution{Name: "cart.add", Input: fmt.Appendf(nil, `{"key":"k","payload":%v}`, payload)}
}

func (c cartRun) send(payload any) types.ExecID { return c.must(addRequest(payload)).Exec }

func (c cartRun) journal() view.CallPage {
	page, _ := view.Snapshot(c.a).Calls(view.CallQuery{Exec: c.id})
	return page
}

// report sends a report from a worker that has every result.
func (c cartRun) report(r command.AdvanceFunction) *command.Advanced {
	c.t.Helper()
	r.Protocol, r.Known = 2, c.journal().Entries
	return c.advance(r)
}

func (c cartRun) receive(refs ...string) {
	c.t.Helper()
	for _, ref := range refs {
		c.report(command.AdvanceFunction{Calls: []command.Call{callNamed(def.CallRequest, ref)}})
	}
}

func replyTo(request types.ExecID, output string) []command.Call {
	return []command.Call{{Kind: def.CallReply, Name: "reply.add", Ref: "reply" + request.String() + output, Request: types.TaskID{Exec: request, Serial: 1}, Input: []byte(output)}}
}

func noteOn(ref string, kind command.NoteKind) []command.CallNote {
	return []command.CallNote{{Ref: ref, Kind: kind, Reason: "count: must be a number"}}
}

func (c cartRun) wantOutcome(id types.ExecID, status types.Status, texts ...string) {
	c.t.Helper()
	for _, text := range append(texts, "") {
		(&functionRun{twin: c.twin, id: id}).wantEnd(status, text)
	}
	if err := verify.State(c.a, verify.Full); err != nil {
		c.t.Fatal(err)
	}
}

func TestRequestIsAnsweredOnceAndIsApartFromSignals(t *testing.T) {
	c := startCart(newTwin(t))
	c.signal("add", `{"signal":1}`)
	c.receive("add")
	policyRig{c.twin}.wantWhy(c.id, explain.WhyRequest, `waiting for the request "add"`)
	wantRejected(t, c.do(&command.UpdateTask{Exec: c.id, Ref: "add", Status: types.TaskStatusCompleted}), command.Conflict, "waits for a request")
	a, b := c.send(`1,"pawl.types":{"x":1}`), c.send(2)
	c.wantCalls(`add completed 1 {"payload":1,"pawl.types":{"x":1}}`)
	policyRig{c.twin}.wantWhy(b, explain.WhyRequest, "position 2 in the inbox of execution "+c.id.String())
	wantRejected(t, c.do(&command.UpdateTask{Exec: a, Ref: def.RequestRef, Status: types.TaskStatusCompleted}), command.Conflict, "only its function")
	wantRejected(t, c.try(command.AdvanceFunction{Protocol: 2, Calls: replyTo(b, `{}`)}), command.Malformed, "has read")
	wantRejected(t, c.startFunction("cart").try(command.AdvanceFunction{Protocol: 2, Calls: replyTo(a, `{}`)}), command.Malformed, "has read")
	c.report(command.AdvanceFunction{Calls: append(replyTo(a, `{"result":7}`), replyTo(a, `{"result":8}`)...), Drops: []string{"add"}})
	c.wantOutcome(a, types.Completed, `{"result":7}`)

	c.receive("add__2")
	rejection := replyTo(b, `{"error":{"type":"Invalid","message":"no"}}`)
	rejection[0].Rejects = true
	c.report(command.AdvanceFunction{Calls: rejection, Then: command.ThenReturn})
	c.wantOutcome(b, types.Failed, `Invalid: no{"error":`)
	for _, again := range []command.Body{&command.RetryExecution{Exec: b}, &command.RestartExecution{Exec: a}, &command.RerunExecution{Exec: b}} {
		wantRejected(t, c.do(again), command.Conflict, "would process it twice")
	}
	c.wantOutcome(c.send(3), types.Failed, "NotRunning: ")
}

func TestMalformedRequestIsRefusedWithItsField(t *testing.T) {
	c := startCart(newTwin(t))
	for input, want := range map[string]string{
		`{}`: "input.key: exactly one", `{"key":[]}`: "input.key: must be", `{"id":"x"}`: "input.id", `{"key":"k","item":1}`: "input.item",
		`{"key":"k","start":1}`: "input.start: must be", `{"id":"` + c.id.String() + `","start":{}}`: "input.start: requires key",
	} {
		wantRejected(t, c.do(&command.StartExecution{Name: "cart.add", Input: []byte(input)}), command.Malformed, want)
	}
	wantRejected(t, c.do(&command.StartExecution{Name: "cart.peek", Input: []byte(`{"key":"k","start":{}}`)}), command.Malformed, "option starts")
	c.must(&command.RegisterFunction{Name: "other", Version: 1})
	c.wantOutcome(c.start("cart.add", `{"id":"`+c.start("other", `{}`).String()+`"}`), types.Failed, "NotRunning")
	c.define(workflow("json", childStep("c", "cart.add")))
	c.wantOutcome(c.start("json", `{}`), types.Failed, `"type":"BadRequest"`)
	c.wantOutcome(c.start("cart.add", `{"key":7,"start":{}}`), types.Running)
}

func TestSchedulesAndEventHandlersSendRequests(t *testing.T) {
	c := startCart(newTwin(t))
	c.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"0 0 0 * * *","startWorkflowRequest":{"name":"cart.add","input":{"key":"k","payload":1}}}`)})
	c.must(&command.RunSchedule{Name: "s"})
	c.must(&command.PutHandler{Source: []byte(`{"name":"h","event":"e","active":true,"actions":[{"action":"start_workflow",
		"start_workflow":{"name":"cart.add","input":{"key":"k","payload":"${n}"}}}]}`)})
	c.must(&command.PublishEvent{Event: "e", ID: "1", Payload: []byte(`{"n":2}`)})
	c.receive("add", "add__2")
	c.wantCalls(`add completed 1 {"payload":1}`, `add__2 completed 2 {"payload":2}`)
}

func TestUnansweredRequestsAreBoundedAndEndWithTheirTarget(t *testing.T) {
	c := startCart(newTwin(t))
	c.restoreEvery = 1 << 20
	const batch = 100
	for n := 0; n < function.MaxPendingRequests; n += batch {
		var waits []command.Call
		for i := range batch {
			waits = append(waits, callNamed(def.CallRequest, fmt.Sprint("add__", n+i)))
		}
		c.apply(&command.Entry{Commands: slices.Repeat([]*command.Command{{Body: addRequest(`1,"start":{}`)}}, batch)})
		if n < function.MaxPendingRequests-function.MaxMessages {
			c.report(command.AdvanceFunction{Calls: waits})
		}
	}
	wantRejected(t, c.do(addRequest(1)), command.Exhausted, "2000 unanswered requests")
	c.report(command.AdvanceFunction{Then: command.ThenReturn})
	c.settle()
	if failed, moved := view.Snapshot(c.a).Count(types.Failed, "cart.add"), c.execution(leaseCart(c.twin).id).Messages; failed != 1000 || moved != 1000 {
		t.Errorf("got %d failed and %d moved requests, want 1000 of each", failed, moved)
	}
	c.wantOutcome(c.id, types.Completed)
}

func TestCanceledParentListsAReadRequestAsUnconfirmed(t *testing.T) {
	c := startCart(newTwin(t))
	c.receive("add")
	caller := cartRun{c.startFunction("cart")}
	caller.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallCompensation, Ref: "compensate.undo", Name: "undo"},
		{Kind: def.CallChild, Ref: "r", Name: "cart.add", Input: addRequest(1).Input}}})
	c.must(&command.CancelExecution{Exec: caller.id})
	c.settle()
	caller.report(command.AdvanceFunction{Then: command.ThenCanceled})
	c.complete(c.mustPoll("undo"), `{}`)
	c.wantOutcome(caller.id, types.Terminated, function.UnconfirmedStepsKey, "Canceled: ", "had read the request")
}

func TestRejectedPayloadKeepsTheAttemptAndTheDeadline(t *testing.T) {
	c := startCart(newTwin(t))
	c.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallRequest, Ref: "add", Name: "add", Millis: 1000}}})
	bad, worse := c.send(1), c.send(2)
	c.tick(1000)
	late := c.send(3)
	for range 2 {
		c.advance(command.AdvanceFunction{Protocol: 2, Known: 1, Notes: noteOn("add", command.NoteRejectedSignal)})
	}
	c.wantOutcome(bad, types.Failed, "BadRequest: count: must be a number", `"read":false`)
	c.wantOutcome(worse, types.Running)
	c.report(command.AdvanceFunction{Notes: noteOn("add", command.NoteRejectedSignal)})
	if c.wantCalls("add timed-out 3"); c.execution(c.id).Tasks != 2 {
		t.Errorf("got the tasks %q, want one attempt of the wait", c.table(c.id))
	}
	c.receive("add__2")
	c.report(command.AdvanceFunction{Notes: noteOn("add__2", command.NoteAccepted)})
	c.report(command.AdvanceFunction{Notes: noteOn("add__2", command.NoteRejectedSignal)})
	c.wantOutcome(late, types.Running)
}

func TestUnreadRequestsMoveToOneNewExecutionInOrder(t *testing.T) {
	c := startCart(newTwin(t))
	read, moved, stays := c.send(`1,"start":{}`), c.send(`2,"start":{"n":2}`), c.send(3)
	c.send(`4,"start":{"n":4}`)
	c.receive("add", "add__2")
	c.report(command.AdvanceFunction{Drops: []string{"add__2"}, Then: command.ThenReturn})
	c.wantOutcome(read, types.Failed, "Unanswered: ", `"read":true`)
	c.wantOutcome(stays, types.Failed, "Unanswered: ", `"read":false`)
	next := leaseCart(c.twin)
	next.must(&command.RetryExecution{Exec: stays})
	next.receive("add", "add__2", "add__3")
	next.wantCalls(`add completed 1 {"payload":2}`, `add__2 completed 2 {"payload":4}`, `add__3 completed 3 {"payload":3}`)
	if string(next.lease.Input) != `{"n":2}` || next.lease.Key == c.lease.Key || c.execution(moved).RequestTarget != next.id {
		t.Errorf("got the lease %+v, want new work with the input of the oldest request", next.lease)
	}
	next.report(command.AdvanceFunction{Drops: []string{"add__3", "add__2", "add"}, Then: command.ThenReturn})
	c.wantOutcome(moved, types.Failed, "Unanswered: ", `"read":false`)
}

func TestContinuationKeepsOnlyUnreadRequests(t *testing.T) {
	c := startCart(newTwin(t))
	answered, read, unread := c.send(1), c.send(2), c.send(3)
	c.receive("add", "add__2")
	c.report(command.AdvanceFunction{Calls: replyTo(answered, `{}`), Then: command.ThenContinue})
	c.wantOutcome(answered, types.Completed)
	c.wantOutcome(read, types.Failed, "continued with new input", `"read":true`)
	c.wantOutcome(unread, types.Running)
}

func TestRerunAfterArchivingReceivesTheRequestAgain(t *testing.T) {
	w, o := leavers(t)
	c := startCart(w)
	id := c.send(1)
	c.receive("add")
	c.report(command.AdvanceFunction{Calls: replyTo(id, `{"first":1}`), Then: command.ThenReturn})
	c.archiveAll()
	c.recall(o.kept[c.id])
	c.must(&command.RerunExecution{Exec: c.id, Task: types.TaskID{Exec: c.id, Serial: 2}})
	c.resume()
	if c.receive("add"); c.journal().Calls[0].Unvalidated || c.journal().Calls[0].Request.Exec != id {
		t.Errorf("got %+v, want the accepted request", c.journal())
	}
	c.report(command.AdvanceFunction{Calls: replyTo(id, `{"second":1}`)})
	c.recall(o.kept[id])
	c.wantOutcome(id, types.Completed, "first")
	wantRejected(t, c.do(&command.RestartExecution{Exec: id}), command.Conflict, "would process it twice")
}

func TestParentDoesNotSendAReadRequestAgain(t *testing.T) {
	c := startCart(newTwin(t))
	c.define(workflow("json", `{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","retryCount":1,"inputParameters":{"key":"k"},"subWorkflowParam":{"name":"cart.add"}}`))
	json, caller := c.start("json", `{}`), cartRun{c.startFunction("cart")}
	caller.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallChild, Ref: "r", Name: "cart.add", Input: addRequest(1).Input}}})
	c.receive("add", "add__2")
	c.report(command.AdvanceFunction{Then: command.ThenContinue})
	if got := caller.journal().Calls[0]; !strings.HasPrefix(got.Reason, "Unanswered: ") || !strings.Contains(string(got.Output), `"read":true`) {
		t.Errorf("got the call %+v, want the error of the request", got)
	}
	caller.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "r"})
	c.tick(60_000)
	c.settle()
	for _, parent := range []types.ExecID{json, caller.id} {
		wantRejected(t, c.do(&command.RetryExecution{Exec: parent}), command.Conflict, "is a request that its function has read")
	}
	if n := view.Snapshot(c.a).Count(0, "cart.add"); n != 2 || c.execution(c.id).Messages != 0 {
		t.Errorf("got %d requests or an unread one, want only the first 2", n)
	}
}

func TestFullInboxRefusesARequestAndKeepsItsKeyUnused(t *testing.T) {
	c := startCart(newTwin(t))
	first := c.send(1)
	for chunk := range slices.Chunk(slices.Repeat([]*command.Command{{Body: &command.Signal{Exec: c.id, Ref: "s"}}}, function.MaxMessages-1), command.MaxCommands) {
		c.apply(&command.Entry{Commands: chunk})
	}
	keyed := addRequest(2)
	keyed.Key = "click"
	if r := c.do(keyed).Rejection; r == nil || r.Code != command.Exhausted || r.RetryAfter == 0 {
		t.Fatalf("got the rejection %+v, want a retryable one", r)
	}
	c.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallChild, Ref: "a", Name: "cart.add", Input: keyed.Input}, {Kind: def.CallStart, Ref: "b", Name: "cart.add", Input: keyed.Input}}})
	for _, call := range c.journal().Calls {
		if call.Outcome != state.CallFailed || !strings.Contains(string(call.Output), `"type":"Exhausted"`) {
			t.Errorf("call %s: got %s and %q, want Exhausted", call.Ref, call.Output, call.Reason)
		}
	}
	c.must(&command.DeleteExecution{Exec: first, Force: true})
	c.wantOutcome(c.must(keyed).Exec, types.Running)
}

func editedRequest(members string) *command.PutDefinition {
	return &command.PutDefinition{Source: []byte("{" + members + string(def.RequestDefinition("cart.add", true)[1:])), Overwrite: true}
}

func TestRequestKeepsEditsAndTheMasksOfItsFunction(t *testing.T) {
	c := startCart(newTwin(t))
	c.must(&command.PutDefinition{Source: []byte(functionWith("cart", 1, `"maskedFields":["card"],`)), Overwrite: true})
	c.must(editedRequest(`"timeoutSeconds":1,"timeoutPolicy":"TIME_OUT_WF",`))
	c.must(&command.RegisterFunction{Name: "cart", Version: 2, Requests: []command.RequestDeclaration{{Name: "add"}}})
	c.must(registerCart())
	wantRejected(t, c.do(addRequest(`1,"start":{}`)), command.Malformed, "option starts")
	read, unread, peek := c.send(`{"card":42}`), c.send(2), c.start("cart.peek", `{"key":"k","payload":{"card":42}}`)
	for _, id := range []types.ExecID{read, peek} {
		if got := string(c.execution(id).Input); !strings.Contains(got, `"card":"***"`) {
			t.Errorf("got the input %s, want it masked", got)
		}
	}
	c.receive("add")
	c.tick(1000)
	c.wantOutcome(read, types.TimedOut, "TimedOut: ", "had read", `"read":true`)
	c.wantOutcome(unread, types.TimedOut, "had not read", `"read":false`)
}

func TestOnlyRegistrationCreatesARequest(t *testing.T) {
	old := newTwinAtVersion14(t)
	wantRejected(t, old.do(editedRequest("")), command.InvalidDefinition, "reserved for the server")
	wantRejected(t, old.do(registerCart()), command.Conflict, "upgraded")
	w := newTwin(t)
	wantRejected(t, w.do(editedRequest("")), command.Conflict, "declare it in the code")
	w.must(registerCart())
	wantRejected(t, w.do(&command.StartExecution{Definition: editedRequest("").Source}), command.InvalidDefinition, "reserved for the server")
	wantRejected(t, w.do(&command.PutDefinition{Source: def.RequestDefinition("cart.peek", true), Overwrite: true}), command.Conflict, "cannot change")
	wantRejected(t, w.do(&command.PutDefinition{Source: []byte(workflow("cart.add", waitStep)), Overwrite: true}), command.Conflict, "cannot change")
	wantRejected(t, w.do(&command.PutDefinition{Source: []byte(strings.Replace(string(editedRequest("").Source), `"type"`, `"retryCount":3,"type"`, 1))}), command.InvalidDefinition, "cannot be edited")
	wantRejected(t, w.do(&command.RegisterFunction{Name: "cart.add", Version: 1}), command.Conflict, "a request of function")
	w.define(workflow("cart.pay", waitStep))
	wantRejected(t, w.do(&command.RegisterFunction{Name: "cart", Version: 1, Requests: []command.RequestDeclaration{{Name: "pay"}}}), command.Conflict, "rename the request")
}

func TestRetryDoesNotRepeatAStepWhoseFailureWasReportedToTheSender(t *testing.T) {
	c := startCart(newTwin(t))
	c.receive("add")
	rejection := replyTo(c.send(1), `{"error":{"type":"Declined","message":"no"}}`)
	rejection[0].Rejects = true
	c.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallStep, Ref: "pay", Name: "pay"}}})
	c.failLease(c.mustPoll("pay"), true)
	c.report(command.AdvanceFunction{Calls: rejection, Then: command.ThenFail, Cause: "pay"})
	wantRejected(t, c.do(&command.RetryExecution{Exec: c.id}), command.Conflict, "may have handled the failure")
}

func TestRequestKeepsItsKeyIfAPolicyRejectsItsStart(t *testing.T) {
	w := newTwin(t)
	w.must(registerCart())
	policyRig{w}.policy(`"workflows":["cart"],"concurrency":1,"onLimit":"REJECT"`)
	holder := w.must(&command.StartExecution{Name: "cart"}).Exec
	request := &command.StartExecution{Name: "cart.add", Key: "click", Input: []byte(`{"key":"new","start":{}}`)}
	wantRejected(t, w.do(request), command.Exhausted, "concurrency limit")
	w.must(&command.TerminateExecution{Exec: holder})
	if x := w.execution(w.must(request).Exec); x.Status != types.Running {
		t.Errorf("got %v (%s), want RUNNING", x.Status, x.Reason)
	}
}
