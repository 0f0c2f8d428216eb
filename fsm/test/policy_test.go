package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// policyRig is a twin with one workflow of one step for each of the task types a and b.
type policyRig struct{ *twin }

func newPolicyRig(t testing.TB, policies ...string) policyRig {
	return policyRig{newTwin(t)}.setUp(policies)
}

func (w policyRig) setUp(policies []string) policyRig {
	for _, name := range []string{"a", "b"} {
		w.taskType(fmt.Sprintf(`{"name":%q,"retryCount":2,"retryDelaySeconds":0,"responseTimeoutSeconds":100000}`, name))
		w.define(fmt.Sprintf(`{"name":%q,"schemaVersion":2,"tasks":[{"name":%q,"taskReferenceName":"t","inputParameters":{"k":"${workflow.input.k}"}}]}`, name, name))
	}
	for _, p := range policies {
		w.policy(p)
	}
	return w
}

// policy registers the policy p with the given members, unless they name another one.
func (w policyRig) policy(members string) {
	w.t.Helper()
	if !strings.Contains(members, `"policy"`) {
		members = `"policy":"p",` + members
	}
	w.must(&command.PutPolicy{Source: []byte("{" + members + "}")})
}

const keyedA = `"taskTypes":["a"],"key":"${input.k}",`

func (w policyRig) startKey(name, key string) types.ExecID {
	w.t.Helper()
	return w.start(name, fmt.Sprintf(`{"k":%q}`, key))
}

// startMany starts n executions in large entries. A %d in key is replaced by the number of the start.
func (w policyRig) startMany(name, key string, n int, priority int32) {
	w.restoreEvery = 1 << 62
	for i := 0; i < n; {
		e := &command.Entry{Work: command.MaxWork}
		for ; i < n && len(e.Commands) < 500; i++ {
			input := fmt.Appendf(nil, `{"k":%q}`, strings.ReplaceAll(key, "%d", fmt.Sprint(i)))
			e.Commands = append(e.Commands, &command.Command{Body: &command.StartExecution{Name: name, Input: input, Priority: priority}})
		}
		w.apply(e)
	}
}

// leaseAll offers up to most slots to a queue, and returns the leases.
func (w policyRig) leaseAll(q command.Queue, most int) (leases []command.Leased) {
	for len(leases) < most {
		e := &command.Entry{Work: command.MaxWork}
		for range min(most-len(leases), 256) {
			w.slot++
			e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: w.slot}, Queue: q, Worker: "w"})
		}
		out := w.apply(e)
		if leases = append(leases, out.Grants...); len(out.Unused) > 0 {
			break
		}
	}
	return leases
}

func (w policyRig) wantLeases(q command.Queue, n int) []command.Leased {
	w.t.Helper()
	leases := w.leaseAll(q, n+1)
	if len(leases) != n {
		w.t.Fatalf("got %d leases of %s, want %d", len(leases), q, n)
	}
	return leases
}

func keyOfLease(l command.Leased) string {
	return strings.TrimSuffix(strings.TrimPrefix(string(l.Input), `{"k":"`), `"}`)
}

func (w policyRig) fail(l command.Leased) {
	w.t.Helper()
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "down"})
}

func (w policyRig) key(key string) view.KeyInfo {
	i, _ := view.Snapshot(w.a).PolicyKey("p", key)
	return i
}

func (w policyRig) wantWhy(id types.ExecID, kind, text string) explain.Reason {
	w.t.Helper()
	x, _ := view.Snapshot(w.a).ExplainExecution(id)
	for _, r := range x.Reasons {
		if r.Kind == kind && strings.Contains(r.Text, text) {
			return r
		}
	}
	w.t.Fatalf("got the reasons %+v, want %s with %q", x.Reasons, kind, text)
	return explain.Reason{}
}

func (w policyRig) wantStatus(id types.ExecID, want types.Status) {
	w.t.Helper()
	if got := w.execution(id); got.Status != want {
		w.t.Fatalf("execution %s is %s (%s), want %s", id, got.Status, got.Reason, want)
	}
}

// restart continues with States that were loaded from a snapshot.
func (w policyRig) restart() {
	w.t.Helper()
	load := func() *state.State {
		v := view.Snapshot(w.a)
		s, err := apply.LoadState(copyTables(v), v.Digest(), store.Loading{Spill: aside})
		if err != nil {
			w.t.Fatal(err)
		}
		return s
	}
	w.begin(load(), load())
}

