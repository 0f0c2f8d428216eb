package replay

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// execution holds the records of one execution, and runs code against them. Tests run in a synctest
// bubble, which fails if a branch is left behind.
type execution struct {
	t        *testing.T
	calls    []*apiv1.RecordedCall
	entries  uint32
	declared []string
	dropped  []string
	changed  []string
	config   Config // the options of the function
	sent     map[string]*apiv1.NewCall
	after    map[string]uint32 // the known entry when each call was sent
	*Machine
}

func bubble(t *testing.T, test func(t *testing.T, e *execution)) {
	synctest.Test(t, func(t *testing.T) {
		e := &execution{t: t, declared: []string{"a", "b", "c"}, sent: map[string]*apiv1.NewCall{}, after: map[string]uint32{}}
		defer func() { e.Unload() }()
		test(t, e)
	})
}

// start replays body from the beginning, and records its new calls.
func (e *execution) start(body func()) string {
	e.prepare(body)
	return e.run()
}

func (e *execution) prepare(body func()) {
	if e.Machine != nil {
		e.Unload()
	}
	calls := make([]*apiv1.RecordedCall, len(e.calls))
	for i, c := range e.calls {
		calls[i] = proto.CloneOf(c)
	}
	e.Machine = New(Config{
		Body: func() {
			body()
			e.DropSignals()
			e.End(&apiv1.AdvanceReport{Then: &apiv1.AdvanceReport_Return{Return: &apiv1.ReturnFunction{}}})
		},
		Declared: func(_ apiv1.CallKind, step string) bool { return slices.Contains(e.declared, step) },
		Dropped:  e.dropped, Trace: true,
		Strict: e.config.Strict, Rules: e.config.Rules, StrictStep: e.config.StrictStep, DependsOnRules: e.config.DependsOnRules,
		Changed: func(ref string) { e.changed = append(e.changed, ref) },
	}, calls, e.entries)
}

// run returns the reports of one run, separated by "|", or the fault.
func (e *execution) run() string {
	e.Run()
	if e.Fault() != "" {
		return "stall: " + e.Fault()
	}
	var reports []string
	for e.Pending() {
		a := e.Take(nil)
		var words []string
		for _, c := range a.Calls {
			r := &apiv1.RecordedCall{Id: uint32(len(e.calls) + 1), Ref: c.Ref, Kind: c.Kind, Name: c.Name, Digest: c.Digest, CompensatedBy: c.CompensatedBy, Request: c.Request}
			r.Branch, r.Strict, r.Key, e.sent[c.Ref], e.after[c.Ref] = c.Branch, c.Strict, c.Key, c, a.Known
			if isInstant(c.Kind) {
				r.Outcome, r.Output = apiv1.RecordedCall_COMPLETED, c.Input
			}
			e.calls, words = append(e.calls, r), append(words, strings.TrimSuffix(describeCall(c)+"?"+c.MayRepeat, "?"))
		}
		for _, note := range a.Notes {
			if isRelease(note) {
				words = append(words, "+"+note.Ref)
			}
		}
		for _, ref := range a.Drops {
			r := e.find(ref)
			r.Outcome, r.Entry, words = apiv1.RecordedCall_DROPPED, 0, append(words, "-"+ref)
		}
		if a.Then != nil {
			return strings.Join(append(reports, strings.Join(append(words, "return"), " ")), " | ")
		}
		reports = append(reports, strings.Join(words, " "))
	}
	return strings.Join(reports, " | ")
}

func (e *execution) find(ref string) *apiv1.RecordedCall {
	return e.calls[slices.IndexFunc(e.calls, func(c *apiv1.RecordedCall) bool { return c.Ref == ref })]
}

// record completes a call, whose output is its reference name, without notifying the machine.
func (e *execution) record(ref string) []*apiv1.RecordedCall {
	e.entries++
	r := e.find(ref)
	r.Outcome, r.Entry, r.Output = apiv1.RecordedCall_COMPLETED, e.entries, ref
	return []*apiv1.RecordedCall{r}
}

