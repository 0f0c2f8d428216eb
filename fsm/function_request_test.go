package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

// cartRun plays the worker of the function cart with the key k, which receives the requests add and peek.
type cartRun struct{ *functionRun }

func registerCart() *RegisterFunction {
	return &RegisterFunction{Name: "cart", Version: 1, Protocol: 2, Requests: []RequestDeclaration{{Name: "add", Starts: true}, {Name: "peek"}}}
}

func startCart(w *twin) cartRun {
	w.must(registerCart())
	w.must(&StartExecution{Name: "cart", Key: "k"})
	return leaseCart(w)
}

func leaseCart(w *twin) cartRun {
	l := w.mustPoll("cart.v1")
	return cartRun{&functionRun{twin: w, id: l.Task.Exec, lease: l}}
}

func addRequest(payload any) *StartExecution {
	return &StartExecution{Name: "cart.add", Input: fmt.Appendf(nil, `{"key":"k","payload":%v}`, payload)}
}

func (c cartRun) send(payload any) ExecID { return c.must(addRequest(payload)).Exec }

func (c cartRun) journal() CallPage {
	page, _ := c.a.View().Calls(CallQuery{Exec: c.id})
	return page
}

// report sends a report from a worker that has every result.
func (c cartRun) report(r AdvanceFunction) *Advanced {
	c.t.Helper()
	r.Protocol, r.Known = 2, c.journal().Entries
	return c.advance(r)
}

func (c cartRun) receive(refs ...string) {
	c.t.Helper()
	for _, ref := range refs {
		c.report(AdvanceFunction{Calls: []Call{callNamed(def.CallRequest, ref)}})
	}
}

func replyTo(request ExecID, output string) []Call {
	return []Call{{Kind: def.CallReply, Name: "reply.add", Ref: "reply" + request.String() + output, Request: TaskID{Exec: request, Serial: 1}, Input: []byte(output)}}
}

func noteOn(ref string, kind NoteKind) []CallNote {
	return []CallNote{{Ref: ref, Kind: kind, Reason: "count: must be a number"}}
}

func (c cartRun) wantOutcome(id ExecID, status Status, texts ...string) {
	c.t.Helper()
	for _, text := range append(texts, "") {
		(&functionRun{twin: c.twin, id: id}).wantEnd(status, text)
	}
	if err := c.a.Verify(Full); err != nil {
		c.t.Fatal(err)
	}
}

func TestRequestIsAnsweredOnceAndIsApartFromSignals(t *testing.T) {
	c := startCart(newTwin(t))
	c.signal("add", `{"signal":1}`)
	c.receive("add")
	policyRig{c.twin}.wantWhy(c.id, WhyRequest, `waiting for the request "add"`)
	wantRejected(t, c.do(&UpdateTask{Exec: c.id, Ref: "add", Status: TaskStatusCompleted}), Conflict, "waits for a request")
	a, b := c.send(`1,"pawl.types":{"x":1}`), c.send(2)
	c.wantCalls(`add completed 1 {"payload":1,"pawl.types":{"x":1}}`)
	policyRig{c.twin}.wantWhy(b, WhyRequest, "position 2 in the inbox of execution "+c.id.String())
	wantRejected(t, c.do(&UpdateTask{Exec: a, Ref: def.RequestRef, Status: TaskStatusCompleted}), Conflict, "only its function")
	wantRejected(t, c.try(AdvanceFunction{Protocol: 2, Calls: replyTo(b, `{}`)}), Malformed, "has read")
	wantRejected(t, c.startFunction("cart").try(AdvanceFunction{Protocol: 2, Calls: replyTo(a, `{}`)}), Malformed, "has read")
	c.report(AdvanceFunction{Calls: append(replyTo(a, `{"result":7}`), replyTo(a, `{"result":8}`)...), Drops: []string{"add"}})
	c.wantOutcome(a, Completed, `{"result":7}`)

	c.receive("add__2")
	rejection := replyTo(b, `{"error":{"type":"Invalid","message":"no"}}`)
	rejection[0].Rejects = true
	c.report(AdvanceFunction{Calls: rejection, Then: ThenReturn})
	c.wantOutcome(b, Failed, `Invalid: no{"error":`)
	for _, again := range []Body{&RetryExecution{Exec: b}, &RestartExecution{Exec: a}, &RerunExecution{Exec: b}} {
		wantRejected(t, c.do(again), Conflict, "would process it twice")
	}
	c.wantOutcome(c.send(3), Failed, "NotRunning: ")
}