func (w policyRig) wantNoLimits() {
	w.t.Helper()
	for k := range w.a.Limits.All() {
		w.t.Fatalf("limit %s still has a row", k)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		w.t.Fatal(err)
	}
}

// large returns the size of a large State. It is smaller in short runs.
func large(t *testing.T, n int) int {
	if seed.Short(t) {
		return n / 20
	}
	return n
}

// L1
func TestBacklogOfABlockedKeyDoesNotDelayOtherKeys(t *testing.T) {
	for name, second := range map[string][]string{"one key": nil, "two keys": {`"policy":"o","taskTypes":["a"],"key":"${workflow.workflowType}"`}} {
		t.Run(name, func(t *testing.T) {
			w := newPolicyRig(t, append(second, keyedA+`"concurrency":1`)...)
			w.blind = true
			w.startMany("a", "big", large(t, 20_000), command.MaxPriority)
			w.mustPoll("a")
			small := w.startKey("a", "small")
			if l := w.mustPoll("a"); l.Task.Exec != small {
				t.Fatalf("got a task of key %s, want the one of the other key", keyOfLease(l))
			}
			if w.a.Scratch.Skips > 1 {
				t.Errorf("the offer passed over %d rows, want at most 1", w.a.Scratch.Skips)
			}
		})
	}
}

// L2
func TestKeyedLimitHoldsAcrossElectionsAndTypes(t *testing.T) {
	w := newPolicyRig(t, `"taskTypes":["a","b"],"key":"${input.k}","concurrency":2`)
	for range 3 {
		w.startKey("a", "x")
		w.startKey("b", "x")
	}
	first := w.mustPoll("a")
	w.must(&command.BeginTerm{Node: types.NodeID{2}, Boot: 1, Gap: 500})
	w.wantLeases("b", 1)
	w.restart()
	w.must(&command.BeginTerm{Node: types.NodeID{3}, Boot: 1, Gap: 500})
	w.wantLeases("a", 0)
	waiting := w.startKey("b", "x")
	if r := w.wantWhy(waiting, state.WhyLimit, "2 tasks are running, and the next one starts when one of them ends"); r.Policy != "p" || r.Key != "x" {
		t.Errorf("got policy %q and key %q, want p and x", r.Policy, r.Key)
	}
	w.complete(first, "{}")
	w.wantLeases("b", 1)
}

// L3
func TestEveryEndOfATaskReturnsItsPermits(t *testing.T) {
	ends := map[string]func(w policyRig, l command.Leased){
		"complete": func(w policyRig, l command.Leased) { w.complete(l, "{}") },
		"fail": func(w policyRig, l command.Leased) {
			w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
		},
		"update": func(w policyRig, l command.Leased) {
			w.must(&command.UpdateTask{Task: l.Task, Status: types.TaskStatusCompleted})
		},
		"terminate": func(w policyRig, l command.Leased) { w.must(&command.TerminateExecution{Exec: l.Task.Exec}) },
		"cancel":    func(w policyRig, l command.Leased) { w.must(&command.CancelExecution{Exec: l.Task.Exec}) },
		"delete": func(w policyRig, l command.Leased) {
			w.must(&command.Bulk{Verb: command.BulkTerminateDelete, IDs: []types.ExecID{l.Task.Exec}})
		},
		"callback": func(w policyRig, l command.Leased) {
			w.must(&command.ProgressTask{Task: l.Task, Lease: l.Lease, CallbackSeconds: 500})
		},
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			w := newPolicyRig(t, keyedA+`"concurrency":1`, `"policy":"o","taskTypes":["a"],"key":"${workflow.workflowType}","fair":true`)
			var ids []types.ExecID
			for range 4 {
				ids = append(ids, w.startKey("a", "x"))
			}
			l := w.wantLeases("a", 1)[0]
			w.must(&command.TerminateExecution{Exec: ids[1]}) // while it is queued
			end(w, l)
			w.must(&command.TerminateExecution{Exec: ids[2]}) // after it was woken
			if l = w.wantLeases("a", 1)[0]; l.Task.Exec != ids[3] {
				t.Fatalf("got a task of %s, want the next waiter %s", l.Task.Exec, ids[3])
			}
			w.complete(l, "{}")
			w.wantNoLimits()
		})
	}
}

