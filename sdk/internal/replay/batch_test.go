package replay

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

var errFailed = errors.New("failed")

// try calls a step, and returns its output or errFailed.
func (e *execution) try(name, input string) (string, error) {
	f := e.Call(&apiv1.NewCall{Kind: kindStep, Name: name, Input: input, Digest: Digest(input)}, nil)
	if e.Wait(f); f.record.Outcome != apiv1.RecordedCall_COMPLETED {
		return "", errFailed
	}
	return f.record.Output, nil
}

func (e *execution) uuid() string {
	return e.Call(&apiv1.NewCall{Kind: kindValue, Name: "uuid"}, nil).record.Ref
}

func (e *execution) fail(ref string) {
	calls := e.record(ref)
	calls[0].Outcome = apiv1.RecordedCall_FAILED
	e.Update(calls)
}

// retry reopens all failed calls, and marks the calls that may depend on them, as the server does.
func (e *execution) retry() (retried int) {
	for _, failed := range e.calls {
		if failed.Outcome != apiv1.RecordedCall_FAILED {
			continue
		}
		for _, c := range e.calls {
			n, call := sharedLevels(c.Branch, failed.Branch), e.sent[c.Ref]
			independent := !call.Joined && call.SeenFailure != failed.Entry && n < len(c.Branch) && c.Branch[n].OpenedAfter < failed.Entry
			c.AfterFailure = c.AfterFailure || e.after[c.Ref] >= failed.Entry && !independent
		}
		failed.Outcome, failed.Entry, failed.Retried = apiv1.RecordedCall_OPEN, 0, true
		retried++
	}
	return retried
}

// finishRandomly ends the open calls in a random order until body returns, and often replays it.
func (e *execution) finishRandomly(random *rand.Rand, body func(), failures bool) {
	e.t.Helper()
	for sent := e.start(body); !strings.HasSuffix(sent, "return"); {
		open := slices.DeleteFunc(slices.Clone(e.calls), func(c *apiv1.RecordedCall) bool { return c.Outcome != apiv1.RecordedCall_OPEN })
		if e.Fault() != "" || len(open) == 0 {
			e.t.Fatalf("got %q with %d open calls, want progress", sent, len(open))
		}
		for _, i := range random.Perm(len(open))[:1+random.IntN(min(3, len(open)))] {
			if failures && open[i].Name == "a" && random.IntN(3) == 0 {
				e.fail(open[i].Ref)
			} else {
				e.Update(e.record(open[i].Ref))
			}
		}
		if sent = e.run(); e.Ending() == nil && e.Fault() == "" && random.IntN(4) == 0 {
			e.want(e.start(body), "")
		}
	}
}

func TestRetriedBatchesMakeEachCallOnce(t *testing.T) {
	retried := 0
	for variant := range 72 {
		t.Run(fmt.Sprint(variant), func(t *testing.T) {
			bubble(t, func(t *testing.T, e *execution) {
				e.config.Strict = true
				body := e.nestedBatches(1+variant%3, 1+variant/3%3, variant/9%2 == 0, variant/18%2 == 0)
				random := rand.New(rand.NewPCG(uint64(variant), 0))
				for round := range 3 {
					retried += e.retry()
					e.finishRandomly(random, body, round < 2)
				}
				counts := map[string]int{}
				for _, call := range e.sent {
					if item, _, _ := strings.Cut(call.Input, " "); slices.Contains(e.declared, call.Name) && call.MayRepeat == "" {
						counts[call.Name+item]++
					}
				}
				if len(counts) != 4*(4*2+1) || slices.Max(slices.Collect(maps.Values(counts))) != 1 {
					t.Errorf("got the calls %v, want 36 different ones", counts)
				}
			})
		})
	}
	if retried == 0 {
		t.Error("no call was retried")
	}
}

// nestedBatches returns a body whose items take UUIDs. Every third inner item makes no call.
func (e *execution) nestedBatches(outerLimit, innerLimit int, outerCatches, innerCatches bool) func() {
	conclude := func(step, item string, failed, catches bool) (err error) {
		switch {
		case !failed:
			_, err = e.try(step, item+" "+e.uuid())
		case catches:
			_, err = e.try("alert."+step, item+" "+e.uuid())
		default:
			err = errFailed
		}
		return err
	}
	return func() {
		e.Each(4, outerLimit, func(i int) error {
			failed, _ := e.Each(6, innerLimit, func(j int) error {
				if j%3 == 2 {
					return nil
				}
				item := fmt.Sprint(i, ".", j)
				_, err := e.try("a", item+" "+e.uuid())
				return conclude("b", item, err != nil, innerCatches)
			})
			return conclude("c", fmt.Sprint(i), failed != nil, outerCatches)
		})
	}
}

