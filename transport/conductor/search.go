package conductor

import (
	"strings"

	"github.com/pawlhq/pawl/fsm"
)

// SearchResult is a page of what was found.
type SearchResult[T any] struct {
	TotalHits int `json:"totalHits"` // of all pages
	Results   []T `json:"results"`
}

func searchRoutes() []route {
	size := number("size", 100, 0, fsm.MaxSearch)
	size.message = "Cannot return more than 5000 workflows. Please use pagination."
	query := []param{number("start", 0, 0, fsm.MaxStart), size, text("sort"), text("freeText"), text("query")}
	workflows := append([]param{list("classifier"), flag("topLevelOnly", false)}, query...)
	return []route{
		{method: "GET", path: "/workflow/search", about: "Search for workflows", query: workflows,
			does: does((*API).searchWorkflows), tells: SearchResult[WorkflowSummary]{}},
		{method: "GET", path: "/workflow/search-v2", about: "Search for workflows and return the full workflows, without tasks", query: workflows,
			does: does((*API).searchWhole), tells: SearchResult[Workflow]{}},
		{method: "GET", path: "/workflow/search-by-tasks", about: "Search for workflows by their tasks", query: query,
			does: does((*API).searchByTasks), tells: SearchResult[WorkflowSummary]{}},
		{method: "GET", path: "/workflow/search-by-tasks-v2", about: "Search for workflows by their tasks and return the full workflows", query: query,
			does: does((*API).searchWholeByTasks), tells: SearchResult[Workflow]{}},
		{method: "GET", path: "/tasks/search", about: "Search for tasks", query: query, does: does((*API).searchTasks), tells: SearchResult[TaskSummary]{}},
		{method: "GET", path: "/tasks/search-v2", about: "Search for tasks and return the full tasks", query: query,
			does: does((*API).searchWholeTasks), tells: SearchResult[Task]{}},
	}
}

// search says what the parameters ask for. The query is the machine's own language.
func (c *call) search() fsm.Query {
	q := fsm.Query{Where: c.text("query"), Text: c.text("freeText"), Sort: c.text("sort"), Start: int(c.number("start")),
		Limit: int(c.number("size")), Count: true, Canceled: c.ctx.Err}
	if classifiers := c.list("classifier"); len(classifiers) > 0 {
		q.Where = both(q.Where, "classifier IN "+quotedList(classifiers))
	}
	if c.flags["topLevelOnly"] {
		q.Where = both(q.Where, "parentWorkflowId IS null")
	}
	return q
}

// shown gives what a page of size 0 leaves of what was found: the number alone is asked for.
func shown[T any](c *call, found []T) []T {
	if c.number("size") == 0 {
		return nil
	}
	return found
}

// both joins conditions; a query of blanks is none.
func both(a, b string) string {
	if strings.TrimSpace(a) == "" {
		return b
	}
	return "(" + a + ") AND " + b
}

// quotedList writes values as the list of an IN.
func quotedList(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, `*`, `\*`).Replace(v) + "'"
	}
	return "(" + strings.Join(quoted, ", ") + ")"
}

// total is how many a search has found in all; what it could not count is what it shows.
func total(counted, shown int) int { return max(counted, shown) }

// found gives a page in the shape of an endpoint.
func (a *API) found(c *call, search func(fsm.View, fsm.Query) (fsm.Page, error), shape workflowShape) (any, error) {
	q := c.search()
	if _, err := search(fsm.View{}, q); err != nil { // before the leader is asked for the state
		return nil, err
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	q.Past, q.Reserve = a.deps.Views.Past(c.ctx, v), a.reserver(c)
	page, err := search(v, q)
	if err != nil {
		return nil, err
	}
	r := a.newPage(c, total(page.Total, len(page.Items)))
	r.past, page.Items = q.Past, shown(c, page.Items)
	err = r.addWorkflows(&page, shape)
	return r.end("]}"), err
}

func (a *API) searchWorkflows(c *call) (any, error) { return a.found(c, fsm.View.Search, asSummary) }
func (a *API) searchWhole(c *call) (any, error)     { return a.found(c, fsm.View.Search, asWorkflow) }
func (a *API) searchByTasks(c *call) (any, error) {
	return a.found(c, fsm.View.SearchByTasks, asSummary)
}
func (a *API) searchWholeByTasks(c *call) (any, error) {
	return a.found(c, fsm.View.SearchByTasks, asWorkflow)
}

func (a *API) searchTasks(c *call) (any, error)      { return a.foundTasks(c, (*rows).addTaskSummary) }
func (a *API) searchWholeTasks(c *call) (any, error) { return a.foundTasks(c, (*rows).addTask) }

// foundTasks is found for tasks.
func (a *API) foundTasks(c *call, shape taskShape) (any, error) {
	q := c.search()
	if _, err := (fsm.View{}).SearchTasks(q); err != nil {
		return nil, err
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	q.Past, q.Reserve = a.deps.Views.Past(c.ctx, v), a.reserver(c)
	page, err := v.SearchTasks(q)
	if err != nil {
		return nil, err
	}
	r := a.newPage(c, total(page.Total, len(page.Items)))
	r.past, page.Items = q.Past, shown(c, page.Items)
	err = r.addTasks(&page, shape)
	return r.end("]}"), err
}
