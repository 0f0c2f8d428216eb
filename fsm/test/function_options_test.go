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
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// callerRun is a leased function f in a cluster with an archive, the entity Account, and the function cart with its request add.
type callerRun struct {
	protocol2Run
	past *outside
}

func newCallerRun(t *testing.T) callerRun { return newCallerRunAt(t, command.Newest) }

func newCallerRunAt(t *testing.T, version command.Version) callerRun {
	w, past := leavers(t)
	w.a.Version, w.b.Version = version, version
	w.restoreEvery = 3
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
	w.must(&command.RegisterFunction{Name: "cart", Version: 1, Protocol: 2, Requests: []command.RequestDeclaration{{Name: "add", Starts: true}}})
	for _, name := range []string{"Account.withdraw", "Account.deposit"} {
		w.must(&command.RegisterFunction{Name: name, Version: 1, Protocol: 2, Entity: "Account"})
	}
	w.taskType(`{"name":"f.v1","responseTimeoutSeconds":86400}`)
	return callerRun{protocol2Run{w.startFunction("f")}, past}
}

// leased leases the next execution of a function.
func (f callerRun) leased(name string) callerRun {
	f.t.Helper()
	return f.holding(f.mustPoll(command.Queue(name + ".v1")))
}

func (f callerRun) holding(l command.Leased) callerRun {
	return callerRun{protocol2Run{&functionRun{twin: f.twin, id: l.Task.Exec, lease: l}}, f.past}
}

func (f callerRun) returns(output string) {
	f.t.Helper()
	f.report(command.AdvanceFunction{Then: command.ThenReturn, Payload: []byte(output)})
}

func (f callerRun) raises(errorType string) {
	f.t.Helper()
	f.report(command.AdvanceFunction{Then: command.ThenFail, Payload: function.CallErrorOutput(errorType, "no").Bytes()})
}

func (f callerRun) wantNotReady(name string) {
	f.t.Helper()
	if l, ok := f.poll(command.Queue(name + ".v1")); ok {
		f.t.Fatalf("got a lease of %s with %s, want none", name, l.Input)
	}
}

func (f callerRun) wantResult(ref string, outcome state.CallOutcome, text string) {
	f.t.Helper()
	page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
	c := page.Calls[slices.IndexFunc(page.Calls, func(c state.RecordedCall) bool { return c.Ref == ref })]
	if c.Outcome != outcome || !strings.Contains(string(c.Output)+c.Reason, text) {
		f.t.Fatalf("%s: got outcome %d with %s and %q, want %d with %q", ref, c.Outcome, c.Output, c.Reason, outcome, text)
	}
}

func (f callerRun) wantUnread(id types.ExecID, want ...string) {
	f.t.Helper()
	var got []string
	for m := range view.Snapshot(f.a).UnreadMessages(id) {
		got = append(got, string(m.Body))
	}
	if !slices.Equal(got, want) {
		f.t.Fatalf("got the inbox %q, want %q", got, want)
	}
}

// requireSchemaCheck gives a definition an input schema, so that its executions wait for passSchemaChecks.
func (f callerRun) requireSchemaCheck(name string) {
	f.t.Helper()
	d, _ := view.Snapshot(f.a).Definition(name, 0)
	f.must(&command.PutDefinition{Source: []byte(`{"inputSchema":{"name":"i","type":"JSON","data":{"type":"object"}},` + string(d.Source[1:])), Overwrite: true})
}

func (f callerRun) passSchemaChecks() {
	for check := range view.Snapshot(f.a).SchemaChecks() {
		f.must(&command.AnswerSchemaCheck{Exec: check.Exec, Serial: check.Serial, Proof: command.Proof{Sum: check.Sum}})
	}
}

// requireLookups makes every unused key depend on the archive, as in a cluster with a long history.
func (f callerRun) requireLookups() { f.a.LeftWithKey, f.b.LeftWithKey = 1, 1 }

func keyedCall(kind def.CallKind, ref, key, input string) command.Call {
	c := callNamed(kind, ref)
	c.Key, c.Input = key, []byte(input)
	return c
}

func accountInput(account string, n int) string {
	return fmt.Sprintf(`{"entityKey":%q,"n":%d}`, account, n)
}

func sendToCart(n int) command.Call {
	return keyedCall(def.CallSend, fmt.Sprint("ok__", n), "", fmt.Sprintf(`{"definition":"cart","key":"c","payload":{"n":%d}}`, n))
}