// batchShapes returns bodies in which the items of a batch compete with other code for the recorded UUIDs.
// Only the calls of the step a can fail.
func (e *execution) batchShapes(pay func(step string, item ...int) error) map[string]func() error {
	each := func(items, limit int, body func(int) error) error {
		if failed, _ := e.Each(items, limit, body); failed != nil {
			return errFailed
		}
		return nil
	}
	nested := func(item ...int) error { return each(1, 1, func(int) error { return pay("a", item...) }) }
	leaveRunning := func(first func(int) error, background func(int)) error {
		var branches []*Future
		err := each(5, 2, func(i int) error {
			err := first(i)
			if err == nil {
				branches = append(branches, e.spawn(func() { background(i) }))
			}
			return err
		})
		for _, b := range branches {
			e.Wait(b)
		}
		return err
	}
	return map[string]func() error{
		"parallel batches": func() error {
			return each(2, 2, func(i int) error { return each(4, 3, func(j int) error { return pay("a", i, j) }) })
		},
		"parallel batches of batches": func() error {
			return each(2, 2, func(i int) error { return each(4, 3, func(j int) error { return nested(i, j) }) })
		},
		"items of different depths": func() error {
			return each(4, 3, func(i int) error {
				return each(2, 2, func(j int) error {
					if j == 0 {
						return pay("a", i)
					}
					return nested(i, j)
				})
			})
		},
		"items that leave a branch running": func() error {
			return leaveRunning(func(i int) error { return pay("a", i) }, func(i int) { _ = pay("b", i) })
		},
		"nested items that leave two branches running": func() error {
			return leaveRunning(func(i int) error { return nested(i) }, func(i int) {
				inner := e.spawn(func() { _ = pay("c", i) })
				_ = pay("b", i)
				e.Wait(inner)
			})
		},
	}
}

func TestEachCallKeepsItsUUIDThroughTwoRetries(t *testing.T) {
	for name := range new(execution).batchShapes(nil) {
		t.Run(name, func(t *testing.T) {
			retried := 0
			for variant := range 25 {
				bubble(t, func(t *testing.T, e *execution) {
					e.config.Strict = true
					ids := map[string]string{}
					shape := e.batchShapes(func(step string, item ...int) error {
						key, id := fmt.Sprint(step, item), e.uuid()
						if first, ok := ids[key]; ok && first != id {
							t.Errorf("variant %d: %s got %s, want %s", variant, key, id, first)
						}
						ids[key] = id
						_, err := e.try(step, key+id)
						return err
					})[name]
					random := rand.New(rand.NewPCG(uint64(variant), 0))
					for round := range 3 {
						retried += e.retry()
						e.finishRandomly(random, func() { _ = shape() }, round < 2)
					}
				})
			}
			if retried == 0 {
				t.Error("no call was retried")
			}
		})
	}
}

func TestEqualCallsOfItemsKeepTheirResultsAfterARetry(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		var numbers [2]string
		body := func() {
			e.Each(2, 1, func(i int) (err error) {
				_, _ = e.try("a", fmt.Sprint(i))
				numbers[i], err = e.try("b", "")
				return err
			})
		}
		e.start(body)
		e.fail("a")
		e.run()
		for _, ref := range []string{"b", "a__2", "b__2"} {
			e.complete(ref)
		}
		e.retry()
		e.want(e.start(body), "")
		e.want(e.complete("a")+fmt.Sprint(numbers), "return[b b__2]")
	})
}

func TestCallsAfterARetriedFailure(t *testing.T) {
	for _, c := range []struct {
		name, before, after, want string
		handler                   bool
	}{
		{"skipped", "a !b:1", "a child", "child", false},
		{"equal", "a uuid b:$", "a uuid b:$", "return", false},
		{"other arguments", "a b:1", "a b:2", "b__2?b", false},
		{"other arguments than a handler", "a b:1", "a b:2", "b__2", true},
		{"new key", "a b:1", "a b:2#k", "b__2?b", false},
		{"other key", "a b:1#j", "a b:2#k", "b__2", false},
		{"shifted key", "a b:1#j b:2#k", "a b:1#k", "b__3?b", false},
		{"same key", "a b:1#k", "a b:2#k", "b__2?b", true},
		{"other key after a moved UUID", "a uuid b:1$#j", "a uuid b:0$#k", "b__2?b", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, e *execution) {
				e.runToSignal(c.before)
				e.find("a").Outcome, e.find("b").Handler = apiv1.RecordedCall_FAILED, c.handler
				e.retry()
				e.want(e.start(e.script(c.after)), "")
				e.want(e.complete("a"), c.want)
			})
		})
	}
}

