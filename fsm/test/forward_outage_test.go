package fsm_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// serveQueue leases all tasks that a queue has at the current time, and sends a report for each. It returns their number.
func (b *stepBench) serveQueue(q command.Queue, report func(command.Leased) command.Body) (served int) {
	for e := (&command.Entry{}); ; {
		for e.Time = b.s.Now; len(e.Offers) < benchWidth; {
			e.Offers = append(e.Offers, b.offer(q))
		}
		grants, reported := b.apply(e).Grants, len(e.Commands) > 0
		if len(grants) == 0 && !reported {
			return served
		}
		e, served = &command.Entry{}, served+len(grants)
		for _, l := range grants {
			e.Commands = append(e.Commands, &command.Command{Body: report(l)})
		}
	}
}

func TestDeploymentRepairsOrdersThatWaitAtABrokenStep(t *testing.T) {
	const minute, hour = 60_000, 3_600_000
	orders, b := 100*int(seed.Runs(t, 100)), newFunctionBench(t)
	send := func(c command.Body) { b.apply(&command.Entry{Time: b.s.Now, Commands: []*command.Command{{Body: c}}}) }
	send(registerDurable("w"))
	for range orders {
		send(&command.StartExecution{Name: "w"})
	}
	b.serveQueue("w.v1", func(l command.Leased) command.Body {
		ship := localStep("ship")
		ship.Local = false
		return &command.AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Rules: command.Rules06, Strict: true, Calls: []command.Call{undoOf("x"), ship}, Then: command.ThenSuspend}
	})
	serveFor := func(d types.Millis, report func(command.Leased) command.Body) (served int) {
		for end := b.s.Now + d; b.s.Now < end; served += b.serveQueue("ship", report) {
			b.apply(&command.Entry{Time: b.s.Now + minute})
		}
		return served
	}
	typo := func(l command.Leased) command.Body {
		return &command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "NameError", Output: []byte(outageOutput)}
	}
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	serveFor(hour, typo)
	tasks, before := b.s.Tasks.Len(), heap()
	attempts := serveFor(11*hour, typo)
	wantCost(t, "heap bytes per later attempt", (heap()-before)/float64(attempts), 16)
	if b.s.Tasks.Len() != tasks || b.s.Stalled.Len() != orders || b.s.Compensations.Len() != orders || attempts < 80*orders {
		t.Fatalf("got %d new tasks, %d stalls and %d unused compensations after %d attempts", b.s.Tasks.Len()-tasks, b.s.Stalled.Len(), b.s.Compensations.Len(), attempts)
	}
	shipped := serveFor(8*minute, func(l command.Leased) command.Body { return &command.CompleteTask{Task: l.Task, Lease: l.Lease} })
	if shipped != orders || b.s.Stalled.Len() != 0 {
		t.Fatalf("got %d shipments and %d stalls after the fix, want %d and 0", shipped, b.s.Stalled.Len(), orders)
	}
}

func TestForwardRetriesPassTheirPolicy(t *testing.T) {
	f := newDurableRun(t)
	policyRig{f.twin}.policy(`"taskTypes":["ship"],"concurrency":1`)
	f.makes(localStep("ship"), localStep("ship__2"))
	f.keepsFailing("ship", 16)
	f.retries()
	l := f.mustPoll("ship")
	f.wantEmptyQueue("ship")
	f.complete(l, `{}`)
	f.mustPoll("ship")
}

func TestForwardStallOfAPinnedExecutionNamesTheMove(t *testing.T) {
	f := newDurableRun(t)
	deploy := func(name string) {
		c := buildWith(name, "pinned.v1", "ship")
		c.Functions[0].RegisterFunction = *registerDurable("pinned")
		f.must(c)
		f.must(&command.PromoteBuild{Build: name, Percent: 100})
	}
	deploy("shop/1")
	f.start("pinned", `{}`)
	if f = f.next("shop/1:pinned"); f.lease.Rules != command.Rules06 {
		t.Fatalf("got the rules %d from the build", f.lease.Rules)
	}
	f.reports(command.AdvanceFunction{Calls: []command.Call{localStep("ship")}, Then: command.ThenSuspend})
	failed := f.keepsFailing("shop/1:ship", 8)
	deploy("shop/2")
	if got, want := f.wantStalledStep(true).Text, "`pawl execution upgrade "+f.id.String()+" --build shop/2`"; !strings.Contains(got, want) {
		t.Fatalf("got %q, want %s", got, want)
	}
	f.operates(&command.UpgradeExecution{Exec: f.id, Build: "shop/2", Confirmation: askFirst})
	f.tick(480_000)
	failed.Queue = "shop/2:ship"
	l := f.wantSameKey(failed)

	f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, CodeMismatch: true, UnusableResult: true}) // A retry skips this call.
	deploy("shop/3")
	if got := f.wantStalledStep(false).Advice[0].Line(); got != "pawl execution upgrade "+f.id.String()+" --build shop/3" {
		t.Fatalf("got %q, want the move to shop/3 first", got)
	}
}

func TestCostOfAForwardOnlyStep(t *testing.T) {
	strict, forward := newFunctionBench(t), newFunctionBench(t)
	strict.strict, forward.strict, forward.rules = true, true, command.Rules06
	for _, b := range []*stepBench{strict, forward} {
		b.runFunctions(benchRefs(), handedPayload(256))
		b.archive()
	}
	wantCost(t, "additional commits", float64(forward.entries-strict.entries), 0)
	wantCost(t, "additional row changes", float64(forward.s.Log.Changes())-float64(strict.s.Log.Changes()), 0)
	wantCost(t, "additional log bytes", float64(forward.logBytes-strict.logBytes), 0)
}
