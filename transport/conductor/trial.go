package conductor

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/trial"
)

// WorkflowTestRequest asks for a run with mocked results of its tasks.
type WorkflowTestRequest struct {
	StartWorkflowRequest

	TaskRefToMockOutput    map[string][]TaskMock          `json:"taskRefToMockOutput,omitempty"`
	SubWorkflowTestRequest map[string]WorkflowTestRequest `json:"subWorkflowTestRequest,omitempty"`
}

// TaskMock is what one attempt of a task comes to.
type TaskMock struct {
	Status        string  `json:"status,omitempty"`
	Output        Payload `json:"output,omitempty"`
	ExecutionTime Whole   `json:"executionTime,omitempty"` // in milliseconds
	QueueWaitTime Whole   `json:"queueWaitTime,omitempty"`
}

func trialRoutes() []route {
	return []route{
		{method: "POST", path: "/workflow/test", about: "Test a workflow with mocked tasks; nothing is stored",
			does: reads((*API).test), tells: Workflow{}},
	}
}

func (a *API) test(c *call, r WorkflowTestRequest) (any, error) {
	start, err := r.command()
	if err != nil {
		return nil, err
	}
	mocks, err := r.mocks(0)
	if err != nil {
		return nil, err
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	out, err := a.deps.Trials.Try(c.ctx, &trial.Trial{Known: v, Start: *start, Mocks: mocks})
	if err != nil {
		return nil, err
	}
	e, _ := out.View.Execution(out.Exec)
	return showWorkflow(out.View, &e, true), nil
}

// mocks gives the mocks of a request and of the children below it.
func (r *WorkflowTestRequest) mocks(depth int) (*trial.Mocks, error) {
	if depth == fsm.MaxDepth {
		return nil, badRequest("subWorkflowTestRequest: nested too deeply")
	}
	m := &trial.Mocks{Tasks: map[string][]trial.Mock{}, Children: map[string]*trial.Mocks{}}
	for ref, attempts := range r.TaskRefToMockOutput {
		for i, given := range attempts {
			mock := trial.Mock{Output: objectOrNone(given.Output), Wait: fsm.Millis(given.QueueWaitTime), Work: fsm.Millis(given.ExecutionTime)}
			if given.Status != "" {
				status, err := reported(given.Status)
				if err != nil {
					return nil, badRequest("taskRefToMockOutput." + ref + "[" + strconv.Itoa(i) + "]." + err.Error())
				}
				mock.Status = status
			}
			m.Tasks[ref] = append(m.Tasks[ref], mock)
		}
	}
	for ref, below := range r.SubWorkflowTestRequest {
		child, err := below.mocks(depth + 1)
		if err != nil {
			return nil, err
		}
		m.Children[ref] = child
	}
	return m, nil
}