func TestMalformedRequestIsRefusedWithItsField(t *testing.T) {
	c := startCart(newTwin(t))
	for input, want := range map[string]string{
		`{}`: "input.key: exactly one", `{"key":[]}`: "input.key: must be", `{"id":"x"}`: "input.id", `{"key":"k","item":1}`: "input.item",
		`{"key":"k","start":1}`: "input.start: must be", `{"id":"` + c.id.String() + `","start":{}}`: "input.start: requires key",
	} {
		wantRejected(t, c.do(&StartExecution{Name: "cart.add", Input: []byte(input)}), Malformed, want)
	}
	wantRejected(t, c.do(&StartExecution{Name: "cart.peek", Input: []byte(`{"key":"k","start":{}}`)}), Malformed, "option starts")
	c.must(&RegisterFunction{Name: "other", Version: 1})
	c.wantOutcome(c.start("cart.add", `{"id":"`+c.start("other", `{}`).String()+`"}`), Failed, "NotRunning")
	c.define(workflow("json", childStep("c", "cart.add")))
	c.wantOutcome(c.start("json", `{}`), Failed, `"type":"BadRequest"`)
	c.wantOutcome(c.start("cart.add", `{"key":7,"start":{}}`), Running)
}

func TestSchedulesAndEventHandlersSendRequests(t *testing.T) {
	c := startCart(newTwin(t))
	c.must(&PutSchedule{Source: []byte(`{"name":"s","cronExpression":"0 0 0 * * *","startWorkflowRequest":{"name":"cart.add","input":{"key":"k","payload":1}}}`)})
	c.must(&RunSchedule{Name: "s"})
	c.must(&PutHandler{Source: []byte(`{"name":"h","event":"e","active":true,"actions":[{"action":"start_workflow",
		"start_workflow":{"name":"cart.add","input":{"key":"k","payload":"${n}"}}}]}`)})
	c.must(&PublishEvent{Event: "e", ID: "1", Payload: []byte(`{"n":2}`)})
	c.receive("add", "add__2")
	c.wantCalls(`add completed 1 {"payload":1}`, `add__2 completed 2 {"payload":2}`)
}

func TestUnansweredRequestsAreBoundedAndEndWithTheirTarget(t *testing.T) {
	c := startCart(newTwin(t))
	c.restoreEvery = 1 << 20
	const batch = 100
	for n := 0; n < MaxPendingRequests; n += batch {
		var waits []Call
		for i := range batch {
			waits = append(waits, callNamed(def.CallRequest, fmt.Sprint("add__", n+i)))
		}
		c.apply(&Entry{Commands: slices.Repeat([]*Command{{Body: addRequest(`1,"start":{}`)}}, batch)})
		if n < MaxPendingRequests-MaxMessages {
			c.report(AdvanceFunction{Calls: waits})
		}
	}
	wantRejected(t, c.do(addRequest(1)), Exhausted, "2000 unanswered requests")
	c.report(AdvanceFunction{Then: ThenReturn})
	c.settle()
	if failed, moved := c.a.View().Count(Failed, "cart.add"), c.execution(leaseCart(c.twin).id).Messages; failed != 1000 || moved != 1000 {
		t.Errorf("got %d failed and %d moved requests, want 1000 of each", failed, moved)
	}
	c.wantOutcome(c.id, Completed)
}

