package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// payIn returns a queued step in a known branch.
func payIn(ref string, path ...types.BranchLevel) command.Call {
	c := localStep(ref)
	c.Local, c.Branch = false, types.Branch{Known: len(path) > 0, Path: path}
	return c
}

func payWithKey(ref, key, repeats string) command.Call {
	c := payIn(ref)
	c.Key, c.Repeats, c.CompensatedBy = key, repeats, "undo"
	return c
}

// pays makes a queued step, and returns its lease.
func (f protocol2Run) pays(c command.Call, drops ...string) command.Leased {
	f.t.Helper()
	f.report(command.AdvanceFunction{Calls: []command.Call{c}, Drops: drops})
	return f.mustPoll(command.Queue(c.Name))
}

// wantRefunds fails the function, and counts its compensations.
func (f protocol2Run) wantRefunds(want int) {
	f.t.Helper()
	f.then(command.ThenFail)
	for range want {
		f.complete(f.mustPoll("undo"), `{}`)
	}
	f.wantEnd(types.Failed, "declined")
}

func TestStepKeyIdentifiesWork(t *testing.T) {
	f, keys := newProtocol2Run(t), newKeyLog(t)
	f.taskType(`{"name":"pay","retryCount":0}`)
	f.failTask(keys.want("a", f.pays(payWithKey("pay", "a", ""))))
	f.complete(f.pays(payIn("mail")), `{}`)
	slow := keys.want("a", f.pays(payWithKey("pay__2", "a", "pay")))
	f.complete(keys.want("b", f.pays(payWithKey("pay__3", "b", ""), "pay__2")), `{}`)
	f.complete(slow, `{"n":1}`)
	f.wantUncertain("unknown pay", "unknown pay__2")
	f.record(payWithKey("pay__4", "a", "pay__2"), payWithKey("pay__5", "a", ""))
	f.wantCalls("pay failed 1", "mail completed 2", `pay__2 dropped {"n":1}`, "pay__3 completed 3", `pay__4 completed 4 {"n":1}`, `pay__5 completed 5 {"n":1}`)
	f.wantUncertain()
	if task, _ := view.Snapshot(f.a).Task(slow.Task); task.CallKey != "a" || f.recorded("pay").Key != "a" {
		t.Errorf("got the keys %q and %q, want a", task.CallKey, f.recorded("pay").Key)
	}
	f.wantRefunds(2)
	f.must(&command.RestartExecution{Exec: f.id})
	f.resume()
	keys.want("a in the next round", f.pays(payWithKey("pay", "a", "")))
}

func TestStepKeyThatIsDeployedLaterKeepsTheIssuedKey(t *testing.T) {
	f, keys := newProtocol2Run(t), newKeyLog(t)
	f.taskType(`{"name":"pay","retryCount":0}`)
	f.failTask(keys.want("first", f.pays(payWithKey("pay", "", ""))))
	f.complete(keys.want("second", f.pays(payWithKey("pay__2", "", ""))), `{}`)
	f.complete(keys.want("first", f.pays(payWithKey("pay__3", "a", "pay"))), `{}`)
	f.complete(keys.want("third", f.pays(payWithKey("pay__4", "", ""))), `{}`)
	f.wantRefunds(3)
}

func TestRerunOfAKeyedRepeatGetsANewKey(t *testing.T) {
	f, keys := newProtocol2Run(t), newKeyLog(t)
	f.taskType(`{"name":"pay","retryCount":0}`)
	first, repeat := payIn("pay"), payIn("pay__2")
	first.Key, repeat.Key, repeat.Repeats = "a", "a", "pay"
	f.failTask(keys.want("old", f.pays(first)))
	paid := keys.want("old", f.pays(repeat))
	f.complete(paid, `{}`)
	f.then(command.ThenReturn)
	f.must(&command.RerunExecution{Exec: f.id, Task: paid.Task})
	f.resume()
	keys.want("new", f.pays(repeat))
}

func TestRerunReusesTheResultOfAKeptCallWithTheSameKey(t *testing.T) {
	f := newProtocol2Run(t)
	f.complete(f.pays(payWithKey("pay", "a", "")), `{"n":1}`)
	repeat := f.record(payWithKey("pay__2", "a", "pay"))[0]
	f.then(command.ThenReturn)
	f.must(&command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: repeat.ID}})
	f.resume()
	f.record(payWithKey("pay__2", "a", "pay"))
	f.wantCalls(`pay completed 1 {"n":1}`, `pay__2 completed 3 {"n":1}`)
}

