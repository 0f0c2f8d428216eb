package transport

import (
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

const registerCall = "POST " + apiv1connect.FunctionServiceRegisterProcedure

// functionWorker is a stream that holds the lease of one function.
type functionWorker struct {
	*desk
	task     *apiv1.LeasedTask
	calls    uint64
	journals []*apiv1.Journal
	dropped  bool
}

func leaseFunction(t *testing.T, c *clients, queue string) *functionWorker {
	t.Helper()
	d := openDesk(t, c, &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{queue}}, Credit: 1})
	d.receive(func() bool { return len(d.tasks) > 0 })
	return &functionWorker{desk: d, task: d.tasks[0]}
}

func (w *functionWorker) await(done func() bool) {
	w.t.Helper()
	for !done() {
		m, err := w.stream.Receive()
		if err != nil {
			w.t.Fatalf("receive: %v", err)
		}
		for _, r := range m.Results {
			w.result[r.Call] = r
		}
		w.journals, w.dropped = append(w.journals, m.Journals...), w.dropped || m.JournalsDropped
	}
}

func (w *functionWorker) report(r *apiv1.Report) *apiv1.ReportResult {
	w.t.Helper()
	w.calls++
	r.Call, r.TaskId, r.Lease = w.calls, w.task.TaskId, w.task.Lease
	w.send(&apiv1.WorkRequest{Reports: []*apiv1.Report{r}})
	w.await(func() bool { return w.result[r.Call] != nil })
	return w.result[r.Call]
}

func (w *functionWorker) call(kind apiv1.CallKind, name string) *apiv1.ReportResult {
	w.t.Helper()
	call := &apiv1.NewCall{Ref: fmt.Sprint(name, "__", w.calls), Kind: kind, Name: name, Local: kind == apiv1.CallKind_CALL_KIND_STEP}
	return w.report(&apiv1.Report{What: &apiv1.Report_Advance{Advance: &apiv1.AdvanceReport{Calls: []*apiv1.NewCall{call}}}})
}

func (w *functionWorker) read(from uint32) *apiv1.ReportResult {
	w.t.Helper()
	return w.report(&apiv1.Report{What: &apiv1.Report_Read{Read: &apiv1.ReadReport{From: from}}})
}

func TestWorkerStreamRunsAFunction(t *testing.T) {
	seed.SkipIfShort(t)
	s := serve(t)
	c := s.clients(s.h2)
	s.post(t, apiv1connect.FunctionServiceRegisterProcedure, `{"name":"f","version":1}`)
	id := s.start(t, c, "f")
	w := leaseFunction(t, c, "f.v1")
	if r := w.call(apiv1.CallKind_CALL_KIND_STEP, "charge").GetAdvance().GetCalls(); len(r) != 1 || r[0].Lease == 0 || r[0].IdempotencyKey == "" {
		t.Fatalf("got the receipts %v, want a local lease", r)
	}
	for range 4 {
		w.call(apiv1.CallKind_CALL_KIND_SIGNAL, "go")
	}
	large := `{"x":"` + strings.Repeat("x", 700<<10) + `"}`
	for _, payload := range []string{`{"n":1}`, large, large} {
		if _, err := c.executions.Signal(t.Context(), &apiv1.SignalExecutionRequest{ExecutionId: id, Ref: "go", Output: payload}); err != nil {
			t.Fatal(err)
		}
	}
	w.await(func() bool { return len(w.journals) > 0 && w.journals[len(w.journals)-1].Entries == 3 })
	if first := w.journals[0]; first.TaskId != w.task.TaskId || len(first.Calls) != 1 || first.Calls[0].Output != `{"n":1}` {
		t.Errorf("got the push %v, want only the small result", first)
	}
	first := w.read(0).GetJournal()
	if second := w.read(first.GetNext()).GetJournal(); len(first.GetCalls()) != 3 || len(second.GetCalls()) != 2 || second.Next != 0 || second.Calls[0].Output != large {
		t.Errorf("got pages of %d and %d calls, want 3 and 2", len(first.GetCalls()), len(second.GetCalls()))
	}

	w.dropped = false
	exec, _ := fsm.ParseExecID(id)
	s.lap(&fsm.Command{Body: &fsm.Signal{Exec: exec, Ref: "go"}})
	w.await(func() bool { return w.dropped })
	if got := w.read(first.Next).GetJournal().GetEntries(); got != 4 {
		t.Errorf("got %d entries after a missed push, want 4", got)
	}
	if _, err := c.executions.Terminate(t.Context(), &apiv1.TerminateExecutionRequest{ExecutionId: id}); err != nil {
		t.Fatal(err)
	}
	w.await(func() bool { return w.read(0).GetError().GetCode() == string(fsm.StaleLease) })
}