func TestCanceledParentListsAReadRequestAsUnconfirmed(t *testing.T) {
	c := startCart(newTwin(t))
	c.receive("add")
	caller := cartRun{c.startFunction("cart")}
	caller.report(AdvanceFunction{Calls: []Call{{Kind: def.CallCompensation, Ref: "compensate.undo", Name: "undo"},
		{Kind: def.CallChild, Ref: "r", Name: "cart.add", Input: addRequest(1).Input}}})
	c.must(&CancelExecution{Exec: caller.id})
	c.settle()
	caller.report(AdvanceFunction{Then: ThenCanceled})
	c.complete(c.mustPoll("undo"), `{}`)
	c.wantOutcome(caller.id, Terminated, unconfirmedStepsKey, "Canceled: ", "had read the request")
}

func TestRejectedPayloadKeepsTheAttemptAndTheDeadline(t *testing.T) {
	c := startCart(newTwin(t))
	c.report(AdvanceFunction{Calls: []Call{{Kind: def.CallRequest, Ref: "add", Name: "add", Millis: 1000}}})
	bad, worse := c.send(1), c.send(2)
	c.tick(1000)
	late := c.send(3)
	for range 2 {
		c.advance(AdvanceFunction{Protocol: 2, Known: 1, Notes: noteOn("add", NoteRejectedSignal)})
	}
	c.wantOutcome(bad, Failed, "BadRequest: count: must be a number", `"read":false`)
	c.wantOutcome(worse, Running)
	c.report(AdvanceFunction{Notes: noteOn("add", NoteRejectedSignal)})
	if c.wantCalls("add timed-out 3"); c.execution(c.id).Tasks != 2 {
		t.Errorf("got the tasks %q, want one attempt of the wait", c.table(c.id))
	}
	c.receive("add__2")
	c.report(AdvanceFunction{Notes: noteOn("add__2", NoteAccepted)})
	c.report(AdvanceFunction{Notes: noteOn("add__2", NoteRejectedSignal)})
	c.wantOutcome(late, Running)
}

func TestUnreadRequestsMoveToOneNewExecutionInOrder(t *testing.T) {
	c := startCart(newTwin(t))
	read, moved, stays := c.send(`1,"start":{}`), c.send(`2,"start":{"n":2}`), c.send(3)
	c.send(`4,"start":{"n":4}`)
	c.receive("add", "add__2")
	c.report(AdvanceFunction{Drops: []string{"add__2"}, Then: ThenReturn})
	c.wantOutcome(read, Failed, "Unanswered: ", `"read":true`)
	c.wantOutcome(stays, Failed, "Unanswered: ", `"read":false`)
	next := leaseCart(c.twin)
	next.must(&RetryExecution{Exec: stays})
	next.receive("add", "add__2", "add__3")
	next.wantCalls(`add completed 1 {"payload":2}`, `add__2 completed 2 {"payload":4}`, `add__3 completed 3 {"payload":3}`)
	if string(next.lease.Input) != `{"n":2}` || next.lease.Key == c.lease.Key || c.execution(moved).RequestTarget != next.id {
		t.Errorf("got the lease %+v, want new work with the input of the oldest request", next.lease)
	}
	next.report(AdvanceFunction{Drops: []string{"add__3", "add__2", "add"}, Then: ThenReturn})
	c.wantOutcome(moved, Failed, "Unanswered: ", `"read":false`)
}

func TestContinuationKeepsOnlyUnreadRequests(t *testing.T) {
	c := startCart(newTwin(t))
	answered, read, unread := c.send(1), c.send(2), c.send(3)
	c.receive("add", "add__2")
	c.report(AdvanceFunction{Calls: replyTo(answered, `{}`), Then: ThenContinue})
	c.wantOutcome(answered, Completed)
	c.wantOutcome(read, Failed, "continued with new input", `"read":true`)
	c.wantOutcome(unread, Running)
}