// Each step key must have one idempotency key and one refund, and is listed unless the function has received its result.
func TestRandomKeyedStepsHaveOneEffect(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t), 0))
	for range seed.Runs(t, 40) {
		f, keys := newProtocol2Run(t), newKeyLog(t)
		f.restoreEvery = 10
		f.taskType(`{"name":"pay","retryCount":0}`)
		var open []command.Leased
		newest, done := map[string]string{}, map[string]bool{}
		for n := 0; n < 20 || len(open) > 0; n++ {
			r.Shuffle(len(open), func(i, j int) { open[i], open[j] = open[j], open[i] })
			switch action := r.IntN(5); {
			case len(open) == 0 || n < 20 && action < 2:
				ref, key := fmt.Sprint("pay__", n), fmt.Sprint(r.IntN(4))
				f.record(payWithKey(ref, key, newest[key]))
				newest[key] = ref
				if l, runs := f.poll("pay"); runs == done[key] {
					t.Fatalf("%s: got a lease: %t, although its key has a result: %t", ref, runs, done[key])
				} else if runs {
					open = append(open, keys.want(key, l))
				}
			case action == 2:
				f.report(command.AdvanceFunction{Drops: []string{open[0].Ref}})
			case action == 3:
				f.complete(open[0], `{}`)
				done[f.recorded(open[0].Ref).Key], open = true, open[1:]
			default:
				f.failTask(open[0])
				open = open[1:]
			}
		}
		page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
		unknown := uint32(0)
		for _, c := range page.Calls {
			if slices.ContainsFunc(page.Calls, func(o state.RecordedCall) bool { return o.Key == c.Key && o.Outcome == state.CallCompleted }) == c.UnknownOutcome {
				t.Fatalf("%s: got an unknown outcome: %t, in %+v", c.Ref, c.UnknownOutcome, page.Calls)
			} else if c.UnknownOutcome {
				unknown++
			}
		}
		if f.wantRefunds(len(newest)); f.execution(f.id).Uncertain.UnknownOutcomes != unknown {
			t.Fatalf("got %+v, want %d unknown outcomes", f.execution(f.id).Uncertain, unknown)
		}
	}
}

func TestBranchesDoNotChangeTheKeysOfOrdinaryCalls(t *testing.T) {
	f, keys := newKeyedCluster(t, "a"), newKeyLog(t)
	f.a.Version, f.b.Version = command.Version17, command.Version17
	clusters := f.withRestores()
	clusters[1].must(&command.RaiseVersion{To: command.Newest})
	for item, ref := range []string{"pay", "pay__2"} {
		keys.want(ref, f.pays(payIn(ref)))
		keys.want(ref, f.in(clusters[1]).pays(payIn(ref, types.BranchLevel{ID: 1, Item: uint32(2 - item)})))
	}
}

func TestStepKeyOfOtherWorkIsRejected(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(payWithKey("pay", "a", ""))
	changed := payWithKey("pay__2", "a", "")
	changed.Digest++
	wantRejected(t, f.tryReport(command.AdvanceFunction{Calls: []command.Call{changed}}), command.Conflict, "other arguments")
	for _, c := range []command.Call{payWithKey("pay__2", "b", "pay"), payWithKey("mail", "a", "pay"), payWithKey("pay__2", "a", def.FunctionRef)} {
		if rej := f.tryReport(command.AdvanceFunction{Calls: []command.Call{c}}).Rejection; rej == nil || rej.Field != "calls.repeats" {
			t.Errorf("%+v: got %v, want a rejection of calls.repeats", c, rej)
		}
	}
	f.a.Version, f.b.Version = command.Version17, command.Version17
	wantRejected(t, f.tryReport(command.AdvanceFunction{Calls: []command.Call{payWithKey("pay__2", "b", "")}}), command.Conflict, "all nodes are upgraded")
}