// L4
func TestTaskThatWaitsForARateHoldsNoOtherPermit(t *testing.T) {
	w := newPolicyRig(t, `"taskTypes":["a","b"],"key":"${input.k}","concurrency":1`, `"policy":"rate",`+keyedA+`"rate":{"limit":1,"seconds":10}`)
	w.startKey("a", "x")
	w.complete(w.mustPoll("a"), "{}")
	waiting := w.startKey("a", "x")
	w.wantLeases("a", 0)
	w.startKey("b", "x")
	w.complete(w.mustPoll("b"), "{}")
	w.restart()
	until := w.wantWhy(waiting, state.WhyRate, `Policy "rate", key "x": the rate limit of 1 per 10 s`).Until
	if v := view.Snapshot(w.a); v.NextDue() > until || !slices.Contains(v.DueHints(), "a") {
		t.Errorf("got an alarm at %d for %v, want one by %d for a", v.NextDue(), v.DueHints(), until)
	}
	w.tick(9_999)
	w.wantLeases("a", 0)
	w.tick(1)
	w.wantLeases("a", 1)
}

// L5
func TestUncontendedStepTakesOneEntry(t *testing.T) {
	w := newPolicyRig(t)
	var steps []string
	for i := range dispatch.MaxPoliciesOfType {
		w.policy(fmt.Sprintf(`"policy":"p%d","taskTypes":["a"],"key":"${workflow.input.k}-%d","concurrency":1,"rate":{"limit":9,"seconds":1},"fair":%t`, i, i, i == 0))
		steps = append(steps, fmt.Sprintf(`{"name":"a","taskReferenceName":"t%d"}`, i))
	}
	w.define(`{"name":"four","schemaVersion":2,"tasks":[` + strings.Join(steps, ",") + `]}`)
	var body command.Body = &command.StartExecution{Name: "four", Input: []byte(`{"k":"x"}`)}
	for i := range steps {
		out := w.apply(&command.Entry{Commands: []*command.Command{{Body: body}}, Offers: []command.Offer{{Slot: command.Slot{Node: testNode, Boot: 1, N: uint64(i + 1)}, Queue: "a"}}})
		if len(out.Grants) != 1 || out.More {
			t.Fatalf("step %d: got %d leases and more work: %t, want one lease in the same entry", i, len(out.Grants), out.More)
		}
		body = &command.CompleteTask{Task: out.Grants[0].Task, Lease: out.Grants[0].Lease}
	}
}

// L6
func TestRateIsRememberedForEveryKey(t *testing.T) {
	w, keys := newPolicyRig(t, keyedA+`"rate":{"limit":1,"seconds":3600}`), large(t, 10_000)
	w.blind = true
	finish := func() {
		for leases := range slices.Chunk(w.wantLeases("a", keys), 500) {
			e := &command.Entry{Work: command.MaxWork}
			for _, l := range leases {
				e.Commands = append(e.Commands, &command.Command{Body: &command.CompleteTask{Task: l.Task, Lease: l.Lease}})
			}
			w.apply(e)
		}
	}
	w.startMany("a", "k%d", keys, 0)
	finish()
	w.tick(3_599_999)
	w.startMany("a", "k%d", keys, 0)
	w.wantLeases("a", 0)
	w.tick(1)
	finish()
	w.tick(3_600_000)
	w.wantNoLimits()
}

// L7
func TestMissingAndNullKeysShareTheEmptyKey(t *testing.T) {
	w := newPolicyRig(t, `"taskTypes":["a"],"key":"${workflow.input.k}","concurrency":1`)
	w.keep = true
	w.start("a", `{}`)
	null := w.start("a", `{"k":null}`)
	w.fail(w.wantLeases("a", 1)[0])
	w.wantLeases("a", 1)
	w.wantWhy(null, state.WhyLimit, "empty key")
	missing := len(slices.DeleteFunc(w.events, func(e command.Event) bool { return e.Kind != command.PolicyKeyMissing }))
	if k := w.key(""); k.Running != 1 || k.Waiting != 1 || missing != 3 {
		t.Errorf("got %+v and %d missing keys, want 1 running, 1 waiting and 3 missing", k, missing)
	}
}

