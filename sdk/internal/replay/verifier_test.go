package replay

import (
	"cmp"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// describeCall returns the reference name of a call, with "!" if it is interrupted and "/REF" if it replaces a compensation.
func describeCall(c *apiv1.NewCall) string {
	switch {
	case c.Interrupted:
		return c.Ref + "!"
	case c.Replaces != "":
		return c.Ref + "/" + c.Replaces
	}
	return c.Ref
}

var scriptKinds = map[string]apiv1.CallKind{
	"go": kindSignal, "sleep": kindSleep, "uuid": kindValue, "now": kindValue, "since.x": kindValue, "state": kindState,
	"child": kindChild, "child2": kindChild, "task": kindTask, "task2": kindTask, "undo": kindRegistration, "undo2": kindRegistration,
}

// script returns a body that makes one call for each word NAME[:ARGUMENT]. The argument "$" is the latest value.
// The prefix "&" does not wait, "!" makes the step strict, and "+" declares the compensation undo. The suffix "#KEY"
// sets a key, and the prefix "~" makes the call lose a Select against a timer.
func (e *execution) script(text string) func() {
	return func() {
		var value string
		for word := range strings.FieldsSeq(text) {
			if e.Enter() != nil {
				return
			}
			word, key, _ := strings.Cut(word, "#")
			name, argument, _ := strings.Cut(strings.TrimLeft(word, "&!+~"), ":")
			argument = strings.ReplaceAll(argument, "$", value)
			call := &apiv1.NewCall{Kind: cmp.Or(scriptKinds[name], kindStep), Name: name, Key: key, Input: argument, Digest: uint64(crc32.ChecksumIEEE([]byte(argument)))}
			options := &Options{Strict: strings.Contains(word, "!")}
			if strings.Contains(word, "+") {
				call.CompensatedBy = "undo"
			}
			switch {
			case call.Kind == kindRegistration:
				e.Register(call, options)
			case call.Kind == kindValue:
				call.Input = `{"result":true}`
				value = e.Call(call, nil).Result().Ref
			case word[0] == '&':
				e.Call(call, options)
			case word[0] == '~':
				e.Wait(e.Call(call, options), e.Call(&apiv1.NewCall{Kind: kindSleep, Name: "sleep"}, nil))
			default:
				e.Wait(e.Call(call, options))
			}
		}
	}
}

// runToSignal runs a script, and completes its calls until only signal waits are open.
func (e *execution) runToSignal(script string) {
	e.start(e.script(script))
	for i := 0; i < len(e.calls); i++ {
		if c := e.calls[i]; c.Outcome == apiv1.RecordedCall_OPEN && c.Kind != kindSignal {
			e.complete(c.Ref)
		}
	}
}

var deployments = []struct{ name, before, after, dropped, want string }{
	{"removed call of the same step", "a:1 go", "go a:2", "", "stall: new call a__2, but has not used the recorded call a,"},
	{"removed and dropped", "a:1 go", "go a:2", "a", "a__2"},
	{"removed before a recorded call", "a:1 a:2 go", "a:2 go", "", "return"},
	{"removed and edited", "a:1 a:2 go", "a:3 go", "", "stall: has not made the recorded call a__2"},
	{"edited", "b a:1 go", "b a:2 go c", "", "c"},
	{"edited beside a dropped call", "b a:1 go", "a:2 go", "b", "return"},
	{"edited strict step", "a:1 go", "!a:2 go", "", "stall: strict step a"},
	{"edited and moved forward", "b a:1 go", "a:2 b go", "", "stall: it now precedes b"},
	{"edited after a new call", "a:1 go", "&b a:2 go", "", "stall: follows the new call b"},
	{"edited before a new call of the same step", "a:1 b go", "a:2 b a:3 go", "", "stall: recorded call a may belong"},
	{"inserted with its own id", "uuid a:1$ go", "uuid a:2$ uuid a:1$ go", "", "stall: has not made the recorded call go"},
	{"inserted in parallel", "&a:1 go", "&a:2 &a:1 go b", "", "a__2 b"},
	{"swapped with their ids", "uuid a:1$ uuid b:2$ go", "uuid b:2$ uuid a:1$ go", "", "stall: recorded"},
	{"moved with its id", "uuid a:$ b go", "b uuid a:$ go", "", "return"},
	{"value added beside another", "uuid a go", "uuid uuid a go", "", "stall: new call uuid__2"},
	{"value added earlier", "b uuid c a:$ go", "uuid b uuid c a:$ go", "", "stall: new call uuid__2"},
	{"value taken by an added call", "b uuid a:$ go", "uuid c:$ b uuid a:$ go", "", "stall: was made after b"},
	{"value of a removed call", "uuid a:$ go", "go uuid b:$", "", "stall: was made before go"},
	{"dropped value", "uuid a:$ go", "go uuid b:$", "uuid", "uuid__2 b"},
	{"first of two values removed", "uuid uuid b a:$ go", "uuid b a:$ go", "", "stall: value uuid may belong"},
	{"other value added", "uuid a:$ go", "now uuid a:$ go b", "", "now b"},
	{"edited timer", "sleep:1 go", "sleep:2 go sleep:1", "", "sleep__2"},
	{"removed timer", "sleep:1 go", "go sleep:2", "", "sleep__2"},
	{"inserted timer", "sleep:1 go", "sleep:2 sleep:1 go", "", "stall: recorded call sleep"},
	{"removed state", "state:1 go", "go state:2", "", "state__2 return"},
	{"edited state", "state:1 go", "state:2 go", "", "return"},
	{"unknown guard", "since.x b go", "a go", "", "stall: guard since.x"},
	{"dropped guard", "since.x b go", "b go", "since.x", "return"},
	{"renamed child", "child go", "child2 go", "", "stall: recorded call child,"},
	{"replaced child", "child go", "child2 go", "child", "child2"},
	{"renamed task", "task go", "task2 go", "", "stall: recorded call task,"},
	{"added key", "a:1 go", "a:1#k go a:1#k", "", "a__2"},
	{"removed key", "a:1#k go", "a:1 go", "", "return"},
	{"changed key", "a:1#k go", "a:1#l go", "", "stall: has not used the recorded call a,"},
	{"edited with the same key", "a:1#k go", "a:2#k go", "a", "stall: with the key of the call a,"},
	{"edited without its key", "a:1#k go", "a:2 go", "", "stall: has not used the recorded call a,"},
	{"strict step moved into a child", "!a go", "child go", "", "stall: skipped the recorded call a,"},
	{"strict step moved into a later child", "!a go", "go child", "", "stall: skipped the recorded call a,"},
	{"strict step replaced", "!a go", "b go", "", "stall: skipped the recorded call a,"},
	{"strict step replaced and dropped", "!a go", "b go", "a", "b"},
	{"strict step removed", "!a go", "go b", "", "b"},
	{"strict step moved out of a child", "!child go", "go !a", "", "stall: skipped the recorded call child,"},
	{"strict steps reordered", "!a !b go", "!b !a go child", "", "child"},
	{"added registration", "a:1 b undo:2 go", "a:1 undo:1 b undo:2 go c", "", "compensate.undo__2 c"},
	{"edited registration", "a:100 undo:100 go", "a:120 undo:120 go", "", "return"},
	{"edited strict registration", "a undo:100 go", "a !undo:120 go", "", "stall: strict step undo"},
	{"registration after an edited call", "a:100 go", "a:120 undo:120 go", "", "stall: registers undo after the call a"},
	{"replaced registration", "a undo go", "a undo2 go", "", "stall: in place of the recorded compensate.undo"},
	{"added declaration", "a:1 go", "+a:1 go b", "", "compensate.undo b"},
	{"added declaration and registration", "a:1 go", "+a:1 undo:1 go b", "", "compensate.undo b"},
	{"declaration replaces a registration", "a:1 undo:7 go", "!+a:1 go", "", "return"},
	{"registration replaces a declaration", "+a:1 go", "a:1 undo:7 go b", "", "compensate.undo/a b"},
	{"early registration replaces a declaration", "+a:1 go", "undo:1 a:1 go", "", "stall: could run twice"},
	{"registration for other work", "+a:1 go", "+a:1 go undo:2 b:2", "", "compensate.undo b"},
}

func TestReplayNeverGuesses(t *testing.T) {
	for _, c := range deployments {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, e *execution) {
				e.declared = append(e.declared, "undo", "undo2")
				e.runToSignal(c.before)
				e.record("go")
				e.dropped = strings.Fields(c.dropped)
				e.want(e.start(e.script(c.after)), c.want)
				if e.Fault() != "" {
					if e.FaultKind() != CodeMismatch || e.Salvage() {
						t.Errorf("got fault kind %d, want a mismatch that sends nothing", e.FaultKind())
					}
				} else if again := e.start(e.script(c.after)); again != "" && again != "return" {
					t.Errorf("the second replay sent %q, want no call", again)
				}
			})
		})
	}
}

