package conductor

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
)

func startRoutes() []route {
	byName := []param{text("version"), text("correlationId"), number("priority", 0, 0, fsm.MaxPriority)}
	return []route{
		{method: "POST", path: "/workflow", about: "Start a workflow", does: reads((*API).startWorkflow), tells: plain("")},
		{method: "POST", path: "/workflow/{name}", about: "Start a workflow with the body as its input", query: byName,
			does: reads((*API).startByName), tells: plain("")},
		{method: "POST", path: "/workflow/start/{name}/{version}", about: "Start a version of a workflow with the body as its input",
			query: byName[1:], does: reads((*API).startByName), tells: plain("")},
	}
}

// StartWorkflowRequest asks for an execution.
type StartWorkflowRequest struct {
	Name                string          `json:"name"`
	Version             Whole           `json:"version,omitempty"`
	CorrelationID       Text            `json:"correlationId,omitempty"`
	Input               Payload         `json:"input,omitempty"`
	TaskToDomain        map[string]Text `json:"taskToDomain,omitempty"`
	WorkflowDef         Payload         `json:"workflowDef,omitempty"`
	Priority            Whole           `json:"priority,omitempty"`
	CreatedBy           Text            `json:"createdBy,omitempty"`
	IdempotencyKey      Text            `json:"idempotencyKey,omitempty"`
	IdempotencyStrategy string          `json:"idempotencyStrategy,omitempty"`
	External            externalPath    `json:"externalInputPayloadStoragePath,omitempty"`
}

// command gives what the machine is to do.
func (r *StartWorkflowRequest) command() (*fsm.StartExecution, error) {
	definition := objectOrNone(r.WorkflowDef)
	if r.Name == "" && definition == nil {
		return nil, problems([]fsm.Problem{{Path: "startWorkflow.startWorkflowRequest.name", Message: "Workflow name cannot be null or empty"}})
	}
	body := &fsm.StartExecution{
		Name: r.Name, Version: r.Version.int32(), Definition: definition, Input: objectOrNone(r.Input), Correlation: string(r.CorrelationID),
		Priority: r.Priority.int32(), Domains: domainList(r.TaskToDomain), Key: string(r.IdempotencyKey), CreatedBy: string(r.CreatedBy),
	}
	var err error
	body.Strategy, err = strategy(r.IdempotencyStrategy)
	return body, err
}

func strategy(name string) (fsm.Strategy, error) {
	switch name {
	case "", "FAIL":
		return fsm.FailExisting, nil
	case "RETURN_EXISTING":
		return fsm.ReturnExisting, nil
	case "FAIL_ON_RUNNING":
		return fsm.FailOnRunning, nil
	}
	return 0, badRequest("idempotencyStrategy: found " + strconv.Quote(name) + ", want FAIL, RETURN_EXISTING or FAIL_ON_RUNNING")
}

// launch starts an execution. When it is answered, all that the server does by itself at
// the beginning of it has been done, if it does not take long.
func (a *API) launch(c *call, r *StartWorkflowRequest) (fsm.Outcome, error) {
	body, err := r.command()
	if err != nil {
		return fsm.Outcome{}, err
	}
	if len(body.Definition) > 0 {
		if err := a.deps.Gate.Authorize(c.ctx, body); err != nil {
			return fsm.Outcome{}, err
		}
		if err := a.deps.Changes.Parsed(c.ctx, body.Definition, true); err != nil {
			return fsm.Outcome{}, err
		}
	}
	out, err := a.change(c, body)
	var rejected *fsm.Rejection
	if errors.As(err, &rejected) && rejected.Code == fsm.AlreadyExists { // clients look for these words
		told := *rejected
		told.Message = "Workflow with the idempotency key " + body.Key + " already exists: " + rejected.Exec.String()
		return out, &told
	}
	if err != nil {
		return out, err
	}
	a.settle(c, out)
	return out, nil
}

func (a *API) startWorkflow(c *call, r StartWorkflowRequest) (any, error) {
	out, err := a.launch(c, &r)
	if err != nil {
		return nil, err
	}
	return plain(out.Result.Exec.String()), nil
}

// startByName starts an execution whose input is the body.
func (a *API) startByName(c *call, input Object) (any, error) {
	out, err := a.launchByName(c, input)
	if err != nil {
		return nil, err
	}
	return plain(out.Result.Exec.String()), nil
}

// launchByName starts an execution as path, query and headers say.
func (a *API) launchByName(c *call, input Object) (fsm.Outcome, error) {
	version := c.texts["version"]
	if inPath, ok := c.path["version"]; ok {
		version = inPath
	}
	n, err := strconv.ParseInt(version, 10, 32)
	if err != nil && version != "" {
		return fsm.Outcome{}, badRequest("version: found " + strconv.Quote(version) + ", want an integer")
	}
	out, err := a.launch(c, &StartWorkflowRequest{
		Name: c.path["name"], Version: Whole(n), CorrelationID: Text(c.texts["correlationId"]), Input: Payload(input), Priority: Whole(c.numbers["priority"]),
		IdempotencyKey: Text(c.r.Header.Get("X-Idempotency-key")), IdempotencyStrategy: c.r.Header.Get("X-on-conflict"),
	})
	var rejected *fsm.Rejection
	if errors.As(err, &rejected) && rejected.Code == fsm.NoDefinition {
		return out, noDefinition(c.path["name"], int32(n))
	}
	return out, err
}

func noDefinition(name string, version int32) error {
	return notFound("No such workflow found by name: " + name + ", version: " + shownVersion(version))
}

func shownVersion(version int32) string {
	if version > 0 {
		return strconv.Itoa(int(version))
	}
	return "null"
}

// domainList is in ascending order, as the machine wants it.
func domainList(m map[string]Text) []fsm.Domain {
	list := make([]fsm.Domain, 0, len(m))
	for taskType, domain := range m {
		list = append(list, fsm.Domain{Type: taskType, Domain: string(domain)})
	}
	slices.SortFunc(list, func(a, b fsm.Domain) int { return strings.Compare(a.Type, b.Type) })
	return list
}