func TestLongKeysAreHashedAndNumbersAreText(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"concurrency":1,"overrides":{"7":{"concurrency":2}}`)
	for range 3 {
		w.startKey("a", strings.Repeat("x", 200_000))
		w.start("a", `{"k":7}`)
	}
	w.wantLeases("a", 3)
	keys := view.Snapshot(w.a).PolicyKeys("p", 10)
	if len(keys) != 2 || keys[0].Key[0] != '#' || len(keys[0].Key) > command.MaxName || keys[1].Key != "7" || keys[1].Running != 2 {
		t.Errorf("got the keys %+v, want a hash and 7", keys)
	}
}

// L8
func TestQueueWithoutWorkersDoesNotBlockASharedLimit(t *testing.T) {
	for _, key := range []string{``, `"key":"${input.k}",`} {
		w := newPolicyRig(t, `"taskTypes":["a","b"],`+key+`"concurrency":1`)
		w.startMany("a", "x", 50, command.MaxPriority)
		w.startMany("b", "x", 3, 0)
		for i := range 3 {
			if i == 2 {
				w.must(&command.PauseQueue{Queue: "a"})
			}
			l := w.wantLeases("b", 1)[0]
			if v := view.Snapshot(w.a); v.More() || len(slices.Collect(v.Ready())) > 0 {
				t.Fatalf("the full limit still asks for entries: %v", slices.Collect(v.Ready()))
			}
			w.complete(l, "{}")
		}
	}
}

// L9
func TestSingleTenantUsesEverySlot(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"fair":true`)
	w.startMany("a", "x", 100, 0)
	if ready := slices.Collect(view.Snapshot(w.a).Ready()); len(ready) != 1 || ready[0].Ready != 100 {
		t.Fatalf("the scheduler sees %+v, want 100 ready tasks", ready)
	}
	w.wantLeases("a", 100)
}

func TestSmallTenantPassesTheBacklogOfALargeOne(t *testing.T) {
	for name, other := range map[string][]string{
		"alone":           nil,
		"unkeyed limit":   {`"policy":"o","taskTypes":["a"],"concurrency":1`},
		"limit by a key":  {`"policy":"o","taskTypes":["a"],"key":"${workflow.workflowType}","concurrency":1`},
		"two other rules": {`"policy":"o","taskTypes":["a"],"key":"${workflow.workflowType}","concurrency":1`, `"policy":"q","taskTypes":["a"],"concurrency":1`},
	} {
		t.Run(name, func(t *testing.T) {
			w := newPolicyRig(t, append(other, keyedA+`"fair":true`)...)
			w.startMany("a", "big", 500, command.MaxPriority)
			w.complete(w.leaseAll("a", 2)[0], "{}")
			w.startMany("a", "small", 10, 0)
			small := 0
			for range 21 {
				l := w.mustPoll("a")
				if w.poll("b"); keyOfLease(l) == "small" {
					small++
				}
				w.complete(l, "{}")
			}
			if small != 10 {
				t.Errorf("got %d of the small tenant's tasks among 21 leases, want 10", small)
			}
		})
	}
}

func TestWeightsDivideTheLeases(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"fair":true,"overrides":{"two":{"weight":2},"four":{"weight":4}}`)
	w.blind = true
	weights := map[string]int{"one": 1, "two": 2, "four": 4}
	for _, key := range []string{"one", "two", "four"} {
		w.startMany("a", key, 150*weights[key], 0)
	}
	got := map[string]int{}
	for _, l := range w.leaseAll("a", 700) {
		got[keyOfLease(l)]++
	}
	for key, weight := range weights {
		if d := got[key] - 100*weight; d < -1 || d > 1 {
			t.Errorf("key %s got %d of 700 leases, want %d", key, got[key], 100*weight)
		}
	}
}

// L10
func TestLoweredLimitAndChangedKeyRevokeNothing(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"concurrency":100`)
	w.startMany("a", "x", 60, 0)
	leases := w.leaseAll("a", 50)
	w.policy(keyedA + `"concurrency":10`)
	w.wantLeases("a", 0)
	w.policy(`"taskTypes":["a"],"key":"${workflow.workflowType}","concurrency":10`)
	for _, l := range leases[:40] {
		w.complete(l, "{}")
		w.wantLeases("a", 0)
	}
	w.complete(leases[40], "{}")
	w.wantLeases("a", 1)
	w.must(&command.DeletePolicy{Name: "p"})
	w.wantLeases("a", 9)
}