func TestRerunOfAParallelCallMakesOnlyThatCall(t *testing.T) {
	for _, script := range []string{"&!a:1 &!a:2 &!a:3 go", "uuid &a:$ uuid &a:$ uuid &a:$ go"} {
		for _, ref := range []string{"a", "a__2"} {
			bubble(t, func(t *testing.T, e *execution) {
				e.runToSignal(script)
				deleted := e.find(ref)
				e.calls = slices.DeleteFunc(e.calls, func(c *apiv1.RecordedCall) bool { return c == deleted })
				e.want(e.start(e.script(script)), "a__4")
				if e.find("a__4").Digest != deleted.Digest {
					t.Errorf("%s: the new call has other arguments than %s", script, ref)
				}
				e.want(e.start(e.script(script)), "")
			})
		}
	}
}

func TestCallThatLosesItsRecordKeepsItsPlace(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		const script = "&!a:1 &!b &!a:2 go"
		e.runToSignal(script)
		e.calls = slices.DeleteFunc(e.calls, func(c *apiv1.RecordedCall) bool { return c.Ref == "a" || c.Ref == "b" })
		e.want(e.start(e.script(script)), "a__3 b")
	})
}

func TestCancellationWhosePushWasLostIsRead(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(e.script("a b c"))
		result := e.record("a")
		e.calls = append(e.calls, &apiv1.RecordedCall{Id: 2, Ref: "$cancel", Kind: kindCancellation, Name: "cancel"})
		e.record("$cancel")
		e.Update(result)
		e.want(e.run(), "b")
		e.Recorded("b", 3)
		e.record("b")
		e.Update(e.calls[e.ReadFrom()-1:])
		e.want(e.run(), "c!")
	})
}

func TestLoadedRunDoesNotReuseTheUUIDOfARemovedCall(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(e.script("uuid a:$"))
		e.record("a")
		e.want(e.start(e.script("b uuid c:$")), "b")
		e.want(e.complete("b"), "stall: was made before b")
		e.dropped = []string{"uuid"}
		e.want(e.start(e.script("b uuid c:$")), "uuid__2 c")
	})
}

func TestOrphanedValueIsConfirmedByAnyCallButAValue(t *testing.T) {
	for script, want := range map[string]string{
		"uuid &a:$ uuid &b go": "a uuid__2",
		"uuid uuid &a:$ &b go": "stall: may belong to it",
	} {
		bubble(t, func(t *testing.T, e *execution) {
			e.runToSignal("uuid &a:$ uuid &b go")
			e.calls = slices.Delete(e.calls, 1, 3)
			e.calls[0].Orphaned = true
			e.want(e.start(e.script(script)), want)
		})
	}
}
