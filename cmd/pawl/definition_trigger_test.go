package main

import (
	"strconv"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func (d *desk) registerReport(t *testing.T, triggers ...*apiv1.Trigger) {
	t.Helper()
	req := &apiv1.RegisterFunctionRequest{Name: "report", Version: 1, Triggers: &apiv1.TriggerList{Triggers: triggers}}
	if _, err := d.cluster.Client.Functions().Register(t.Context(), req); err != nil {
		t.Fatal(err)
	}
}

// leaseReport leases the function over a worker stream, because functions cannot be polled.
func (d *desk) leaseReport(t *testing.T) *apiv1.LeasedTask {
	t.Helper()
	stream, err := d.cluster.Client.Workers().Work(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = stream.CloseRequest(), stream.CloseResponse() })
	err = stream.Send(&apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{"report.v1"}, FunctionProtocol: 2}, Credit: 1})
	var res *apiv1.WorkResponse
	for err == nil && len(res.GetTasks()) == 0 {
		res, err = stream.Receive()
	}
	if err != nil {
		t.Fatal(err)
	}
	return res.Tasks[0]
}

func TestTriggersCanBeListedAndReset(t *testing.T) {
	d := newDesk(t)
	d.registerReport(t,
		&apiv1.Trigger{Name: "yearly", Kind: &apiv1.Trigger_Cron{Cron: &apiv1.CronTrigger{Expression: "0 2 1 1 *"}}},
		&apiv1.Trigger{Name: "orders", Kind: &apiv1.Trigger_Event{Event: &apiv1.EventTrigger{Event: "webhook:shop"}}})
	for noun, name := range map[string]string{"schedule": "yearly", "handler": "orders"} {
		d.want(0, noun+" delete report."+name)
		d.dryRun("definition triggers report --reset " + name)
		d.want(0, "definition triggers report", "DELETED", "ACTIVE")
		d.document("definition triggers report --reset " + name)
		d.want(0, noun+" get report."+name, "function:report")
	}
	d.document("definition triggers report")
	d.want(cli.ExitNotFound, "definition triggers report --reset other", "does not declare")
}

func TestRequestContextCheckpointAndStackAreShown(t *testing.T) {
	d := newDesk(t)
	tasks := d.cluster.Client.Tasks()
	d.want(cli.ExitUsage, "execution start order --request-context tenant", "KEY=VALUE")
	d.document("execution start order --request-context user=a=b --request-context tenant=acme")
	d.want(0, "execution get $executionId", "tenant=acme, user=a=b")
	d.document("task poll --type charge")
	lease, _ := strconv.ParseUint(d.vars["lease"], 10, 64)
	if _, err := tasks.Checkpoint(t.Context(), &apiv1.CheckpointTaskRequest{TaskId: d.vars["taskId"], Lease: lease, Number: 1, Value: `{"page":3}`}); err != nil {
		t.Fatal(err)
	}
	d.want(0, "task get $taskId", `{"page":3}`, "progressed")

	d.registerReport(t)
	d.document("execution start report")
	l := d.leaseReport(t)
	const failure = `{"error":{"stack":"app.py:7\napp.py:9","cause":{"type":"KeyError","message":"zip","stack":"db.py:3"}}}`
	if _, err := tasks.Fail(t.Context(), &apiv1.FailTaskRequest{TaskId: l.TaskId, Lease: l.Lease, Reason: "ValueError: bad", Output: failure}); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"execution why $executionId", "task get " + l.TaskId} {
		d.want(0, line, "ValueError: bad", "    app.py:7\n    app.py:9\n  caused by KeyError: zip\n    db.py:3\n")
	}
}