func (e *execution) complete(refs ...string) string {
	for _, ref := range refs {
		e.Update(e.record(ref))
	}
	return e.run()
}

func (e *execution) want(got, want string) {
	e.t.Helper()
	if got != want && !(strings.HasPrefix(want, "stall: ") && strings.HasPrefix(got, "stall: ") && strings.Contains(got, want[7:])) {
		e.t.Fatalf("got %q, want %q", got, want)
	}
}

func (e *execution) launch(name string, digest uint64, was ...string) *Future {
	if e.Enter() != nil {
		return nil
	}
	return e.Call(&apiv1.NewCall{Kind: apiv1.CallKind_CALL_KIND_STEP, Name: name, Digest: digest}, &Options{Was: was})
}

func (e *execution) step(name string, digest uint64, was ...string) string {
	f := e.launch(name, digest, was...)
	if f == nil {
		return "refused"
	}
	e.Wait(f)
	return f.Result().Output
}

func (e *execution) signal(name string) *Future {
	return e.Call(&apiv1.NewCall{Kind: apiv1.CallKind_CALL_KIND_SIGNAL, Name: name}, nil)
}

func (e *execution) spawn(f func()) *Future {
	return e.Spawn(func() (any, error) { f(); return nil, nil })
}

// sequence returns a body that calls steps such as "a" or "a:2", where 2 is the digest.
func (e *execution) sequence(steps string) func() {
	return func() {
		for word := range strings.FieldsSeq(steps) {
			name, digest, _ := strings.Cut(word+":0", ":")
			e.step(name, uint64(digest[0]))
		}
	}
}

func TestReferenceNamesAreUnique(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		body := func() {
			e.launch("a", 0)
			e.launch("a__2", 0)
			e.signal("a")
			e.step("a", 0)
			e.step("a", 0)
		}
		e.want(e.start(body), "a a__2__1 a__2 a__3")
		e.record("a__3")
		e.want(e.start(body), "a__4")
	})
}

func TestChangedCode(t *testing.T) {
	for _, c := range []struct{ name, code, declared, dropped, want string }{
		{"unchanged", "a:1 a:2 b c", "a b c", "", ""},
		{"reordered", "b a:2 a:1 c", "a b c", "", ""},
		{"removed", "a:1 c", "a c", "", ""},
		{"removed with a later new call", "a:1 a:2 b d", "a b c d", "", "d"},
		{"other arguments", "a:7 a:8 b c", "a b c", "", ""},
		{"added", "a:1 d a:2 b c", "a b c d", "", "d"},
		{"renamed", "a:1 a:2 d c", "a c d", "", "stall: new call d, but has not used the recorded call b"},
		{"renamed while open", "a:1 a:2 b d", "a b d", "", "stall: recorded call c"},
		{"replaced", "a:1 a:2 d c", "a c d", "b", "d"},
		{"inserted before the same name", "a:9 a:1 a:2 b c", "a b c", "", "stall: arguments of the recorded call a,"},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, e *execution) {
				e.start(e.sequence("a:1 a:2 b c"))
				e.complete("a")
				e.complete("a__2")
				e.want(e.complete("b"), "c")
				e.declared, e.dropped = strings.Fields(c.declared), strings.Fields(c.dropped)
				e.want(e.start(e.sequence(c.code)), c.want)
				if c.name == "other arguments" && !slices.Equal(e.changed, []string{"a"}) {
					t.Errorf("warnings: got %q, want one for a", e.changed)
				}
			})
		})
	}
}

func TestEarlierNameOfAStepMatches(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(e.sequence("old"))
		e.record("old")
		var got string
		e.want(e.start(func() { got = e.step("a", '0', "old"); e.step("a", '0', "old") }), "a")
		e.want(got, "old")
	})
}

