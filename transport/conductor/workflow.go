package conductor

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// Workflow is an execution, as Conductor shows it.
type Workflow struct {
	WorkflowID               string            `json:"workflowId"`
	WorkflowName             string            `json:"workflowName"`
	WorkflowVersion          int32             `json:"workflowVersion"`
	Status                   string            `json:"status"`
	CorrelationID            string            `json:"correlationId,omitempty"`
	CreateTime               int64             `json:"createTime"`
	StartTime                int64             `json:"startTime"`
	UpdateTime               int64             `json:"updateTime"`
	EndTime                  int64             `json:"endTime"`
	LastRetriedTime          int64             `json:"lastRetriedTime"`
	OwnerApp                 string            `json:"ownerApp"`
	CreatedBy                string            `json:"createdBy,omitempty"`
	Priority                 int32             `json:"priority"`
	Input                    Payload           `json:"input"`
	Output                   Payload           `json:"output"`
	Variables                Payload           `json:"variables"`
	ReasonForIncompletion    string            `json:"reasonForIncompletion,omitempty"`
	FailedReferenceTaskNames []string          `json:"failedReferenceTaskNames"`
	FailedTaskNames          []string          `json:"failedTaskNames"`
	ParentWorkflowID         string            `json:"parentWorkflowId,omitempty"`
	ParentWorkflowTaskID     string            `json:"parentWorkflowTaskId,omitempty"`
	Event                    string            `json:"event,omitempty"`
	TaskToDomain             map[string]string `json:"taskToDomain"`
	IdempotencyKey           string            `json:"idempotencyKey,omitempty"`
	RateLimitKey             string            `json:"rateLimitKey,omitempty"`
	RateLimited              bool              `json:"rateLimited"`
	History                  []Payload         `json:"history"` // what it was before it was run anew: not kept
	WorkflowDefinition       Payload           `json:"workflowDefinition,omitempty"`
	Tasks                    []Task            `json:"tasks"`
}

// showWorkflow gives an execution as of v.
func showWorkflow(v fsm.View, e *fsm.ExecutionInfo, withTasks bool) Workflow {
	w := Workflow{
		WorkflowID: e.ID.String(), WorkflowName: e.Definition, WorkflowVersion: e.Version, Status: e.Status.String(),
		CorrelationID: e.Correlation, CreateTime: int64(e.Created), StartTime: int64(e.Created), UpdateTime: int64(e.Updated),
		EndTime: int64(e.Ended), LastRetriedTime: int64(e.Revived), CreatedBy: e.CreatedBy, Priority: e.Priority,
		Input: payload(e.Input), Output: payload(e.Output), Variables: payload(e.Variables), ReasonForIncompletion: e.Reason,
		FailedReferenceTaskNames: listed(e.FailedRefs), FailedTaskNames: listed(e.FailedNames), Event: e.Event,
		TaskToDomain: domainMap(e.Domains), IdempotencyKey: e.Key, RateLimitKey: e.Quota, RateLimited: e.Parked,
		WorkflowDefinition: showDefinition(def.ConductorWorkflow(e.Source), e.Version), Tasks: []Task{}, History: []Payload{},
	}
	if owner, ok := expr.Get(e.Source, "ownerApp"); ok {
		w.OwnerApp, _ = expr.Unquote(owner)
	}
	if !e.Parent.IsZero() {
		w.ParentWorkflowID, w.ParentWorkflowTaskID = e.Parent.Exec.String(), e.Parent.String()
	}
	if withTasks {
		w.Tasks = showTasks(v, e)
	}
	return w
}

// showTasks returns all tasks in memory, so it omits the payloads that exceed a total size.
func showTasks(v fsm.View, e *fsm.ExecutionInfo) []Task {
	tasks, size := make([]Task, 0, e.Tasks), 0
	for t := range v.Tasks(e.ID, 1) {
		if size += len(t.Input) + len(t.Output); size > fsm.MaxAssembledOutput {
			t.Input, t.Output = omitted(t.Input), omitted(t.Output)
		}
		tasks = append(tasks, showTask(v, e, &t))
	}
	return tasks
}

// listed is a list that is there even when it is empty.
func listed[T any](l []T) []T {
	if l == nil {
		return []T{}
	}
	return l
}

func domainMap(list []fsm.Domain) map[string]string {
	m := make(map[string]string, len(list))
	for _, d := range list {
		m[d.Type] = d.Domain
	}
	return m
}

// WorkflowStatus is an execution in short.
type WorkflowStatus struct {
	WorkflowID    string  `json:"workflowId"`
	CorrelationID string  `json:"correlationId,omitempty"`
	Status        string  `json:"status"`
	Output        Payload `json:"output,omitempty"`
	Variables     Payload `json:"variables,omitempty"`
}