func TestWorkerTokenServesOnlyItsFunctions(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("orders", access.RoleWorker, "orders*", "greet*")
	s.expect(t, token, registerCall, `{"name":"orders","version":1}`, 200)
	s.expect(t, token, registerCall, `{"name":"payroll","version":1}`, 403, "payroll.v1")
	s.expect(t, token, registerCall, `{"name":"greet","version":9}`, 400, "JSON workflow")
	s.expect(t, token, "POST "+apiv1connect.DefinitionServiceApplyProcedure, `{"source":"{}"}`, 403, "definition.write")
	s.commit(&fsm.StartExecution{Name: "orders"})
	w := leaseFunction(t, s.as(token), "orders.v1")
	for _, c := range []struct {
		kind       apiv1.CallKind
		name, want string
	}{
		{apiv1.CallKind_CALL_KIND_STEP, "orders_tax", ""},
		{apiv1.CallKind_CALL_KIND_SIGNAL, "anything", ""},
		{apiv1.CallKind_CALL_KIND_CHILD, "orders_child", ""},
		{apiv1.CallKind_CALL_KIND_STEP, "refund", "permission_denied"},
		{apiv1.CallKind_CALL_KIND_TASK, "refund", "permission_denied"},
		{apiv1.CallKind_CALL_KIND_TASK, "HTTP", "permission_denied"},
		{apiv1.CallKind_CALL_KIND_CHILD, "hold", "permission_denied"},
		{apiv1.CallKind_CALL_KIND_START, "hold", "permission_denied"},
	} {
		if got := w.call(c.kind, c.name).GetError(); got.GetCode() != c.want || c.want != "" && !strings.Contains(got.Message, "execution.start") {
			t.Errorf("%v %s: got %v, want the code %q", c.kind, c.name, got, c.want)
		}
	}

	other := s.as(s.account("other", access.RoleWorker, "sms"))
	foreign := &functionWorker{task: w.task, desk: openDesk(t, other, &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{"sms"}}})}
	if got := foreign.read(0); got.Error == nil || got.Journal != nil {
		t.Errorf("another worker has read the calls: %v", got)
	}
	if got := foreign.call(apiv1.CallKind_CALL_KIND_SLEEP, "sleep").GetError().GetCode(); got != "permission_denied" {
		t.Errorf("another worker's advance: got %q, want permission_denied", got)
	}
}

func TestJobNeedsOnlyThePermissionToStartItsStep(t *testing.T) {
	s := serveEnforced(t)
	c := s.as(s.account("shop", access.RoleStarter, "mail"))
	if _, err := c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Name: "mail", Job: true}); err != nil {
		t.Fatal(err)
	}
	wantCode(t, errorOf(c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Name: "refund", Job: true})), connect.CodePermissionDenied, "refund")
	wantCode(t, errorOf(c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Job: true})), connect.CodeInvalidArgument, "name")
	if q, _ := s.latest().Queue("mail"); q.Ready != 1 {
		t.Errorf("got %d ready tasks, want 1", q.Ready)
	}
}

func TestCommandsOfFunctionsAreNotProposedBeforeTheUpgrade(t *testing.T) {
	seed.SkipIfShort(t)
	m := newMachine()
	m.state = fsm.Blank(0)
	s := serveMachine(t, m)
	c := s.clients(s.h2)
	s.apply(t, c)
	id := s.start(t, c, "hold")
	v, _ := m.Linearizable(t.Context())
	_, _, registered := s.post(t, apiv1connect.FunctionServiceRegisterProcedure, `{"name":"f","version":1}`)
	_, cancelErr := c.executions.Cancel(t.Context(), &apiv1.CancelExecutionRequest{ExecutionId: id})
	_, bulkErr := c.executions.Bulk(t.Context(), &apiv1.BulkExecutionsRequest{Verb: apiv1.BulkExecutionsRequest_CANCEL, ExecutionIds: []string{id}})
	w := &functionWorker{task: &apiv1.LeasedTask{TaskId: id[:35] + "1", Lease: 1}, desk: openDesk(t, c, &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{"q"}}})}
	for _, got := range []any{registered, cancelErr, bulkErr, w.call(apiv1.CallKind_CALL_KIND_SLEEP, "sleep")} {
		if !strings.Contains(fmt.Sprint(got), "until all nodes are upgraded") {
			t.Errorf("got %v, want a refusal", got)
		}
	}
	if after, _ := m.Linearizable(t.Context()); after.Index() != v.Index() {
		t.Errorf("the log has grown from %d to %d entries", v.Index(), after.Index())
	}
}
