package service

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/trial"
)

// MaxMockDepth bounds the mocks within each other: no execution is deeper.
const MaxMockDepth = fsm.MaxDepth

// Test runs a definition with mocked results, as far as they go.
func (d *definitions) Test(ctx context.Context, req *apiv1.TestDefinitionRequest) (*apiv1.TestDefinitionResponse, error) {
	t, err := d.trial(req)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	if t.Known, err = d.node.View(ctx, req.Read); err != nil {
		return nil, err
	}
	out, err := d.node.RunTrial(ctx, t)
	if err != nil {
		return nil, wire.ReadError(d.node.LogInternal(wire.ClientFields(err)))
	}
	info, _ := out.View.Execution(out.Exec)
	resp := &apiv1.TestDefinitionResponse{Execution: wire.Execution(&info), Cut: out.Cut}
	for k := range out.View.Tasks(out.Exec, 1) {
		if len(resp.Tasks) == MaxTasks {
			break
		}
		resp.Tasks = append(resp.Tasks, wire.Task(&k))
	}
	for i := range out.Waiting[:min(len(out.Waiting), MaxTasks)] {
		resp.Waiting = append(resp.Waiting, wire.Task(&out.Waiting[i]))
	}
	return resp, nil
}

// trial reads what is to be run.
func (d *definitions) trial(req *apiv1.TestDefinitionRequest) (*trial.Trial, error) {
	t := &trial.Trial{}
	start := req.Start
	if start == nil {
		start = &apiv1.StartExecutionRequest{}
	}
	body, err := wire.StartBody(start)
	if err != nil {
		return nil, err
	}
	t.Start = *body
	for _, source := range req.Sources {
		raw, kind, o, err := read(source)
		if err != nil {
			return nil, wire.BadField("sources", err.Error())
		}
		t.Documents = append(t.Documents, raw)
		if kind == apiv1.DefinitionKind_WORKFLOW && t.Start.Name == "" && len(t.Start.Definition) == 0 {
			t.Start.Name, t.Start.Version = o.Name, o.version()
		}
	}
	if t.Start.Name == "" && len(t.Start.Definition) == 0 {
		return nil, wire.BadField("sources", "give a workflow definition, or the name of a registered one in start")
	}
	t.Mocks, err = mocks(req.Mocks, 0)
	return t, err
}

// mocks converts mocks and those of the children below.
func mocks(m *apiv1.TestMocks, depth int) (*trial.Mocks, error) {
	if m == nil {
		return nil, nil
	}
	if depth == MaxMockDepth {
		return nil, wire.BadField("mocks", "children are nested too deeply")
	}
	out := &trial.Mocks{Tasks: map[string][]trial.Mock{}, Children: map[string]*trial.Mocks{}}
	for ref, list := range m.Tasks {
		for _, a := range list.Attempts {
			status, err := reported(a.Status)
			if err != nil {
				return nil, wire.BadField("mocks", ref+": COMPLETED, FAILED, FAILED_WITH_TERMINAL_ERROR and IN_PROGRESS can be mocked")
			}
			mock := trial.Mock{Status: status, Output: wire.Payload(a.Output), Reason: a.Reason, Wait: fsm.Millis(a.QueueMillis), Work: fsm.Millis(a.WorkMillis)}
			if mock.Wait < 0 || mock.Work < 0 {
				return nil, wire.BadField("mocks", ref+": durations must not be negative")
			}
			check := &fsm.UpdateTask{Task: fsm.TaskID{Exec: fsm.ExecID{Hi: 1 << 16, Lo: 1 << 63}, Serial: 1},
				Status: fsm.TaskStatusCompleted, Output: mock.Output, Reason: mock.Reason}
			if err := gate.ValidateBody(check); err != nil {
				return nil, wire.BadField("mocks", ref+": "+err.Error())
			}
			out.Tasks[ref] = append(out.Tasks[ref], mock)
		}
	}
	for ref, below := range m.Children {
		child, err := mocks(below, depth+1)
		if err != nil {
			return nil, err
		}
		out.Children[ref] = child
	}
	return out, nil
}