func TestOperatorDecidesWhetherACallRepeatsARecord(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.config.Strict = true
		e.runToSignal("a b:y1 b:z2")
		e.find("a").Outcome = apiv1.RecordedCall_FAILED
		e.retry()
		shifted := e.script("a b:x1 b:y2 b:z3")
		e.want(e.start(shifted), "")
		e.want(e.complete("a"), "b__3?b")
		e.want(e.complete("b__3"), "b__4?b")
		e.find("b__4").SameAs = "b"
		e.want(e.complete("b__4"), "b__5?b__2")
		e.find("b__5").Undecided = true
		e.want(e.start(shifted), "")
		e.want(e.start(e.script("a b:x1 b:y2 b:z2 b:end")), "b__6")
	})
}

func TestOnlyAVerifiedRunReleasesAHeldCall(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.config.Strict = true
		e.start(e.script("a:1"))
		e.find("a").Held = true
		e.want(e.start(e.script("a:2")), "stall: with other arguments")
		e.want(e.start(func() { e.script("&a:1")(); e.abort(Bug, "a bug") }), "stall: a bug")
		if e.Salvage() {
			t.Error("the report before a stall releases the call")
		}
		e.want(e.start(e.script("a:1")), "+a")
	})
}

func TestRetriedWinnerOfARaceRunsWithoutTheLoser(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		body := func() {
			winner, loser := e.spawn(e.script("a")), e.spawn(e.script("b"))
			e.Wait(winner, loser)
			e.Cancel(loser)
		}
		e.start(body)
		e.fail("a")
		e.run()
		e.retry()
		e.want(e.start(body), "")
		e.want(e.complete("a"), "return")
	})
}

func TestCallsRecordTheirBranches(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(func() {
			shared := e.spawn(e.script("a"))
			e.Each(3, 1, func(i int) error {
				if i == 0 {
					e.Wait(e.spawn(func() { e.Wait(shared) }))
				}
				if _, err := e.try("b", ""); err != nil {
					loser := e.spawn(func() { defer e.step("undo", 0); e.Wait(e.signal("go")) })
					e.yield()
					e.Cancel(loser)
					e.Wait(loser)
					e.step("c", 0)
				}
				return nil
			})
		})
		e.complete("a")
		e.complete("b")
		e.fail("b__2")
		e.run()
		e.complete("undo")
		e.complete("c")
		for ref, want := range map[string]string{
			"a": "1.0@0 false 0", "b": "2.1@0 true 0", "b__2": "2.2@2 false 0", "undo": "2.2@2 1.0@3 true 3", "c": "2.2@2 false 3", "b__3": "2.3@5 false 0",
		} {
			got, call := ref+" ", e.sent[ref]
			for _, l := range call.Branch {
				got += fmt.Sprintf("%d.%d@%d ", l.Id, l.Item, max(l.OpenedAfter, l.StartedAfter))
			}
			e.want(got+fmt.Sprint(call.Joined, call.SeenFailure), ref+" "+want)
		}
	})
}

func TestDeepBranchesShareAPath(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		var descend func(depth int)
		descend = func(depth int) {
			if depth == 0 {
				e.step("a", 0)
				return
			}
			e.Each(1, 1, func(int) error { descend(depth - 1); return nil })
		}
		e.start(func() { descend(maxLevels + 2) })
		e.want(fmt.Sprint(len(e.sent["a"].Branch)), fmt.Sprint(maxLevels))
	})
}

func TestUnreadFailuresOmitAbandonedWork(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(func() {
			e.launch("a", 0)
			canceled, loser := e.launch("b", 0), e.spawn(e.script("&c go"))
			e.Wait(loser, e.signal("done"))
			e.Cancel(canceled)
		})
		for _, ref := range []string{"a", "b", "c"} {
			e.fail(ref)
		}
		e.complete("done")
		if got := e.UnreadFailures(); len(got) != 1 || got[0].record.Ref != "a" {
			t.Errorf("got %d unread failures, want only a", len(got))
		}
	})
}

func TestOrphanedUUIDStaysWithItsItemAndNeedsNoDecision(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		batch := func(actions ...string) func() {
			return func() {
				e.Each(2, 2, func(i int) error {
					payment := e.uuid()
					for _, action := range actions {
						input := fmt.Sprint(action, " ", payment)
						e.Wait(e.Call(&apiv1.NewCall{Kind: kindStep, Name: "b", Key: fmt.Sprint(action, i), Input: input, Digest: Digest(input)}, nil))
					}
					return nil
				})
			}
		}
		e.start(batch("close"))
		for _, c := range e.calls {
			c.Orphaned, c.AfterFailure = c.Name == "uuid", c.Name == "b"
		}
		e.start(batch("pay", "close"))
		for ref, want := range map[string]string{"b__3": "pay uuid", "b__4": "pay uuid__2"} {
			if call := e.sent[ref]; call.GetInput() != want || call.GetMayRepeat() != "" {
				t.Errorf("%s: got %v, want the input %q without may_repeat", ref, call, want)
			}
		}
		e.want(e.start(batch("pay", "close")), "")
	})
}