func TestResultsAreDeliveredInJournalOrder(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		var order []string
		body := func(digests ...uint64) func() {
			return func() {
				order = nil
				for _, d := range digests {
					e.spawn(func() { result := e.step("a", d); order = append(order, fmt.Sprint(d, "=", result)) })
				}
				e.step("b", 0)
			}
		}
		e.want(e.start(body(1, 2, 3)), "b a a__2 a__3")
		third, first, second := e.record("a__3"), e.record("a"), e.record("a__2")
		e.Update(second)
		e.Update(first)
		if e.run(); len(order) > 0 || e.Known() != 0 {
			t.Fatalf("delivered %q across a gap", order)
		}
		e.Update(third)
		e.Update(first)
		e.run()
		e.want(strings.Join(order, " "), "3=a__3 1=a 2=a__2")
		e.want(e.start(body(2, 3, 1)), "")
		e.want(strings.Join(order, " "), "3=a__3 1=a 2=a__2")
	})
}

func TestCompleteNeedsTheOnlyOpenCall(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(func() { e.launch("a", 0); e.step("b", 0); e.step("c", 0) })
		if e.Complete("b", "{}") {
			t.Fatal("completed b while a is open")
		}
		e.complete("a")
		if !e.Complete("b", "{}") {
			t.Fatal("did not complete b")
		}
		e.Run()
		if a := e.Take(&apiv1.StepResult{}); a.Known != 1 || len(a.Calls) != 1 || e.Known() != 2 {
			t.Errorf("got %v with %d known, want known 1, call c and 2", a, e.Known())
		}
	})
}

func TestCanceledBranchRunsItsDeferredCalls(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		body := func() {
			loser := e.spawn(func() {
				e.Wait(e.spawn(func() {
					defer e.step("c", 0)
					e.step("b", 0)
					t.Error("the canceled branch continued")
				}))
			})
			e.step("a", 0)
			e.Cancel(loser)
			e.Wait(loser)
		}
		e.want(e.start(body), "a b")
		e.want(e.complete("a"), "c -b")
		e.want(e.start(body), "")
		e.want(e.complete("c"), "return")
	})
}

func TestUnreadSignalsReturnBeforeTheNextWait(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		body := func() {
			first, second := e.signal("s"), e.signal("s")
			e.step("a", 0)
			e.Cancel(first)
			e.Cancel(second)
			e.Wait(e.signal("s"))
			e.signal("t")
		}
		e.start(body)
		e.want(e.complete("s", "s__2", "a"), "-s__2 -s | s__3")
		e.want(e.start(body), "")
		e.want(e.complete("s__3"), "t -t return")
	})
}

func TestDroppedWaitIsMadeAgainButNoStep(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.want(e.start(func() { e.signal("s"); e.Cancel(e.launch("a", '0')) }), "s a -a -s return")
		body := func() { e.Wait(e.signal("s")); e.Wait(e.signal("s")) }
		e.want(e.start(body), "s__again")
		e.record("s__again")
		e.want(e.start(body), "s__2")
		e.want(e.start(e.sequence("a")), "stall: an earlier run dropped that call")
	})
}

func TestUnloadingSendsNothing(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		unwound := 0
		stubborn := func() {
			defer func() { unwound++; panic("during the unload") }()
			defer func() {
				for {
					_ = recover()
					e.step("b", 0)
				}
			}()
			e.step("a", 0)
		}
		e.want(e.start(func() { e.spawn(stubborn); stubborn() }), "a a__2")
		if e.Unload(); unwound != 2 || e.Pending() || e.Fault() != "" {
			t.Errorf("unwound %d branches, pending %t, fault %q; want 2 and nothing else", unwound, e.Pending(), e.Fault())
		}
	})
}

