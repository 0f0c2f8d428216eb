package pawl

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// wantHeld checks the next heartbeat.
func (b *bench) wantHeld(t *testing.T, want ...uint64) {
	t.Helper()
	pass(heartbeatInterval)
	synctest.Wait()
	b.desk.mu.Lock()
	defer b.desk.mu.Unlock()
	if got := b.heartbeat; got.GetReceived() == 0 || !slices.Equal(got.Leases, want) {
		t.Errorf("got the heartbeat %v, want the leases %v", got, want)
	}
}

// respond answers the newest report of a task.
func (b *bench) respond(task string, res *apiv1.ReportResult) {
	synctest.Wait()
	for _, r := range b.heard() {
		if r.TaskId == task {
			res.Call = r.Call
		}
	}
	b.push <- &apiv1.WorkResponse{Results: []*apiv1.ReportResult{res}}
	synctest.Wait()
}

func TestResultKeepsItsSlotAndItsLeaseUntilItIsAcknowledged(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := newBench(t, WithConcurrency(1))
		Handle(b.w, "double", double)
		Handle(b.w, "abandon", func(context.Context, *Task[stock]) (stock, error) { return stock{}, ErrAbandon })
		b.answer = func(*apiv1.Report) *apiv1.ErrorDetail { return silent }
		b.run(t)
		b.hand(leasedTask("first", "double", `{}`))
		b.wantHeld(t, 7)
		b.hand(&apiv1.LeasedTask{TaskId: "second", Type: "abandon", Input: `{}`, Lease: 8})
		b.wantHeld(t, 7, 8) // The second task would have been dropped if it had started.
		b.respond("first", &apiv1.ReportResult{})
		b.wantHeld(t)
		if err := b.end(); err != nil {
			t.Error(err)
		}
	})
}

func TestLocalStepWithALateReceiptStartsAfterARenewal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := newBench(t)
		b.answer = func(*apiv1.Report) *apiv1.ErrorDetail { return silent }
		var runs atomic.Int32
		pay := NewStep("pay", func(context.Context, stock) (stock, error) { runs.Add(1); return stock{}, nil })
		b.w.Add(pay, NewFunction("order", func(c *Context, in stock) (stock, error) { return pay.Go(c, in).Get() }))
		l := newLane(b.w, 1)
		l.add(b.w.handlers["pay"], "")
		l.add(b.w.handlers["order.v1"], "")
		go func() { b.done <- l.run(t.Context()) }()
		t.Cleanup(func() { <-b.done })
		b.hand(&apiv1.LeasedTask{TaskId: "function", Type: "order.v1", Ref: functionRef, Input: `{}`, Lease: 7})
		pass(20 * time.Second)
		b.respond("function", &apiv1.ReportResult{Advance: &apiv1.AdvanceResult{
			Calls: []*apiv1.CallReceipt{{Id: 2, TaskId: "step", Lease: 8, ResponseMillis: 10_000}}}})
		if b.wantHeld(t, 7, 8); runs.Load() != 0 {
			t.Error("the step started before its lease was confirmed")
		}
		b.respond("step", &apiv1.ReportResult{})
		if b.wantHeld(t, 7, 8); runs.Load() != 1 { // The result is part of an unanswered advance.
			t.Errorf("the step ran %d times, want once", runs.Load())
		}
		b.respond("function", &apiv1.ReportResult{Advance: &apiv1.AdvanceResult{Entries: 1, Released: true}})
		b.wantHeld(t)
	})
}