func TestNewPolicyGrantsNothingUntilRunningTasksAreCounted(t *testing.T) {
	seed.SkipIfShort(t)
	w := newPolicyRig(t)
	w.blind = true
	w.startMany("a", "x", state.MaxSteps+2000, 0)
	w.leaseAll("a", state.MaxSteps+1000)
	put := &command.Command{Body: &command.PutPolicy{Source: fmt.Appendf(nil, `{"policy":"p",%s"concurrency":%d}`, keyedA, state.MaxSteps+1005)}}
	late := &command.Command{Body: &command.StartExecution{Name: "a", Input: []byte(`{"k":"x"}`)}}
	out := w.apply(&command.Entry{Commands: []*command.Command{late, put}, Offers: []command.Offer{{Slot: command.Slot{Node: testNode, Boot: 2, N: 1}, Queue: "a"}}})
	if p, _ := view.Snapshot(w.a).PolicyByName("p"); len(out.Grants) > 0 || !p.Recounting {
		t.Fatalf("got %d leases and recounting %t, want none while the policy recounts", len(out.Grants), p.Recounting)
	}
	w.restart()
	w.tick(0)
	w.wantLeases("a", 5)
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Fatal(err)
	}
}

func TestPolicyReachesTasksOfItsOwnEntry(t *testing.T) {
	w := newPolicyRig(t)
	start := &command.Command{Body: &command.StartExecution{Name: "a", Input: []byte(`{"k":"x"}`)}}
	w.apply(&command.Entry{Commands: []*command.Command{start, start, {Body: &command.PutPolicy{Source: []byte(`{"policy":"p",` + keyedA + `"concurrency":1}`)}}}})
	w.wantLeases("a", 1)
}

func TestPoliciesApplyToBuiltInTasksAndTypesTakeTurns(t *testing.T) {
	w := newPolicyRig(t, `"taskTypes":["big"],"key":"${workflow.input.k}","fair":true,"concurrency":50`)
	for _, name := range []string{"big", "other"} {
		w.define(fmt.Sprintf(`{"name":%q,"schemaVersion":2,"tasks":[{"name":%q,"taskReferenceName":"t","type":"HTTP",
			"inputParameters":{"http_request":{"uri":"http://127.0.0.1:1/","method":"GET"}}}]}`, name, name))
	}
	w.startMany("big", "x", 100, command.MaxPriority)
	other := w.startKey("other", "x")
	if leases := w.leaseAll("$http", 2); leases[0].Task.Exec != other && leases[1].Task.Exec != other {
		t.Error("the backlog of a fair type kept another type waiting")
	}
	w.wantLeases("$http", 49)
}