// livedCallOptions returns a State with call options, a signal key, a child compensation and rows in CallOrder.
func livedCallOptions(t *testing.T) *state.State {
	f := newCallerRunAt(t, command.Version18)
	f.a.Version, f.b.Version = command.Version17, command.Version17
	f.requireSchemaCheck("Account.withdraw")
	c := compensatedWithdrawal("a", 1)
	c.Key, c.CompensatedBy = "k", ""
	f.record(c, compensatedWithdrawal("a", 2), command.Call{Kind: def.CallCompensation, Ref: "undo", Name: "cart", Version: 1, Child: true})
	f.must(&command.Signal{Exec: f.id, Ref: "ok", Key: "k"})
	return f.a
}

func TestKeysOfMethodsAndRequestsAreScopedOnEveryPath(t *testing.T) {
	for name, member := range map[string]string{"Account.deposit": "entityKey", "cart.add": "key"} {
		f := newCallerRun(t)
		input := func(scope string) string { return fmt.Sprintf(`{%q:%q}`, member, scope) }
		start := func(scope, key string) types.ExecID {
			return f.propose(f.past, &command.StartExecution{Name: name, Key: key, Strategy: command.ReturnExisting, Input: []byte(input(scope))}).Exec
		}
		for _, target := range []string{"a", "b", "ak"} { // A request without a target would release its key.
			f.must(&command.StartExecution{Name: "cart", Key: target})
		}
		a, b, ambiguous := start("a", "kk"), start("b", "kk"), start("ak", "k")
		if a == b || a == ambiguous || f.execution(a).Key != "kk" {
			t.Fatalf("%s: got %s, %s and %s, and the key %q", name, a, b, ambiguous, f.execution(a).Key)
		}
		f.must(&command.TerminateExecution{Exec: a, Reason: "first"})
		for round := range 2 {
			child, detached := fmt.Sprint(name, "__", round), fmt.Sprint(name, "__1", round)
			if found, err := view.Snapshot(f.a).FindByKey(name, "kk", "a", f.past); found != a || start("a", "kk") != a {
				t.Fatalf("%s, round %d: found %s (%v), want %s", name, round, found, err, a)
			}
			f.record(keyedCall(def.CallStart, detached, "kk", input("a")), keyedCall(def.CallChild, child, "kk", input("a")))
			parent := f.must(&command.StartExecution{Definition: []byte(workflow("json", `{"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","inputParameters":`+
				input("a")+`,"subWorkflowParam":{"name":"`+name+`","idempotencyKey":"kk","idempotencyStrategy":"RETURN_EXISTING"}}`))}).Exec
			f.serveLookups(f.past)
			f.wantResult(detached, state.CallCompleted, a.String())
			f.wantResult(child, state.CallFailed, "first")
			sagaRun{twin: f.twin, id: parent}.wantStatus(types.Terminated, "first")
			if f.archiveAll(); f.past.kept[a] == nil {
				t.Fatal("the holder was not archived")
			}
		}
		for scope, want := range map[string]string{"": "is required", "c": "no execution"} {
			if _, err := view.Snapshot(f.a).FindByKey(name, "kk", scope, f.past); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("scope %q: got %v, want %q", scope, err, want)
			}
		}
	}
}

func TestKeyedChildJoinsAnExecutionWithoutOwningIt(t *testing.T) {
	f := newCallerRun(t)
	f.must(&command.StartExecution{Name: "cart", Key: "c"})
	cart := f.leased("cart")
	cart.record(keyedCall(def.CallChild, "cart", "c", ""))
	cart.wantResult("cart", state.CallFailed, `"type":"Deadlock"`)
	second := keyedCall(def.CallChild, "cart__2", "c", "")
	f.record(keyedCall(def.CallChild, "cart", "c", ""), second)
	if f.report(command.AdvanceFunction{Drops: []string{"cart"}}); f.execution(cart.id).Canceling {
		t.Fatal("the drop has canceled the joined execution")
	}
	cart.returns(`{"result":3}`)
	f.wantCalls("cart dropped", `cart__2 completed 1 {"result":3}`)
	f.raises("Stop")
	f.wantEnd(types.Failed, "Stop")
}