func TestBugsStall(t *testing.T) {
	for want, body := range map[string]func(e *execution){
		"panic: ouch":       func(e *execution) { defer e.step("a", 0); panic("ouch") },
		"during a panic":    func(e *execution) { defer func() { _ = recover(); e.step("a", 0) }(); panic("ouch") },
		"panic: in branch":  func(e *execution) { e.spawn(func() { panic("in branch") }); e.step("a", 0) },
		"runtime.Goexit":    func(*execution) { runtime.Goexit() },
		"deadlock":          func(e *execution) { var self *Future; self = e.spawn(func() { e.Wait(self) }); e.Wait(self) },
		"another goroutine": func(e *execution) { c := make(chan string); go func() { c <- e.step("a", 0) }(); <-c },
	} {
		t.Run(want, func(t *testing.T) {
			bubble(t, func(t *testing.T, e *execution) { e.want(e.start(func() { body(e) }), "stall: "+want) })
		})
	}
}

func TestCallsFromADeepStackAreAccepted(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		var descend func(depth int)
		descend = func(depth int) {
			if e.launch("a", 0); depth > 0 {
				descend(depth - 1)
			}
		}
		if got := e.start(func() { descend(100) }); !strings.HasSuffix(got, "a__101 return") {
			t.Errorf("got %q, want 101 calls", got)
		}
	})
}

func TestBlockedBranchStallsAndEndsLater(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		release, began := make(chan struct{}), time.Now()
		e.want(e.start(func() {
			e.spawn(func() {
				<-release
				e.step("b", 0)
				t.Error("the blocked branch made a call")
			})
			e.step("a", 0)
		}), "stall: blocked for 10s")
		if d := time.Since(began); d < BlockTime || d > BlockTime+time.Second {
			t.Errorf("stalled after %v, want %v", d, BlockTime)
		}
		e.Unload()
		close(release)
	})
}

func TestSettleLetsRunningStepsRegisterCompensations(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		registered := false
		e.want(e.start(func() {
			e.spawn(func() { e.step("b", 0); registered = true; e.step("c", 0) })
			e.spawn(func() { e.Wait(e.signal("s")) })
			failed := e.spawn(func() { e.step("a", 0); e.Exit(errors.New("failed")) })
			if e.Wait(failed); failed.Err == nil {
				t.Error("Exit lost its error")
			}
			e.Settle()
		}), "b s a")
		e.want(e.complete("a"), "-s")
		if e.want(e.complete("b"), "return"); !registered {
			t.Error("the branch did not get the result of b")
		}
	})
}

func TestReplayingAndPastEndAtTheLastRecord(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		var seen []string
		body := func() {
			seen = nil
			for _, name := range []string{"a", "b", "c"} {
				seen = append(seen, fmt.Sprint(e.Replaying(), e.Past()))
				e.step(name, 0)
			}
		}
		e.start(body)
		e.complete("a")
		e.record("b")
		e.start(body)
		e.want(strings.Join(seen, ","), "true true,true true,false false")
	})
}

func TestDiffersNamesTheCall(t *testing.T) {
	for code, want := range map[string]string{
		"a b":   "",
		"a c":   "the replay calls c, but the previous run called b",
		"a b:1": "the replay calls b with other arguments than the previous run",
		"a":     "the replay does not call b, which the previous run called",
	} {
		bubble(t, func(t *testing.T, e *execution) {
			e.start(e.sequence("a b"))
			e.complete("a")
			earlier := e.Machine
			e.start(e.sequence(code))
			e.want(e.Differs(earlier), want)
		})
	}
}

func TestReportsRespectTheLimits(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		large := strings.Repeat("x", MaxPayload/2+1)
		e.Machine = New(Config{Body: func() {
			for range maxCalls + 1 {
				e.launch("a", 0)
			}
			e.Call(&apiv1.NewCall{Kind: apiv1.CallKind_CALL_KIND_STEP, Name: "b", Input: large}, nil)
			e.End(&apiv1.AdvanceReport{Then: &apiv1.AdvanceReport_Return{Return: &apiv1.ReturnFunction{Output: large}}})
		}}, nil, 0)
		e.Run()
		var got []string
		for _, done := range []*apiv1.StepResult{nil, {Output: large}, nil, nil} {
			a := e.Take(done)
			got = append(got, fmt.Sprint(len(a.Calls), a.Then != nil))
		}
		e.want(strings.Join(got, ","), "256 false,1 false,1 false,0 true")
	})
}