func workflowRoutes() []route {
	return []route{
		{method: "GET", path: "/workflow/{workflowId}", about: "Get a workflow", query: []param{flag("includeTasks", true)},
			does: does((*API).getWorkflow), tells: Workflow{}},
		{method: "GET", path: "/workflow/{workflowId}/status", about: "Get the status of a workflow",
			query: []param{flag("includeOutput", false), flag("includeVariables", false)}, does: does((*API).getStatus), tells: WorkflowStatus{}},
		{method: "GET", path: "/workflow/{workflowId}/tasks", about: "List tasks of a workflow",
			query: []param{number("start", 0, 0, fsm.MaxStart), number("count", 15, 1, fsm.MaxSearch), list("status")},
			does:  does((*API).listTasks), tells: SearchResult[Task]{}},
		{method: "GET", path: "/workflow/running/{name}", about: "List the ids of running workflows of a definition",
			query: []param{number("version", 1, 0, 1<<31-1), number("startTime", 0, 0, 1<<62), number("endTime", 0, 0, 1<<62)},
			does:  does((*API).listRunning), tells: []string{}},
	}
}

// execution gives the execution that the path names, and the state that it is from.
func (a *API) execution(c *call) (v fsm.View, e fsm.ExecutionInfo, err error) {
	id, err := c.workflow()
	if err != nil {
		return v, e, err
	}
	if v, err = a.viewOf(c, id); err != nil {
		return v, e, err
	}
	e, ok := v.Execution(id)
	if !ok {
		return v, e, notFound("No such workflow found by id: " + c.path["workflowId"])
	}
	return v, e, nil
}

func (a *API) getWorkflow(c *call) (any, error) {
	v, e, err := a.execution(c)
	if err != nil {
		return nil, err
	}
	if !c.flag("includeTasks") {
		return showWorkflow(v, &e, false), nil
	}
	size := v.ExecutionSize(e.ID, true)
	if err := a.deps.Views.Reserve(c.ctx, min(size, v.ExecutionSize(e.ID, false)+maxTaskBytes)); err != nil {
		return nil, err
	}
	if e.Tasks > longFrom || size > pageBytes {
		return long{v, e}, nil
	}
	return showWorkflow(v, &e, true), nil
}

func (a *API) getStatus(c *call) (any, error) {
	_, e, err := a.execution(c)
	if err != nil {
		return nil, err
	}
	s := WorkflowStatus{WorkflowID: e.ID.String(), CorrelationID: e.Correlation, Status: e.Status.String()}
	if c.flag("includeOutput") {
		s.Output = payload(e.Output)
	}
	if c.flag("includeVariables") {
		s.Variables = payload(e.Variables)
	}
	return s, nil
}

func (a *API) listTasks(c *call) (any, error) {
	v, e, err := a.execution(c)
	if err != nil {
		return nil, err
	}
	where := "workflowId = '" + e.ID.String() + "'"
	if statuses := c.list("status"); len(statuses) > 0 {
		where += " AND status IN " + quotedList(statuses)
	}
	page, err := v.SearchTasks(fsm.Query{Where: where, Start: int(c.number("start")), Limit: int(c.number("count")), Count: true})
	if err != nil {
		return nil, err
	}
	r := a.newPage(c, total(page.Total, len(page.Items)))
	err = r.addTasks(&page, (*rows).addTask)
	return r.end("]}"), err
}

// listRunning gives the ids of running executions, in pages until there are no more.
func (a *API) listRunning(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	q := fsm.Query{Definition: c.path["name"], Status: fsm.Running, Limit: fsm.MaxSearch}
	from, to := c.number("startTime"), c.number("endTime")
	switch version := c.number("version"); {
	case from > 0 && to > 0: // then Conductor looks at all versions
		q.Where = "startTime BETWEEN " + strconv.FormatInt(from, 10) + " AND " + strconv.FormatInt(to, 10)
	case version > 0:
		q.Where = "version = " + strconv.FormatInt(version, 10)
	}
	ids := []string{}
	err = everyPage(v, q, func(e *fsm.ExecutionInfo) { ids = append(ids, e.ID.String()) })
	return ids, err
}

// maxListed bounds the workflows of an answer that has no pages.
const maxListed = 100_000

// everyPage looks at all that a query selects, up to maxListed.
func everyPage(v fsm.View, q fsm.Query, each func(*fsm.ExecutionInfo)) error {
	for seen := 0; ; {
		page, err := v.Search(q)
		if err != nil {
			return err
		}
		for i := range page.Items {
			each(&page.Items[i])
		}
		if seen += len(page.Items); page.Next == "" || seen >= maxListed {
			return nil
		}
		q.After = page.Next
	}
}