func TestCallsReachEachTargetInCallOrder(t *testing.T) {
	f := newCallerRun(t)
	f.requireLookups()
	f.requireSchemaCheck("cart.add")
	f.record(keyedCall(def.CallStart, "cart", "c", ""), sendToCart(1),
		keyedCall(def.CallStart, "cart.add", "k", `{"key":"c","payload":2}`), sendToCart(3),
		keyedCall(def.CallChild, "cart.add__2", "", `{"key":"c","payload":4}`), sendToCart(5),
		keyedCall(def.CallChild, "Account.withdraw", "k", accountInput("a", 1)),
		keyedCall(def.CallStart, "Account.deposit", "", accountInput("a", 2)),
		keyedCall(def.CallStart, "Account.deposit__2", "", accountInput("b", 3)))
	sagaRun{twin: f.twin, id: f.id}.wantWhy(explain.WhyCalls, "earlier calls to the same target")
	f.leased("Account.deposit").returns(`{}`) // another target does not wait
	f.serveLookups(f.past)
	f.wantNotReady("Account.deposit")
	f.leased("Account.withdraw").returns(`{}`)
	f.leased("Account.deposit")
	cart := f.leased("cart").id
	f.record(keyedCall(def.CallSend, "ok__6", "", fmt.Sprintf(`{"id":%q,"payload":{"n":6}}`, cart)))
	f.wantUnread(cart, `{"n":1}`)
	f.passSchemaChecks()
	f.passSchemaChecks()
	f.wantUnread(cart, `{"n":1}`, `{"payload":2}`, `{"n":3}`, `{"payload":4}`, `{"n":5}`, `{"n":6}`)
	if n := f.a.CallOrder.Len(); n != 0 {
		t.Errorf("got %d rows after all deliveries", n)
	}
}

func TestSendIsDeliveredOnceOrFailsWithAType(t *testing.T) {
	f := newCallerRun(t)
	f.record(sendToCart(1))
	f.wantResult("ok__1", state.CallFailed, `"type":"NotRunning"`)
	cart := f.must(&command.StartExecution{Name: "cart", Key: "c"}).Exec
	byID := func(ref, key, payload string) command.Call {
		return keyedCall(def.CallSend, ref, key, fmt.Sprintf(`{"id":%q,"payload":%s}`, cart, payload))
	}
	for range 2 {
		f.record(sendToCart(2), byID("ok__3", "k", `{"n":3}`), byID("ok__4", "k", `{"n":4}`))
	}
	f.wantUnread(cart, `{"n":2}`, `{"n":3}`)
	f.must(&command.TerminateExecution{Exec: cart})
	f.archiveAll()
	f.record(byID("ok__5", "k", `{}`), byID("ok__6", "new", `{}`))
	f.serveLookups(f.past)
	f.wantResult("ok__5", state.CallCompleted, cart.String())
	f.wantResult("ok__6", state.CallFailed, `"type":"NotRunning"`)

	g := f.startSaga(workflow("s", keepingWait("")))
	cart = g.id
	f.record(byID("ok__8", "", `{"n":8}`))
	g.wantStatus(types.Completed, `{"n":8}`)

	cart = f.start("cart", `{}`)
	for n := range 5 {
		f.record(byID(fmt.Sprint("large__", n), "", `{"x":"`+strings.Repeat("x", function.MaxMessageBytes/5)+`"}`))
	}
	f.wantResult("large__4", state.CallFailed, `"type":"Exhausted"`)
}

func TestSendWaitsForABusyReceiverDespiteACancellation(t *testing.T) {
	f := newCallerRun(t)
	g := f.startSaga(workflow("s", keepingWait(`"taskDefinition":{"enforceSchema":true,"outputSchema":{"name":"o","type":"JSON","data":{"type":"object"}}},`)))
	input := fmt.Sprintf(`{"id":%q}`, g.id)
	f.record(keyedCall(def.CallSend, "ok", "", input), keyedCall(def.CallSend, "ok__2", "", input))
	f.cancel()
	f.tick(function.SendRetryDelay)
	sagaRun{twin: f.twin, id: f.id}.wantWhy(explain.WhyDelayed, "receiver is busy")
	f.passSchemaChecks()
	f.tick(function.SendRetryDelay)
	f.wantResult("ok", state.CallCompleted, "")
	f.wantResult("ok__2", state.CallFailed, "NotRunning")
}