func TestIdleQuotaRowsAreRemovedByTheUpgrade(t *testing.T) {
	w := policyRig{newTwin(t)}
	w.begin(apply.BlankState(1), apply.BlankState(1))
	w.must(&command.RaiseVersion{To: command.Version10})
	w.define(`{"name":"q","schemaVersion":2,"rateLimitConfig":{"rateLimitKey":"${workflow.input.k}","concurrentExecLimit":1},"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	w.startMany("q", "k%d", 50, 0)
	if rej := w.do(&command.PutPolicy{Source: []byte(`{"policy":"p","taskTypes":["a"]}`)}).Rejection; rej == nil || w.a.Limits.Len() != 50 {
		t.Fatalf("version 10 got the rejection %v and %d rows, want a rejection and 50", rej, w.a.Limits.Len())
	}
	w.must(&command.RaiseVersion{To: command.Version11})
	w.wantNoLimits()
	w.startMany("q", "k%d", 50, 0)
	w.wantNoLimits()
}

func TestPolicyThatCannotWorkIsRefusedWithItsPath(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"fair":true`, `"policy":"w","workflows":["a"],"concurrency":1`)
	w.define(`{"name":"q","schemaVersion":2,"rateLimitConfig":{"rateLimitKey":"k","concurrentExecLimit":1},"tasks":[{"name":"a","taskReferenceName":"t"}]}`)
	for members, want := range map[string]string{
		`"taskTypes":["b"],"concurency":1`:                                    `concurency: unknown field "concurency"; the nearest known one is "concurrency"`,
		`"taskTypes":["b"],"key":"${workflow.variables.v}"`:                   `key: ${workflow.variables.v} can change`,
		`"taskTypes":["b"],"key":"${t.output.v}"`:                             `key: ${t.output.v} can change`,
		`"taskTypes":["b"],"key":"tenant"`:                                    `key: found the constant`,
		`"workflows":["b"],"key":"${input.k}"`:                                `key: ${input.k} can change or is not available`,
		`"taskTypes":["b"],"workflows":["b"]`:                                 `workflows: a policy has taskTypes or workflows`,
		`"concurrency":1`:                                                     `taskTypes: is required`,
		`"taskTypes":["b"],"fair":true`:                                       `fair: needs a key`,
		`"taskTypes":["b"],"concurrency":-1`:                                  `concurrency: found`,
		`"taskTypes":["b"],"rate":{"limit":1}`:                                `rate.seconds: is required, allowed are 1 to 86400`,
		`"taskTypes":["b"],"debounce":{"seconds":1}`:                          `debounce: applies only to a policy with workflows`,
		`"taskTypes":["b"],"circuitBreaker":{"failures":9,"of":5}`:            `circuitBreaker.of: found`,
		`"taskTypes":["b"],"key":"${input.k}","overrides":{"x":{"weight":2}}`: `overrides.x.weight: has no effect`,
		`"workflows":["b"],"onLimit":"DROP"`:                                  `onLimit: found "DROP", allowed are QUEUE, KEEP_NEWEST`,
		`"workflows":["b"],"onLimit":"CANCEL_RUNNING"`:                        `onLimit: CANCEL_RUNNING needs a concurrency`,
		keyedA + `"fair":true`:                                                `fair: task type "a" already has the fair policy "p"`,
		`"workflows":["b","a"]`:                                               `workflows[1]: workflow "a" already has the policy "w"`,
		`"workflows":["q"]`:                                                   `workflows[0]: workflow "q" has a rateLimitConfig`,
	} {
		rej := w.do(&command.PutPolicy{Source: []byte(`{"policy":"x",` + members + `}`)}).Rejection
		if rej == nil || len(rej.Problems) != 1 || !strings.HasPrefix(rej.Problems[0].Path+": "+rej.Problems[0].Message, want) {
			t.Errorf("%s: got %+v, want %s", members, rej, want)
		}
	}
	source := `{"name":"a","version":2,"schemaVersion":2,"rateLimitConfig":{"rateLimitKey":"k","concurrentExecLimit":1},"tasks":[{"name":"a","taskReferenceName":"t"}]}`
	if rej := w.do(&command.PutDefinition{Source: []byte(source)}).Rejection; rej == nil || rej.Problems[0].Path != "rateLimitConfig" {
		t.Errorf("a rateLimitConfig beside a policy: got %+v, want a problem", rej)
	}
}

func TestPolicyWarnsOfUnusedTypesAndMaskedKeys(t *testing.T) {
	w := newPolicyRig(t)
	w.define(`{"name":"m","schemaVersion":2,"maskedFields":["card"],"tasks":[{"name":"charge","taskReferenceName":"t"},{"name":"refund","taskReferenceName":"r"}]}`)
	w.policy(`"taskTypes":["charge","refnud"],"key":"${input.card}"`)
	p, _ := view.Snapshot(w.a).PolicyByName("p")
	got := fmt.Sprint(view.Snapshot(w.a).PolicyWarnings(p.Policy))
	for _, want := range []string{`key workflow "m" masks the field "card"`, `taskTypes[1] no registered workflow uses`, `did you mean "refund"`, "has no rule"} {
		if !strings.Contains(got, want) {
			t.Errorf("got the warnings %s, want one with %s", got, want)
		}
	}
}

func TestPolicyWarnsOfAnEmptyRuleButNotOfACompensation(t *testing.T) {
	w := newPolicyRig(t, `"taskTypes":["refund"],"concurrency":1,"circuitBreaker":null`)
	w.define(`{"name":"m","schemaVersion":2,"tasks":[{"name":"charge","taskReferenceName":"t","pawl":{"compensation":{"name":"refund"}}}]}`)
	p, _ := view.Snapshot(w.a).PolicyByName("p")
	if got := view.Snapshot(w.a).PolicyWarnings(p.Policy); len(got) != 1 || !strings.Contains(got[0].Message, "write `circuitBreaker: {}`") {
		t.Errorf("got the warnings %v, want only one for circuitBreaker", got)
	}
}

