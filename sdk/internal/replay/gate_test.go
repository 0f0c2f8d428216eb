package replay

import (
	"fmt"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// finishOpenCalls completes all calls, including signal waits, but fails those of the step a with one of the inputs.
func (e *execution) finishOpenCalls(failing ...string) {
	for i := 0; i < len(e.calls); i++ {
		c := e.calls[i]
		if c.Outcome != apiv1.RecordedCall_OPEN {
			continue
		}
		fails := false
		for _, input := range failing {
			fails = fails || c.Name == "a" && e.sent[c.Ref].Input == input
		}
		if fails {
			e.fail(c.Ref)
			e.run()
		} else {
			e.complete(c.Ref)
		}
		i = -1
	}
}

// loop returns a body that calls a for each item. If that succeeds, it passes the result of middle to a keyed call of c.
func (e *execution) loop(items int, middle func() string) func() {
	return func() {
		for i := range items {
			if _, err := e.try("a", fmt.Sprint(i)); err == nil {
				e.script(fmt.Sprint("c:", middle(), "#", i))()
			}
		}
	}
}

func (e *execution) reserve() string { return e.step("b", 0) }

func (e *execution) approve() string {
	f := e.signal("go")
	e.Wait(f)
	return f.Result().Output
}

func TestRepairedItemDoesNotTakeTheResultOfALaterItem(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		body := e.loop(3, e.reserve)
		e.start(body)
		e.finishOpenCalls("0")
		e.retry()
		e.start(body)
		e.want(e.complete("a"), "b__3?b")
		e.find("b__3").Undecided = true
		e.want(e.start(body), "")
		e.find("b__3").Undecided = false
		e.want(e.complete("b__3"), "c__3")
		e.want(e.start(body)+e.sent["c__3"].Input, "b__3")
		e.want(e.complete("c__3"), "return")
	})
}

func TestRepairedItemsWaitForTheirOwnSignals(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		body := e.loop(4, e.approve)
		e.start(body)
		e.finishOpenCalls("0", "2")
		for _, failing := range []string{"0", ""} { // The first retry repairs only item 2.
			e.retry()
			e.start(body)
			e.finishOpenCalls(failing)
		}
		e.want(e.start(body), "return")
		var got string
		for _, c := range e.calls {
			if call := e.sent[c.Ref]; c.Name == "c" {
				got += call.Key + "=" + call.Input + call.MayRepeat + " "
			}
		}
		e.want(got, "1=go 3=go__2 2=go__3 0=go__4 ")
	})
}

func TestSameWorkOpensAGate(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.runToSignal("a:1 a:2 b c")
		e.find("a").Outcome = apiv1.RecordedCall_FAILED
		e.retry()
		e.start(e.script("a:1 b c"))
		e.want(e.complete("a"), "b__2?b")
		e.find("b__2").SameAs = "b"
		e.want(e.complete("b__2"), "return")
	})
}

func TestSignalOfAHandlerStaysConsumed(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.runToSignal("a go")
		e.complete("go")
		e.find("a").Outcome, e.find("go").Handler = apiv1.RecordedCall_FAILED, true
		e.retry()
		e.start(e.script("a go"))
		e.want(e.complete("a"), "go__2")
	})
}

// The second batch gets the repaired item too, so each recorded item has another number.
func TestBatchAfterAFailureCanBeRenumbered(t *testing.T) {
	for name, c := range map[string]struct {
		pay  func(e *execution, item, position int)
		want string
	}{
		"changed arguments": {func(e *execution, item, position int) { e.script(fmt.Sprint("c:", item, ".", position))() }, "c__3?c c__4?c c__5?c"},
		"moved result":      {func(e *execution, item, _ int) { e.script(fmt.Sprint("c:", e.reserve(), ".", item, "#", item))() }, "b__3 c__3?c c__4?c"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, e *execution) {
				body := func() {
					items := []int{0, 1, 2}
					if _, err := e.try("a", "0"); err != nil {
						items = items[1:]
					}
					e.Each(len(items), 3, func(i int) error { c.pay(e, items[i], i); return nil })
				}
				e.start(body)
				e.finishOpenCalls("0")
				e.retry()
				e.start(body)
				e.want(e.complete("a"), c.want)
			})
		})
	}
}

func TestStrictFunctionStallsIfAStepMayHaveMovedIntoItsOpenChild(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.config.Strict = true
		e.start(e.script("a child"))
		e.complete("a")
		e.want(e.start(e.script("child")), "stall: has skipped the recorded call a,")
		e.dropped = []string{"a"}
		e.want(e.start(e.script("child")), "")
	})
}

func TestGateCoversTheBranchesOfAnItem(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		body := e.loop(2, func() (result string) {
			e.Wait(e.spawn(func() { result = e.approve() }))
			return result
		})
		e.start(body)
		e.finishOpenCalls("0")
		e.retry()
		e.start(body)
		e.want(e.complete("a"), "go__2")
	})
}

func TestLaterItemIsNoGateForAnUnawaitedCall(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		body := e.script("a:0 a:1 &b a:2")
		e.start(body)
		e.fail("a")
		e.run()
		e.complete("a__2")
		e.record("a__3")
		e.record("b")
		e.retry()
		e.start(body)
		e.want(e.complete("a"), "return")
	})
}

func TestHandlerWaitThatWasOpenKeepsItsSignal(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.runToSignal("a go")
		e.find("a").Outcome, e.find("go").Handler = apiv1.RecordedCall_FAILED, true
		e.retry()
		e.start(e.script("a go b"))
		e.complete("a")
		e.want(e.complete("go"), "b")
		e.want(e.start(e.script("a go b")), "")
	})
}

func TestRepairedItemGetsItsOwnTimer(t *testing.T) {
	for _, inBranch := range []bool{false, true} {
		bubble(t, func(t *testing.T, e *execution) {
			body := func() {
				for i := range 3 {
					if _, err := e.try("a", fmt.Sprint(i)); err != nil {
						continue
					}
					if sleep := e.script("sleep"); inBranch {
						e.Wait(e.spawn(sleep))
					} else {
						sleep()
					}
					e.script(fmt.Sprint("c:", i, "#", i))()
				}
			}
			e.start(body)
			e.finishOpenCalls("0")
			e.retry()
			e.start(body)
			e.want(e.complete("a"), "sleep__3")
			e.want(e.complete("sleep__3"), "c__3")
			e.want(e.complete("c__3"), "return")
			e.want(e.start(body), "return")
		})
	}
}