func TestSignalKeysAreBoundedAndSurviveAContinuationAndTheEnd(t *testing.T) {
	f := newCallerRun(t)
	want := func(name, key string, duplicate bool) {
		t.Helper()
		if got := f.must(&command.Signal{Exec: f.id, Ref: name, Key: key}).Ignored; got != duplicate {
			t.Fatalf("%s with key %s: got duplicate %t", name, key, got)
		}
	}
	want("a", "bc", false)
	want("ab", "c", false)
	f.record(signalWait("a"), signalWait("ab"))
	f.then(command.ThenContinue)
	want("a", "bc", true)
	var flood []*command.Command
	for n := range function.MaxSignalKeys - 1 {
		flood = append(flood, &command.Command{Body: &command.Signal{Exec: f.id, Ref: "x", Key: fmt.Sprint(n)}})
	}
	for chunk := range slices.Chunk(flood, command.MaxCommands) {
		f.apply(&command.Entry{Commands: chunk})
	}
	want("ab", "c", true)
	want("a", "bc", false)
	wantRejected(t, f.do(&command.Signal{Exec: f.id, Ref: "a", Key: "refused"}), command.Exhausted, "")
	f.must(&command.TerminateExecution{Exec: f.id})
	want("a", "bc", true)
	wantRejected(t, f.do(&command.Signal{Exec: f.id, Ref: "a", Key: "refused"}), command.Conflict, "has ended")
}

func TestSignalKeyIsFreeAfterARejectionOrARestart(t *testing.T) {
	f := newCallerRun(t)
	want := func(name string, duplicate bool) {
		t.Helper()
		if got := f.must(&command.Signal{Exec: f.id, Ref: name, Key: "k"}).Ignored; got != duplicate {
			t.Fatalf("%s: got duplicate %t, want %t", name, got, duplicate)
		}
	}
	want("unread", false)
	want("a", false)
	f.record(signalWait("a"))
	f.report(command.AdvanceFunction{Known: 1, Notes: []command.CallNote{{Ref: "a", Kind: command.NoteRejectedSignal, Reason: "n: must be a number"}}})
	want("a", false)
	want("a", true)
	f.raises("Stop")
	f.must(&command.RestartExecution{Exec: f.id})
	want("a", false)
	want("unread", true)
}

func TestDomainAppliesToRetriesRerunsAndCompensations(t *testing.T) {
	f := newCallerRun(t)
	step, declaring, undo := localStep("copy"), declaresUndo("pay"), undoOf("x")
	step.Domain, declaring.Domain, undo.Domain = "h1", "h2", "h3"
	f.record(step)
	f.failLease(f.mustPoll("h1:copy"), false)
	f.tick(5000)
	retry := f.mustPoll("h1:copy")
	f.complete(retry, `{}`)
	f.returns(`{}`)
	f.must(&command.RerunExecution{Exec: f.id, Task: retry.Task, TaskInput: []byte(`{"n":2}`)})
	f.resume()
	f.record(undo, declaring)
	f.succeed("h1:copy", "h2:pay")
	f.raises("Stop")
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.CompensateExecution{Exec: f.id})
	repeated := f.mustPoll("h2:undo")
	if f.complete(repeated, `{}`); repeated.CompensatedKey == "" {
		t.Error("the interrupted compensation has lost the key of its step")
	}
	f.succeed("h3:undo")
	f.wantNothingToUndo()
}

func TestInvalidCallOptionsNameTheirField(t *testing.T) {
	for field, calls := range map[string][]command.Call{
		"calls.key":      {{Kind: def.CallSleep, Key: "k"}, {Kind: def.CallChild, Key: "\xff"}},
		"calls.repeats":  {{Kind: def.CallStep, Repeats: "x"}, {Kind: def.CallChild, Key: "k", Repeats: "x"}},
		"calls.conflict": {{Kind: def.CallChild, Conflict: command.ConflictFail}, {Kind: def.CallChild, Key: "k", Conflict: 3}},
		"calls.child":    {{Kind: def.CallStep, Child: true}},
		"calls.domain":   {{Kind: def.CallChild, Domain: "d"}, {Kind: def.CallStep, Domain: "a,b"}, {Kind: def.CallStep, Domain: strings.Repeat("d", command.MaxName)}},
		"calls.input":    {{Kind: def.CallSend}, {Kind: def.CallSend, Input: []byte(`{"key":"k"}`)}, {Kind: def.CallSend, Input: []byte(`{"id":"i","payload":1}`)}},
	} {
		for _, c := range calls {
			c.Ref, c.Name = "x", "x"
			if rej := c.Validate(); rej == nil || rej.Field != field {
				t.Errorf("%+v: got %v, want a rejection of %s", c, rej, field)
			}
		}
	}
}
