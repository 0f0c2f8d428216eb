package replay

import (
	"fmt"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestStrictFunctionStallsOnAnEqualCallUntilItHasAKey(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		const stall = "stall: repeats the call a, whose outcome is unknown"
		e.config.Strict = true
		e.start(e.script("~a undo a"))
		e.want(e.complete("sleep"), stall)
		if !e.Salvage() || len(e.Take(nil).Calls) != 1 {
			t.Error("the stall did not send only the registration")
		}
		e.record("a")
		e.want(e.start(e.script("~a a")), stall)
		e.want(e.start(e.script("~a#k a#k")), "a__2")
		e.want(e.sent["a__2"].Repeats, "a")
		e.want(e.start(e.script("~a#k a#k")), "")
		e.record("a__2")
		e.want(e.start(e.script("~a#k a#k a:2#k")), "stall: with the key of the call a__2,")
	})
}

func TestUnknownOutcomeConcernsOnlyItsOwnItem(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.config.Strict = true
		e.start(func() {
			e.Each(2, 1, func(int) error { e.step("a", 0); return nil })
			e.step("a", 0)
		})
		e.find("a").UnknownOutcome = true
		e.fail("a")
		e.want(e.run(), "a__2")
		e.want(e.complete("a__2"), "stall: repeats the call a,")
	})
}

func TestOutcomeOfALostBranchIsUnknownUntilItIsRead(t *testing.T) {
	for reads, want := range map[bool]string{false: "stall: repeats the call a,", true: "a__2"} {
		bubble(t, func(t *testing.T, e *execution) {
			e.config.Strict = true
			e.start(func() {
				loser := e.spawn(e.script("a"))
				e.Wait(loser, e.signal("go"))
				if e.step("b", 0); reads {
					e.Wait(loser)
				}
				e.script("a")()
			})
			e.complete("go", "a")
			e.want(e.complete("b"), want)
		})
	}
}

func TestSkippedRecordsStallUnlessAParallelBranchMayReachThem(t *testing.T) {
	for _, config := range []Config{{Strict: true}, {StrictStep: func(name string) bool { return name == "a" }}} {
		for script, want := range map[string]string{"sleep a go": "child sleep", "go": "stall: skipped the recorded call a,", "": "stall: skipped"} {
			bubble(t, func(t *testing.T, e *execution) {
				e.start(func() { e.Wait(e.spawn(e.script("a go"))) })
				e.complete("a")
				e.config = config
				e.want(e.start(func() { e.spawn(e.script(script)); e.script("child")() }), want)
			})
		}
	}
}

func TestRefusedJoinStallsUntilTheCallChanges(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(e.script("!child#k"))
		e.find("child").Refused = true
		e.fail("child")
		e.want(e.run(), "stall: another input")
		e.want(e.start(e.script("!child#k")), "stall: another input")
		e.want(e.start(e.script("child#k")), "child__2")
		e.want(e.complete("child__2"), "return")
	})
}

func TestReturnWithAnOpenChild(t *testing.T) {
	for want, config := range map[string]Config{
		"":                               {},
		"return":                         {Rules: apiv1.FunctionRules_FUNCTION_RULES_V0_3},
		"stall: its child child is open": {Strict: true},
	} {
		bubble(t, func(t *testing.T, e *execution) {
			warned := false
			e.config = config
			e.config.DependsOnRules = func(string) { warned = true }
			body := func() {
				main := e.SpawnMain(func() (any, error) { e.script("&child go")(); return nil, nil })
				e.Join(main)
				e.Drain(main)
			}
			e.start(body)
			e.want(e.complete("go"), want)
			e.want(fmt.Sprint(warned), fmt.Sprint(!config.Strict))
			if e.record("child"); config.Strict {
				e.want(e.start(body), want)
			}
		})
	}
}

func TestNewCodeCannotFailAtAPointThatWasPassed(t *testing.T) {
	for script, want := range map[string]string{"a": "stall: fails before the recorded call b,", "a b": "return", "b": "return"} {
		bubble(t, func(t *testing.T, e *execution) {
			e.runToSignal("a b")
			e.want(e.start(func() {
				main := e.SpawnMain(func() (any, error) { e.script(script)(); return nil, errFailed })
				e.Join(main)
				e.Fail(main)
			}), want)
		})
	}
}

func TestStrictFunctionContinuesOnlyAfterReadingAConsumedMessage(t *testing.T) {
	for reads, want := range map[bool]string{false: "stall: consumed the message s;", true: "return"} {
		bubble(t, func(t *testing.T, e *execution) {
			e.config.Strict = true
			e.start(func() {
				loser := e.Spawn(func() (any, error) { return e.Wait(e.signal("s")), nil })
				e.Wait(loser, e.signal("go"))
				if e.step("b", 0); reads {
					e.Wait(loser)
				}
				e.CheckConsumedMessages()
			})
			e.complete("go", "s")
			e.want(e.complete("b"), want)
		})
	}
}

func TestStrictFunctionWaitsAgainOnlyAfterReadingAConsumedMessage(t *testing.T) {
	for reads, want := range map[bool]string{false: "stall: waits for s again", true: "s__2"} {
		bubble(t, func(t *testing.T, e *execution) {
			e.config.Strict = true
			e.start(func() {
				loser := e.Spawn(func() (any, error) { return e.Wait(e.signal("s")), nil })
				e.Wait(loser, e.signal("go"))
				if e.step("b", 0); reads {
					e.Wait(loser)
				}
				e.Wait(e.signal("s"))
			})
			e.complete("go", "s")
			e.want(e.complete("b"), want)
		})
	}
}