func TestRerunAfterArchivingReceivesTheRequestAgain(t *testing.T) {
	w, o := leavers(t)
	c := startCart(w)
	id := c.send(1)
	c.receive("add")
	c.report(AdvanceFunction{Calls: replyTo(id, `{"first":1}`), Then: ThenReturn})
	c.archiveAll()
	c.recall(o.kept[c.id])
	c.must(&RerunExecution{Exec: c.id, Task: TaskID{Exec: c.id, Serial: 2}})
	c.resume()
	if c.receive("add"); c.journal().Calls[0].Unvalidated || c.journal().Calls[0].Request.Exec != id {
		t.Errorf("got %+v, want the accepted request", c.journal())
	}
	c.report(AdvanceFunction{Calls: replyTo(id, `{"second":1}`)})
	c.recall(o.kept[id])
	c.wantOutcome(id, Completed, "first")
	wantRejected(t, c.do(&RestartExecution{Exec: id}), Conflict, "would process it twice")
}

func TestParentDoesNotSendAReadRequestAgain(t *testing.T) {
	c := startCart(newTwin(t))
	c.define(workflow("json", `{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","retryCount":1,"inputParameters":{"key":"k"},"subWorkflowParam":{"name":"cart.add"}}`))
	json, caller := c.start("json", `{}`), cartRun{c.startFunction("cart")}
	caller.report(AdvanceFunction{Calls: []Call{{Kind: def.CallChild, Ref: "r", Name: "cart.add", Input: addRequest(1).Input}}})
	c.receive("add", "add__2")
	c.report(AdvanceFunction{Then: ThenContinue})
	if got := caller.journal().Calls[0]; !strings.HasPrefix(got.Reason, "Unanswered: ") || !strings.Contains(string(got.Output), `"read":true`) {
		t.Errorf("got the call %+v, want the error of the request", got)
	}
	caller.report(AdvanceFunction{Then: ThenFail, Cause: "r"})
	c.tick(60_000)
	c.settle()
	for _, parent := range []ExecID{json, caller.id} {
		wantRejected(t, c.do(&RetryExecution{Exec: parent}), Conflict, "is a request that its function has read")
	}
	if n := c.a.View().Count(0, "cart.add"); n != 2 || c.execution(c.id).Messages != 0 {
		t.Errorf("got %d requests or an unread one, want only the first 2", n)
	}
}

func TestFullInboxRefusesARequestAndKeepsItsKeyUnused(t *testing.T) {
	c := startCart(newTwin(t))
	first := c.send(1)
	for chunk := range slices.Chunk(slices.Repeat([]*Command{{Body: &Signal{Exec: c.id, Ref: "s"}}}, MaxMessages-1), MaxCommands) {
		c.apply(&Entry{Commands: chunk})
	}
	keyed := addRequest(2)
	keyed.Key = "click"
	if r := c.do(keyed).Rejection; r == nil || r.Code != Exhausted || r.RetryAfter == 0 {
		t.Fatalf("got the rejection %+v, want a retryable one", r)
	}
	c.report(AdvanceFunction{Calls: []Call{{Kind: def.CallChild, Ref: "a", Name: "cart.add", Input: keyed.Input}, {Kind: def.CallStart, Ref: "b", Name: "cart.add", Input: keyed.Input}}})
	for _, call := range c.journal().Calls {
		if call.Outcome != CallFailed || !strings.Contains(string(call.Output), `"type":"Exhausted"`) {
			t.Errorf("call %s: got %s and %q, want Exhausted", call.Ref, call.Output, call.Reason)
		}
	}
	c.must(&DeleteExecution{Exec: first, Force: true})
	c.wantOutcome(c.must(keyed).Exec, Running)
}

func editedRequest(members string) *PutDefinition {
	return &PutDefinition{Source: []byte("{" + members + string(def.RequestDefinition("cart.add", true)[1:])), Overwrite: true}
}

