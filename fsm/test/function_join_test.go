package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// withKeyHolders runs a test for each kind of call, definition, and state of the execution that has the key k.
func withKeyHolders(t *testing.T, test func(f callerRun, call func(ref string, n int) command.Call, open bool)) {
	for name, format := range map[string]string{"cart": `{"n":%d}`, "Account.deposit": `{"entityKey":"a","n":%d}`, "cart.add": `{"key":"c","start":{},"payload":%d}`} {
		for _, kind := range []def.CallKind{def.CallChild, def.CallStart} {
			for _, state := range []string{"open", "ended", "archived"} {
				t.Run(fmt.Sprint(name, "/", kind, "/", state), func(t *testing.T) {
					f := newCallerRun(t)
					holder := f.must(&command.StartExecution{Name: name, Key: "k", Input: fmt.Appendf(nil, format, 1)}).Exec
					if state != "open" {
						f.must(&command.TerminateExecution{Exec: holder})
					}
					if state == "archived" {
						if f.archiveAll(); f.past.kept[holder] == nil {
							t.Fatal("the holder was not archived")
						}
					}
					test(f, func(ref string, n int) command.Call {
						return command.Call{Kind: kind, Ref: ref, Name: name, Key: "k", Input: fmt.Appendf(nil, format, n)}
					}, state == "open")
				})
			}
		}
	}
}

func TestConflictOptionsOfChildren(t *testing.T) {
	withKeyHolders(t, func(f callerRun, call func(string, int) command.Call, open bool) {
		always, running, again := call("always", 1), call("running", 2), call("again", 3)
		always.Conflict, running.Conflict, again.Conflict = command.ConflictFail, command.ConflictFailIfRunning, command.ConflictFailIfRunning
		f.record(always, running, again)
		f.serveLookups(f.past)
		f.wantResult("always", state.CallFailed, `"type":"AlreadyExists"`)
		f.wantResult("again", state.CallFailed, `"type":"AlreadyExists"`)
		if got := f.recorded("running"); (got.Outcome == state.CallFailed) != open {
			f.t.Errorf("got %+v, want a failure only while the holder is open", got)
		}
		f.wantUncertain()
	})
}

func TestJoinWithAnotherInputIsListedOrRefused(t *testing.T) {
	withKeyHolders(t, func(f callerRun, call func(string, int) command.Call, _ bool) {
		other, same := call("other", 2), call("same", 1)
		other.Strict, same.Strict = true, true
		f.record(other, same, call("lenient", 2))
		f.serveLookups(f.past)
		f.wantResult("other", state.CallFailed, "another input")
		if !f.recorded("other").Refused || f.recorded("same").Refused || f.recorded("lenient").Refused {
			f.t.Error("want only the strict call with another input to be refused")
		}
		f.wantUncertain("input lenient")
	})
}

func TestJoinComparesTheMeaningOfTheFirstInput(t *testing.T) {
	f := newCallerRun(t)
	d, _ := view.Snapshot(f.a).Definition("cart", 0)
	f.must(&command.PutDefinition{Source: []byte(`{"inputTemplate":{"c":"EUR"},` + string(d.Source[1:])), Overwrite: true})
	f.must(&command.StartExecution{Name: "cart", Key: "k", Input: []byte(`{"a":[10,0.5],"b":"\"1.0"}`)})
	for round := range 3 {
		for input, refused := range map[string]bool{
			`{ "b":"\"\u0031.0", "a":[10.0,0.50] }`: false, `{"c":"EUR","a":[10,0.5],"b":"\"1.0"}`: false,
			`{"a":[1,0.5],"b":"\"1.0"}`: true, `{"a":[10,0.5],"b":"\"1"}`: true, `{"c":"USD","a":[10,0.5],"b":"\"1.0"}`: true, `{"next":1}`: true,
		} {
			c := keyedCall(def.CallStart, fmt.Sprint("cart__", f.index), "k", input)
			c.Strict = true
			if f.record(c); f.recorded(c.Ref).Refused != refused {
				t.Errorf("round %d, %s: got refused = %t", round, input, !refused)
			}
		}
		f.leased("cart").report(command.AdvanceFunction{Then: command.ThenContinue, Payload: []byte(`{"next":1}`)})
	}
}

func TestRefusedJoinIsNeitherRetriedNorAnEffect(t *testing.T) {
	f := newCallerRun(t)
	f.taskType(`{"name":"cart","retryCount":3}`)
	f.must(&command.StartExecution{Name: "cart", Key: "k"})
	f.failStep(f.record(localStep("pay"))[0], true)
	c := keyedCall(def.CallChild, "cart", "k", `{"n":1}`)
	c.Strict = true
	f.record(c)
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "pay"})
	f.must(&command.RetryExecution{Exec: f.id})
	if got := f.recorded("cart"); !got.Refused || got.Entry != 2 || got.Key != "k" {
		t.Errorf("got %+v, want the first refusal", got)
	}
}
