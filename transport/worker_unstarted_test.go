package transport

import (
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// lostReceipt is a function whose worker has reconnected without the receipt of a local step.
type lostReceipt struct {
	*sessionRig
	function, step *apiv1.LeasedTask
}

func loseReceipt(r *sessionRig) *lostReceipt {
	l := &lostReceipt{sessionRig: r}
	l.commit(&fsm.RegisterFunction{Name: "order", Version: 1, Protocol: fsm.FunctionProtocol})
	l.open()
	r.start(r.t, r.c, "order")
	l.function = r.receive().Tasks[0]
	receipt := l.advance(true).GetAdvance().GetCalls()[0]
	l.step = &apiv1.LeasedTask{TaskId: receipt.TaskId, Lease: receipt.Lease}
	r.pass(8 * time.Second)
	l.open(&apiv1.HeldLease{Call: 9, TaskId: l.function.TaskId, Lease: l.function.Lease, ResponseMillis: l.function.ResponseMillis})
	r.receive()
	return l
}

func (l *lostReceipt) commit(body fsm.Body) {
	l.t.Helper()
	if _, err := wire.RejectionAsError(l.Propose(l.t.Context(), &fsm.Command{Body: body})); err != nil {
		l.t.Fatal(err)
	}
}

// open replaces the stream with one that serves the function, and has credit only if it holds nothing.
func (l *lostReceipt) open(held ...*apiv1.HeldLease) {
	l.disconnect()
	body, up := io.Pipe()
	l.up, l.received = up, 0
	go l.send(&apiv1.WorkRequest{Credit: int32(1 - len(held)), Hello: &apiv1.Hello{Worker: "w", Queues: []string{"order.v1", "mail"},
		ReturnOthers: true, HeartbeatMillis: testHeartbeat.Milliseconds(), FunctionProtocol: fsm.FunctionProtocol, Held: held}})
	resp, err := l.h2.Post(l.url+apiv1connect.WorkerServiceWorkProcedure, "application/connect+proto", body)
	if err != nil {
		l.t.Fatal(err)
	}
	l.down = resp.Body
	synctest.Wait()
}

// advance sends an advance, with or without the call of the local step.
func (l *lostReceipt) advance(calls bool) *apiv1.ReportResult {
	a := &apiv1.AdvanceReport{Protocol: fsm.FunctionProtocol}
	if calls {
		a.Calls = []*apiv1.NewCall{{Ref: "mail", Kind: apiv1.CallKind_CALL_KIND_STEP, Name: "mail", Input: `{}`, Local: true}}
	}
	l.send(&apiv1.WorkRequest{Reports: []*apiv1.Report{{Call: 1, TaskId: l.function.TaskId, Lease: l.function.Lease, What: &apiv1.Report_Advance{Advance: a}}}})
	for {
		if results := l.receive().Results; len(results) > 0 {
			return results[0]
		}
	}
}

func (l *lostReceipt) pause() {
	l.t.Helper()
	if _, err := l.c.executions.Pause(l.t.Context(), &apiv1.PauseExecutionRequest{ExecutionId: l.function.ExecutionId}); err != nil {
		l.t.Fatal(err)
	}
}

func TestLocalStepKeepsItsLeaseUntilItsReceiptIsRepeated(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		l := loseReceipt(r)
		r.beat(30*time.Second, true, l.function.Lease)
		r.wantStatus(l.step, apiv1.Task_IN_PROGRESS)
		if got := l.advance(true).GetAdvance().GetCalls()[0].Lease; got != l.step.Lease {
			r.t.Errorf("got the lease %d, want %d", got, l.step.Lease)
		}
		r.beat(30*time.Second, true, l.function.Lease, l.step.Lease)
		r.wantStatus(l.step, apiv1.Task_IN_PROGRESS)
		r.beat(11*time.Second, true, l.function.Lease) // The worker may have begun the step that it now drops.
		r.wantStatus(l.step, apiv1.Task_TIMED_OUT)
	})
}

func TestLocalStepReturnsIfItsReceiptCannotBeRepeated(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		l := loseReceipt(r)
		l.pause()
		if got := l.advance(true).GetAdvance(); !got.GetReleased() || len(got.Calls) > 0 {
			r.t.Fatalf("got %v, want a release without receipts", got)
		}
		r.wantStatus(l.step, apiv1.Task_IN_PROGRESS)
		r.beat(time.Second, true)
		r.wantStatus(l.step, apiv1.Task_SCHEDULED)
	})
}

func TestUnlistedLocalStepThatMayHaveBegunIsNotReturned(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		l := loseReceipt(r)
		l.advance(false) // A worker that moves on has seen the receipt.
		r.beat(11*time.Second, true, l.function.Lease)
		r.wantStatus(l.step, apiv1.Task_TIMED_OUT)
	})
}

func (r *sessionRig) wantCondition(blocked []fsm.Queue, overdue int) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.blocked, blocked) || r.overdue != overdue {
		r.t.Errorf("got the blocked queues %v and %d overdue tasks, want %v and %d", r.blocked, r.overdue, blocked, overdue)
	}
}

func TestHeartbeatBlocksTheQueuesOfItsStream(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		r.connect(testHeartbeat)
		for _, c := range []struct {
			millis int64
			queues []string
			want   []fsm.Queue
		}{{3000, nil, []fsm.Queue{"mail"}}, {3000, []string{"other"}, nil}, {3000, []string{"mail"}, []fsm.Queue{"mail"}}, {0, nil, nil}} {
			r.send(&apiv1.WorkRequest{Heartbeat: &apiv1.Heartbeat{Received: r.received, BlockedMillis: c.millis, BlockedQueues: c.queues}})
			r.receive()
			r.pass(testHeartbeat)
			r.wantCondition(c.want, 0)
		}
	})
}

func TestTaskThatOutlivesItsLeaseIsOverdue(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		r.connect(testHeartbeat)
		task := r.task()
		if _, err := r.c.executions.Terminate(r.t.Context(), &apiv1.TerminateExecutionRequest{ExecutionId: task.ExecutionId}); err != nil {
			r.t.Fatal(err)
		}
		r.beat(4*time.Second, true, task.Lease)
		r.wantCondition(nil, 0)
		r.beat(3*time.Second, true, task.Lease)
		r.wantCondition(nil, 1)
		r.beat(time.Second, true)
		r.wantCondition(nil, 0)
	})
}
