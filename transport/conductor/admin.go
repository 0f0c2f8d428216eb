package conductor

import (
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// Health says whether the node should be sent clients.
type Health struct {
	Healthy    bool     `json:"healthy"`
	Results    []string `json:"healthResults"`
	Suppressed []string `json:"suppressedHealthResults"`
}

func adminRoutes() []route {
	repair := "Return true if the workflow exists; workflows never need repair"
	return []route{
		{method: "GET", path: "/health", about: "Check the node's health; the status is 503 if the node is not ready", does: does((*API).health), tells: Health{}},
		{method: "GET", path: "/actuator/health", about: "Check the node's health, in the format of Spring Boot Actuator", does: does((*API).springHealth), tells: SpringHealth{}},
		{method: "GET", path: "/actuator/info", about: "Get the server's name and version, in the format of Spring Boot Actuator", does: does((*API).springInfo), tells: SpringInfo{}},
		{method: "GET", path: "/version", about: "Get the server version", does: does((*API).version), tells: plain("")},
		{method: "GET", path: "/api-docs", about: "Get this OpenAPI document", does: does((*API).apiDocs), tells: Object{}},
		{method: "GET", path: "/admin/config", about: "Get the node's version, address and counters", does: does((*API).config), tells: map[string]any{}},
		{method: "GET", path: "/admin/task/{taskType}", about: "List open tasks of a type",
			query: []param{number("start", 0, 0, fsm.MaxStart), number("count", 100, 1, fsm.MaxSearch)}, does: does((*API).openTasks), tells: []Task{}},
		{method: "POST", path: "/admin/sweep/requeue/{workflowId}", about: "Evaluate a workflow and schedule any tasks that are due", does: does((*API).sweep), tells: plain("")},
		{method: "POST", path: "/admin/consistency/verifyAndRepair/{workflowId}", about: repair, does: does((*API).sweep), tells: plain("")},
	}
}

// unhealthy is a response with status 503, because most health checks read only the status.
type unhealthy struct{ body any }

func (a *API) health(c *call) (any, error) {
	if err := a.deps.Ready(c.ctx); err != nil {
		reason := "not ready"
		if a.deps.Gate.Allows(c.ctx, access.ClusterRead, "") {
			reason = err.Error()
		}
		return unhealthy{Health{Results: []string{reason}, Suppressed: []string{}}}, nil
	}
	return Health{Healthy: true, Results: []string{}, Suppressed: []string{}}, nil
}

// SpringHealth is what probes made for Conductor's own server look at.
type SpringHealth struct {
	Status string `json:"status"`
}

func (a *API) springHealth(c *call) (any, error) {
	if a.deps.Ready(c.ctx) != nil {
		return unhealthy{SpringHealth{Status: "DOWN"}}, nil
	}
	return SpringHealth{Status: "UP"}, nil
}

// SpringInfo is what Conductor's own server tells of itself.
type SpringInfo struct {
	Build SpringBuild `json:"build"`
}

// SpringBuild names a program.
type SpringBuild struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

func (a *API) springInfo(*call) (any, error) {
	return SpringInfo{Build: SpringBuild{Name: "pawl", Version: a.deps.Version}}, nil
}

func (a *API) version(*call) (any, error) { return plain(a.deps.Version), nil }

func (a *API) apiDocs(*call) (any, error) { return Payload(a.document()), nil }

func (a *API) config(*call) (any, error) {
	return map[string]any{"version": a.deps.Version, "node": a.deps.Node(), "lateTaskUpdates": a.late.Load()}, nil
}

func (a *API) openTasks(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	page, err := v.SearchTasks(fsm.Query{Where: "status IN (SCHEDULED, IN_PROGRESS) AND taskType IN " + quotedList([]string{c.path["taskType"]}),
		Start: int(c.number("start")), Limit: int(c.number("count"))})
	if err != nil {
		return nil, err
	}
	r := a.newList(c)
	err = r.addTasks(&page, (*rows).addTask)
	return r.end("]"), err
}

func (a *API) sweep(c *call) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	if _, err := a.change(c, &fsm.Decide{Exec: id}); err != nil {
		return nil, err
	}
	return plain("true"), nil
}