func TestRequestKeepsEditsAndTheMasksOfItsFunction(t *testing.T) {
	c := startCart(newTwin(t))
	c.must(&PutDefinition{Source: []byte(functionWith("cart", 1, `"maskedFields":["card"],`)), Overwrite: true})
	c.must(editedRequest(`"timeoutSeconds":1,"timeoutPolicy":"TIME_OUT_WF",`))
	c.must(&RegisterFunction{Name: "cart", Version: 2, Requests: []RequestDeclaration{{Name: "add"}}})
	c.must(registerCart())
	wantRejected(t, c.do(addRequest(`1,"start":{}`)), Malformed, "option starts")
	read, unread, peek := c.send(`{"card":42}`), c.send(2), c.start("cart.peek", `{"key":"k","payload":{"card":42}}`)
	for _, id := range []ExecID{read, peek} {
		if got := string(c.execution(id).Input); !strings.Contains(got, `"card":"***"`) {
			t.Errorf("got the input %s, want it masked", got)
		}
	}
	c.receive("add")
	c.tick(1000)
	c.wantOutcome(read, TimedOut, "TimedOut: ", "had read", `"read":true`)
	c.wantOutcome(unread, TimedOut, "had not read", `"read":false`)
}

func TestOnlyRegistrationCreatesARequest(t *testing.T) {
	old := newTwinAtVersion14(t)
	wantRejected(t, old.do(editedRequest("")), InvalidDefinition, "reserved for the server")
	wantRejected(t, old.do(registerCart()), Conflict, "upgraded")
	w := newTwin(t)
	wantRejected(t, w.do(editedRequest("")), Conflict, "declare it in the code")
	w.must(registerCart())
	wantRejected(t, w.do(&StartExecution{Definition: editedRequest("").Source}), InvalidDefinition, "reserved for the server")
	wantRejected(t, w.do(&PutDefinition{Source: def.RequestDefinition("cart.peek", true), Overwrite: true}), Conflict, "cannot change")
	wantRejected(t, w.do(&PutDefinition{Source: []byte(workflow("cart.add", waitStep)), Overwrite: true}), Conflict, "cannot change")
	wantRejected(t, w.do(&PutDefinition{Source: []byte(strings.Replace(string(editedRequest("").Source), `"type"`, `"retryCount":3,"type"`, 1))}), InvalidDefinition, "cannot be edited")
	wantRejected(t, w.do(&RegisterFunction{Name: "cart.add", Version: 1}), Conflict, "a request of function")
	w.define(workflow("cart.pay", waitStep))
	wantRejected(t, w.do(&RegisterFunction{Name: "cart", Version: 1, Requests: []RequestDeclaration{{Name: "pay"}}}), Conflict, "rename the request")
}

func TestRetryDoesNotRepeatAStepWhoseFailureWasReportedToTheSender(t *testing.T) {
	c := startCart(newTwin(t))
	c.receive("add")
	rejection := replyTo(c.send(1), `{"error":{"type":"Declined","message":"no"}}`)
	rejection[0].Rejects = true
	c.report(AdvanceFunction{Calls: []Call{{Kind: def.CallStep, Ref: "pay", Name: "pay"}}})
	c.failLease(c.mustPoll("pay"), true)
	c.report(AdvanceFunction{Calls: rejection, Then: ThenFail, Cause: "pay"})
	wantRejected(t, c.do(&RetryExecution{Exec: c.id}), Conflict, "may have handled the failure")
}

func TestRequestKeepsItsKeyIfAPolicyRejectsItsStart(t *testing.T) {
	w := newTwin(t)
	w.must(registerCart())
	policyRig{w}.policy(`"workflows":["cart"],"concurrency":1,"onLimit":"REJECT"`)
	holder := w.must(&StartExecution{Name: "cart"}).Exec
	request := &StartExecution{Name: "cart.add", Key: "click", Input: []byte(`{"key":"new","start":{}}`)}
	wantRejected(t, w.do(request), Exhausted, "concurrency limit")
	w.must(&TerminateExecution{Exec: holder})
	if x := w.execution(w.must(request).Exec); x.Status != Running {
		t.Errorf("got %v (%s), want RUNNING", x.Status, x.Reason)
	}
}