func TestWhyNamesTheTasksAndWorkersThatHoldAKey(t *testing.T) {
	w := newPolicyRig(t, `"taskTypes":["a","b"],"key":"${input.k}","concurrency":1`)
	w.startKey("a", "y")
	w.mustPoll("a")
	w.startKey("b", "x")
	holder := w.mustPoll("b").Task
	if r := w.wantWhy(w.startKey("a", "x"), state.WhyLimit, fmt.Sprintf(`Running: %s (worker "w").`, holder)); !slices.Equal(r.Of, []types.TaskID{holder}) {
		t.Errorf("got the holders %v, want %s", r.Of, holder)
	}
}

func TestRevisionsRecordChangesAndProtectEdits(t *testing.T) {
	w := newPolicyRig(t)
	put := func(concurrency int, c command.Change) command.Result {
		return w.do(&command.PutPolicy{Source: fmt.Appendf(nil, `{"policy":"p","taskTypes":["a"],"concurrency":%d}`, concurrency), Change: c})
	}
	for i, step := range []struct {
		concurrency int
		change      command.Change
		want        string
	}{
		{1, command.Change{Default: true}, "1 false false false"},
		{1, command.Change{}, "1 true false false"},
		{2, command.Change{Default: true}, "2 false false false"},
		{0, command.Change{IfRevision: 1}, "0 false false true"},
		{0, command.Change{IfRevision: 2, Reason: "outage"}, "3 false false false"},
		{2, command.Change{Default: true}, "3 false true false"},
		{2, command.Change{IfAbsent: true}, "3 false true false"},
		{2, command.Change{Default: true, IfRevision: 3}, "4 false false false"},
	} {
		r := put(step.concurrency, step.change)
		if got := fmt.Sprint(r.Version, r.Repeated, r.Ignored, r.Rejection != nil); got != step.want {
			t.Errorf("step %d: got revision, repeated, ignored and rejected %s, want %s", i, got, step.want)
		}
	}
	if list := slices.Collect(view.Snapshot(w.a).Revisions(state.DocumentPolicy, "p")); len(list) != 4 || list[1].Reason != "outage" || list[1].At != w.now {
		t.Errorf("got the revisions %+v, want 4 with the reason in the third", list)
	}
	for i := range dispatch.MaxRevisions {
		put(10+i, command.Change{})
	}
	w.must(&command.DeletePolicy{Name: "p"})
	if list := slices.Collect(view.Snapshot(w.a).Revisions(state.DocumentPolicy, "p")); len(list) != dispatch.MaxRevisions || list[0].Number != 25 || list[0].Source != nil {
		t.Errorf("got %d revisions, the newest %+v; want %d, the newest a deletion", len(list), list[0], dispatch.MaxRevisions)
	}
	w.restoreEvery = 1 << 62
	for i := range dispatch.MaxDeletedDocuments {
		w.taskType(fmt.Sprintf(`{"name":"t%d"}`, i))
		w.must(&command.DeleteTaskType{Name: fmt.Sprint("t", i)})
	}
	if list := slices.Collect(view.Snapshot(w.a).Revisions(state.DocumentPolicy, "p")); len(list) != 0 {
		t.Errorf("got %d revisions of the oldest deleted document, want none", len(list))
	}
}

func TestLocalStepsOfFunctionsObeyPolicies(t *testing.T) {
	w := newPolicyRig(t, keyedA+`"concurrency":1,"circuitBreaker":{"failures":1,"openSeconds":10}`)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	step := func(f *functionRun, key string) command.CallReceipt {
		return f.call(command.Call{Ref: "a", Kind: def.CallStep, Name: "a", Local: true, Input: fmt.Appendf(nil, `{"k":%q}`, key)})[0]
	}
	first, second, other := w.startFunction("f"), w.startFunction("f"), w.startFunction("f")
	running := step(first, "x")
	if running.Lease == 0 || step(second, "x").Lease != 0 || step(other, "y").Lease == 0 {
		t.Fatal("want a local lease for the first step of each key, and none for the second")
	}
	first.failStep(running, false)
	w.wantWhy(second.id, state.WhyBreaker, `key "x"`)
	w.tick(10_000)
	if step(w.startFunction("f"), "x").Lease != 0 {
		t.Fatal("a local step passed the tasks that wait for its key")
	}
	w.complete(w.mustPoll("a"), "{}")
	w.wantBreaker(view.BreakerClosed)
}