func TestEachItemRetriesItsOwnDroppedCall(t *testing.T) {
	f, keys := newProtocol2Run(t), newKeyLog(t)
	var open []command.Leased
	pay := func(ref string, item, openedAfter uint32, drops ...string) {
		t.Helper()
		c := payIn(ref, types.BranchLevel{ID: 1, Item: item}, types.BranchLevel{ID: 1 + openedAfter, OpenedAfter: openedAfter})
		c.CompensatedBy = "undo"
		open = append(open, keys.want(command.Itoa(int64(item)), f.pays(c, drops...)))
	}
	pay("pay", 1, 0)
	pay("pay__2", 2, 0, "pay")
	for _, ref := range []string{"mail", "mail__2"} {
		f.complete(f.pays(payIn(ref, types.BranchLevel{ID: 1, Item: 3})), `{}`)
	}
	pay("pay__3", 2, 1, "pay__2")
	pay("pay__4", 1, 1)
	pay("pay__5", 3, 2)
	for _, l := range open {
		f.complete(l, `{}`)
	}
	f.wantUncertain("retry pay__3", "retry pay__4")
	f.wantRefunds(3)
}

func TestOnlyOneBranchTakesOverAKey(t *testing.T) {
	f, keys := newProtocol2Run(t), newKeyLog(t)
	keys.want("dropped", f.pays(payIn("pay", types.BranchLevel{ID: 1})))
	keys.want("parallel", f.pays(payIn("pay__2", types.BranchLevel{ID: 2}), "pay"))
	keys.want("parallel", f.pays(payIn("pay__3", types.BranchLevel{ID: 3, Item: 1, OpenedAfter: 1}), "pay__2"))
	keys.want("other item", f.pays(payIn("pay__4", types.BranchLevel{ID: 3, Item: 2, OpenedAfter: 1})))
}

func TestRaceThatWasLostToAnUnseenResultIsRetried(t *testing.T) {
	f, keys := newProtocol2Run(t), newKeyLog(t)
	f.record(signalWait("stop"))
	f.signal("stop", `{}`)
	f.advance(command.AdvanceFunction{Protocol: 2, Calls: []command.Call{payIn("pay", types.BranchLevel{ID: 1})}})
	keys.want("pay", f.mustPoll("pay"))
	keys.want("pay", f.pays(payIn("pay__2", types.BranchLevel{ID: 2, OpenedAfter: 1}), "pay"))
}

func TestNoRetryIsAssumedInStrictFunctionsOrUnderOlderRules(t *testing.T) {
	for _, report := range []command.AdvanceFunction{{}, {Protocol: 2, Rules: command.Rules03}, {Protocol: 2, Strict: true}} {
		f, keys := newProtocol2Run(t), newKeyLog(t)
		for _, ref := range []string{"pay", "pay__2"} {
			report.Calls = []command.Call{payIn(ref)}
			f.advance(report)
			keys.want(ref, f.mustPoll("pay"))
			report.Drops = []string{ref}
		}
		f.wantUncertain("unknown pay")
	}
}

func TestExecutionKeepsTheRulesOfItsFirstReport(t *testing.T) {
	for _, version := range []command.Version{command.Version17, command.Newest} {
		for protocol, rules := range map[uint32][2]command.FunctionRules{0: {command.Rules03, command.Rules04}, 2: {command.Rules04, command.Rules03}} {
			f := newProtocol2Run(t)
			want := func(rules command.FunctionRules) {
				t.Helper()
				if page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id}); page.Rules != rules {
					t.Fatalf("version %d, protocol %d: got the rules %d, want %d", version, protocol, page.Rules, rules)
				}
			}
			want(command.RulesUnspecified)
			f.a.Version, f.b.Version = version, version
			f.advance(command.AdvanceFunction{Protocol: protocol, Calls: []command.Call{callNamed(def.CallValue, "now")}})
			f.a.Version, f.b.Version = command.Newest, command.Newest
			want(rules[0])
			f.report(command.AdvanceFunction{Rules: rules[1], Then: command.ThenContinue})
			if f.resume(); !f.lease.Replay {
				t.Error("the next round does not read its rules")
			}
			f.report(command.AdvanceFunction{Rules: rules[1], Then: command.ThenReturn})
			want(rules[0])
			f.must(&command.RestartExecution{Exec: f.id})
			want(command.RulesUnspecified)
		}
	}
}

func TestChildIsStrictOnceItsTreeHasMadeAStrictCall(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(keyedCall(def.CallChild, "f", "k", ""))
	f.leaseChild().record(callNamed(def.CallChild, "f"))
	grandchild, pay := f.leaseChild(), payIn("pay")
	before := f.recorded("f").Strict
	pay.Strict = true
	grandchild.record(pay)
	f.record(keyedCall(def.CallChild, "f__2", "k", ""))
	if own, joined := f.recorded("f").Strict, f.recorded("f__2").Strict; before || !own || !joined {
		t.Errorf("got strict = %t before the call, %t after it, and %t for a join", before, own, joined)
	}
}
