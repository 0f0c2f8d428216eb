package service

import (
	"cmp"
	"context"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// humans serves HumanService.
type humans struct{ node *node.Node }

// List returns a page of the waiting HUMAN tasks.
func (x *humans) List(ctx context.Context, req *apiv1.ListHumanTasksRequest) (*apiv1.ListHumanTasksResponse, error) {
	q := fsm.HumanQuery{Assignee: req.Assignee, Limit: cmp.Or(int(req.Limit), fsm.DefaultPage)}
	if q.Limit < 0 || q.Limit > fsm.MaxPage {
		return nil, wire.ReadError(wire.BadField("limit", "must be 0 to "+strconv.Itoa(fsm.MaxPage)))
	}
	if req.Cursor != "" {
		var err error
		if q.From, err = fsm.ParseID(req.Cursor); err != nil {
			return nil, wire.ReadError(wire.BadField("cursor", "must be the value of next from the previous page"))
		}
	}
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	q.Now = v.Time()
	page, next := v.HumanTasks(q)
	size := 0
	for i := range page {
		size += len(page[i].Task.Input) + len(page[i].Task.Output) + len(page[i].Schema)
	}
	if err := wire.Reserve(ctx, size); err != nil {
		return nil, wire.ReadError(err)
	}
	resp := &apiv1.ListHumanTasksResponse{Next: wire.TaskIDText(next), Position: wire.Position(v).String()}
	for i := range page {
		resp.Tasks = append(resp.Tasks, humanTask(&page[i]))
	}
	return resp, nil
}

// Assign reassigns a task.
func (x *humans) Assign(ctx context.Context, req *apiv1.AssignHumanTaskRequest) (*apiv1.AssignHumanTaskResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Intervene(ctx, req, &fsm.AssignTask{Task: id, Assignee: req.Assignee})
	if err != nil {
		return nil, err
	}
	return &apiv1.AssignHumanTaskResponse{Position: out.Position.String()}, nil
}

// Escalate passes a task on to its next assignment.
func (x *humans) Escalate(ctx context.Context, req *apiv1.EscalateHumanTaskRequest) (*apiv1.EscalateHumanTaskResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Intervene(ctx, req, &fsm.EscalateTask{Task: id})
	if err != nil {
		return nil, err
	}
	resp := &apiv1.EscalateHumanTaskResponse{Position: out.Position.String()}
	// The change is applied, so errors are ignored.
	if v, err := x.node.Gate.AtLeast(ctx, out.Position); err == nil {
		h, _ := v.HumanTask(id, x.node.Present(v).Time())
		resp.Assignee = wire.ValidText(h.Assignee)
	}
	return resp, nil
}

func humanTask(h *fsm.HumanTask) *apiv1.HumanTask {
	m := &apiv1.HumanTask{
		Task: wire.Task(&h.Task), Definition: h.Definition, Title: wire.ValidText(h.Title), Assignee: wire.ValidText(h.Assignee),
		Escalates: wire.Timestamp(h.Escalates), NextAssignee: wire.ValidText(h.Next), Overdue: h.Overdue, Schema: wire.Text(h.Schema), Due: wire.Timestamp(h.Due),
	}
	for _, p := range h.Problems {
		m.Problems = append(m.Problems, &apiv1.Problem{Path: p.Path, Message: p.Message})
	}
	return m
}
